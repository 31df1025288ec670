import { hostname } from 'node:os'
import type { Address, RunningNodeOptions } from '@caskade/cluster'
import { addressFrom, type EtcdOptions } from '@caskade/cluster/internal'
import {
  type Durability,
  type EncryptionOptions,
  type EvictionPolicy,
  encryptedCacheBytes,
  memoryLimitBytes,
  memtableBytesMaxFor,
  type StoreKind,
  sizeForMemory,
} from '@caskade/engine'
import { evictionPolicies, type Runtime, realRuntime, withoutCredentials } from '@caskade/engine/internal'
import { type ClusterSecret, clusterSecretFrom, requiresClusterSecret } from './cluster-secret.js'
import { ConfigError } from './config-error.js'
import { encryptionFrom } from './encryption-config.js'
import { etcdFrom } from './etcd-config.js'
import { invalidClasses, readEventClasses } from './event-classes.js'
import type { HttpLimits } from './http-limits.js'
import { givenPassword } from './load-config.js'
import { isLoopback } from './loopback.js'
import { mappedBytesFor, memoryFrom, sizeFrom, warmupBytesFor } from './memory-sizes.js'
import { replicationFactorOf } from './replication-factor.js'
import type { Config } from './resolve-config.js'
import type { SentinelPortConfig } from './sentinel-ports.js'
import { type SettingName, settingNamed } from './settings.js'
import { admitsOnlyCertificates, type TlsConfig, tlsConfigFrom } from './tls-config.js'

