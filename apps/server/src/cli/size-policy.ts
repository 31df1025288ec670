// The arithmetic of docs/operations/sizing.md, which says where each figure was measured.
import { defaultNodeConfig, takeoverFactor } from '@caskade/cluster/internal'
import { memtableBytesMaxFor } from '@caskade/engine'
import { memoryForTables } from '../config/memory-sizes.js'
import { measured } from './size-figures.js'

/** How often compactions rewrite a write, by the number of records on a node: simulated over the engine's policy. */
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
/** Of those records. */
export const simulatedRecordBytes = 120

/** Fewer records on a node save no more CPU time. */
const recordsMin = 300_000
const writeShare = 0.3
/** The replication factor of the benchmarks. */
export const measuredReplicas = 3
/** The share of the measured main-thread time that each follower causes. */
const followerShare = 0.18
/** Of the requests to any of three nodes, the share that misses the leader. */
const measuredForwardedShare = 2 / 3
/** Keys in each measured HTTP batch. */
const measuredBatch = 100
/** In addition to key and value. */
const storedBytes = 20
const sentBytes = 60
/** What HTTP adds to that: the headers of a request and its response, and the JSON around each key. */
const httpRequestBytes = 400
const httpKeyBytes = 40
/** A multi-master record adds its bucket and hash, a dot and a timestamp, and a version vector with one entry. */
export const causalityBytes = 51
/** With the runs above the last level, which have newer versions of its records. */
const tablesFactor = 1.25
/** Also for compactions and moves. */
const diskFactor = tablesFactor + 1
/** Four begin a compaction, and one more is flushed while it runs. */
const level0Tables = 5
/** Maximum size of the hints that a node keeps for absent owners of multi-master records. */
const { hintBytesMax } = defaultNodeConfig
/** Logs and journals. */
const nodeDiskBytes = 2 ** 30

export interface Workload {
  readonly keys: number
  readonly opsPerSecond: number
  /** Key and value. */
  readonly recordBytes: number
  /** Keys in each Redis pipeline or HTTP request. */
  readonly pipeline: number
  /** Absent: redis. HTTP batches are not atomic. */
  readonly protocol?: 'redis' | 'http'
  /** Where clients send their requests. Absent: to the leaders. */
  readonly routing?: 'leaders' | 'any'
  /** The replication factor. */
  readonly replicas: number
  /** Absent: strong. A multi-master bucket has N = `replicas`, majority quorums and `lww`. */
  readonly kind?: 'strong' | 'multi-master'
  /** For how long writes are kept for an absent machine, and how many bytes of them on each node. */
  readonly backlog?: { readonly seconds: number; readonly bytesMax: number }
}

export interface MachineRequirements {
  /** One node runs on each. */
  readonly cores: number
  readonly memoryBytes: number
  readonly diskBytes: number
  /** The part of the disk for the writes that an absent machine misses. */
  readonly backlogDiskBytes: number
  /** Sent and received together. */
  readonly networkBytesPerSecond: number
}

/** Rewrites roughly follow the logarithm of the size: between the simulated sizes, and beyond them. */
export function rewritesOf(nodeDataBytes: number): number {
  const records = Math.max(simulated[0]![0], nodeDataBytes / simulatedRecordBytes)
  const next = simulated.findIndex(([size]) => size > records)
  const [[from, low], [to, high]] =
    next === -1 ? [simulated.at(-2)!, simulated.at(-1)!] : [simulated[next - 1]!, simulated[next]!]
  return low + ((high - low) * Math.log(records / from)) / Math.log(to / from)
}

interface Clients {
  readonly isHttp?: boolean
  /** The share of requests that their node forwards to another one. */
  readonly forwardedShare?: number
}

/** CPU time of the main threads for each key, on nodes of the measured size. */
function mainUsOf(pipeline: number, replicas: number, kind: Workload['kind'], clients: Clients): number {
  const { isHttp = false, forwardedShare = 0 } = clients
  const isBucket = kind === 'multi-master'
  /** `httpTimes`: the measured ratio to the Redis port at any node. */
  function usAt(measuredPipeline: 1 | 16 | 64, httpTimes = 1): number {
    const kindTimes = isBucket ? measured[`bucketPipeline${measuredPipeline}Times`] : 1
    const anyNodeTimes = measured[`anyNodePipeline${measuredPipeline}Times`]
    const replication = kindTimes * (1 + (replicas - measuredReplicas) * followerShare)
    const forwarding = ((anyNodeTimes - 1) * forwardedShare) / measuredForwardedShare
    // Each of three nodes owns all keys of a multi-master bucket, so its benchmark forwards little.
    const http = Math.max(0, httpTimes - 1) * (isBucket ? kindTimes : anyNodeTimes)
    return measured[`pipeline${measuredPipeline}Us`] * (replication + forwarding + http)
  }
  if (!isHttp) return usAt(pipeline < 16 ? 1 : pipeline < 64 ? 16 : 64)
  const singleUs = usAt(1, isBucket ? measured.bucketHttpSingleTimes : measured.httpSingleTimes)
  const batchUs = usAt(16, isBucket ? measured.bucketHttpBatchTimes : measured.httpBatchTimes)
  // A time for each request and one for each key, fitted to both measurements.
  const requestUs = (singleUs - batchUs) / (1 - 1 / measuredBatch)
  return singleUs - requestUs + requestUs / Math.min(pipeline, measuredBatch)
}

