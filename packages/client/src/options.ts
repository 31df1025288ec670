import { checkBoolean, checkOptionsObject, checkSignal, kindOf } from '@caskade/engine'
import type { Session } from './session.js'

/**
 * In strong buckets:
 * - `strong` (default), `quorum`, `all`, a number: a read sees every write that was answered before.
 * - `eventual`, `one`: any owner answers a read, and may lack the latest writes.
 *
 * In multi-master buckets it tells how many owners must answer a read or a write, by default a `quorum`.
 */
export type Consistency = (typeof levels)[number] | number

const levels = ['strong', 'eventual', 'one', 'quorum', 'all'] as const

export interface CallOptions {
  /** So long a request may take, with all its attempts. Default 10,000. */
  timeoutMs?: number | undefined
  /** Ends the call with the signal's reason, or with `CASKADE_UNCERTAIN` if a write is under way. */
  signal?: AbortSignal | undefined
  consistency?: Consistency | undefined
  /** Without a `consistency`, any owner may answer a read if it has all that this session has seen. */
  session?: Session | undefined
}

/** The texts of PEM files, as `node:tls` takes them. */
export interface TlsOptions {
  /** The authorities that are trusted. Default: those of Node. */
  ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined
  /** For nodes that want a certificate from their clients. */
  cert?: string | Uint8Array | undefined
  key?: string | Uint8Array | undefined
  /** Of `key`. */
  passphrase?: string | undefined
  /** The name that the certificates of all nodes have. Default: the host that each is reached at. */
  servername?: string | undefined
}

export interface ClientOptions {
  /** Only with `caskades://`. */
  tls?: TlsOptions | undefined
  /** These two instead of those in the URL. Without a name, the user is `default`. */
  user?: string | undefined
  password?: string | undefined
  /**
   * For a password or certificates that are renewed. It is called for each new connection, and what it returns counts in
   * place of these options. If it throws, that connection fails.
   */
  credentials?: (() => Pick<ClientOptions, 'password' | 'tls'>) | undefined
  /** `false`: writes have no token, which is less work for the nodes. Then a lost answer is `CASKADE_UNCERTAIN`. */
  retryWrites?: boolean | undefined
  /** Connections to each node, at most. Default 4. */
  poolSize?: number | undefined
  /** Memory for requests without an answer. Further ones are refused with `CASKADE_OVERLOADED`. Default 256 MiB. */
  pendingBytesMax?: number | undefined
  /** Reads that any owner may answer go to nodes of this zone. */
  zone?: string | undefined
}

export const defaultTimeoutMs = 10_000
/** Half of the time for which nodes remember a token. */
const timeoutMaxMs = 300_000
const [plainPort, tlsPort] = [7379, 9379]

export function checkCallOptions(options: CallOptions): void {
  checkCall(options)
  const { timeoutMs: _timeoutMs, signal: _signal, consistency: _consistency, session: _session, ...unknown } = options
  refuseUnknown(unknown)
}

/** For each call: only the types of the options that there are. */
export function checkCall(options: CallOptions): void {
  checkOptionsObject('a call', options)
  const { timeoutMs, signal, consistency, session } = options
  checkNumber('timeoutMs', timeoutMs, timeoutMaxMs)
  checkSignal(signal)
  if (session !== undefined && typeof session?.since !== 'function')
    throw new TypeError(`session is a Session, not ${kindOf(session)}`)
  if ('ifVersion' in options) throw new TypeError('ifVersion belongs to an operation, not to the options of a call')
  if (typeof consistency === 'number') checkNumber('consistency', consistency, 255)
  else if (consistency !== undefined && !levels.includes(consistency))
    throw new TypeError(`consistency is ${levels.join(', ')} or a number of owners, not ${consistency}`)
}

