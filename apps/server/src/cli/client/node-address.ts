// Resolves the address of the node that a command connects to. Commands use HTTP, but a caskade:// URL names Redis
// ports, as it does for client programs.

import { connectTo } from '@caskade/client/internal'
import { withoutCredentials } from '@caskade/engine/internal'
import { passwordFrom } from '../../config/load-config.js'
import { type PemPaths, type Pems, readPems } from '../../config/pem-files.js'
import { type Credentials, renewedCredentials } from '../../config/renewed-files.js'
import type { Config } from '../../config/resolve-config.js'
import { settingNamed } from '../../config/settings.js'
import { tlsFailureOf } from '../../tls/failure-advice.js'
import { CliError, ConnectionError, exitCode } from '../exit-code.js'
import { reachable } from '../server/start-summary.js'

export interface NodeAccess {
  url: URL
  /** The user name, or `undefined` for the `default` user. */
  user?: string | undefined
  password: string | undefined
  /** TLS certificates and key. Present if and only if `url` uses https. */
  tls?: Pems | undefined
  /** Returns the current `password` and `tls` from their files, so that later connections use rotated credentials. */
  credentials?: (() => Credentials) | undefined
  /** The node's Redis port, if the given URL named it. */
  respPort?: number
}

/** Builds the error for an invalid `--url`, masking any credentials in it. */
const invalidUrlError = (text: string) =>
  new CliError(
    exitCode.usage,
    'url must be an address such as http://127.0.0.1:7380, 127.0.0.1:7380 or caskade://127.0.0.1:7379, or ' +
      `begin with https:// or caskades://, got ${withoutCredentials(text) || 'an empty string'}`,
  )

/** Builds an HTTP URL from `address`, which is HOST or HOST:PORT. */
function httpUrl(address: string, defaultPort: number, given: string, tls: Pems | undefined): URL {
  const host = /^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(address) ? `[${address}]` : address.replace(/^:/, '127.0.0.1:')
  if (!URL.canParse(`http://${host}`)) throw invalidUrlError(given)
  const url = urlAt(host, tls)
  if (!/:\d+(?:\/|$)/.test(host)) url.port = String(defaultPort)
  return url
}

/** Builds a URL from `address`, which is the HOST:PORT of an HTTP listener. */
export const urlAt = (address: string, tls: Pems | undefined): URL => new URL(`http${tls ? 's' : ''}://${address}`)

export const portOf = ({ port, protocol }: URL): number => Number(port || (protocol === 'https:' ? 443 : 80))
export const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[(.*)\]$/, '$1')

const tlsSettings = ['tls-ca-file', 'tls-cert-file', 'tls-key-file'] as const

function pemPathsOf(config: Config): PemPaths {
  const [caFile, certFile, keyFile] = tlsSettings.map((name) => config.optionalText(name))
  return { caFile, certFile, keyFile }
}

/**
 * Returns the TLS files, or `undefined` for a plain connection. The URL's scheme decides. Without a scheme, TLS is used
 * if any TLS file is configured.
 */
function tlsFor(scheme: string, config: Config): Pems | undefined {
  const isTls =
    scheme === '' ? tlsSettings.some((name) => config.has(name)) : /^(?:https|caskades|rediss)$/i.test(scheme)
  if (isTls) return readPems(pemPathsOf(config))
  const flag = tlsSettings.find((name) => config.resolved.get(name)?.source === 'flag')
  if (flag === undefined) return undefined
  throw new CliError(
    exitCode.usage,
    `--${flag} needs TLS, but the URL begins with ${scheme}://: use https:// or caskades://`,
  )
}

export const httpPortSetting = (tls: Pems | undefined) => (tls ? 'http-tls-port' : 'http-port')

/**
 * Resolves the node's address and credentials from the settings. For a Redis URL, `needsHttp = false` skips finding the
 * HTTP port, so only `respPort` and the host in `url` are meaningful.
 */
