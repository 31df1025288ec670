import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RunningNode } from '@caskade/cluster'
import {
  type ClusterClock,
  clockOffsetMaxMs,
  endStoredTransactions,
  type StrangerMark,
  type Topology,
  watchPeerPort,
} from '@caskade/cluster/internal'
import {
  checkEncryption,
  type OpenOptions,
  openStore,
  type Store,
  type StoreEvent,
  sizeForMemory,
} from '@caskade/engine'
import { areAddressesScarce, defaultTableMemoryBytes, every, InvariantError } from '@caskade/engine/internal'
import { peerSecretOf, requiresClusterSecret } from '../config/cluster-secret.js'
import { ConfigError } from '../config/config-error.js'
import { type NodeConfig, peerAddress, resolveNodeConfig } from '../config/node-config.js'
import { settingNamed } from '../config/settings.js'
import { storeSizesOf } from '../config/store-sizes.js'
import type { EventLog, LogEvent } from '../log/event-log.js'
import { type ClusterParts, wireCluster } from './cluster-parts.js'
import { sharedSecretProblem } from './database/user-catalog.js'
import { advertisedToPeers } from './member/advertised-addresses.js'
import { ValueBudget, valueBudgetBytes } from './request/value-budget.js'

export interface OpenRecords {
  readonly store: Store
  /** The node's cluster side, or `undefined` if the node cannot be part of one. */
  readonly clusterParts: ClusterParts | undefined
  closeStore(): Promise<void>
}

export interface StartupDeps {
  readonly stranger: StrangerMark
  /** The clock from which `config.clock` derives its time. */
  readonly clusterClock: ClusterClock
  /** Reports what the node is currently waiting for during its startup. See `RunningNodeSink.waits`. */
  waits(reason: string): void
}

