import { Option } from 'commander'
import type { Setting, SettingName } from '../config/settings.js'

/** The topics of `caskade server --help`, in their order. A test checks that each flag of the server has one. */
export const flagGroups: Readonly<Record<string, readonly SettingName[]>> = {
  'Storage:': ['data-dir', 'backup-dir', 'store', 'durability', 'sync-interval-ms', 'garbage-ratio', 'value-bytes-max'],
  'Listen addresses:': [
    'resp-host',
    'resp-port',
    'cluster-client-port',
    'http-host',
    'http-port',
    'peer-host',
    'peer-port',
    'max-clients',
  ],
  'Cluster:': ['nodes', 'join', 'partitions', 'replicas', 'default-bucket', 'machine', 'zone', 'request-timeout-ms'],
  'Access and encryption at rest:': [
    'password',
    'password-file',
    'unlock-default-user',
    'insecure',
    'encryption-key-file',
    'encryption-key-command',
  ],
  'TLS:': [
    'tls-cert-file',
    'tls-key-file',
    'tls-ca-file',
    'tls-clients',
    'plain-ports',
    'resp-tls-port',
    'http-tls-port',
    'cluster-client-tls-port',
    'cluster-secret-file',
    'peer-tls',
  ],
  'Logging and shutdown:': ['log-level', 'log-file', 'drain-ms'],
  'Memory:': [
    'memory-limit-bytes',
    'memtable-bytes',
    'memtable-bytes-max',
    'mapped-bytes',
    'warmup-bytes',
    'cache-bytes',
    'collection-cache-bytes',
    'mmap',
  ],
  'Repair and rebalancing:': [
    'repair-interval-seconds',
    'scrub-interval-seconds',
    'recopy-after-seconds',
    'recopy-disk-percent',
    'away-max-seconds',
    'backlog-bytes-max',
    'move-bytes-per-second',
    'move-latency-ms',
  ],
  'Redis features:': ['maxmemory', 'maxmemory-policy', 'notify-keyspace-events', 'script-timeout-ms', 'resp-slot-map'],
  'Redis Sentinel:': [
    'sentinel-name',
    'sentinel-port',
    'sentinel-tls-port',
    'sentinel-password',
    'sentinel-password-file',
  ],
  'Advertised addresses, behind NAT or in containers:': [
    'advertise',
    'advertise-resp',
    'advertise-http',
    'advertise-cluster-client',
    'advertise-sentinel',
    'advertise-resp-tls',
    'advertise-http-tls',
    'advertise-cluster-client-tls',
    'advertise-sentinel-tls',
  ],
  'etcd:': [
    'etcd',
    'etcd-prefix',
    'etcd-user',
    'etcd-password',
    'etcd-password-file',
    'etcd-cacert',
    'etcd-cert',
    'etcd-key',
  ],
}

/** Writes a size with the largest unit that divides it, such as `16GiB`. A flag accepts that form. */
function sizeText(bytes: number): string {
  const power = [3, 2, 1].find((each) => bytes > 0 && bytes % 1024 ** each === 0)
  return power === undefined ? String(bytes) : `${bytes / 1024 ** power}${['KiB', 'MiB', 'GiB'][power - 1]}`
}

function helpOf({ help, type, default: value, unset }: Setting): string {
  const choices = typeof type === 'object' ? ` (one of ${type.oneOf.join(', ')})` : ''
  const shown = type === 'bytes' && typeof value === 'number' ? sizeText(value) : (value ?? unset ?? false)
  return `${help}${choices}${shown === false ? '' : ` [${shown}]`}`
}

/**
 * Returns the flags of a setting. A boolean has both `--x` and `--no-x`, so that a flag can override the environment or
 * config file either way. The help text shows only the form that changes a fixed default.
 */
export function flagsOf(setting: Setting): Option[] {
  const { name, type, short, negatedHelp } = setting
  const flag = `${short === undefined ? '' : `-${short}, `}--${name}`
  if (type !== 'boolean')
    return [new Option(`${flag} <${typeof type === 'object' ? 'choice' : type}>`, helpOf(setting))]
  return [
    new Option(flag, helpOf(setting)).hideHelp(setting.default === true),
    new Option(`--no-${name}`, negatedHelp).hideHelp(negatedHelp === undefined),
  ]
}