export async function nodeAccess(config: Config, needsHttp = true): Promise<NodeAccess> {
  const given = (config.optionalText('url') ?? reachable(config.text('http-host'))).trim()
  const [, scheme = '', login = '', hosts = ''] = /^(?:([\w+]+):\/\/)?(?:(.*)@)?(.*)$/s.exec(given)!
  let password = await passwordFrom(config)
  let user = config.optionalText('user')
  const isUserGiven = user !== undefined
  try {
    password ??= decodeURIComponent(login.replace(/^[^:]*:?/, '')) || undefined
    user ??= decodeURIComponent(login.replace(/:.*/s, '')) || undefined
  } catch {
    throw new CliError(exitCode.usage, 'the user and password in a URL must be percent-encoded: write % as %25')
  }
  const tls = tlsFor(scheme, config)
  const credentials = renewedCredentials({ password, tls }, config, 'password', pemPathsOf(config))
  const httpPort = scheme === '' ? config.number(httpPortSetting(tls)) : tls ? 443 : 80
  if (user === 'default') user = undefined
  if (/^(?:https?)?$/i.test(scheme)) {
    const access = { url: httpUrl(hosts, httpPort, given, tls), user, password, tls, credentials }
    return user === undefined || isUserGiven ? access : withKnownUser(access, config)
  }
  if (!/^(?:caskade|redis)s?$/i.test(scheme) || !/^[^/?]*(?:\/0?)?$/.test(hosts)) throw invalidUrlError(given)
  const respPort = settingNamed.get(tls ? 'resp-tls-port' : 'resp-port')!.default as number
  let failure: unknown
  for (const seed of hosts.split(',').map((host) => httpUrl(host, respPort, given, tls)))
    try {
      return await accessViaRespPort({ url: seed, user, password, tls, credentials }, config, needsHttp)
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      failure ??= error
    }
  throw failure
}

/**
 * Drops a user name from the URL if the node has no such user. HTTP treats an unknown name as `default`, but the Redis
 * port would reject it.
 */
async function withKnownUser(access: NodeAccess, config: Config): Promise<NodeAccess> {
  const { NodeClient } = await import('./node-client.js')
  const client = new NodeClient({ ...access, timeoutMs: config.number('timeout-ms') })
  const { status, body } = await client
    .ask({ path: '/page/user', accept: [401, 404, 503] })
    .finally(() => client.close())
  const isDefault = status === 404 || (status === 200 && JSON.parse(body.toString()).name === 'default')
  return isDefault ? { ...access, user: undefined } : access
}

type Login = Pick<NodeAccess, 'user' | 'password'>

/** Returns the AUTH command for a login, or `undefined` if there are no credentials. */
export function authCommand({ user, password }: Login): string[] | undefined {
  if (user !== undefined) return ['AUTH', user, password ?? '']
  return password === undefined ? undefined : ['AUTH', password]
}

