import { join } from 'node:path'
import type { StoreStats } from '@caskade/engine'
import type { TlsConfig } from '../../config/tls-config.js'
import { bytesText } from '../../number-text.js'

export interface StartupInfo {
  version: string
  pid: number
  directory: string
  durability: string
  stats: StoreStats
  resp: { host: string; port: number }
  http: { host: string; port: number }
  tls?: (TlsConfig & { ports: { resp: number; http: number } }) | undefined
  /** The address for other nodes, or `undefined` if none can join. */
  peers: { host: string; port: number } | undefined
  sentinelPorts?: { plain?: number; tls?: number }
  passwordSet: boolean
  insecure: boolean
  /** The shell command that runs this CLI, as returned by `commandAt`. */
  command: string
}

/** Returns the shell command that runs `caskade` in this installation, given the `path` of one of its modules. */
export function commandAt(path: string): string {
  // If npx installed the package from a git URL, name the binary in npx's cache, because running npx would fetch the
  // package again.
  const [, cached] = /^(.*[\\/]_npx[\\/]\w+[\\/]node_modules)[\\/]caskade[\\/]/.exec(path) ?? []
  if (cached !== undefined) return join(cached, '.bin', 'caskade').replace(/^.* .*$/, '"$&"')
  if (/[\\/]_npx[\\/]/.test(path)) return 'npx @caskade/server'
  if (!/[\\/]node_modules[\\/]/.test(path)) return 'npm run -s caskade --'
  return process.env.npm_lifecycle_event === 'npx' ? 'npx caskade' : 'caskade'
}

const bracketed = (host: string) => (host.includes(':') ? `[${host}]` : host)
/** Replaces a wildcard listen address, to which a client cannot connect, with the loopback address. */
export const reachable = (host: string) => (host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host)

/** Returns the TLS flags for redis-cli, curl and caskade. */
function tlsFlags({ caFile = 'CA_FILE', clients }: TlsConfig) {
  const clientCertFlags = (cert: string, key: string) => (clients === 'required' ? ` ${cert} FILE ${key} FILE` : '')
  return {
    redis: ` --tls --cacert ${caFile}${clientCertFlags('--cert', '--key')}`,
    curl: ` --cacert ${caFile}${clientCertFlags('--cert', '--key')}`,
    caskade: ` --tls-ca-file ${caFile}${clientCertFlags('--tls-cert-file', '--tls-key-file')}`,
  }
}

/** Formats the summary that `caskade server` prints when it is ready. */
export function startSummary(info: StartupInfo): string {
  const { resp, http, tls, peers, stats } = info
  const isOnlyTls = tls?.closesPlainPorts === true
  const scheme = isOnlyTls ? 'https' : 'http'
  const base = `${scheme}://${bracketed(reachable(http.host))}:${http.port}`
  const files = isOnlyTls ? tlsFlags(tls) : { redis: '', curl: '', caskade: '' }
  const respHost = reachable(resp.host) === '127.0.0.1' ? '' : ` -h ${reachable(resp.host)}`
  const password = info.passwordSet
    ? { redis: ' --askpass', curl: ' -H "Authorization: Bearer $PASSWORD"', caskade: ' --password-file FILE' }
    : { redis: '', curl: '', caskade: '' }
  const url = base === 'http://127.0.0.1:7380' ? '' : ` --url ${base}`
  // Detect an empty store by its sequence number, not by its key estimate, which may be 0 after many deletions although
  // keys remain.
  const keys =
    stats.sequence === 0
      ? 'empty'
      : `about ${stats.keysEstimate.toLocaleString('en-US')} keys, ${bytesText(stats.diskBytes)}`
  const lines = [
    `Caskade ${info.version} is ready (process ${info.pid}).`,
    '',
    `  Redis   ${bracketed(resp.host)}:${resp.port}${isOnlyTls ? '   with TLS' : ''}`,
    `  HTTP    ${scheme}://${bracketed(http.host)}:${http.port}   API: ${base}/openapi.json`,
    ...(tls === undefined || isOnlyTls
      ? []
      : [
          `  TLS     Redis ${bracketed(resp.host)}:${tls.ports.resp}, https://${bracketed(http.host)}:${tls.ports.http}`,
        ]),
    ...Object.entries(info.sentinelPorts ?? {}).map(
      ([kind, port]) => `  Sentinel ${bracketed(resp.host)}:${port}${kind === 'tls' ? '   with TLS' : ''}`,
    ),
    ...(peers === undefined ? [] : [`  nodes   ${bracketed(peers.host)}:${peers.port}   others join with --join`]),
    `  data    ${info.directory}   ${keys}, durability ${info.durability}`,
    ...(info.insecure && !info.passwordSet
      ? ['  warning: --insecure: everyone who can reach these ports can read and delete all data']
      : []),
    '',
    'Try it:',
    '',
    `  redis-cli${respHost} -p ${resp.port}${files.redis}${password.redis} SET greeting hello`,
    `  curl${files.curl}${password.curl} ${base}/api/v1/kv/greeting`,
    `  ${info.command} get greeting${url}${files.caskade}${password.caskade}`,
    '',
    `Or open ${base} in a browser${info.passwordSet ? ', with any user name and the password' : ''}.`,
    '',
    'Ctrl-C stops the node. Acknowledged writes are kept.',
    '',
  ]
  return lines.join('\n')
}
