import { ConfigError } from './config-error.js'
import type { TlsConfig } from './tls-config.js'

export interface SentinelPortConfig {
  /** On `respHost`; 0 for any free port. It answers only as a Redis Sentinel. Absent: it is closed. */
  sentinelPort?: number | undefined
  /** Of the Sentinel ports alone. Absent: they need no login. */
  sentinelPassword?: string | undefined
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