/** The configuration of a server node. `startNode` accepts any subset of these options, and fills in the defaults. */
export interface NodeConfig extends SentinelPortConfig {
  /**
   * The node's data directory, which is created if it does not exist.
   * @default './data'
   */
  dataDir: string
  /**
   * Directory in which the node creates backups. On the same file system as `dataDir`, backups use hard links.
   * @default `dataDir` with the suffix `-backups`
   */
  backupDir: string | undefined
  /**
   * The storage backend. A node with `'bitcask'` cannot be part of a cluster or use `encryption`.
   * @default 'lsm'
   */
  store: StoreKind
  /**
   * Which failures an acknowledged write survives on this node.
   * - `'os'`: a process crash.
   * - `'interval'`: also a power loss, except for writes in the last `syncIntervalMs`.
   * - `'sync'`: also a power loss. Writes wait for an fsync.
   * @default 'interval'
   */
  durability: Durability
  /**
   * Interval between fsyncs, in milliseconds. It applies only with `durability: 'interval'`.
   * @default 1000
   */
  syncIntervalMs: number
  /**
   * Memory in bytes from which the default sizes of caches and buffers are derived. It is not enforced as a limit.
   * @default the memory limit of the container or service, else the machine's memory
   */
  memoryLimitBytes: number
  /**
   * How much garbage (overwritten, deleted or expired records) the node's stores may hold per byte of live data, from
   * 0.1. It also scales the journal. With `Infinity`, all files have their full size, however little data there is.
   * @default 0.7
   */
  garbageRatio?: number | undefined
  /**
   * Size of a memtable and its write-ahead log segment, in bytes. Unless this option is given, a store with little data
   * uses smaller ones, from 4 MiB.
   * @default 64 MiB, or less if `memoryLimitBytes` is below 2 GiB
   */
  memtableBytes: number
  /**
   * Whether `memtableBytes` is a default. The node sets it, so that its effective configuration can start another node.
   * @default true unless `memtableBytes` is given
   */
  hasDefaultMemtable?: boolean
  /**
   * Size in bytes to which the memtable may grow in a large store.
   * @default `memtableBytes` if that is given, otherwise the smaller of 256 MiB and 1/32 of `memoryLimitBytes`
   */
  memtableBytesMax: number
  /**
   * Maximum bytes of tables to memory-map. The remaining tables are read through the block cache.
   * @default 31/32 of `memoryLimitBytes` minus 700 MiB, or half of `memoryLimitBytes` under a `ulimit -v` below 1 TiB,
   * but at least 1 GiB
   */
  mappedBytes: number
  /**
   * While all SSTables together fit in this many bytes, a background thread preloads and verifies the memory-mapped
   * ones. 0 disables this warm-up.
   * @default 17/16 of the memory that `memoryLimitBytes` leaves for tables, or 0 under a `ulimit -v` below 1 TiB
   */
  warmupBytes: number
  /**
   * Size in bytes of the block cache, which serves the tables that are not memory-mapped.
   * @default 64 MiB, or 256 MiB with `encryption`. Both shrink if `memoryLimitBytes` is below 2 GiB.
   */
  cacheBytes: number
  /**
   * Size in bytes of the cache for the B-tree pages of hashes, lists, sets, sorted sets and streams.
   * @default 64 MiB, or less if `memoryLimitBytes` is below 2 GiB
   */
  collectionCacheBytes?: number
  /**
   * Whether to memory-map the store's files where possible (`'auto'`), or never (`'off'`).
   * @default 'auto'
   */
  mmap: 'auto' | 'off'
  /**
   * Keys for encrypting the node's files at rest.
   * @default undefined (files are not encrypted)
   */
  encryption?: EncryptionOptions | undefined
  /**
   * Maximum size of a value that clients may write, in bytes.
   * @default 8 MiB
   */
  valueBytesMax: number
  /**
   * Listen address of the Redis, cluster client and Sentinel ports. An address other than loopback requires `password`,
   * mandatory client certificates without plaintext ports, or `insecure`.
   * @default '127.0.0.1'
   */
  respHost: string
  /**
   * Port for Redis clients and `caskade://` URLs. 0 picks any free port.
   * @default 7379
   */
  respPort: number
  /**
   * Who gets the slot map on the Redis port: all clients (`on`), none (`off`), or all but the libraries that would
   * mistake the port for a cluster (`auto`).
   * @default 'auto'
   */
  respSlotMap?: 'auto' | 'on' | 'off' | undefined
  /**
   * Port on `respHost` for Redis clients in cluster mode. 0 picks any free port.
   * @default `respPort` + 500, or any free port if that one is in use or `respPort` is 0
   */
  clusterClientPort?: number | undefined
  /**
   * Listen address of the HTTP API and the admin page. An address other than loopback requires `password`, mandatory
   * client certificates without plaintext ports, or `insecure`.
   * @default '127.0.0.1'
   */
  httpHost: string
  /**
   * Port of the HTTP API and the admin page. 0 picks any free port.
   * @default 7380
   */
  httpPort: number
  /**
   * The certificate and ports for client connections over TLS.
   * @default undefined (no TLS ports)
   */
  tls?: TlsConfig | undefined
  /**
   * Listen address for connections from other nodes. An address other than loopback requires `password`, `insecure`, or
   * a `clusterSecret` whose `tls` is not `'optional'`.
   * @default '127.0.0.1'
   */
  peerHost: string
  /**
   * Port for connections from other nodes, which every cluster member needs. 0 picks any free port. `caskade server`
   * uses 7381.
   * @default undefined (the node is standalone, and no other node can join it)
   */
  peerPort: number | undefined
  /**
   * Address at which other nodes reach this node, as `HOST` or `HOST:PORT`.
   * @default `peerHost` and `peerPort`, with a wildcard host replaced by the machine's first external address
   */
  advertise: string | undefined
  /**
   * Address at which Redis clients reach this node, as `HOST` or `HOST:PORT`.
   * @default `respHost` and `respPort`. A wildcard host is replaced by the host advertised to other nodes or, if that
   * is loopback, by the address at which the client connected.
   */
  advertiseResp?: string | undefined
  /**
   * Address at which HTTP clients reach this node, as `HOST` or `HOST:PORT`.
   * @default `httpHost` and `httpPort`, with a wildcard host replaced as for `advertiseResp`
   */
  advertiseHttp?: string | undefined
  /**
   * Address at which Redis clients in cluster mode reach this node, as `HOST` or `HOST:PORT`.
   * @default `advertiseResp` if that is given, otherwise `respHost` and `clusterClientPort`, with a wildcard host
   * replaced as for `advertiseResp`
   */
  advertiseClusterClient?: string | undefined
  /**
   * Peer addresses of the cluster's nodes, each as `HOST:PORT`, or as `HOST` for port 7381. Joining requires
   * `peerPort`. New nodes bootstrap a cluster if they all have the same list, and it names each of them.
   * @default [] (a new node is standalone until another node joins it)
   */
  join: readonly string[]
  /**
   * The shared secret with which nodes authenticate each other and encrypt their connections.
   * @default undefined (nodes authenticate with `password`, without TLS)
   */
  clusterSecret?: ClusterSecret | undefined
  /**
   * Whether to enable the `default` user with full access on this node, to recover from an administrator lockout.
   * @default false
   */
  unlockDefaultUser?: boolean
  /**
   * The etcd cluster in which to store the topology.
   * @default undefined (the nodes store the topology themselves)
   */
  etcd?: EtcdOptions | undefined
  /**
   * Name of the node's machine. The replicas of a partition are placed on different machines where possible.
   * @default os.hostname()
   */
  machine: string
  /**
   * The node's failure domain, such as a data centre. The replicas of a partition are placed in different zones where
   * possible.
   * @default ''
   */
  zone: string
  /**
   * Maximum time that a client's command waits for other nodes, such as a new leader, in milliseconds.
   * @default 5000
   */
  requestTimeoutMs: number
  /**
   * Interval between anti-entropy passes, in which the replicas of multi-master buckets compare their records, in
   * seconds.
   * @default 600
   */
  repairIntervalSeconds: number
  /**
   * Interval between scrubs, in seconds. A scrub verifies all checksums and compares the replicas of strongly
   * consistent partitions. 0 disables periodic scrubs.
   * @default 604_800 (one week)
   */
  scrubIntervalSeconds: number
  /**
   * Rate limit for rebalancing, in bytes per second. Automatic re-replication may use up to four times this rate.
   * @default Infinity (only `moveLatencyMs` limits the rate)
   */
  moveBytesPerSecond: number
  /**
   * Latency that rebalancing may add to the mean round trip between nodes, in milliseconds. Higher values rebalance
   * faster. The allowance shrinks under heavy load.
   * @default 20
   */
  moveLatencyMs?: number | undefined
  /**
   * Maximum disk space for the writes that absent nodes have missed, in bytes. Beyond it, those nodes need full
   * snapshots to catch up.
   * @default 16 GiB
   */
  backlogBytesMax?: number | undefined
  /**
   * Time after which an absent node is removed from a cluster with multi-master buckets, so that tombstones can be
   * collected, in seconds. 0 means never.
   * @default 604_800 (one week)
   */
  awayMaxSeconds: number
  /**
   * Delay before the partitions of a dead node are re-replicated to other nodes, in seconds. 0 means never.
   * @default 600
   */
  recopyAfterSeconds: number
  /**
   * Disk usage limit for re-replication, in percent. Partitions are not re-replicated if that would exceed the limit.
   * @default 85
   */
  recopyDiskPercent: number
  /**
   * Time limit of a Lua script, in milliseconds. A script that exceeds it is rolled back.
   * @default 3000
   */
  scriptTimeoutMs: number
  /**
   * Maximum number of client connections per port. All ports together are also limited by the process's open files.
   * @default 10_000
   */
  maxClients: number
  /**
   * Password of the `default` user, for Redis and HTTP clients. Without `clusterSecret`, nodes also authenticate each
   * other with it.
   * @default undefined (no password)
   */
  password: string | undefined
  /**
   * Whether the node may listen on addresses other than loopback without a password. Anyone who can reach it can then
   * read and delete all data.
   * @default false
   */
  insecure: boolean
  /**
   * The keyspace notifications to publish, as the letters of Redis's `notify-keyspace-events`, such as `'Ex'`. Use the
   * same value on all nodes.
   * @default '' (no notifications)
   */
  keyspaceEvents: string
  /**
   * Total size of keys and values above which keys are evicted according to `maxmemoryPolicy`, in bytes. 0 means no
   * limit. The value is stored for the entire cluster. At a restart, it is applied again only if the eviction options
   * have changed or switch eviction off.
   * @default undefined (the stored setting is kept)
   */
  maxmemory?: number | undefined
  /**
   * Which keys to evict when `maxmemory` is exceeded, as in Redis's `maxmemory-policy`. The policy is stored for the
   * entire cluster.
   * @default undefined (the stored setting is kept)
   */
  maxmemoryPolicy?: EvictionPolicy | undefined
  /**
   * The master name that Redis Sentinel clients ask for. Use the same name on all nodes.
   * @default 'mymaster'
   */
  sentinelName: string
  /**
   * Shutdown timeout in milliseconds. It applies first to the leadership transfer, and then again to running requests.
   * @default 10_000
   */
  drainMs: number
  /**
   * Minimum severity to log: `'trace'`, `'debug'`, `'info'`, `'warn'`, `'error'` or `'silent'`.
   * @default 'silent'
   */
  logLevel: string
  /**
   * File to which the log is appended, as JSON lines.
   * @default undefined (standard error)
   */
  logFile: string | undefined
  /**
   * Aborts `startNode` while it is waiting, for example for its cluster. `startNode` then rejects with the signal's
   * reason. The signal has no effect on a node that has started.
   * @default undefined
   */
  signal?: AbortSignal | undefined
  /**
   * Kills the node with the given number. Only `caskade demo` sets this callback, so that its admin page can kill
   * nodes.
   * @default undefined
   */
  killDemoNode?: (node: number) => void
  /**
   * Overrides for the timeouts and size limits of the HTTP ports. Meant for tests.
   * @default {}
   */
  httpLimits: Partial<HttpLimits>
  /**
   * Hooks through which `createTestCluster` controls the node. Do not set them yourself.
   * @default undefined
   */
  testCluster?: Pick<RunningNodeOptions, 'connect' | 'isFounder' | 'newId' | 'ignoresCrashes'> & {
    /** Returns the wall clock time of every node in the test cluster, in milliseconds since the epoch. */
    allWallsMs?: () => number[]
  }
  /**
   * Number of partitions in the cluster, a power of two. It must be the same on all nodes, and cannot change after the
   * cluster is created.
   * @default 1024
   */
  partitions: number
  /**
   * Replication factor of a new cluster that this node bootstraps: 1, 3 or 5. An existing cluster keeps its own factor,
   * and the node logs a warning if this option is set and differs.
   * @default 3
   */
  replicas?: number | undefined
  /**
   * The default bucket of a new cluster that this node bootstraps. `'multi-master'` needs `peerPort` and the LSM store,
   * and turns a standalone node, which must have no keys, into a cluster of one. An existing cluster keeps its buckets,
   * and the node logs a warning if this option is set and differs.
   * @default 'strong'
   */
  defaultBucket?: 'strong' | 'multi-master' | undefined
  /**
   * Returns the node's wall clock time, in milliseconds since the epoch.
   * @default the system clock
   */
  clock: () => number
  /**
   * The source of the node's timers and randomness, except for socket timers. It exists for Caskade's own tests, and
   * may change in any release.
   * @default real timers and randomness
   */
  runtime: Runtime
}

