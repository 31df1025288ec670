import { isUint8Array } from 'node:util/types'
import { checkBoolean, checkOptionsObject, checkSignal } from '@caskade/engine'
import { checkInteger, describeValue, typeError, unknownOption } from '@caskade/engine/internal'
import type { Session } from './session.js'

/**
 * The consistency level of a request.
 *
 * In strong buckets, the level affects only reads:
 * - `'strong'` (default), `'quorum'`, `'all'` or a number: linearizable. A read sees every write acknowledged before
 *   it.
 * - `'eventual'` or `'one'`: any replica may serve the read, which may be stale.
 *
 * In multi-master buckets, the level sets how many replicas must respond to a read or a write: `'one'`, `'quorum'`
 * (default), `'all'`, or a number. `'eventual'` reads one replica and writes to a sloppy quorum. `'strong'` is
 * rejected.
 */
export type Consistency = (typeof levels)[number] | number

const levels = ['strong', 'eventual', 'one', 'quorum', 'all'] as const

/** Options for a single call to a server or cluster. */
export interface CallOptions {
  /**
   * Timeout for each request, including its retries, in milliseconds. From 1 to 300,000.
   * @default 10_000
   */
  timeoutMs?: number | undefined
  /**
   * Cancels the call, which then rejects with the signal's reason, or with `CASKADE_UNCERTAIN` if a write was already
   * sent.
   * @default none
   */
  signal?: AbortSignal | undefined
  /**
   * The consistency level. In strong buckets, `'eventual'` and `'one'` allow stale reads from any replica. In
   * multi-master buckets, the level sets how many replicas must respond.
   * @default 'strong' in strong buckets and 'quorum' in multi-master buckets, or session consistency in a session
   */
  consistency?: Consistency | undefined
  /**
   * The session that tracks this call, for read-your-writes and monotonic reads. Unless `consistency` is set, any
   * replica that has caught up with the session may serve a read.
   * @default no session
   */
  session?: Session | undefined
}

/** TLS settings for `caskades://`. Certificates and keys are the contents of PEM files, not paths, as in `node:tls`. */
export interface TlsOptions {
  /**
   * The trusted certificate authorities, as PEM.
   * @default Node's own certificate authorities
   */
  ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined
  /**
   * The client certificate as PEM, for nodes that require mutual TLS. It must be given together with `key`.
   * @default no client certificate
   */
  cert?: string | Uint8Array | undefined
  /**
   * The private key of the client certificate, as PEM. It must be given together with `cert`.
   * @default none
   */
  key?: string | Uint8Array | undefined
  /**
   * The passphrase that decrypts the private key in `key`.
   * @default none
   */
  passphrase?: string | undefined
  /**
   * The host name that every node's certificate must match.
   * @default the host through which each node is reached
   */
  servername?: string | undefined
}

/** Options for the connections to a server or cluster. */
export interface ClientOptions {
  /**
   * TLS settings. They are allowed only with a `caskades://` URL.
   * @default Node's own certificate authorities, and no client certificate
   */
  tls?: TlsOptions | undefined
  /**
   * The user name to authenticate as.
   * @default the user in the URL, or else 'default'
   */
  user?: string | undefined
  /**
   * The password to authenticate with.
   * @default the password in the URL, if any
   */
  password?: string | undefined
  /**
   * Supplies a rotating password or rotating certificates. The function must be synchronous, and is called for each new
   * connection. Its result overrides the options `password` and `tls`. If it throws, that connection fails.
   * @default the fixed `password` and `tls`
   */
  credentials?: (() => Pick<ClientOptions, 'password' | 'tls'>) | undefined
  /**
   * Whether writes carry an idempotency token, which lets the client retry them safely. `false` reduces the load on the
   * nodes, but a lost response then causes `CASKADE_UNCERTAIN`.
   * @default true
   */
  retryWrites?: boolean | undefined
  /**
   * Maximum number of pooled connections to each node, from 1 to 64. One serves short requests, and the others serve
   * ranges and transactions. Change streams use additional connections.
   * @default 4
   */
  poolSize?: number | undefined
  /**
   * Maximum memory for pending requests, in bytes. Each request counts as its size plus 1,000 bytes. Above this limit,
   * new requests fail with `CASKADE_OVERLOADED`.
   * @default 256 MiB
   */
  pendingBytesMax?: number | undefined
  /**
   * The client's zone. Reads that any replica may serve prefer nodes in this zone.
   * @default no preference
   */
  zone?: string | undefined
}

export const defaultTimeoutMs = 10_000
/**
 * Maximum `timeoutMs`: half the time for which nodes keep an idempotency token, so that no retry outlives its token.
 */
const timeoutMaxMs = 300_000
const callOptionNames = ['timeoutMs', 'signal', 'consistency', 'session']
export const clientOptionNames: readonly string[] = [
  'user',
  'password',
  'tls',
  'credentials',
  'retryWrites',
  'poolSize',
  'pendingBytesMax',
  'zone',
]
const [plainPort, tlsPort] = [7379, 9379]

/**
 * Validates call options without sending a request. Unlike the client's calls, it also rejects unknown options.
 * @throws `TypeError` if an option is unknown or has the wrong type.
 * @throws `RangeError` if `timeoutMs` or a numeric `consistency` is out of range.
 */
export function checkCallOptions(options: CallOptions): void {
  checkCall(options)
  refuseUnknown('a call to a server', options, callOptionNames)
}

