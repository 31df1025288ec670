import type { Asker } from '@caskade/cluster'
import type { Store } from '@caskade/engine'
import type { Backups } from '../../backup/backups.js'
import type { ClosureGate } from '../../backup/closure-gate.js'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { SlotMap } from '../../routing/member/slot-map.js'
import { BucketWrites } from '../../routing/multi-master/bucket-writes.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import type { Traffic } from '../../routing/request/traffic.js'
import type { Router } from '../../routing/router.js'
import type { LeaderExecutor } from '../../routing/strong/leader-executor.js'
import type { Partitions } from '../../routing/strong/partitions.js'
import type { AclCheck } from '../acl-checks.js'
import type { Command, Commands, QueuedCommand, Reply } from '../command.js'
import type { CommandHost } from '../host/command-host.js'
import type { KeyspaceNotifications } from '../pubsub/keyspace/keyspace-notifications.js'
import type { PubSub } from '../pubsub/pubsub.js'
import type { Subscriber } from '../pubsub/subscriber.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { ClientMemory } from '../resp-limits.js'
import type { ScanCursors } from '../scan-cursors.js'
import type { Scripts } from '../scripts/scripts.js'
import { hasUnknownPartitions } from '../scripts/undeclared-keys.js'
import type { Sentinel } from '../sentinel/sentinel.js'
import type { ReplyStatistics } from '../statistics/reply-statistics.js'
import type { SlowLog } from '../statistics/slow-log.js'
import type { ClientTracking } from '../tracking/client-tracking.js'
import type { TrackingTable } from '../tracking/tracking-table.js'
import type { User } from '../users/user.js'
import type { Users } from '../users/users.js'
import type { ConfigParameters } from './config-parameters.js'
import type { Monitors } from './monitors.js'

/** The state of a Redis server node, as used by connections and by commands such as CLIENT and INFO. */
export interface RespNode extends CommandHost, ClientMemory {
  readonly router: Router
  /** The local store. Whole-keyspace commands use it directly only on a standalone node. */
  readonly store: Store
  readonly localMember: LocalMember | undefined
  readonly partitions: Partitions | undefined
  readonly leader: LeaderExecutor | undefined
  readonly backups: Backups
  readonly gate: ClosureGate
  readonly disks: DiskAdmin | undefined
  readonly pubsub: PubSub
  readonly monitors: Monitors
  readonly sentinel: Sentinel
  readonly notifications: KeyspaceNotifications
  readonly scripts: Scripts
  readonly users: Users
  readonly waiters: BlockedClients
  readonly tracking: TrackingTable<ClientTracking>
  readonly commands: Commands<ServerCommand>
  readonly replyStatistics: ReplyStatistics
  readonly traffic: Traffic
  readonly slowLog: SlowLog
  readonly cursors: ScanCursors
  readonly config: ConfigParameters
  readonly sessions: Map<number, Session>
  readonly info: () => Record<string, string | number>
  readonly startedAt: number
  readonly runId: string
  port: number
  host: string
  /** The timestamp for writes, read from `clock` once for all commands in a received chunk. */
  now: number
  /** Returns the cluster's slot map, with the TLS ports or the plain ports. */
  slotMap(isTls: boolean): SlotMap
  /** The value of `resp-slot-map`. */
  readonly slotMapSetting: 'auto' | 'on' | 'off'
  /** The DBSIZE count in progress for each database, and the sessions that wait for it. */
  readonly runningCounts: Map<number, { readonly keys: Promise<number>; readonly requesters: Session[] }>
}

/** Measures and compacts the nodes' directories. Implemented in admin/compaction. */
export interface DiskAdmin {
  readonly usage: { measure(node?: number): Promise<object> }
  readonly compaction: { readonly nodes: number[]; request(node: number, begins: boolean): Promise<object> }
}

/** The node's blocked clients. Implemented by execution/blocking/waiters.ts. */
export interface BlockedClients extends NonNullable<CommandHost['waiters']> {
  readonly blocked: { readonly size: number }
  readonly hasReadyKeys: boolean
  serveReadyKeys(): void
  wait(session: Session, command: Command, args: CommandArguments, timeoutMs: number): Promise<Reply>
}