const commandText = (args: readonly string[]) =>
  `*${args.length}\r\n${args.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`).join('')}`

/** Returns the AUTH command encoded as RESP, or an empty string if there are no credentials. */
export function authText(login: Login): string {
  const args = authCommand(login)
  return args === undefined ? '' : commandText(args)
}

/** Finds the node's HTTP port by sending INFO to its Redis port. */
async function accessViaRespPort(access: NodeAccess, config: Config, needsHttp: boolean): Promise<NodeAccess> {
  const { url: seed, password, tls } = access
  const info = await fetchInfo(access, config.number('timeout-ms'))
  if (info.startsWith('HTTP/')) return access
  const respPort = portOf(seed)
  const address = `${seed.hostname}:${respPort}`
  // Retry as `default`, which is what an unknown user name in the URL stands for.
  if (info.startsWith('-WRONGPASS') && access.user !== undefined && !config.has('user'))
    return accessViaRespPort({ ...access, user: undefined }, config, needsHttp)
  if (/^-NOPERM/m.test(info))
    throw new CliError(
      exitCode.failed,
      `this user lacks the permission +info, which is needed to find the HTTP port of ${address}: ` +
        'give that port with http://',
    )
  if (/^-(?:NOAUTH|WRONGPASS)/m.test(info))
    throw new CliError(
      exitCode.failed,
      password === undefined
        ? `${address} needs a password: give it in the URL, or with --password-file FILE`
        : `${address} rejected the password`,
    )
  const field = (name: string) => new RegExp(`^${name}:(.*)\r$`, 'm').exec(info)?.[1]
  if (field('server_name') !== 'caskade')
    throw new CliError(
      exitCode.failed,
      `${address} does not answer as a Caskade node: ${info.split('\r')[0]!.slice(0, 100)}`,
    )
  if (!needsHttp) return { ...access, respPort }
  const setting = httpPortSetting(tls)
  const [respField, httpField] = tls ? ['tls_port', 'http_tls_port'] : ['tcp_port', 'http_port']
  const isGiven = config.resolved.get(setting)?.source !== 'default'
  // Trust the HTTP port that the node reports only if its reported Redis port is the one that was connected to. Behind
  // a Docker port mapping or a tunnel, the reported HTTP port may lead to another node.
  const reportedPort = Number(field(respField)) === respPort ? Number(field(httpField)) : undefined
  if (!reportedPort && !isGiven)
    throw new CliError(
      exitCode.usage,
      `the HTTP port of the node at ${address} is not known: give it with --${setting}`,
    )
  return { ...access, url: urlAt(`${seed.hostname}:${reportedPort || config.number(setting)}`, tls), respPort }
}

/** Sends AUTH, INFO and QUIT, and returns everything received until the connection closes. */
function fetchInfo({ url: seed, tls, ...login }: NodeAccess, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    let reply = ''
    const socket = connectTo({ host: hostOf(seed), port: portOf(seed), tls }).setTimeout(timeoutMs)
    socket.write(authText(login) + commandText(['INFO']) + commandText(['QUIT']))
    socket.on('data', (chunk) => {
      reply += chunk.toString('latin1')
      if (reply.length > 1 << 20) socket.destroy()
    })
    socket.on('timeout', () => socket.destroy(new Error(`no answer within ${timeoutMs} ms (--timeout-ms)`)))
    const fail = (error: Error) =>
      reject(connectionError(`caskade${tls ? 's' : ''}://${seed.hostname}:${portOf(seed)}`, error))
    socket.on('error', (error) => reply === '' && fail(error))
    socket.on('close', () => (reply === '' ? fail(Object.assign(new Error(), { code: 'ECONNRESET' })) : resolve(reply)))
  })
}

/**
 * Converts a socket error into a message with advice. `mayBeResp` means that the address has never responded to HTTP,
 * so it may be a Redis port.
 */
export function connectionError(origin: string, error: NodeJS.ErrnoException, mayBeResp = false): ConnectionError {
  const hint = mayBeResp ? `. If this is a Redis port, write ${origin.replace(/^http/, 'caskade')}` : ''
  const tlsFailure = tlsFailureOf(error)
  if (tlsFailure !== undefined) return new ConnectionError(`no TLS connection to ${origin}: ${tlsFailure}`)
  const orElse = /^\w+s:/.test(origin) ? 'refuse the certificate of this client' : 'require TLS on this port'
  switch (error.code) {
    case 'ECONNREFUSED':
      return new ConnectionError(
        `nothing answers at ${origin}: start a node with "caskade server", or give another one with --url`,
      )
    case 'ECONNRESET':
    case 'EPIPE':
      return new ConnectionError(
        `${origin} closed the connection without an answer: the node may have stopped, or ${orElse}${hint}`,
      )
    case 'HPE_INVALID_CONSTANT':
      return new ConnectionError(`${origin} does not speak HTTP${hint}`)
    default:
      return new ConnectionError(`cannot reach ${origin}: ${error.message}`)
  }
}
