// The capacity model of `caskade size`: pure functions from a workload to CPU, memory, disk and network needs.
// docs/internals/sizing-model.md gives the formulas, and the source of each figure.
import { defaultNodeConfig, takeoverFactor } from '@caskade/cluster/internal'
import { memtableBytesMaxFor } from '@caskade/engine'
import { lookupBytesFor, memoryForTables } from '@caskade/engine/internal'
import { measured } from './size-figures.js'

/**
 * Write amplification of compaction ("rewrites") by the number of records on a node, from a simulation of the engine's
 * compaction policy.
 */
export const simulated: readonly (readonly [records: number, rewrites: number])[] = [
  [1e6, 0.6],
  [2e6, 1.1],
  [5e6, 2.3],
  [1e7, 2.3],
  [2e7, 2.5],
  [5e7, 2.7],
  [1e8, 3.1],
  [2e8, 4],
  [5e8, 5],
]
/** Record size assumed by the `simulated` table. */
export const simulatedRecordBytes = 120

/**
 * Lower limit on a node's record count in CPU time estimates. An operation is cheaper on a node with fewer records, but
 * is assumed to get no cheaper below this count.
 */
const recordsMin = 300_000
const writeShare = 0.3
/** The replication factor of the benchmarks. */
export const measuredReplicas = 3
/**
 * Main-thread CPU time that one follower replica adds to an operation, as a fraction of the operation's total in the
 * benchmarks.
 */
const followerShare = 0.18
/** Number of nodes in the benchmarks of requests that are sent to any node. */
const measuredEntryNodes = 3
/** Keys per batch request in the HTTP benchmark. */
const measuredBatch = 100
/** Overhead per record beyond its key and value: `storedBytes` on disk, and `sentBytes` on the network. */
const storedBytes = 20
const sentBytes = 60
/** Additional network overhead of HTTP: the headers of a request and its response, and the JSON around each key. */
const httpRequestBytes = 400
const httpKeyBytes = 40
/**
 * Extra bytes in a multi-master record: its bucket and hash, a dot (the id of the write), a timestamp, and a version
 * vector with one entry.
 */
export const causalityBytes = 51
/** Overhead of an entry of a multi-master bucket's key index, beyond the key. */
const keyEntryBytes = 16
const keyBytesDefault = 24
/** Space amplification from the sorted runs above the last level, which hold newer versions of its records. */
const tablesFactor = 1.25
/** Disk space per byte of data in a large store: the SSTables, plus room for compactions and rebalancing. */
const diskFactor = tablesFactor + 1
/** The peak disk use of a small store, per byte of data. It applies up to `smallStoreBytes`. */
const smallDiskFactor = 3
const smallStoreBytes = 2 ** 31
/** Tables in a full level 0: four trigger a compaction, and one more is flushed while it runs. */
const level0Tables = 5
/** Maximum size of the hinted handoff data that a node keeps for absent replicas of multi-master records. */
const { hintBytesMax } = defaultNodeConfig
/**
 * Disk space per node for its write-ahead logs, its replicated log and the free space that it keeps. These grow with the
 * data and the disk.
 */
const [logDiskBytesMin, logDiskBytesMax] = [256 << 20, 2 ** 30]

export interface Workload {
  readonly keys: number
  readonly opsPerSecond: number
  /** Size of a key and its value together. */
  readonly recordBytes: number
  /** The part of `recordBytes` that is the key. */
  readonly keyBytes?: number | undefined
  /** Keys in each Redis pipeline or HTTP request. */
  readonly pipeline: number
  /** Defaults to `redis`. HTTP batches are assumed to be non-atomic. */
  readonly protocol?: 'redis' | 'http'
  /** Where clients send their requests. Defaults to `leaders`. */
  readonly routing?: 'leaders' | 'any'
  /** Fraction of all operations that go to the busiest key. Defaults to 0. */
  readonly hottestShare?: number
  /** The replication factor. */
  readonly replicas: number
  /**
   * The kind of bucket that holds the keys. Defaults to `strong`. A multi-master bucket is assumed to have N =
   * `replicas`, majority quorums and last-write-wins conflict resolution.
   */
  readonly kind?: 'strong' | 'multi-master'
  /**
   * How long the other nodes retain the writes that an absent machine misses, and the maximum size of those writes per
   * node.
   */
  readonly backlog?: { readonly seconds: number; readonly bytesMax: number }
}