/** Validates the known options of a call. Unlike `checkCallOptions`, it ignores unknown ones. */
export function checkCall(options: CallOptions): void {
  checkOptionsObject('a call', options)
  const { timeoutMs, signal, consistency, session } = options
  checkNumber('timeoutMs', timeoutMs, timeoutMaxMs)
  checkSignal(signal)
  if (session !== undefined && typeof session?.since !== 'function') throw typeError('session', 'a Session', session)
  if ('ifVersion' in options)
    throw new TypeError('ifVersion must be set on each operation of write(), not in its options argument')
  if (typeof consistency === 'number') checkNumber('consistency', consistency, 255)
  else if (consistency !== undefined && !levels.includes(consistency))
    throw new TypeError(
      `consistency must be ${levels.join(', ')} or a number of replicas, got ${describeValue(consistency)}`,
    )
}

export function checkClientOptions(options: ClientOptions): void {
  checkOptionsObject('connect', options)
  const { user, password, retryWrites, poolSize, pendingBytesMax, zone, tls, credentials } = options
  refuseUnknown('a connection to a server', options, clientOptionNames)
  if (credentials !== undefined && typeof credentials !== 'function')
    throw typeError('credentials', 'a function', credentials)
  if (tls !== undefined) checkTlsOptions(tls)
  checkNumber('poolSize', poolSize, 64)
  checkNumber('pendingBytesMax', pendingBytesMax, Number.MAX_SAFE_INTEGER)
  checkBoolean('retryWrites', retryWrites)
  for (const [name, text = ''] of Object.entries({ user, password, zone }))
    if (typeof text !== 'string') throw typeError(name, 'a string', text)
}

function checkTlsOptions(options: TlsOptions): void {
  checkOptionsObject('tls', options)
  const { ca, cert, key } = options
  refuseUnknown('tls', options, ['ca', 'cert', 'key', 'passphrase', 'servername'])
  if ((cert === undefined) !== (key === undefined)) throw new TypeError('tls.cert and tls.key must be given together')
  // Require PEM content. Node would treat a path as an empty CA list, and an empty string as its default CA list.
  for (const [name, given] of Object.entries({ ca, cert, key }))
    if (given !== undefined && !isPem(given))
      throw new TypeError(`tls.${name} must be the content of a PEM file, not its path: read it with readFileSync`)
}

function isPem(given: unknown): boolean {
  if (Array.isArray(given)) return given.length > 0 && given.every(isPem)
  const text = isUint8Array(given) ? new TextDecoder().decode(given) : given
  return typeof text === 'string' && text.includes('-----BEGIN ')
}

/** Returns the options for connecting to `url`. They include `tls` if and only if the URL starts with `caskades://`. */
export function withTlsOf(url: string, options: ClientOptions): ClientOptions {
  if (isTlsUrl(url)) return { ...options, tls: options.tls ?? {} }
  if (options.tls !== undefined) throw needsTlsUrl()
  return options
}

/** Returns the password and TLS settings for a new connection, including the overrides from `credentials`. */
export function currentCredentials(options: ClientOptions): Pick<ClientOptions, 'password' | 'tls'> {
  if (options.credentials === undefined) return options
  const given = options.credentials()
  if (given instanceof Promise)
    throw new TypeError('credentials() must return { password, tls } synchronously, but it returned a promise')
  checkClientOptions(given)
  if (given.tls !== undefined && options.tls === undefined) throw needsTlsUrl()
  return { password: given.password ?? options.password, tls: options.tls && { ...options.tls, ...given.tls } }
}

const needsTlsUrl = (): TypeError => new TypeError('the option tls needs a URL that begins with caskades://')
const isTlsUrl = (url: string) => /^caskades:/i.test(url)

/** Throws a `TypeError` for the first option that is not in `known`. */
export function refuseUnknown(subject: string, options: object, known: readonly string[]): void {
  for (const name of Object.keys(options)) if (!known.includes(name)) throw unknownOption(subject, name, known)
}

function checkNumber(name: string, number: number | undefined, max: number): void {
  if (number === undefined) return
  if (typeof number !== 'number') throw typeError(name, 'a number', number)
  checkInteger(name, number, 1, max)
}

/**
 * Parses a server URL into credentials and `host:port` seeds. Errors omit the URL, because it may contain a password.
 */
export function parseUrl(url: string): { seeds: string[]; user: string | undefined; password: string | undefined } {
  const [, user, password, hosts = ''] = /^caskades?:\/\/(?:([^:@/]*):(.*)@)?([^@/]+)\/?$/i.exec(url) ?? []
  const defaultPort = isTlsUrl(url) ? tlsPort : plainPort
  const seeds = hosts.split(',').map((seed) => {
    const [, host, port = defaultPort] = /^(\[[\w:.%]+\]|[\w.-]+)(?::(\d+))?$/.exec(seed) ?? []
    if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535) return `${host}:${Number(port)}`
    throw new TypeError(
      'invalid server URL: it must have the form caskade://[[user]:password@]host[:port][,host[:port]…]',
    )
  })
  try {
    return {
      seeds,
      user: user && user !== 'default' ? decodeURIComponent(user) : undefined,
      password: password && decodeURIComponent(password),
    }
  } catch {
    throw new TypeError('the user and password in a URL must be percent-encoded: write % as %25')
  }
}
