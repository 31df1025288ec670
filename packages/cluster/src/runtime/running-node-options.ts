import type { Catalog, OpenOptions, StoreEvent } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { NodeId } from '../port/identity.js'
import type { NodeConfig } from '../port/node-config.js'
import type { Topology } from '../port/topology.js'
import type { PrefetchCommands, RunCommand, RunInPlace } from '../strong/commands/command.js'
import type { ReadSharing } from '../strong/commands/shared-reads.js'
import type { CompilePattern } from '../strong/listing/page-reader.js'
import type { LargeRunner } from '../strong/transactions/large-run.js'
import type { Address } from './address.js'
import type { EtcdOptions } from './etcd/etcd-client.js'
import type { StrongDiskDeps } from './open-strong-disk.js'
import type { PeerSecret } from './peer-tls.js'
import type { PeerTransportOptions } from './peer-transport.js'
import type { StrangerMark } from './stranger-watch.js'

/** Options of `RunningNode.open`. */
export interface RunningNodeOptions {
  /** Directory for the node's own state, its multi-master buckets and its replication journal. */
  readonly directory: string
  /**
   * Opens the store for the records of the strong partitions, and must pass the given options on to `openStore`. The
   * store must keep its keys in order (LSM).
   */
  readonly openRecords: StrongDiskDeps['openRecords']
  /**
   * Directory of the store that `openRecords` opens. A member whose state store (identity, votes and multi-master data)
   * is corrupt moves its files to `lost/member` in this directory, and rejoins. Without this option, such a member
   * fails to start.
   */
  readonly recordsDirectory?: string
  /**
   * Engine options for the store that holds the node's own state and the multi-master buckets. `onEvent`,
   * `encryption` and `garbageRatio` also apply to the journal.
   */
  readonly stateOptions?: OpenOptions
  /**
   * The shared secret with which the nodes authenticate each other. All nodes of a cluster need the same one. A string
   * is used without TLS.
   */
  readonly secret: PeerSecret
  /** The address on which to listen for other nodes. Port 0 picks a free port. */
  readonly listen: Address
  /**
   * The address at which other nodes reach this one. Port 0 stands for the port on which the node listens.
   *
   * @default listen
   */
  readonly advertise?: Address
  /**
   * Peer addresses of the cluster's nodes. An empty node joins their cluster, or bootstraps it with them if all are new
   * and the list includes this node. A member uses the list to rediscover its peers. With an empty list, a new node
   * starts standalone.
   */
  readonly join: readonly Address[]
  /**
   * Returns the reason why a standalone node with this catalog (metadata such as index definitions) must not become a
   * cluster, or `undefined` if it may. If absent, it always may.
   */
  readonly staysAlone?: (catalog: Catalog | undefined) => string | undefined
  /**
   * Aborts `RunningNode.open` while it waits for other nodes, so that it rejects with the signal's reason. The signal
   * also makes `catchUp` return early.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * Persistent flag that the node sets if another cluster expects one of its members at this node's address. While the
   * flag is set, the node serves no clients. Without this option, the node keeps serving in that case.
   */
  readonly stranger?: StrangerMark | undefined
  /**
   * Whether an empty node opens without a cluster, so that `foundTogether` can bootstrap one from several nodes in this
   * process. Pass each node's `founder` property to that function.
   *
   * @default false
   */
  readonly isFounder?: boolean
  /**
   * Node id, as 16 hex digits, for a node that has none yet. The id influences which partitions the node gets. If
   * absent, a random id is generated.
   */
  readonly newId?: NodeId | undefined
  /** Stores the cluster's topology in etcd. If absent, the nodes store it themselves, by consensus. */
  readonly etcd?: EtcdOptions | undefined
  /** Opens a socket to another node. If absent, the node uses a direct TCP connection. */
  readonly connect?: PeerTransportOptions['connect']
  /**
   * Source of time, timers and randomness. The store from `openRecords` should use the same one. If absent, the node
   * uses real time.
   */
  readonly runtime?: Runtime | undefined
  /**
   * Returns the wall clock time, in milliseconds since 1970.
   *
   * @default runtime.wallMs
   */
  readonly clock?: () => number
  /**
   * A wall clock that the node corrects by comparing it with the other members' clocks. If this option is given, the
   * `clock` option and the store from `openRecords` must read their time from it. Otherwise the node creates its own,
   * based on `clock`.
   */
  readonly clusterClock?: ClusterClock
  /**
   * Whether to disable crash loop detection, which keeps a node that crashes repeatedly from leading partitions. Meant
   * for test clusters, whose nodes are killed on purpose.
   *
   * @default false
   */
  readonly ignoresCrashes?: boolean
  /**
   * Number of partitions, a power of two. It cannot change after the cluster is created, and a node refuses to start in
   * or join a cluster with a different number.
   */
  readonly partitions: number
  /**
   * The replication factor of a cluster that this node bootstraps: 1, 3 or 5. An existing cluster keeps its own.
   *
   * @default 3
   */
  readonly replicas?: number | undefined
  /**
   * The default bucket of a cluster that this node bootstraps. An existing cluster keeps its buckets. With
   * `'multi-master'`, a node that would be standalone becomes a cluster of one before `open` resolves.
   *
   * @default 'strong'
   */
  readonly defaultBucket?: 'strong' | 'multi-master' | undefined
  /** Name of the node's machine. The replicas of a partition are placed on different hosts where possible. */
  readonly host: string
  /**
   * Name of the node's failure zone, such as a rack or data centre. The replicas of a partition are spread over zones
   * where possible.
   */
  readonly zone: string
  /**
   * Whether replicas fsync a write to a strong partition before acknowledging it, so that it survives a power loss.
   * Otherwise, an acknowledged write survives process crashes, but can be lost if its replicas lose power.
   */
  readonly isDurable: boolean
  /**
   * The longest value that clients may write while the node is standalone, in bytes. The node does not enforce this
   * limit, but uses it to decide whether clients can write records that are too long to replicate (about 12 MiB). If
   * they can, the node repeats its search for such records when the first peer joins. If the option is absent, the
   * search is not repeated.
   */
  readonly valueBytesMax?: number
  /** Below 2 GiB, it lowers the limits on the commands and replies that wait. Defaults to ample memory. */
  readonly memoryLimitBytes?: number
  /**
   * Rate limit for copying partitions between nodes, in bytes per second. Re-replication of a dead member's partitions
   * may use four times this rate. A snapshot that a quorum is waiting for is not throttled. Without this option there
   * is no fixed limit: copying has a base rate of 16 MiB per second, and may go faster as long as it stays within
   * `moveLatencyMs`.
   */
  readonly passBytesPerSecond?: number
  /**
   * Limits how much the copying of partitions may delay other traffic: the allowed increase of the mean heartbeat
   * round-trip time, in milliseconds. Copying slows down if the increase is larger. Under heavy load, only a fraction
   * of this increase is allowed.
   *
   * @default 20
   */
  readonly moveLatencyMs?: number | undefined
  /**
   * Maximum disk space, in bytes, for the journal entries that are kept so that absent replicas can catch up without a
   * snapshot.
   *
   * @default 16 GiB
   */
  readonly backlogBytesMax?: number | undefined
  /** Overrides for the settings of multi-master buckets, repair and re-replication. */
  readonly nodeConfig?: Partial<NodeConfig>
  /**
   * Executes a command on the leader of its partition, and returns the reply. It must be synchronous, use only keys of
   * that partition, and not throw. Its writes commit atomically.
   */
  readonly run: RunCommand
  /**
   * Is called with the commands that other nodes have forwarded, just before they run, and may prefetch their keys. It
   * affects only performance.
   */
  readonly prefetch?: PrefetchCommands
  /**
   * Fast path of `run` for commands that other nodes have forwarded, which avoids copying them. If it is absent or
   * returns `undefined`, `run` executes the command.
   */
  readonly runInPlace?: RunInPlace
  /** Lets identical reads share one forwarded command. See `StrongOptions.readSharing`. */
  readonly readSharing?: ReadSharing
  /**
   * Executes commands on a worker thread if they are too large to run on the leader's event loop. Without this option,
   * a command whose writes, request or reply exceed 12 MiB fails with the outcome `too long`.
   */
  readonly largeRunner?: LargeRunner
  /** Compiles the key pattern of a filtered range scan into a key matcher. */
  readonly compilePattern?: CompilePattern
  /**
   * Handles an application request that another node has sent with `RunningNode.ask`, and returns the response. Without
   * this option, such requests get an empty response.
   */
  readonly tell?: (request: Uint8Array, from: number, id: number) => Uint8Array
  /** Callbacks for the node's log events and fatal errors. */
  readonly sink: RunningNodeSink
}

/** Callbacks through which a `RunningNode` reports to its process. */
export interface RunningNodeSink {
  /** Receives a log event, such as `peer-not-reached`, with its details. */
  event(name: string, details: Readonly<Record<string, string | number>>): void
  /**
   * Receives the storage engine's events for the state store, which holds the node's metadata and the multi-master
   * buckets.
   */
  stateEvent?(event: StoreEvent): void
  /** Receives the storage engine's events for the journal of the strong partitions. */
  journalEvent?(event: StoreEvent): void
  /** Reports what `open` is currently waiting for. Any addresses in `reason` come after its first colon. */
  waits?(reason: string): void
  /** Called with each topology that the node adopts, in epoch order. The first call may come before `open` resolves. */
  adopted?(topology: Topology): void
  /** Reports a fatal error, such as a broken invariant. The node can accept no more writes, and its process must exit. */
  failed(error: unknown): void
  /**
   * Reports that the cluster has removed this node, so its process should exit. If absent, `failed` is called instead.
   */
  removed?: (() => void) | undefined
}