const number = (name: string) => settingNamed.get(name)?.default as number
const text = (name: string) => settingNamed.get(name)?.default as string

/**
 * Fills in the defaults of `caskade server`, but with logging off and no peer port, because `startNode` is for programs
 * that embed a node.
 */
export function resolveNodeConfig(given: Partial<NodeConfig>): NodeConfig {
  if (![undefined, 'strong', 'multi-master'].includes(given.defaultBucket))
    throw new ConfigError(
      `defaultBucket must be "strong" or "multi-master", got ${JSON.stringify(given.defaultBucket)}`,
    )
  const memory = given.memoryLimitBytes ?? memoryLimitBytes()
  const memtableBytes = sizeForMemory(number('memtable-bytes'), memory)
  return {
    dataDir: text('data-dir'),
    backupDir: undefined,
    store: 'lsm',
    durability: 'interval',
    syncIntervalMs: number('sync-interval-ms'),
    memoryLimitBytes: memory,
    garbageRatio: number('garbage-ratio'),
    memtableBytes,
    memtableBytesMax: given.memtableBytes ?? memtableBytesMaxFor(memory),
    mappedBytes: mappedBytesFor(memory),
    warmupBytes: warmupBytesFor(memory),
    cacheBytes: sizeForMemory(given.encryption === undefined ? number('cache-bytes') : encryptedCacheBytes, memory),
    collectionCacheBytes: sizeForMemory(number('collection-cache-bytes'), memory),
    mmap: 'auto',
    valueBytesMax: number('value-bytes-max'),
    respHost: text('resp-host'),
    respPort: number('resp-port'),
    httpHost: text('http-host'),
    httpPort: number('http-port'),
    peerHost: text('peer-host'),
    peerPort: undefined,
    advertise: undefined,
    join: [],
    machine: hostname(),
    zone: '',
    requestTimeoutMs: number('request-timeout-ms'),
    repairIntervalSeconds: number('repair-interval-seconds'),
    scrubIntervalSeconds: number('scrub-interval-seconds'),
    recopyAfterSeconds: number('recopy-after-seconds'),
    recopyDiskPercent: number('recopy-disk-percent'),
    awayMaxSeconds: number('away-max-seconds'),
    backlogBytesMax: number('backlog-bytes-max'),
    moveBytesPerSecond: Number.POSITIVE_INFINITY,
    moveLatencyMs: number('move-latency-ms'),
    scriptTimeoutMs: number('script-timeout-ms'),
    maxClients: number('max-clients'),
    password: undefined,
    unlockDefaultUser: false,
    insecure: false,
    keyspaceEvents: '',
    sentinelName: text('sentinel-name'),
    drainMs: number('drain-ms'),
    logLevel: 'silent',
    logFile: undefined,
    httpLimits: {},
    partitions: number('partitions'),
    clock: () => (given.runtime ?? realRuntime).wallMs(),
    runtime: realRuntime,
    ...given,
    hasDefaultMemtable:
      given.memtableBytes === undefined || (given.hasDefaultMemtable === true && given.memtableBytes === memtableBytes),
    ...(given.replicas !== undefined && { replicas: replicationFactorOf(given.replicas) }),
  }
}