export interface MachineRequirements {
  /** Number of cores, each of which runs one node. */
  readonly cores: number
  readonly memoryBytes: number
  readonly diskBytes: number
  /** The part of `diskBytes` reserved for retaining writes while another machine is down, so that it can catch up. */
  readonly backlogDiskBytes: number
  /** Sum of sent and received traffic. */
  readonly networkBytesPerSecond: number
}

/**
 * Returns the write amplification for a node's data size. It grows roughly with the logarithm of the size, so the
 * simulated values are interpolated and extrapolated that way.
 */
export function rewritesOf(nodeDataBytes: number): number {
  const records = Math.max(simulated[0]![0], nodeDataBytes / simulatedRecordBytes)
  const next = simulated.findIndex(([size]) => size > records)
  const [[from, low], [to, high]] =
    next === -1 ? [simulated.at(-2)!, simulated.at(-1)!] : [simulated[next - 1]!, simulated[next]!]
  return low + ((high - low) * Math.log(records / from)) / Math.log(to / from)
}

interface Clients {
  readonly isHttp?: boolean
  /** Number of nodes over which clients spread their requests, whatever the keys. 1 means that none is forwarded. */
  readonly entryNodes?: number
}

const forwardedShareOf = (entryNodes: number): number => 1 - 1 / entryNodes

/** Returns the number of messages per forwarded key, if a node sends one to each leader of a batch of random keys. */
const messagesPerKey = (batch: number, nodes: number): number => (nodes * (1 - (1 - 1 / nodes) ** batch)) / batch

/**
 * Returns how far forwarded keys have lost the benefit of their batch: from 0, if messages are as full as in the
 * benchmark, to 1, if each key travels alone.
 */
export function scatterOf(batch: number, entryNodes: number): number {
  if (batch === 1 || entryNodes <= measuredEntryNodes) return 0
  const inBenchmark = messagesPerKey(batch, measuredEntryNodes)
  return (messagesPerKey(batch, entryNodes) - inBenchmark) / (1 - inBenchmark)
}

/**
 * Returns the main-thread CPU time per key, in microseconds. It assumes that each node holds as many records as in the
 * benchmark (`measured.nodeRecords`).
 */
function mainUsOf(pipeline: number, replicas: number, kind: Workload['kind'], clients: Clients): number {
  const { isHttp = false, entryNodes = 1 } = clients
  const forwardedShare = forwardedShareOf(entryNodes)
  const isBucket = kind === 'multi-master'
  /**
   * Returns the CPU time per key at one of the benchmarked pipeline depths. `httpTimes` is the measured ratio of HTTP
   * to Redis protocol CPU time, for clients that send requests to any node rather than to the leader.
   */
  function usAt(measuredPipeline: 1 | 16 | 64, httpTimes = 1): number {
    const kindTimes = isBucket ? measured[`bucketPipeline${measuredPipeline}Times`] : 1
    const anyNodeTimes = measured[`anyNodePipeline${measuredPipeline}Times`]
    const replication = kindTimes * (1 + (replicas - measuredReplicas) * followerShare)
    const forwarding = ((anyNodeTimes - 1) * forwardedShare) / forwardedShareOf(measuredEntryNodes)
    // HTTP's extra cost was measured relative to Redis requests sent to any node, so multiply it by the cost of those
    // requests. That includes forwarding (`anyNodeTimes`), except in a multi-master bucket. There, each of the
    // benchmark's three nodes held all keys, and so forwarded little.
    const http = Math.max(0, httpTimes - 1) * (isBucket ? kindTimes : anyNodeTimes)
    return measured[`pipeline${measuredPipeline}Us`] * (replication + forwarding + http)
  }
  /** A key that travels alone costs its leader as much as a command without a pipeline. */
  const scatterUsAt = (measuredPipeline: 1 | 16 | 64, batch: number): number =>
    forwardedShare * scatterOf(batch, entryNodes) * (measured.pipeline1Us - measured[`pipeline${measuredPipeline}Us`])
  if (!isHttp) {
    const depth = pipeline < 16 ? 1 : pipeline < 64 ? 16 : 64
    return usAt(depth) + scatterUsAt(depth, pipeline)
  }
  const singleUs = usAt(1, isBucket ? measured.bucketHttpSingleTimes : measured.httpSingleTimes)
  const batchUs = usAt(16, isBucket ? measured.bucketHttpBatchTimes : measured.httpBatchTimes)
  // Fit a per-request cost and a per-key cost to the benchmarks of single keys and of batches.
  const batch = Math.min(pipeline, measuredBatch)
  const batchWeight = (1 - 1 / batch) / (1 - 1 / measuredBatch)
  return singleUs + batchWeight * (batchUs + scatterUsAt(16, batch) - singleUs)
}