export function checkClientOptions(options: ClientOptions): void {
  checkOptionsObject('connect', options)
  const { user, password, retryWrites, poolSize, pendingBytesMax, zone, tls, credentials, ...unknown } = options
  refuseUnknown(unknown)
  if (credentials !== undefined && typeof credentials !== 'function')
    throw new TypeError(`credentials is a function, not ${kindOf(credentials)}`)
  if (tls !== undefined) checkTlsOptions(tls)
  checkNumber('poolSize', poolSize, 64)
  checkNumber('pendingBytesMax', pendingBytesMax, Number.MAX_SAFE_INTEGER)
  checkBoolean('retryWrites', retryWrites)
  for (const [name, text = ''] of Object.entries({ user, password, zone }))
    if (typeof text !== 'string') throw new TypeError(`${name} is a string`)
}

function checkTlsOptions(options: TlsOptions): void {
  checkOptionsObject('tls', options)
  const { ca, cert, key, passphrase: _passphrase, servername: _servername, ...unknown } = options
  refuseUnknown(unknown)
  if ((cert === undefined) !== (key === undefined)) throw new TypeError('tls has both cert and key, or none of them')
  // Node would take a path for a list without authorities, and an empty text for its own list.
  for (const [name, given] of Object.entries({ ca, cert, key }))
    if (given !== undefined && !isPem(given))
      throw new TypeError(`tls.${name} is the content of a PEM file, as readFileSync returns it`)
}

function isPem(given: unknown): boolean {
  if (Array.isArray(given)) return given.length > 0 && given.every(isPem)
  const text = given instanceof Uint8Array ? new TextDecoder().decode(given) : given
  return typeof text === 'string' && text.includes('-----BEGIN ')
}

/** `options` for the connections to the nodes of `url`: with `tls` exactly if it begins with `caskades://`. */
export function withTlsOf(url: string, options: ClientOptions): ClientOptions {
  if (isTlsUrl(url)) return { ...options, tls: options.tls ?? {} }
  if (options.tls !== undefined) throw needsTlsUrl()
  return options
}

/** What a new connection uses. */
export function currentCredentials(options: ClientOptions): Pick<ClientOptions, 'password' | 'tls'> {
  if (options.credentials === undefined) return options
  const given = options.credentials()
  if (given instanceof Promise) throw new TypeError('credentials returns { password, tls }, not a promise')
  checkClientOptions(given)
  if (given.tls !== undefined && options.tls === undefined) throw needsTlsUrl()
  return { password: given.password ?? options.password, tls: options.tls && { ...options.tls, ...given.tls } }
}

const needsTlsUrl = (): TypeError => new TypeError('the option tls needs a URL that begins with caskades://')
const isTlsUrl = (url: string) => /^caskades:/i.test(url)

function refuseUnknown(options: object): void {
  for (const name in options) throw new TypeError(`there is no option ${name} for a server`)
}

function checkNumber(name: string, number: number | undefined, max: number): void {
  if (number === undefined) return
  if (typeof number !== 'number')
    throw new TypeError(`${name} is a whole number from 1 to ${max}, not ${kindOf(number)}`)
  if (!(Number.isInteger(number) && number >= 1 && number <= max))
    throw new RangeError(`${name} is a whole number from 1 to ${max}, not ${number}`)
}

/** `seeds`: as `host:port`. Errors do not repeat the URL, which may have a password. */
export function parseUrl(url: string): { seeds: string[]; user: string | undefined; password: string | undefined } {
  const [, user, password, hosts = ''] = /^caskades?:\/\/(?:([^:@/]*):(.*)@)?([^@/]+)\/?$/i.exec(url) ?? []
  const defaultPort = isTlsUrl(url) ? tlsPort : plainPort
  const seeds = hosts.split(',').map((seed) => {
    const [, host, port = defaultPort] = /^(\[[\w:.%]+\]|[\w.-]+)(?::(\d+))?$/.exec(seed) ?? []
    if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535) return `${host}:${Number(port)}`
    throw new TypeError('the URL of a server is caskade://[[user]:password@]host[:port][,host[:port]…]')
  })
  try {
    return {
      seeds,
      user: user && user !== 'default' ? decodeURIComponent(user) : undefined,
      password: password && decodeURIComponent(password),
    }
  } catch {
    throw new TypeError('a name or password in a URL is percent-encoded: write % as %25')
  }
}
