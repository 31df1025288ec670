import { hostname } from 'node:os'
import { type Address, addressFrom, type EtcdOptions, type RunningNodeOptions } from '@caskade/cluster'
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
import { evictionPolicies, type Runtime, realRuntime } from '@caskade/engine/internal'
import { type ClusterSecret, clusterSecretFrom, hasOwnClusterSecret } from './cluster-secret.js'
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

export interface NodeConfig extends SentinelPortConfig {
  dataDir: string
  /** Default: beside `dataDir`, with `-backups` after its name. */
  backupDir: string | undefined
  store: StoreKind
  durability: Durability
  syncIntervalMs: number
  /** What the defaults of caches and buffers are sized for. */
  memoryLimitBytes: number
  memtableBytes: number
  memtableBytesMax: number
  mappedBytes: number
  warmupBytes: number
  cacheBytes: number
  collectionCacheBytes?: number
  mmap: 'auto' | 'off'
  /** The keys of the node's files. Absent: these are plain. */
  encryption?: EncryptionOptions | undefined
  valueBytesMax: number
  respHost: string
  /** 0 for any free port. */
  respPort: number
  /** On `respHost`. `undefined`: it follows from `respPort`. */
  clusterClientPort?: number | undefined
  httpHost: string
  httpPort: number
  /** Absent: there are no TLS ports. */
  tls?: TlsConfig | undefined
  peerHost: string
  /** `undefined`: no other node can join this one. */
  peerPort: number | undefined
  /** `HOST` or `HOST:PORT` at which other nodes reach this one, if it is another address. */
  advertise: string | undefined
  /** The same for clients. */
  advertiseResp?: string | undefined
  advertiseHttp?: string | undefined
  advertiseClusterClient?: string | undefined
  /** The same of the nodes of its cluster. New nodes that all have the same list, which names each of them, found one. */
  join: readonly string[]
  /** Absent: the nodes prove `password` to each other, and use no TLS. */
  clusterSecret?: ClusterSecret | undefined
  unlockDefaultUser?: boolean
  /** Keeps the topology of the cluster. Absent: the nodes do. */
  etcd?: EtcdOptions | undefined
  /** Names of the machine and of its place: copies of a record are kept apart. */
  machine: string
  zone: string
  /** Commands wait so long for a leader. */
  requestTimeoutMs: number
  /** How often the owners of multi-master keys compare their records. */
  repairIntervalSeconds: number
  /** How often all checksums are verified, and the copies of strong partitions compared. 0: never. */
  scrubIntervalSeconds: number
  /** Infinity: no limit. */
  moveBytesPerSecond: number
  moveLatencyMs?: number | undefined
  /** Maximum disk space for the writes that absent nodes have missed. */
  backlogBytesMax?: number | undefined
  awayMaxSeconds: number
  recopyAfterSeconds: number
  recopyDiskPercent: number
  scriptTimeoutMs: number
  maxClients: number
  password: string | undefined
  /** What members with a release up to protocol 6 take for the password. Clients cannot log in with it. */
  formerPassword?: string | undefined
  insecure: boolean
  /** The letters of Redis's `notify-keyspace-events`. */
  keyspaceEvents: string
  /** These two are stored for the whole cluster when they are new. Absent: what is stored stays. */
  maxmemory?: number | undefined
  maxmemoryPolicy?: EvictionPolicy | undefined
  /** Clients of Redis Sentinel ask for a master of this name. */
  sentinelName: string
  drainMs: number
  logLevel: string
  logFile: string | undefined
  /** Ends the waits of `startNode`, which then rejects with its reason. It has no effect on a node that has started. */
  signal?: AbortSignal | undefined
  /** Only in `caskade demo`, whose admin page can kill nodes. */
  killDemoNode?: (node: number) => void
  /** For tests. */
  httpLimits: Partial<HttpLimits>
  /** Only in `createTestCluster`. */
  testCluster?: Pick<RunningNodeOptions, 'connect' | 'isFounder' | 'newId' | 'ignoresCrashes'> & {
    allWallsMs?: () => number[]
  }
  /** Of the cluster: a power of two. All its nodes need the same number, for good. */
  partitions: number
  /** The replication factor of a cluster that this node founds: 1, 3 or 5. Absent: 3, and no warning if the cluster has another. */
  replicas?: number | undefined
  /** Keeps nodes with protocol 5 out: they take 1024 partitions for granted. */
  needsHighestProtocol?: boolean
  /** Milliseconds since the epoch. */
  clock: () => number
  /** For Caskade's own tests: all timers and chance of the node, but for those of sockets. Any release may change it. */
  runtime: Runtime
}

const number = (name: string) => settingNamed.get(name)?.default as number
const text = (name: string) => settingNamed.get(name)?.default as string

/** Adds defaults: those of the settings, but without a log, since `startNode` is for programs that embed a node. */
export function resolveNodeConfig(given: Partial<NodeConfig>): NodeConfig {
  const memory = given.memoryLimitBytes ?? memoryLimitBytes()
  return {
    dataDir: text('data-dir'),
    backupDir: undefined,
    store: 'lsm',
    durability: 'os',
    syncIntervalMs: number('sync-interval-ms'),
    memoryLimitBytes: memory,
    memtableBytes: sizeForMemory(number('memtable-bytes'), memory),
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
    ...(given.replicas !== undefined && { replicas: replicationFactorOf(given.replicas) }),
  }
}