/**
 * Returns the CPU time per operation, summed over all nodes and threads. Each replica flushes a write once, and then
 * rewrites it in compactions.
 */
export function cpuUsPerOp(
  pipeline: number,
  nodeDataBytes: number,
  replicas = measuredReplicas,
  kind?: Workload['kind'],
  clients: Clients = {},
): number {
  const tenfolds = Math.log10(Math.max(recordsMin, nodeDataBytes / simulatedRecordBytes) / measured.nodeRecords)
  const us = mainUsOf(pipeline, replicas, kind, clients) + tenfolds * measured.tenfoldUs
  return Math.round(10 * (us + writeShare * replicas * (1 + rewritesOf(nodeDataBytes)) * measured.recordUs)) / 10
}

/** Returns the share of its core that a node can use with p99 below 10 ms. The rest is room for bursts and pauses. */
function coreShareOf(pipeline: number, kind: Workload['kind']): number {
  if (kind === 'multi-master') return pipeline < 16 ? measured.bucketSingleShare : measured.bucketPipelineShare
  return pipeline < 16 ? measured.singleShare : measured.pipelineShare
}

/** Returns the operations per second that a node can serve as leader with p99 below 10 ms. */
export function rateOfNode(...load: Parameters<typeof cpuUsPerOp>): number {
  const [pipeline, , , kind] = load
  return (1e6 * coreShareOf(pipeline, kind)) / cpuUsPerOp(...load)
}

/**
 * Returns the memory that a node needs to map all its SSTables, even with a full level 0, and for their hash
 * indexes and the row cache. Each level-0 table is as large as a memtable.
 */
export function memoryOfNode(nodeDataBytes: number, recordBytes = simulatedRecordBytes): number {
  const sortedBytes = tablesFactor * nodeDataBytes
  const memtableBytes = Math.max(64 << 20, memtableBytesMaxFor(memoryForTables(sortedBytes)))
  const tableBytes = sortedBytes + level0Tables * Math.min(memtableBytes, nodeDataBytes)
  return memoryForTables(tableBytes + lookupBytesFor(tableBytes / recordBytes, tableBytes))
}

/** Returns the disk space that a node needs at its peak, without a backlog. */
export function diskOfNode(nodeDataBytes: number): number {
  const storeBytes = Math.max(smallDiskFactor * Math.min(nodeDataBytes, smallStoreBytes), diskFactor * nodeDataBytes)
  return storeBytes + Math.min(logDiskBytesMin + nodeDataBytes / 2, logDiskBytesMax)
}

/** Returns how many machines can fail. The remaining machines need the capacity to take over. */
export const failuresOf = ({ replicas }: Workload): number => replicas >> 1

const recordOverheadOf = ({ kind }: Workload): number => (kind === 'multi-master' ? causalityBytes : 0)

const storedRecordBytesOf = (workload: Workload): number =>
  workload.recordBytes + storedBytes + recordOverheadOf(workload)

/** Key entries need disk space, but no memory. */
const keyEntryBytesOf = ({ kind, recordBytes, keyBytes = keyBytesDefault }: Workload): number =>
  kind === 'multi-master' ? Math.min(keyBytes, recordBytes) + keyEntryBytes : 0

function dataBytesOf(workload: Workload, machines: number, bytesPerKey = storedRecordBytesOf(workload)): number {
  const { keys, replicas } = workload
  return Math.ceil((keys * bytesPerKey * replicas) / Math.max(replicas, machines - failuresOf(workload)))
}

