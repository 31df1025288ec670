import { ConfigError } from './config-error.js'
import type { TlsConfig } from './tls-config.js'

/** Options for the Sentinel port, which answers only Redis Sentinel commands and serves no data. */
export interface SentinelPortConfig {
  /**
   * Port on `respHost` that answers only Redis Sentinel commands. 0 picks any free port.
   * @default undefined (the port is not opened)
   */
  sentinelPort?: number | undefined
  /**
   * Password for the Sentinel ports only. It requires `sentinelPort` or `tls.sentinelPort`.
   * @default undefined (the Sentinel ports need no login)
   */
  sentinelPassword?: string | undefined
  /**
   * Address at which clients reach `sentinelPort`, as `HOST` or `HOST:PORT`.
   * @default the advertised host of the Redis port, with `sentinelPort`
   */
  advertiseSentinel?: string | undefined
}

type WithTls = SentinelPortConfig & { readonly tls?: TlsConfig | undefined }

export const hasSentinelPort = ({ sentinelPort, tls }: WithTls): boolean =>
  (sentinelPort ?? tls?.sentinelPort) !== undefined

/** Throws `ConfigError` for settings that contradict each other or would have no effect. */
export function checkSentinelPorts(config: WithTls): void {
  const { sentinelPort, sentinelPassword, advertiseSentinel, tls } = config
  if (sentinelPort !== undefined && tls?.closesPlainPorts === true)
    throw new ConfigError('--sentinel-port has no TLS: with --no-plain-ports, use --sentinel-tls-port')
  if (sentinelPassword !== undefined && !hasSentinelPort(config))
    throw new ConfigError('--sentinel-password needs --sentinel-port or --sentinel-tls-port')
  if (advertiseSentinel !== undefined && sentinelPort === undefined)
    throw new ConfigError('--advertise-sentinel needs --sentinel-port')
  if (tls?.advertiseSentinel !== undefined && tls.sentinelPort === undefined)
    throw new ConfigError('--advertise-sentinel-tls needs --sentinel-tls-port')
}