/** A command handler that may finish later. Returns `undefined` if it has already written the reply. */
export type AsyncHandler = (session: Session, args: CommandArguments, out: ReplyWriter) => Promise<Reply> | undefined

/** The handlers and options of a command that need a connection. */
export interface SessionHandlers {
  /** Runs the command completely and writes one reply. EXEC also uses this handler. Defaults to `runWithoutSession`. */
  run?: (session: Session, args: CommandArguments, out: ReplyWriter) => void
  /**
   * Handler for work that grows with the data, used outside transactions. Other clients are served while it runs. The
   * promise resolves to a function that writes the reply.
   */
  runAsync?: AsyncHandler
  /** Replaces `runAsync` in a cluster of several nodes. */
  runInCluster?: AsyncHandler
  /** Replaces `aclChecks` if the required permissions depend on the state of the connection or the node. */
  sessionAclChecks?: (args: CommandArguments, session: Session) => readonly AclCheck[]
  /** Whether the command runs immediately, even inside MULTI. */
  neverQueued?: boolean
}

export interface ServerCommand extends Command, SessionHandlers {}

/** The connection statistics that CLIENT LIST shows. */
export interface ConnectionStats {
  /** File descriptor, -1 when the socket has none. */
  descriptor: number
  /** Received bytes that are still buffered, including those of the running command. */
  queryBytes: number
  queryBytesFree: number
  /** Reply bytes that the kernel has not accepted yet. */
  unsentBytes: number
  isReading: boolean
}

/** A session's interface to its network connection. */
export interface SessionLink {
  readonly address: string
  readonly localAddress: string
  readonly isTls?: boolean
  /** Whether the client has closed its side of the connection, or the server is shutting down. */
  readonly isClosing?: boolean
  kill(): void
  /** Sends the subscriber's queued messages. Must not be called while a command is running. */
  sendMessages(): void
  /** Calls `task` once the kernel has accepted the replies so far. Only one task may wait at a time. */
  afterSent(task: () => void): void
  stats(): ConnectionStats
  /** Returns this connection's share of `clientBytes`. */
  bytes(): number
  /**
   * Reports that a command inside an EXEC has written its reply at offset `replyStart`. `runMs` is undefined if the
   * command ran at a leader.
   */
  ranInExec?(queued: QueuedCommand, replyStart: number, runMs: number | undefined): void
}

/** The link for a session without a client, such as a script's session. */
export const noConnection: SessionLink = {
  address: 'lua',
  localAddress: '',
  kill() {},
  sendMessages() {},
  afterSent() {},
  stats: () => ({ descriptor: -1, queryBytes: 0, queryBytesFree: 0, unsentBytes: 0, isReading: false }),
  bytes: () => 0,
}

/** Decides which commands get a MOVED redirect on the port for Redis Cluster clients. */
export interface Redirector {
  shouldRedirect(command: Command, partition: number): boolean
  hold(args: CommandArguments, keyAt: number, partition: number, forwarded: Uint8Array, replies: ReplySlots): void
}

/** The ordered replies of a pipeline. `add` reserves the slot for the next reply. */
export interface ReplySlots extends Asker {
  add(bytes: number, isSilent: boolean): number
}

/** A connection's state between MULTI and EXEC. */
export interface Transaction {
  queue: QueuedCommand[]
  bytes: number
  /** The database that will be selected once the queued commands have run. */
  database: number
  /** Whether a command was rejected while queuing, so that EXEC will be rejected too. */
  isAborted: boolean
}

/**
 * The known durability of a connection's writes to one partition, for WAIT and WAITAOF: only `acknowledged`,
 * `replicated` to all replicas, or `synced` to disk on all replicas.
 */
export const writeState = { synced: 0, replicated: 1, acknowledged: 2 } as const

/**
 * The Redis state of one client: protocol, database, user, MULTI queue, watched keys and subscriptions.
 *
 * `RespConnection` creates one session per connection, and command handlers read and change it. The session does no I/O
 * itself, and reaches its socket only through `link`. Its queued commands, watched keys and pending reply count towards
 * the node's `clientBytes` until they are released.
 */