/** Builds the node configuration of `caskade server` from its settings. `logLevel` applies if `log-level` is unset. */
export async function nodeConfigFrom(config: Config, logLevel: string): Promise<NodeConfig> {
  return resolveNodeConfig({
    dataDir: config.text('data-dir'),
    backupDir: config.optionalText('backup-dir'),
    store: config.text('store') as NodeConfig['store'],
    durability: config.text('durability') as Durability,
    syncIntervalMs: config.number('sync-interval-ms'),
    memoryLimitBytes: memoryFrom(config),
    garbageRatio: garbageRatioFrom(config),
    ...(config.isGiven('memtable-bytes') && { memtableBytes: config.number('memtable-bytes') }),
    memtableBytesMax: sizeFrom(config, 'memtable-bytes-max'),
    mappedBytes: sizeFrom(config, 'mapped-bytes'),
    warmupBytes: sizeFrom(config, 'warmup-bytes'),
    cacheBytes: sizeFrom(config, 'cache-bytes'),
    collectionCacheBytes: sizeFrom(config, 'collection-cache-bytes'),
    mmap: config.text('mmap') as NodeConfig['mmap'],
    encryption: await encryptionFrom(config),
    valueBytesMax: config.number('value-bytes-max'),
    respHost: config.text('resp-host'),
    respPort: config.number('resp-port'),
    respSlotMap: config.text('resp-slot-map') as NodeConfig['respSlotMap'],
    clusterClientPort: config.optionalNumber('cluster-client-port'),
    httpHost: config.text('http-host'),
    httpPort: config.number('http-port'),
    tls: tlsConfigFrom(config, (setting) => advertisedFrom(config, setting)),
    peerHost: config.text('peer-host'),
    peerPort: config.number('peer-port'),
    advertise: advertisedFrom(config, 'advertise'),
    advertiseResp: advertisedFrom(config, 'advertise-resp'),
    advertiseHttp: advertisedFrom(config, 'advertise-http'),
    advertiseClusterClient: advertisedFrom(config, 'advertise-cluster-client'),
    join: joinFrom(config),
    clusterSecret: await clusterSecretFrom(config),
    etcd: await etcdFrom(config),
    machine: config.optionalText('machine') ?? hostname(),
    zone: config.optionalText('zone') ?? '',
    requestTimeoutMs: config.number('request-timeout-ms'),
    repairIntervalSeconds: config.number('repair-interval-seconds'),
    scrubIntervalSeconds: config.number('scrub-interval-seconds'),
    recopyAfterSeconds: config.number('recopy-after-seconds'),
    recopyDiskPercent: config.number('recopy-disk-percent'),
    awayMaxSeconds: config.number('away-max-seconds'),
    backlogBytesMax: config.number('backlog-bytes-max'),
    moveBytesPerSecond: config.optionalNumber('move-bytes-per-second') ?? Number.POSITIVE_INFINITY,
    moveLatencyMs: config.number('move-latency-ms'),
    scriptTimeoutMs: config.number('script-timeout-ms'),
    maxClients: config.number('max-clients'),
    password: givenPassword(config),
    unlockDefaultUser: config.boolean('unlock-default-user'),
    insecure: config.boolean('insecure'),
    keyspaceEvents: keyspaceEventsFrom(config),
    ...evictionFrom(config),
    sentinelName: sentinelNameFrom(config),
    sentinelPort: config.optionalNumber('sentinel-port'),
    sentinelPassword: givenPassword(config, 'sentinel-password'),
    advertiseSentinel: advertisedFrom(config, 'advertise-sentinel'),
    drainMs: config.number('drain-ms'),
    logLevel: config.optionalText('log-level') ?? logLevel,
    logFile: config.optionalText('log-file'),
    ...partitionsFrom(config),
    replicas: config.optionalNumber('replicas'),
    defaultBucket: config.optionalText('default-bucket') as NodeConfig['defaultBucket'],
  })
}

