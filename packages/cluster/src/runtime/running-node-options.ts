import type { Catalog, OpenOptions, StoreEvent } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { NodeId } from '../port/identity.js'
import type { NodeConfig } from '../port/node-config.js'
import type { Topology } from '../port/topology.js'
import type { PrefetchCommands, RunCommand, RunInPlace } from '../strong/commands/command.js'
import type { CompilePattern } from '../strong/listing/page-reader.js'
import type { LargeRunner } from '../strong/transactions/large-run.js'
import type { Address } from './address.js'
import type { EtcdOptions } from './etcd/etcd-client.js'
import type { StrongDiskDeps } from './open-strong-disk.js'
import type { PeerSecret } from './peer-tls.js'
import type { PeerTransportOptions } from './peer-transport.js'
import type { StrangerMark } from './stranger-watch.js'

export interface RunningNodeOptions {
  /** For the node's own state and its journals. */
  readonly directory: string
  /** Opens the store for the records of the strong partitions. It must be ordered. */
  readonly openRecords: StrongDiskDeps['openRecords']
  /** Of that store. Absent: a member whose own state is damaged cannot move its files aside, and does not start. */
  readonly recordsDirectory?: string
  /** For the store with the node's own state and the multi-master buckets. `onEvent` and `encryption` are also for the journals. */
  readonly stateOptions?: OpenOptions
  /** All nodes of a cluster have the same one. */
  readonly secret: PeerSecret
  readonly listen: Address
  /** Where other nodes reach this one. Absent, or port 0: where it listens. */
  readonly advertise?: Address
  /**
   * Nodes of a cluster. A node without records joins it, or founds it with them if all are new and it is one of them. A
   * member looks there for the others.
   */
  readonly join: readonly Address[]
  /** Why a node that is alone and has this catalog must not become a cluster. */
  readonly staysAlone?: (catalog: Catalog | undefined) => string | undefined
  /** Ends the waits of `open`, which then rejects with its reason. */
  readonly signal?: AbortSignal | undefined
  /** Absent: the node never takes itself for a stranger. */
  readonly stranger?: StrangerMark | undefined
  /** A node without data waits until `foundTogether` is called with it and others. */
  readonly isFounder?: boolean
  /** For a node that has no id yet. It decides which partitions the node gets. Absent: a random one. */
  readonly newId?: NodeId | undefined
  /** Keeps the topology. Absent: the nodes do that themselves. */
  readonly etcd?: EtcdOptions | undefined
  readonly connect?: PeerTransportOptions['connect']
  /** Absent: real time. The store of `openRecords` should have the same. */
  readonly runtime?: Runtime | undefined
  /** Milliseconds since 1970. Absent: those of `runtime`. */
  readonly clock?: () => number
  /** If given, `clock` and the store of `openRecords` must read it. Absent: the node makes one from `clock`, for itself. */
  readonly clusterClock?: ClusterClock
  /** See `HealthOptions`. */
  readonly ignoresCrashes?: boolean
  /** A node never starts in, or joins, a cluster with another number. */
  readonly partitions: number
  /** The replication factor of a cluster that this node founds: 1, 3 or 5. Default 3. An existing cluster keeps its own. */
  readonly replicas?: number | undefined
  /** Nodes with protocol 5, which cannot tell their number of partitions, are refused. */
  readonly needsHighestProtocol?: boolean | undefined
  /** Names of the machine and of its place: two owners of a partition should differ in them. */
  readonly host: string
  readonly zone: string
  /** Acknowledged writes survive the end of the machine. */
  readonly isDurable: boolean
  /** The longest value that clients may write while the node is alone. */
  readonly valueBytesMax?: number
  /** A limit for copies: see `PaceConfig`. Without it, only `moveLatencyMs` limits them. */
  readonly passBytesPerSecond?: number
  readonly moveLatencyMs?: number | undefined
  /** Maximum disk space for the entries that absent replicas lack. */
  readonly backlogBytesMax?: number | undefined
  /** Settings of multi-master buckets. */
  readonly nodeConfig?: Partial<NodeConfig>
  readonly run: RunCommand
  readonly prefetch?: PrefetchCommands
  readonly runInPlace?: RunInPlace
  readonly largeRunner?: LargeRunner
  readonly compilePattern?: CompilePattern
  /** Answers what another node has asked this one with `ask`. */
  readonly tell?: (request: Uint8Array) => Uint8Array
  readonly sink: RunningNodeSink
}

export interface RunningNodeSink {
  event(name: string, details: Readonly<Record<string, string | number>>): void
  /** An event of the store with the node's own state and the multi-master buckets. */
  stateEvent?(event: StoreEvent): void
  /** What `open` waits for now. There are no addresses before the first colon. */
  waits?(reason: string): void
  /** See `CoordinatedNodeSink.adopted`. */
  adopted?(topology: Topology): void
  /** This node can take no more writes, and its process must end. */
  failed(error: unknown): void
  /** The cluster does not have this node any more, and its process should end. Absent: `failed`. */
  removed?: (() => void) | undefined
}