export class Session {
  readonly id: number
  readonly node: RespNode
  readonly link: SessionLink
  readonly createdAt: number
  /** The monotonic time of the client's last activity. */
  lastSeenAt: number
  protocol: 2 | 3 = 2
  database = 0
  name = ''
  libraryName = ''
  libraryVersion = ''
  authenticated: boolean
  user: User
  /** Called when the client sends more while a command runs. A long poll sets it, to end early. */
  onInput: (() => void) | undefined
  /** Set while a blocking command waits. */
  waiter: { readonly isDone: boolean; wake(): void; end(reply: Uint8Array | undefined): void } | undefined
  /**
   * Whether the running command is ACL SETUSER or ACL DELUSER, so that the connection still gets its reply if it locks
   * out its own user.
   */
  changesUsers = false
  /**
   * The running command, if it blocks or reads a key range while other clients are served. Its permissions are checked
   * again when users change.
   */
  runningRead: Pick<QueuedCommand, 'command' | 'args'> | undefined
  transaction: Transaction | undefined
  /**
   * The version of each watched key (as stored, in latin1) at the time of WATCH. For a missing key, `watchedVersionIn`
   * gives a negative number that changes if the key is written.
   */
  watched = new Map<string, number>()
  watchedBytes = 0
  /** Whether an EXEC or a script is running commands in this session. */
  inExecOrScript = false
  /** The CLIENT REPLY mode. `skip` suppresses the reply to the current command, and then reverts to `on`. */
  replyMode: 'on' | 'off' | 'skipNext' | 'skip' = 'on'
  closeAfterReply = false
  /**
   * Whether the client connected before the node began to refuse all clients (see `ConfigParameters.refusal`). Such a
   * connection is closed after its first refused command. The node also answers Redis Sentinel queries, and may have
   * told this client earlier that it is the master.
   */
  predatesRefusal = false
  /** The restore or import to which the connection has declared that it belongs. See `ClosureGate.id`. */
  loadingId: string | undefined
  /** Whether the latest command was postponed: it had no effect and no reply, and must run again soon. */
  isPostponed = false
  /** Number of times that the next command has been postponed to load a collection's B-tree pages from disk. */
  pageWaits = 0
  /** The disk read that the postponed command waits for, if any. */
  loading: Promise<unknown> | undefined
  /** Whether the client has written since its last replies were sent. If so, the next replies wait for durability. */
  wrote = false
  /** Whether the connection has used a key of a multi-master bucket. */
  usesMultiMaster = false
  noEvict = false
  noTouch = false
  /** Memory that a long-running command holds, such as the partial reply of KEYS or the state of a blocked command. */
  pendingBytes = 0
  closed = false
  lastCommand: Command | undefined
  /** Set from the connection's first subscription, MONITOR or CLIENT TRACKING onwards. */
  subscriber: Subscriber | undefined
  /** Set while CLIENT TRACKING is on. */
  tracking: ClientTracking | undefined
  /** Decides when to reply MOVED. Set only for connections to the port for Redis Cluster clients. */
  redirects: Redirector | undefined
  /**
   * In a cluster, the deadline of the commands that the connection is starting. A command passes it to the router with
   * its first request, so that a pipeline does not take one timeout for each command.
   */
  deadline: Deadline | undefined
  readonly #beganStandalone: boolean
  #writeStates: Uint8Array | undefined
  #bucketWrites: BucketWrites | undefined

  /** `beganStandalone` says whether the node was standalone when the client connected. */
  constructor(id: number, node: RespNode, link: SessionLink, beganStandalone = false) {
    this.id = id
    this.node = node
    this.link = link
    this.#beganStandalone = beganStandalone
    this.user = node.users.default
    this.authenticated = !node.users.needsLogin
    this.createdAt = node.clock()
    this.lastSeenAt = node.monotonic()
  }

  get isClusterClient(): boolean {
    return this.redirects !== undefined
  }

  get isTls(): boolean {
    return this.link.isTls === true
  }