/** Of all nodes and threads. Each copy of a write is flushed once, and then rewritten. */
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

/** Operations a second that a node leads with p99 below 10 ms: the measured rate, scaled by CPU time. */
export const rateOfNode = (...load: Parameters<typeof cpuUsPerOp>): number =>
  (measured.below10MsPerSecond * cpuUsPerOp(16, measured.nodeRecords * simulatedRecordBytes)) / cpuUsPerOp(...load)

/** Enough to map all tables, also when level 0 is full. Each of its tables has the size of a memtable. */
export function memoryOfNode(nodeDataBytes: number): number {
  const sortedBytes = tablesFactor * nodeDataBytes
  const memtableBytes = Math.max(64 << 20, memtableBytesMaxFor(memoryForTables(sortedBytes)))
  return memoryForTables(sortedBytes + level0Tables * Math.min(memtableBytes, nodeDataBytes))
}

/** How many machines may fail. The others need the capacity to take over. */
export const failuresOf = ({ replicas }: Workload): number => replicas >> 1

const recordOverheadOf = ({ kind }: Workload): number => (kind === 'multi-master' ? causalityBytes : 0)

function dataBytesOf(workload: Workload, machines: number): number {
  const { keys, recordBytes, replicas } = workload
  return Math.ceil(
    (keys * (recordBytes + storedBytes + recordOverheadOf(workload)) * replicas) /
      Math.max(replicas, machines - failuresOf(workload)),
  )
}

/** The load of a node, if each of so many machines has so many nodes. */
function loadAt(workload: Workload, machines: number, cores: number): Parameters<typeof cpuUsPerOp> {
  const { pipeline, replicas, kind, protocol, routing } = workload
  const clients = { isHttp: protocol === 'http', forwardedShare: routing === 'any' ? 1 - 1 / (machines * cores) : 0 }
  return [pipeline, dataBytesOf(workload, machines) / cores, replicas, kind, clients]
}

export const cpuUsPerOpAt = (workload: Workload, machines: number, cores: number): number =>
  cpuUsPerOp(...loadAt(workload, machines, cores))

/** A neighbour of the absent machine keeps the writes of the copysets that they share. A backlog leaves as much free as it uses. */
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

/** The fewest nodes on each machine with which the busiest one keeps its latency while machines are dead. */
function coresOf(workload: Workload, machines: number, coresMax: number): number {
  const { replicas } = workload
  let cores = 1
  for (; cores <= coresMax && machines * cores <= nodesMax; cores++) {
    const rate = rateOfNode(...loadAt(workload, machines, cores))
    const headroom = (machines * cores * rate) / workload.opsPerSecond
    // The factor takes long to compute. It is at least this, because partitions are whole.
    const least = (Math.ceil(nodesMax / ((machines - failuresOf(workload)) * cores)) * machines * cores) / nodesMax
    if (headroom >= least && headroom >= takeoverFactor(machines, cores, nodesMax, replicas).balanced) break
  }
  return cores
}

const memoryOfMachine = (workload: Workload, machines: number, cores: number): number =>
  Math.round(cores * memoryOfNode(dataBytesOf(workload, machines) / cores))

/** What each of so many machines needs, so that the others can take over for those that may fail. */
export function machineRequirements(workload: Workload, machines: number): MachineRequirements {
  const { opsPerSecond, recordBytes, replicas } = workload
  const working = machines - failuresOf(workload)
  const cores = coresOf(workload, machines, nodesMax)
  const dataBytes = dataBytesOf(workload, machines)
  // A write also leaves one machine, and arrives at another one, for each further copy.
  const replications = writeShare * (replicas - 1) * 2
  // A quorum read fetches the record from the other owners of a majority.
  const fetches = workload.kind === 'multi-master' ? (1 - writeShare) * (replicas >> 1) * 2 : 0
  // A forwarded request also leaves one machine and arrives at another.
  const forwards = workload.routing === 'any' ? 2 * (1 - 1 / machines) : 0
  const transfers = 1 + replications + fetches + forwards
  const httpBytes = workload.protocol === 'http' ? httpKeyBytes + httpRequestBytes / workload.pipeline : 0
  const backlogDiskBytes = backlogDiskBytesOf(workload, machines, cores)
  return {
    cores,
    memoryBytes: memoryOfMachine(workload, machines, cores),
    diskBytes: Math.ceil(dataBytes * diskFactor) + cores * nodeDiskBytes + backlogDiskBytes,
    backlogDiskBytes,
    networkBytesPerSecond: Math.ceil(
      (opsPerSecond * transfers * (recordBytes + sentBytes + recordOverheadOf(workload)) + opsPerSecond * httpBytes) /
        working,
    ),
  }
}

/** Each node should lead a partition. */
export const nodesMax = 1024

/** The fewest machines of this kind that are enough. `undefined`: a cluster cannot have so many. */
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
