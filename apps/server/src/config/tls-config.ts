import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { type SettingName, settingNamed } from './settings.js'

/**
 * The certificate and ports for client connections over TLS. The TLS ports listen on the same hosts as the plaintext
 * ports.
 */
export interface TlsConfig {
  /**
   * Path of the node's PEM certificate, which may be followed by intermediate certificates. The node reloads the PEM
   * files within a minute after they change.
   */
  readonly certFile: string
  /** Path of the certificate's PEM private key, which must not have a passphrase. */
  readonly keyFile: string
  /**
   * Path of a PEM file with the CAs that may issue client certificates. It is required unless `clients` is `'off'`.
   * @default undefined
   */
  readonly caFile?: string | undefined
  /**
   * Whether clients must present a certificate trusted by `caFile`. With `'optional'`, a client may present none, but
   * an untrusted one is rejected. A certificate identifies no user, so passwords still apply.
   * @default 'off'
   */
  readonly clients?: 'off' | 'optional' | 'required'
  /**
   * TLS port for Redis clients and `caskades://` URLs. 0 picks any free port.
   * @default 9379, or 0 if the plaintext `respPort` is 0
   */
  readonly respPort?: number | undefined
  /**
   * HTTPS port of the HTTP API and the admin page. 0 picks any free port.
   * @default 9380, or 0 if the plaintext `httpPort` is 0
   */
  readonly httpPort?: number | undefined
  /**
   * TLS port for Redis clients in cluster mode. 0 picks any free port.
   * @default the TLS `respPort` + 500, or any free port if that one is in use or the TLS `respPort` is 0
   */
  readonly clusterClientPort?: number | undefined
  /**
   * TLS port that answers only Redis Sentinel commands. 0 picks any free port.
   * @default undefined (the port is not opened)
   */
  readonly sentinelPort?: number | undefined
  /**
   * Address at which Redis clients reach this node over TLS, as `HOST` or `HOST:PORT`.
   * @default the advertised host of the plaintext Redis port, with the TLS `respPort`
   */
  readonly advertiseResp?: string | undefined
  /**
   * Address at which HTTPS clients reach this node, as `HOST` or `HOST:PORT`.
   * @default the advertised host of the plaintext HTTP port, with the TLS `httpPort`
   */
  readonly advertiseHttp?: string | undefined
  /**
   * Address at which Redis clients in cluster mode reach this node over TLS, as `HOST` or `HOST:PORT`.
   * @default the TLS `advertiseResp` if that is given, otherwise the advertised host of the plaintext cluster client
   * port, with the TLS `clusterClientPort`
   */
  readonly advertiseClusterClient?: string | undefined
  /**
   * Address at which clients reach the TLS `sentinelPort`, as `HOST` or `HOST:PORT`.
   * @default the advertised host of the TLS Redis port, with the TLS `sentinelPort`
   */
  readonly advertiseSentinel?: string | undefined
  /**
   * Whether to open only the TLS ports for clients, and no plaintext ports.
   * @default false
   */
  readonly closesPlainPorts?: boolean
}

const needCertificate: readonly SettingName[] = [
  'tls-key-file',
  'tls-clients',
  'plain-ports',
  'resp-tls-port',
  'http-tls-port',
  'cluster-client-tls-port',
  'advertise-resp-tls',
  'advertise-http-tls',
  'advertise-cluster-client-tls',
  'sentinel-tls-port',
  'advertise-sentinel-tls',
]

/**
 * Builds the TLS configuration from the settings, or returns `undefined` if no certificate is set. `advertised` reads
 * and validates an address setting.
 */
export function tlsConfigFrom(
  config: Config,
  advertised: (setting: SettingName) => string | undefined,
): TlsConfig | undefined {
  if (!config.has('tls-cert-file')) {
    const given = needCertificate.find((name) => config.resolved.get(name)?.value !== settingNamed.get(name)?.default)
    if (given === undefined) return undefined
    throw new ConfigError(`--${given === 'plain-ports' ? 'no-' : ''}${given} needs --tls-cert-file and --tls-key-file`)
  }
  if (!config.has('tls-key-file')) throw new ConfigError('--tls-cert-file needs --tls-key-file')
  return {
    certFile: config.text('tls-cert-file'),
    keyFile: config.text('tls-key-file'),
    caFile: config.optionalText('tls-ca-file'),
    clients: config.text('tls-clients') as TlsConfig['clients'],
    respPort: config.number('resp-tls-port'),
    httpPort: config.number('http-tls-port'),
    clusterClientPort: config.optionalNumber('cluster-client-tls-port'),
    advertiseResp: advertised('advertise-resp-tls'),
    advertiseHttp: advertised('advertise-http-tls'),
    advertiseClusterClient: advertised('advertise-cluster-client-tls'),
    sentinelPort: config.optionalNumber('sentinel-tls-port'),
    advertiseSentinel: advertised('advertise-sentinel-tls'),
    closesPlainPorts: !config.boolean('plain-ports'),
  }
}

export interface PortNumbers {
  readonly respPort: number
  readonly httpPort: number
  /** Port for Redis clients in cluster mode, or `undefined` to derive it from `respPort`. */
  readonly clusterClientPort?: number | undefined
}

/** Returns the client ports that a node opens: plaintext, TLS, or both. */
export function portsToOpen(config: PortNumbers & { readonly tls?: TlsConfig | undefined }): {
  plain: PortNumbers | undefined
  tls: PortNumbers | undefined
} {
  const { tls } = config
  const defaultPort = (plainPort: number, name: SettingName) => plainPort && (settingNamed.get(name)!.default as number)
  return {
    plain: tls?.closesPlainPorts === true ? undefined : config,
    tls: tls && {
      respPort: tls.respPort ?? defaultPort(config.respPort, 'resp-tls-port'),
      httpPort: tls.httpPort ?? defaultPort(config.httpPort, 'http-tls-port'),
      clusterClientPort: tls.clusterClientPort,
    },
  }
}

/**
 * Whether every client must present a trusted certificate, because TLS requires one and the plaintext ports are closed.
 */
export const admitsOnlyCertificates = (tls: TlsConfig | undefined): boolean =>
  tls?.clients === 'required' && tls.closesPlainPorts === true
