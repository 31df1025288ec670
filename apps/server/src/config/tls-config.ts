import { ConfigError } from './config-error.js'
import type { Config } from './resolve-config.js'
import { type SettingName, settingNamed } from './settings.js'

/** The TLS ports for clients. They are on the hosts of the plain ports. */
export interface TlsConfig {
  /** PEM files. The first may have intermediate certificates after that of the node. */
  readonly certFile: string
  readonly keyFile: string
  /** The authorities whose certificates clients may show. */
  readonly caFile?: string | undefined
  /** Whether clients show a certificate. Default `off`. */
  readonly clients?: 'off' | 'optional' | 'required'
  /** 0 for any free port. The defaults are those of the settings, or 0 if the plain port is 0. */
  readonly respPort?: number | undefined
  readonly httpPort?: number | undefined
  readonly clusterClientPort?: number | undefined
  /** Absent: it is closed. */
  readonly sentinelPort?: number | undefined
  /** `HOST` or `HOST:PORT`. Default: the host that is advertised for the plain port. */
  readonly advertiseResp?: string | undefined
  readonly advertiseHttp?: string | undefined
  readonly advertiseClusterClient?: string | undefined
  readonly advertiseSentinel?: string | undefined
  /** Only the TLS ports are opened. */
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

/** `advertised` reads and checks a setting with an address. */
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
  /** `undefined`: it follows from `respPort`. */
  readonly clusterClientPort?: number | undefined
}

/** The ports that a node opens for clients: the plain ones, those with TLS, or both. */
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

/** No client is served without a certificate from one of the authorities. */
export const admitsOnlyCertificates = (tls: TlsConfig | undefined): boolean =>
  tls?.clients === 'required' && tls.closesPlainPorts === true