  /**
   * Returns the partitions that KEYS, SCAN and DBSIZE cover, or `undefined` for all. A cluster client sees only this
   * node's partitions, because it queries each node and combines the replies.
   */
  listedPartitions(): ReadonlySet<number> | undefined {
    if (!this.isClusterClient) return undefined
    const { self, byPartition } = this.node.slotMap(this.isTls)
    return new Set(byPartition.keys().filter((partition) => byPartition[partition] === self))
  }

  get isSubscribed(): boolean {
    return this.subscriber !== undefined && this.subscriber.namesBytes > 0
  }

  get isMonitor(): boolean {
    return this.subscriber !== undefined && this.node.monitors.has(this.subscriber)
  }

  /**
   * The known durability (a `writeState`) of this connection's writes, by partition, for WAIT and WAITAOF. If the
   * connection was opened while the node was standalone, its earlier writes may be in any partition. All partitions
   * then start in the least durable state, `acknowledged`.
   */
  get writeStates(): Uint8Array {
    this.#writeStates ??= new Uint8Array(this.node.localMember!.partitionCount).fill(
      this.#beganStandalone ? writeState.acknowledged : writeState.synced,
    )
    return this.#writeStates
  }

  /** Whether this connection may have written a strong key. */
  get hasStrongWrites(): boolean {
    return this.#writeStates !== undefined || this.#beganStandalone
  }

  /** Like `writeStates`, for multi-master buckets. */
  get bucketWrites(): BucketWrites {
    this.#bucketWrites ??= new BucketWrites(this.node.localMember!)
    return this.#bucketWrites
  }

  /** Records for WAIT that a transaction may write these keys. */
  trackWrites(keys: readonly { readonly key: Uint8Array }[]): void {
    for (const { key } of keys)
      this.writeStates[this.node.localMember!.partitionOf(key, 0, key.length)] = writeState.acknowledged
  }

  /**
   * Call for each command of a transaction that writes. If the command may use undeclared keys, WAIT must check all
   * partitions.
   */
  trackUndeclaredWrites(queued: QueuedCommand): void {
    if (hasUnknownPartitions(this.node, queued)) this.writeStates.fill(writeState.acknowledged)
  }

  /**
   * Does the session's bookkeeping for a command that bypasses `dispatch`. Returns whether CLIENT REPLY suppresses its
   * reply.
   */
  recordCommand(command: Command, args: CommandArguments): boolean {
    if (this.node.monitors.isOn) this.node.monitors.show(this, command, args)
    this.lastCommand = command
    this.tracking?.beforeSubmit({ command, args, database: this.database })
    return this.dropsReply()
  }

  /** Whether CLIENT REPLY suppresses the reply to the current command. Call exactly once per command. */
  dropsReply(): boolean {
    if (this.replyMode === 'on') return false
    if (this.replyMode !== 'off') this.replyMode = this.replyMode === 'skipNext' ? 'skip' : 'on'
    return true
  }

  /** Ends MULTI and WATCH. */
  endTransaction(): void {
    if (this.transaction !== undefined) {
      this.node.clientBytes -= this.transaction.bytes
      this.transaction = undefined
    }
    this.unwatch()
  }

  unwatch(): void {
    if (this.watched.size === 0) return
    this.node.clientBytes -= this.watchedBytes
    this.watchedBytes = 0
    this.watched = new Map()
  }

  /**
   * Sets the memory that a long-running command holds. Exceeding the node's limit may close connections, including this
   * one.
   */
  setPendingBytes(bytes: number): void {
    const { node } = this
    node.clientBytes += bytes - this.pendingBytes
    this.pendingBytes = bytes
    if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
  }

  endTracking(): void {
    this.tracking?.end()
    this.tracking = undefined
  }

  /** Implements RESET: restores the state of a new connection. */
  reset(out: ReplyWriter): void {
    this.endTransaction()
    this.protocol = out.protocol = 2
    this.database = 0
    this.endTracking()
    this.subscriber?.clear()
    this.name = ''
    this.replyMode = 'on'
    this.noEvict = false
    this.noTouch = false
    this.loadingId = undefined
    this.user = this.node.users.default
    this.authenticated = !this.node.users.needsLogin
  }
}