/** Returns the arguments to pass to `cpuUsPerOp` for a cluster of `machines` machines with `cores` nodes each. */
function loadAt(workload: Workload, machines: number, cores: number): Parameters<typeof cpuUsPerOp> {
  const { pipeline, replicas, kind, protocol, routing } = workload
  const clients = { isHttp: protocol === 'http', entryNodes: routing === 'any' ? machines * cores : 1 }
  return [pipeline, dataBytesOf(workload, machines) / cores, replicas, kind, clients]
}

export const cpuUsPerOpAt = (workload: Workload, machines: number, cores: number): number =>
  cpuUsPerOp(...loadAt(workload, machines, cores))

/** Returns the operations per second on one hot key that its leader can serve with p99 below 10 ms and no other load. */
export function rateOfHotKey(workload: Workload, machines: number, cores: number): number {
  // The leader's time was compared with that of a cluster with three replicas.
  const [pipeline, nodeDataBytes, , kind, clients] = loadAt(workload, machines, cores)
  return rateOfNode(pipeline, nodeDataBytes, measuredReplicas, kind, clients) / measured.hotKeyTimes
}

/**
 * Returns the load of the hottest key's leader, relative to that of a node under uniform load. `takeover` is the factor
 * by which its share of the other keys has grown. With a takeover of 1, this is 1 − p + N p k. It is never less than
 * `takeover`, because the hot key may cool down.
 */
export function busiestLoadOf(workload: Workload, machines: number, cores: number, takeover = 1): number {
  const { hottestShare = 0 } = workload
  const hotKeyTimes = rateOfNode(...loadAt(workload, machines, cores)) / rateOfHotKey(workload, machines, cores)
  return Math.max(takeover, (1 - hottestShare) * takeover + machines * cores * hottestShare * hotKeyTimes)
}

/**
 * Returns the disk space that a machine needs to retain writes for another machine that is down. Only partitions that
 * both machines replicate count. The result is twice the size of those writes, because a node retains more of them only
 * while its free disk space is at least their size.
 */
function backlogDiskBytesOf(
  { opsPerSecond, recordBytes, replicas, kind, backlog }: Workload,
  machines: number,
  cores: number,
): number {
  if (backlog === undefined || opsPerSecond === 0 || replicas === 1) return 0
  if (kind === 'multi-master') return 2 * cores * hintBytesMax
  const sharedWrites = opsPerSecond * writeShare * (machines === replicas ? 1 : (replicas - 1) / machines)
  return 2 * Math.ceil(Math.min(sharedWrites * (recordBytes + storedBytes) * backlog.seconds, cores * backlog.bytesMax))
}

/**
 * Returns the fewest nodes per machine with which the busiest node meets its latency target while machines are down.
 */
function coresOf(workload: Workload, machines: number, coresMax: number): number {
  const { replicas } = workload
  let cores = 1
  for (; cores <= coresMax && machines * cores <= nodesMax; cores++) {
    const rate = rateOfNode(...loadAt(workload, machines, cores))
    const headroom = (machines * cores * rate) / workload.opsPerSecond
    // `takeoverFactor` (the busiest surviving node's load relative to the average) is slow to compute, so first check a
    // cheap lower bound: some survivor must lead at least its even share of the partitions, rounded up.
    const least = (Math.ceil(nodesMax / ((machines - failuresOf(workload)) * cores)) * machines * cores) / nodesMax
    const isEnough = (takeover: number): boolean => headroom >= busiestLoadOf(workload, machines, cores, takeover)
    if (isEnough(least) && isEnough(takeoverFactor(machines, cores, nodesMax, replicas).balanced)) break
  }
  return cores
}

const memoryOfMachine = (workload: Workload, machines: number, cores: number): number =>
  Math.round(cores * memoryOfNode(dataBytesOf(workload, machines) / cores, storedRecordBytesOf(workload)))