/** The configuration of `caskade server`. `logLevel` applies if the setting is unset. */
export async function nodeConfigFrom(config: Config, logLevel: string): Promise<NodeConfig> {
  return resolveNodeConfig({
    dataDir: config.text('data-dir'),
    backupDir: config.optionalText('backup-dir'),
    store: config.text('store') as NodeConfig['store'],
    durability: config.text('durability') as Durability,
    syncIntervalMs: config.number('sync-interval-ms'),
    memoryLimitBytes: memoryFrom(config),
    memtableBytes: sizeFrom(config, 'memtable-bytes'),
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
    ...givenPassword(config),
    unlockDefaultUser: config.boolean('unlock-default-user'),
    insecure: config.boolean('insecure'),
    keyspaceEvents: keyspaceEventsFrom(config),
    ...evictionFrom(config),
    sentinelName: sentinelNameFrom(config),
    sentinelPort: config.optionalNumber('sentinel-port'),
    sentinelPassword: givenPassword(config, 'sentinel-password').password,
    advertiseSentinel: advertisedFrom(config, 'advertise-sentinel'),
    drainMs: config.number('drain-ms'),
    logLevel: config.optionalText('log-level') ?? logLevel,
    logFile: config.optionalText('log-file'),
    ...partitionsFrom(config),
    replicas: config.optionalNumber('replicas'),
  })
}

/** A limit on the buffers of clients, which is `bytes` where memory is ample. Some of the longest values always fit. */
export const clientBufferBytes = (bytes: number, { memoryLimitBytes, valueBytesMax }: NodeConfig): number =>
  Math.min(bytes, Math.max(sizeForMemory(bytes, memoryLimitBytes), 4 * valueBytesMax))

/** Where another node is reached: HOST:PORT, or HOST with this port. */
export function peerAddress(text: string, setting: string, port = number('peer-port')): Address {
  const address = addressFrom(text) ?? addressFrom(`${text}:${port}`)
  if (address === undefined || address.port > 65_535)
    throw new ConfigError(`--${setting} takes HOST or HOST:PORT, not ${text}`)
  return address
}

/**
 * Why the node must not listen on its configured addresses, or `undefined`. Without a password everyone who can reach a
 * port can read and delete all data, so addresses that other machines can reach need a password or `--insecure`.
 * Certificates of clients, and a cluster secret, stand in for the password at their ports.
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
    ['--peer-host', config.peerHost, hasOwnClusterSecret(config)],
  ] as const)
    if (!isLoopback(host) && !isGuarded)
      return (
        `${flag} ${host} can be reached from other machines, and there is no password: give one with ` +
        '--password-file FILE, listen on 127.0.0.1, or use --insecure if you trust ' +
        'everyone in the network'
      )
  return undefined
}

/** A listener with such a host takes connections to all addresses of its machine. Nobody can connect to the host itself. */
export const isAnyHost = (host: string): boolean => host === '0.0.0.0' || host === '::'

/** Templates also write blanks, line ends, and a comma at the end. */
export const joinList = (text: string): string[] => text.split(/[\s,]+/).filter((each) => each !== '')

const isConnectable = ({ host, port }: Address) => !isAnyHost(host) && port !== 0 && /^[\w.:%-]{1,240}$/.test(host)

function partitionsFrom(config: Config): Partial<NodeConfig> {
  const partitions = config.number('partitions')
  if (!Number.isInteger(Math.log2(partitions)))
    throw new ConfigError(`--partitions is a power of two, not ${partitions}`)
  if (partitions !== number('partitions')) return { partitions, needsHighestProtocol: true }
  return { partitions: Number(process.env.CASKADE_TEST_PARTITIONS || partitions) }
}

function joinFrom(config: Config): string[] {
  const text = config.optionalText('join')
  if (text === undefined) return []
  const list = joinList(text)
  // A variable that a template has left empty must not make a member serve alone.
  if (list.length === 0) throw new ConfigError('--join is empty: name the nodes of the cluster, or leave it out')
  const wrong = list.find((each) => /[$(){}<>"']/.test(peerAddress(each, 'join').host))
  if (wrong !== undefined) throw new ConfigError(`--join takes HOST or HOST:PORT, not ${wrong}`)
  return list
}

function advertisedFrom(config: Config, setting: SettingName): string | undefined {
  const text = config.optionalText(setting)
  if (text === undefined) return undefined
  if (!isConnectable(peerAddress(text, setting)))
    throw new ConfigError(`--${setting} takes an address that others can connect to, not ${text}`)
  return text
}

function keyspaceEventsFrom(config: Config): string {
  const text = config.optionalText('notify-keyspace-events') ?? ''
  if (readEventClasses(text) === undefined)
    throw new ConfigError(`notify-keyspace-events is "${text}". ${invalidClasses}`)
  return text
}

function evictionFrom(config: Config): Pick<NodeConfig, 'maxmemory' | 'maxmemoryPolicy'> {
  const maxmemory = config.optionalNumber('maxmemory')
  const name = config.optionalText('maxmemory-policy')
  const maxmemoryPolicy = evictionPolicies.find((policy) => policy === name)
  if (maxmemoryPolicy !== name)
    throw new ConfigError(`--maxmemory-policy is one of ${evictionPolicies.join(', ')}, not "${name}"`)
  if (maxmemory && name === undefined)
    throw new ConfigError(
      '--maxmemory needs --maxmemory-policy: allkeys-lru evicts any key, volatile-lru only those with an expiry',
    )
  return { maxmemory, maxmemoryPolicy }
}

/** Messages of a Sentinel separate their fields by blanks. */
function sentinelNameFrom(config: Config): string {
  const name = config.text('sentinel-name')
  if (!/^[!-~]+$/.test(name)) throw new ConfigError(`--sentinel-name takes one word of ASCII, not "${name}"`)
  return name
}
