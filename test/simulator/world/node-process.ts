import type { ClusterOverview } from '@caskade/cluster'
import type {
  ClientRequest,
  CoordinatedNode,
  CoordinatedNodeSink,
  NodeId,
  NodeIdentity,
  Now,
  ReplicaStore,
  StrongPartitions,
  Topology,
  TopologyChangeRequest,
} from '@caskade/cluster/testing'
import type { ProcessHost, SimulatedServer } from '@caskade/server/simulated'
import type { StrongDisk } from './strong-disk.js'

/** The methods that the simulator uses. `CoordinatedNode` implements them. */
export interface NodeProcess {
  /** When `tick` must be called next, on the node's monotonic clock. */
  readonly wakeAtMs: number
  receive(from: NodeId, frame: Uint8Array, now: Now): void
  onDurable(now: Now): void
  tick(now: Now): void
  request(request: ClientRequest, now: Now): void
  readonly node?:
    | Pick<
        NonNullable<CoordinatedNode['node']>,
        | 'changes'
        | 'disconnected'
        | 'repair'
        | 'scans'
        | 'indexes'
        | 'paths'
        | 'minter'
        | 'packedReads'
        | 'packedReplica'
        | 'hints'
        | 'local'
        | 'dead'
        | 'epoch'
      >
    | undefined
  /** As `node.disconnected`, and also tells the relay and the strong partitions. */
  disconnected?(id: NodeId, mayHaveArrived: boolean, now: Now): void
  readonly overview?: ClusterOverview | undefined
  readonly brokenLinks?: readonly { readonly node: number }[]
  /** For the checkers. */
  readonly topology?: Topology | undefined
  /** Absent if the cluster has no topology changes. */
  change?(request: TopologyChangeRequest, now: Now): void
  /** Absent if the cluster has no strong partitions. */
  readonly strong?: StrongPartitions | undefined
  /** Only in runs with collections, indexes, history or conditional writes. */
  readonly server?: SimulatedServer | undefined
  /** If set, the process must end. */
  readonly halted?: string | undefined
}

/** What a process of a node gets at its start. */
export interface ProcessOptions {
  readonly index: number
  readonly identity: NodeIdentity
  /** What it tells the others. The network finds it by its id. */
  readonly address: string
  readonly store: ReplicaStore
  readonly strongDisk: StrongDisk
  /** False if the node's original disk was replaced by an empty one. */
  readonly isFirstDisk: boolean
  readonly sink: CoordinatedNodeSink
  readonly host: ProcessHost
  /** In [0, 1). */
  readonly random: () => number
}

export type NodeFactory = (options: ProcessOptions) => NodeProcess
