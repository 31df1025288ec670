// The arithmetic of docs/operations/sizing.md, which says where each figure was measured.

/** Of all nodes together, with 70 % reads, clients at the leaders, and millions of keys on each node. Longest pipeline first. */
const measured = [
  { pipeline: 64, cpuUs: 33 },
  { pipeline: 16, cpuUs: 34 },
  { pipeline: 1, cpuUs: 60 },
]
const busyShare = 0.7
const writeShare = 0.3
const copies = 3
/** In addition to key and value. */
const storedBytes = 20
const sentBytes = 60
/** For overwritten records, compactions and moves. */
const diskFactor = 2
const nodeMemoryBytes = 700 * 2 ** 20
/** Logs and journals. */
const nodeDiskBytes = 2 ** 30

export interface Workload {
  readonly keys: number
  readonly opsPerSecond: number
  /** Key and value. */
  readonly recordBytes: number
  readonly pipeline: number
}

export interface Needs {
  /** One node runs on each. */
  readonly cores: number
  readonly memoryBytes: number
  readonly diskBytes: number
  /** Sent and received together. */
  readonly networkBytesPerSecond: number
}

export const cpuUsPerOp = (pipeline: number): number => measured.find((each) => each.pipeline <= pipeline)!.cpuUs

/** What each of so many machines needs, so that the others can take over for one of them. */
export function needsOfMachine({ keys, opsPerSecond, recordBytes, pipeline }: Workload, machines: number): Needs {
  const working = machines - 1
  const cores = Math.max(1, Math.ceil((opsPerSecond * cpuUsPerOp(pipeline)) / 1e6 / busyShare / working))
  const dataBytes = Math.ceil((keys * (recordBytes + storedBytes) * copies) / Math.max(copies, working))
  // A write also leaves one machine, and arrives at another one, for each further copy.
  const transfers = 1 + writeShare * (copies - 1) * 2
  return {
    cores,
    memoryBytes: dataBytes + cores * nodeMemoryBytes,
    diskBytes: dataBytes * diskFactor + cores * nodeDiskBytes,
    networkBytesPerSecond: Math.ceil((opsPerSecond * transfers * (recordBytes + sentBytes)) / working),
  }
}

/** Each node should lead a partition. */
export const nodesMax = 1024

/** The fewest machines of this kind that are enough. `undefined`: a cluster cannot have so many. */
export function machinesFor(workload: Workload, machine: Pick<Needs, 'cores' | 'memoryBytes'>): number | undefined {
  for (let machines = copies; machines <= nodesMax; machines++) {
    const { cores, memoryBytes } = needsOfMachine(workload, machines)
    if (cores <= machine.cores && memoryBytes <= machine.memoryBytes) return machines
  }
  return undefined
}