/**
 * Scales a client buffer limit of `bytes` down for a node with little memory. The result still holds four values of the
 * maximum size, unless `bytes` itself is smaller.
 */
export const clientBufferBytes = (bytes: number, { memoryLimitBytes, valueBytesMax }: NodeConfig): number =>
  Math.min(bytes, Math.max(sizeForMemory(bytes, memoryLimitBytes), 4 * valueBytesMax))

/** Parses `HOST:PORT`, or `HOST` with the default `port`. `setting` names the flag in error messages. */
export function peerAddress(text: string, setting: string, port = number('peer-port')): Address {
  const address = addressFrom(text) ?? addressFrom(`${text}:${port}`)
  if (address === undefined || address.port > 65_535)
    throw new ConfigError(`--${setting} must be HOST or HOST:PORT, got ${withoutCredentials(text)}`)
  return address
}

/**
 * Returns the reason why the node must not listen on its configured addresses, or `undefined` if it may. Without a
 * password, anyone who can reach a port can read and delete all data, so an address other than loopback requires a
 * password or `--insecure`. Mandatory client certificates replace the password on the client ports if the plaintext
 * ports are closed. A cluster secret replaces it on the peer port, except with `--peer-tls optional`.
 */
export function bindRefusal(config: {
  respHost: string
  httpHost: string
  peerHost: string
  password: string | undefined
  insecure: boolean
  tls?: TlsConfig | undefined
  clusterSecret?: ClusterSecret | undefined
}): string | undefined {
  if (config.password !== undefined || config.insecure) return undefined
  for (const [flag, host, isGuarded] of [
    ['--resp-host', config.respHost, admitsOnlyCertificates(config.tls)],
    ['--http-host', config.httpHost, admitsOnlyCertificates(config.tls)],
    ['--peer-host', config.peerHost, requiresClusterSecret(config)],
  ] as const)
    if (!isLoopback(host) && !isGuarded)
      return (
        `${flag} ${host} can be reached from other machines, and there is no password: give one with ` +
        '--password-file FILE, listen on 127.0.0.1, or use --insecure if you trust ' +
        'everyone in the network'
      )
  return undefined
}