/** Opens a node's store and, if the node can be part of a cluster, its peer port. */
export async function openRecords(
  config: NodeConfig,
  directory: string,
  events: EventLog,
  deps: StartupDeps,
): Promise<OpenRecords> {
  const log = events.of()
  let member: RunningNode | undefined
  // If the store's files disappear, a cluster member exits, because its peers rely on the data that it has stored. A
  // standalone node keeps running and serves reads.
  const onFilesLost = ({ name, details }: StoreEvent) => {
    if (name !== 'files-lost') return
    config.runtime.soon(() => {
      if (member?.isAlone === false) endMember(log, new Error(String(details.reason)))
    })
  }
  const open = (options: OpenOptions) =>
    openStore(directory, {
      ...commonOptions(config),
      store: config.store,
      clock: config.clock,
      time: deps.clusterClock.time,
      runtime: config.runtime,
      readOnly: false,
      uniqueVersions: true,
      onEvent(event) {
        if (isWaitForTime(event, deps.clusterClock)) return
        events.of('store')(event.name, event.details)
        onFilesLost(event)
      },
      ...options,
    })
  const openStandalone = async () => {
    const store = await open({})
    const { readOnlyReason } = store.stats()
    if (hasOthers && readOnlyReason !== undefined) {
      await store.close()
      throw new ConfigError(`this node needs a peer port: ${readOnlyReason}`)
    }
    store.catalog?.takeBack()
    if (config.store === 'lsm') endStoredTransactions(store)
    return { store, clusterParts: undefined, closeStore: () => store.close() }
  }
  const clusterDirectory = join(directory, 'cluster')
  const hasOthers = config.join.length > 0 || existsSync(clusterDirectory)
  if (config.store === 'bitcask' && config.encryption !== undefined)
    throw new ConfigError(
      'a bitcask store cannot be encrypted: use --store lsm. Convert existing data with "caskade convert" first',
    )
  // Check the encryption key of all three directories first, so that a wrong key modifies no file.
  for (const each of [directory, join(clusterDirectory, 'node'), join(clusterDirectory, 'journal')])
    checkEncryption(each, config.encryption)
  if (config.store === 'bitcask' && hasOthers) throw new ConfigError('a node of a cluster needs --store lsm')
  if (config.join.length > 0 && config.peerPort === undefined)
    throw new ConfigError('the option join needs the option peerPort, on which other nodes reach this one')
  const needsCluster = config.defaultBucket === 'multi-master'
  if (needsCluster && config.store === 'bitcask')
    throw new ConfigError('--default-bucket multi-master needs --store lsm')
  if (needsCluster && config.peerPort === undefined)
    throw new ConfigError("defaultBucket: 'multi-master' needs the option peerPort")
  if (config.store === 'bitcask' || config.peerPort === undefined) return openStandalone()
  try {
    const clusterParts = await openMember(config, clusterDirectory, open, onFilesLost, events, deps)
    const { localMember } = clusterParts
    member = localMember.node
    // A member fsyncs the partitions' replicated logs (journals) instead of the strong store, because after a power loss
    // a write survives exactly if it is in its partition's log.
    const syncJournals = () => localMember.node.strong?.syncJournals()
    const stopSyncing =
      config.durability === 'interval' ? every(config.runtime, config.syncIntervalMs, syncJournals) : undefined
    const closeStore = () => {
      member = undefined
      stopSyncing?.()
      return clusterParts.close()
    }
    return { store: localMember.node.records, clusterParts, closeStore }
  } catch (error) {
    // A `RangeError` means that the data directory cannot be used in this cluster.
    if (error instanceof RangeError) throw new ConfigError(error.message)
    if (hasOthers || needsCluster || (error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    log('peer-port-taken', { port: config.peerPort })
    const opened = await openStandalone()
    return ownsPeerPort(config) ? withPeerPortWatch(opened, config, deps, events.of('cluster')) : opened
  }
}

/**
 * Whether the event is a `clock-behind` warning that is expected and should not be logged. Until a starting member has
 * learned the cluster's time, it gives its store only a lower bound of the true time, which triggers that warning.
 */
const isWaitForTime = ({ name, details }: StoreEvent, { isKnown, machineMs }: ClusterClock): boolean =>
  name === 'clock-behind' && !isKnown && Number(details.timeMs) <= machineMs + clockOffsetMaxMs

/**
 * Returns the options shared by a node's two stores: one for strong partitions, and one for cluster state and
 * multi-master buckets.
 */
function commonOptions(config: NodeConfig): OpenOptions {
  return {
    durability: config.durability,
    syncIntervalMs: config.syncIntervalMs,
    ...storeSizesOf(config),
    mappedBytes: config.mappedBytes,
    warmupBytes: config.warmupBytes,
    tableMemoryBytes: defaultTableMemoryBytes(config.memoryLimitBytes, areAddressesScarce()),
    cacheBytes: config.cacheBytes,
    memoryGroup: config,
    mmap: config.mmap,
    encryption: config.encryption,
    staggersFlushes: true,
    blocksWriters: false,
  }
}

/**
 * Whether this node should take over its configured peer port once the process that is using the port frees it. False
 * for a node with a custom Redis port but the default peer address. That is probably a second node on the same machine,
 * and the peer port belongs to the first node.
 */
function ownsPeerPort({ peerHost, peerPort, respPort }: NodeConfig): boolean {
  const defaults = resolveNodeConfig({})
  return (
    respPort === defaults.respPort ||
    peerHost !== defaults.peerHost ||
    peerPort !== settingNamed.get('peer-port')!.default
  )
}

/**
 * Keeps trying to listen on the peer port, which another process was using at startup. That process may be a cluster
 * member that is shutting down, and its peers will keep connecting to this address. If they do, this node learns that a
 * cluster expects a different member here, and then refuses clients.
 */
function withPeerPortWatch(
  opened: OpenRecords,
  config: NodeConfig,
  { stranger }: StartupDeps,
  log: LogEvent,
): OpenRecords {
  const closing = new AbortController()
  const watching = watchPeerPort(
    {
      secret: peerSecretOf(config),
      listen: { host: config.peerHost, port: config.peerPort! },
      stranger,
      runtime: config.runtime,
      sink: { event: log },
    },
    closing.signal,
  )
  return {
    ...opened,
    async closeStore() {
      closing.abort()
      await watching
      await opened.closeStore()
    },
  }
}

async function openMember(
  config: NodeConfig,
  directory: string,
  open: (options: OpenOptions) => Promise<Store>,
  onEvent: (event: StoreEvent) => void,
  events: EventLog,
  { stranger, clusterClock, waits }: StartupDeps,
): Promise<ClusterParts> {
  const { requestTimeoutMs, clock, runtime } = config
  const readBudget = new ValueBudget(sizeForMemory(valueBudgetBytes, config.memoryLimitBytes), runtime)
  const parts = wireCluster({ partitionCount: config.partitions, requestTimeoutMs, clock, runtime, readBudget })
  const { localMember, leader } = parts
  const log = events.of()
  let hasTopology = false
  localMember.node = await RunningNode.open({
    directory,
    openRecords: open,
    recordsDirectory: dirname(directory),
    clock: config.clock,
    runtime: config.runtime,
    clusterClock,
    ...config.testCluster,
    signal: config.signal,
    stranger,
    valueBytesMax: config.valueBytesMax,
    memoryLimitBytes: config.memoryLimitBytes,
    staysAlone: (catalog) =>
      catalog?.users?.length && !requiresClusterSecret(config) ? sharedSecretProblem : undefined,
    etcd: config.etcd,
    secret: peerSecretOf(config),
    listen: { host: config.peerHost, port: config.peerPort! },
    advertise: advertisedToPeers(config),
    join: config.join.map((text) => peerAddress(text, 'join')),
    partitions: config.partitions,
    replicas: config.replicas,
    defaultBucket: config.defaultBucket,
    host: config.machine,
    zone: config.zone,
    isDurable: config.durability === 'sync',
    backlogBytesMax: config.backlogBytesMax,
    ...(Number.isFinite(config.moveBytesPerSecond) && { passBytesPerSecond: config.moveBytesPerSecond }),
    moveLatencyMs: config.moveLatencyMs,
    nodeConfig: {
      awayMaxMs: 1000 * config.awayMaxSeconds || Number.POSITIVE_INFINITY,
      recopyAfterMs: 1000 * config.recopyAfterSeconds || Number.POSITIVE_INFINITY,
      recopyDiskShareMax: config.recopyDiskPercent / 100,
      repairIntervalMs: 1000 * config.repairIntervalSeconds,
      ...(Number.isFinite(config.moveBytesPerSecond) && { repairBytesPerSecond: config.moveBytesPerSecond }),
    },
    run: leader.runLocally,
    runInPlace: leader.runInPlace,
    readSharing: leader.readSharing,
    largeRunner: leader.largeRunner,
    prefetch: leader.prefetch,
    compilePattern: leader.compilePattern,
    tell: leader.handlePeerRequest,
    stateOptions: { ...commonOptions(config), onEvent },
    sink: {
      waits,
      stateEvent: withoutRecovery(events.of('bucket-store')),
      journalEvent: withoutRecovery(events.of('journal')),
      adopted(topology) {
        events.members = new Map(topology.members.map(({ id, number }) => [id, number]))
        if (!hasTopology) {
          warnOfIgnoredReplicas(config, topology, log)
          warnOfIgnoredDefaultBucket(config, topology, log)
        }
        hasTopology = true
        localMember.adopt(topology)
        // `localMember.node` is still unset for the first topology, which arrives while the node opens.
        if (isAboutToLeave(topology, localMember.node?.member)) localMember.departure.emit('soon')
      },
      event: events.of('cluster'),
      removed: () => localMember.departure.emit('removed'),
      // `stopOnBrokenInvariant` reports a broken invariant.
      failed: (error) => error instanceof InvariantError || endMember(log, error),
    },
  })
  return parts
}

/** Returns a listener for a store's events. It omits `recovered`, which a node logs once, for its main store. */
const withoutRecovery =
  (log: LogEvent) =>
  ({ name, details }: StoreEvent): void => {
    if (name !== 'recovered') log(name, details)
  }

function warnOfIgnoredReplicas(
  { replicas: given }: NodeConfig,
  { settings: { replicas } }: Topology,
  log: LogEvent,
): void {
  if (given !== undefined && given !== replicas) log('replicas-ignored', { given, replicas })
}

function warnOfIgnoredDefaultBucket({ defaultBucket: given }: NodeConfig, { prefixes }: Topology, log: LogEvent): void {
  const kind = prefixes?.find(({ prefix }) => prefix === '')?.multiMaster ? 'multi-master' : 'strong'
  if (given !== undefined && given !== kind) log('default-bucket-ignored', { given, kind })
}

function endMember(log: LogEvent, error: unknown): never {
  log('cluster-failed', { err: error })
  throw error
}

const isAboutToLeave = ({ members, rows }: Topology, self: number | undefined) =>
  members.some(({ number, state }) => number === self && state === 'leaving') &&
  rows.every((each) => each.at(-1)!.leader !== self)