/** Returns the resources that each machine needs, including the capacity to take over from failed machines. */
export function machineRequirements(workload: Workload, machines: number): MachineRequirements {
  const { opsPerSecond, recordBytes, replicas } = workload
  const working = machines - failuresOf(workload)
  const cores = coresOf(workload, machines, nodesMax)
  const dataBytes = dataBytesOf(workload, machines, storedRecordBytesOf(workload) + keyEntryBytesOf(workload))
  // For each replica besides the first, a write crosses the network once, and counts at both its sender and its
  // receiver.
  const replications = writeShare * (replicas - 1) * 2
  // A quorum read fetches the record from enough other replicas to form a majority. Each fetch counts at both its
  // sender and its receiver.
  const fetches = workload.kind === 'multi-master' ? (1 - writeShare) * (replicas >> 1) * 2 : 0
  // A forwarded request crosses the network once more, and counts at both its sender and its receiver.
  const forwards = workload.routing === 'any' ? 2 * (1 - 1 / machines) : 0
  const transfers = 1 + replications + fetches + forwards
  const httpBytes = workload.protocol === 'http' ? httpKeyBytes + httpRequestBytes / workload.pipeline : 0
  const backlogDiskBytes = backlogDiskBytesOf(workload, machines, cores)
  return {
    cores,
    memoryBytes: memoryOfMachine(workload, machines, cores),
    diskBytes: Math.ceil(cores * diskOfNode(dataBytes / cores)) + backlogDiskBytes,
    backlogDiskBytes,
    networkBytesPerSecond: Math.ceil(
      (opsPerSecond * transfers * (recordBytes + sentBytes + recordOverheadOf(workload)) + opsPerSecond * httpBytes) /
        working,
    ),
  }
}

/** What a cluster serves if its cold keys come from the disks, and what each machine then reads. */
export interface ColdRate {
  readonly opsPerSecond: number
  readonly readBytesPerSecond: number
}

export interface SmallerMemory {
  readonly memoryBytes: number
  readonly uniform: ColdRate
  readonly zipf: ColdRate
}

/**
 * Returns what the same machines serve of the workload with memory for a half and for a quarter of their data. It leaves
 * out what would give a node less than 1 GiB, because the node's own reserve then matters more than its data.
 */
export function smallerMemories(workload: Workload, machines: number, cores: number): SmallerMemory[] {
  const working = machines - failuresOf(workload)
  const cachedUs = cpuUsPerOpAt(workload, machines, cores)
  const cachedRate =
    (working * cores * rateOfNode(...loadAt(workload, machines, cores))) / busiestLoadOf(workload, machines, cores)
  // A quorum read looks at a majority of the replicas, and a multi-master write reads each one's old record.
  const { kind, replicas } = workload
  const lookups = kind === 'multi-master' ? (replicas >> 1) + 1 + (writeShare / (1 - writeShare)) * replicas : 1
  const rateAt = (us: number, kib: number): ColdRate => {
    const opsPerSecond = Math.round(
      Math.min(workload.opsPerSecond, (cachedRate * cachedUs) / (cachedUs + lookups * us)),
    )
    return { opsPerSecond, readBytesPerSecond: Math.round((opsPerSecond * lookups * kib * 1024) / working) }
  }
  return (['half', 'quarter'] as const)
    .map((part) => ({
      memoryBytes: Math.ceil(dataBytesOf(workload, machines) / (part === 'half' ? 2 : 4)),
      uniform: rateAt(measured[`${part}UniformUs`], measured[`${part}UniformKib`]),
      zipf: rateAt(measured[`${part}ZipfUs`], measured[`${part}ZipfKib`]),
    }))
    .filter(({ memoryBytes }) => memoryBytes >= cores * 2 ** 30)
}

/** Maximum cluster size. It equals the number of partitions, because each node should lead at least one. */
export const nodesMax = 1024

/**
 * Returns the fewest machines of the given kind that can serve the workload, or `undefined` if no cluster can be large
 * enough.
 */
export function machinesFor(
  workload: Workload,
  machine: Pick<MachineRequirements, 'cores' | 'memoryBytes'>,
): number | undefined {
  for (let machines = workload.replicas; machines <= nodesMax; machines++) {
    const fits = (cores: number): boolean => memoryOfMachine(workload, machines, cores) <= machine.memoryBytes
    let coresMax = Math.min(machine.cores, Math.floor(nodesMax / machines))
    while (coresMax > 0 && !fits(coresMax)) coresMax--
    const cores = coresOf(workload, machines, coresMax)
    if (cores <= coresMax && fits(cores)) return machines
  }
  return undefined
}