/** Whether `host` is a wildcard address, which listens on all interfaces but cannot be used as a destination. */
export const isWildcardHost = (host: string): boolean => host === '0.0.0.0' || host === '::'

/**
 * Splits the `join` setting into addresses. It tolerates the spaces, line breaks and trailing commas that templates
 * produce.
 */
export const joinList = (text: string): string[] => text.split(/[\s,]+/).filter((each) => each !== '')

const isConnectable = ({ host, port }: Address) => !isWildcardHost(host) && port !== 0 && /^[\w.:%-]{1,240}$/.test(host)

function partitionsFrom(config: Config): Partial<NodeConfig> {
  const partitions = config.number('partitions')
  if (!Number.isInteger(Math.log2(partitions)))
    throw new ConfigError(`--partitions must be a power of two, got ${partitions}`)
  if (partitions !== number('partitions')) return { partitions }
  return { partitions: Number(process.env.CASKADE_TEST_PARTITIONS || partitions) }
}

function joinFrom(config: Config): string[] {
  const text = config.optionalText('join')
  if (text === undefined) return []
  const list = joinList(text)
  // Reject an empty list, so that an unset template variable cannot make a cluster node start as a standalone node.
  if (list.length === 0) throw new ConfigError('--join is empty: name the nodes of the cluster, or leave it out')
  const wrong = list.find((each) => /[$(){}<>"']/.test(peerAddress(each, 'join').host))
  if (wrong !== undefined) throw new ConfigError(`--join must be HOST or HOST:PORT, got ${withoutCredentials(wrong)}`)
  return list
}

function advertisedFrom(config: Config, setting: SettingName): string | undefined {
  const text = config.optionalText(setting)
  if (text === undefined) return undefined
  if (!isConnectable(peerAddress(text, setting)))
    throw new ConfigError(`--${setting} must be an address that others can connect to, got ${text}`)
  return text
}

const garbageRatioFrom = (config: Config): number =>
  config.resolved.get('garbage-ratio')?.value === 'unlimited'
    ? Number.POSITIVE_INFINITY
    : config.number('garbage-ratio')

function keyspaceEventsFrom(config: Config): string {
  const text = config.optionalText('notify-keyspace-events') ?? ''
  if (readEventClasses(text) === undefined)
    throw new ConfigError(`notify-keyspace-events has the invalid value "${text}". ${invalidClasses}`)
  return text
}

function evictionFrom(config: Config): Pick<NodeConfig, 'maxmemory' | 'maxmemoryPolicy'> {
  const maxmemory = config.optionalNumber('maxmemory')
  const name = config.optionalText('maxmemory-policy')
  const maxmemoryPolicy = evictionPolicies.find((policy) => policy === name)
  if (maxmemoryPolicy !== name)
    throw new ConfigError(`--maxmemory-policy must be one of ${evictionPolicies.join(', ')}, got "${name}"`)
  if (maxmemory && name === undefined)
    throw new ConfigError(
      '--maxmemory needs --maxmemory-policy: allkeys-lru evicts any key, volatile-lru only those with an expiry',
    )
  return { maxmemory, maxmemoryPolicy }
}

/**
 * Returns the Sentinel master name. It must be a single word, because Sentinel messages separate their fields with
 * spaces.
 */
function sentinelNameFrom(config: Config): string {
  const name = config.text('sentinel-name')
  if (!/^[!-~]+$/.test(name))
    throw new ConfigError(`--sentinel-name must be one word of ASCII characters, got "${name}"`)
  return name
}
