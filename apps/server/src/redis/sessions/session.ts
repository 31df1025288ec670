import type { Asker } from '@caskade/cluster'
import type { Store } from '@caskade/engine'
import type { Backups } from '../../backup/backups.js'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Partitions } from '../../routing/partitions.js'
import type { Router } from '../../routing/router.js'
import type { SlotMap } from '../../routing/slot-map.js'
import type { Traffic } from '../../routing/traffic.js'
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
import type { User } from '../users/user.js'
import type { Users } from '../users/users.js'
import type { ConfigParameters } from './config-parameters.js'
import type { Monitors } from './monitors.js'

/** The whole node, as connections and the commands about connections and the server see it. */
export interface RespNode extends CommandHost, ClientMemory {
  readonly router: Router
  /** The local store. Commands over all keys use it directly only on a standalone node. */
  readonly store: Store
  readonly partitions: Partitions | undefined
  readonly backups: Backups
  readonly pubsub: PubSub
  readonly monitors: Monitors
  readonly sentinel: Sentinel
  readonly notifications: KeyspaceNotifications
  readonly scripts: Scripts
  readonly users: Users
  readonly waiters: BlockedClients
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
  /** `clock` is read once for all commands of a received chunk. */
  now: number
  /** With the ports that a client with or without TLS can use. */
  slotMap(isTls: boolean): SlotMap
  /** By database: the DBSIZE count that runs now. */
  readonly runningCounts: Map<number, { readonly keys: Promise<number>; readonly requesters: Session[] }>
}

/** Implemented by execution/blocking/waiters.ts. */
export interface BlockedClients extends NonNullable<CommandHost['waiters']> {
  readonly blocked: { readonly size: number }
  readonly hasReadyKeys: boolean
  serveReadyKeys(): void
  wait(session: Session, command: Command, args: CommandArguments, timeoutMs: number): Promise<Reply>
}

/** Returns `undefined` if it has written the reply. */
export type AsyncHandler = (session: Session, args: CommandArguments, out: ReplyWriter) => Promise<Reply> | undefined

/** The parts of a command that need a connection. */
export interface SessionHandlers {
  /** Runs the command completely and writes one reply. EXEC uses it too. Default: `runAnywhere`. */
  run?: (session: Session, args: CommandArguments, out: ReplyWriter) => void
  /**
   * For work that grows with the data, outside of transactions: other clients are served meanwhile. The promise gives a
   * function that writes the reply.
   */
  runAsync?: AsyncHandler
  /** Replaces `runAsync` in a cluster of several nodes. */
  runInCluster?: AsyncHandler
  /** Replaces `uses` if the required rights depend on the state of the connection or the node. */
  sessionAclChecks?: (args: CommandArguments, session: Session) => readonly AclCheck[]
  /** The command runs at once, even inside MULTI. */
  neverQueued?: boolean
}

export interface ServerCommand extends Command, SessionHandlers {}

/** What CLIENT LIST shows of a connection. */
export interface ConnectionStats {
  /** File descriptor, -1 when the socket has none. */
  descriptor: number
  /** Received bytes that are still in the buffer, those of the running command included. */
  queryBytes: number
  queryBytesFree: number
  /** Bytes of replies that the kernel has not taken yet. */
  unsentBytes: number
  isReading: boolean
}

/** The connection of a session. */
export interface SessionLink {
  readonly address: string
  readonly localAddress: string
  readonly isTls?: boolean
  /** The client sends nothing more, or the server stops. */
  readonly isClosing?: boolean
  kill(): void
  /** Messages wait for its subscriber. Not while a command runs. */
  sendMessages(): void
  stats(): ConnectionStats
  /** This connection's part of `clientBytes`. */
  bytes(): number
  /** A command of an EXEC has written its reply from `replyStart` on. `runMs` is undefined if it ran at a leader. */
  ranInExec?(queued: QueuedCommand, replyStart: number, runMs: number | undefined): void
}

/** The link of a session that has no client, such as that of scripts. */
export const noConnection: SessionLink = {
  address: 'lua',
  localAddress: '',
  kill() {},
  sendMessages() {},
  stats: () => ({ descriptor: -1, queryBytes: 0, queryBytesFree: 0, unsentBytes: 0, isReading: false }),
  bytes: () => 0,
}

/** On the cluster client port, the connection decides which commands get MOVED. */
export interface Redirector {
  shouldRedirect(command: Command, partition: number): boolean
  hold(args: CommandArguments, keyAt: number, partition: number, forwarded: Uint8Array, replies: ReplySlots): void
}

/** The ordered replies of a pipeline. `add` reserves the place of the next one. */
export interface ReplySlots extends Asker {
  add(bytes: number, isSilent: boolean): number
}

/** Between MULTI and EXEC. */
export interface Transaction {
  queue: QueuedCommand[]
  bytes: number
  /** What will be selected after the queued commands. */
  database: number
  /** A command was refused, so EXEC will be refused too. */
  isAborted: boolean
}

/** What WAIT and WAITAOF have found out about the writes of a connection: all owners have them, or have synced them. */
export const writeState = { synced: 0, replicated: 1, acknowledged: 2 } as const

/** State of one client. */
export class Session {
  readonly id: number
  readonly node: RespNode
  readonly link: SessionLink
  readonly createdAt: number
  /** Time of `monotonic`. */
  lastSeenAt: number
  protocol: 2 | 3 = 2
  database = 0
  name = ''
  libraryName = ''
  libraryVersion = ''
  authenticated: boolean
  user: User
  /** While a blocking command waits. */
  waiter: { readonly isDone: boolean; wake(): void; end(reply: Uint8Array | undefined): void } | undefined
  /** Its running command changes users. */
  changesUsers = false
  /** Its running command, if that blocks or reads a range of keys, and others are served meanwhile. */
  runningRead: Pick<QueuedCommand, 'command' | 'args'> | undefined
  transaction: Transaction | undefined
  /** For each watched key (as stored, latin1), its version then. Negative: see `watchedVersionIn`. */
  watched = new Map<string, number>()
  watchedBytes = 0
  /** EXEC runs its commands now. */
  inExecOrScript = false
  /** CLIENT REPLY. `skip`: drop the reply to this command, then back to `on`. */
  replyMode: 'on' | 'off' | 'skipNext' | 'skip' = 'on'
  closeAfterReply = false
  /** It connected before the node began to refuse all clients, so the node may have named itself as the master to it. */
  predatesRefusal = false
  /** The latest command has had no effect and no reply. It must run again soon. */
  isPostponed = false
  /** How often its next command has waited for pages. */
  pageWaits = 0
  /** What the postponed command waits for, if that is the disk. */
  loading: Promise<unknown> | undefined
  /** Has written since its latest replies were sent. */
  wrote = false
  noEvict = false
  noTouch = false
  /** Bytes that a running KEYS or similar command has collected for its reply. */
  pendingBytes = 0
  closed = false
  lastCommand: Command | undefined
  /** Since its first subscription or MONITOR. */
  subscriber: Subscriber | undefined
  /** Only on the cluster client port. */
  redirects: Redirector | undefined
  readonly #beganStandalone: boolean
  #writeStates: Uint8Array | undefined

  /** `beganStandalone`: the node has no others yet. */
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

  /** What KEYS, SCAN and DBSIZE are about; `undefined`: all. A cluster client asks each node, and adds up the replies. */
  listedPartitions(): ReadonlySet<number> | undefined {
    if (!this.isClusterClient) return undefined
    const { self, byPartition } = this.node.slotMap(this.isTls)
    return new Set([...byPartition.keys()].filter((partition) => byPartition[partition] === self))
  }

  get isSubscribed(): boolean {
    return this.subscriber !== undefined && this.subscriber.namesBytes > 0
  }

  get isMonitor(): boolean {
    return this.subscriber !== undefined && this.node.monitors.has(this.subscriber)
  }

  /** In a cluster: the `writeState` of each partition. Writes of a node alone may be in any. */
  get writeStates(): Uint8Array {
    this.#writeStates ??= new Uint8Array(this.node.partitions!.count).fill(
      this.#beganStandalone ? writeState.acknowledged : writeState.synced,
    )
    return this.#writeStates
  }

  /** A transaction may write these keys. */
  trackWrites(keys: readonly { readonly key: Uint8Array }[]): void {
    for (const { key } of keys) this.writeStates[this.node.partitions!.of(key, 0, key.length)] = writeState.acknowledged
  }

  /** For a command in a transaction that writes. If its partitions are unknown, WAIT must ask about all of them. */
  trackUndeclaredWrites(queued: QueuedCommand): void {
    if (hasUnknownPartitions(this.node, queued)) this.writeStates.fill(writeState.acknowledged)
  }

  /** The command will not run through `dispatch`. Returns whether CLIENT REPLY drops its reply. */
  beginSubmitted(command: Command, args: CommandArguments): boolean {
    if (this.node.monitors.isOn) this.node.monitors.show(this, command, args)
    this.lastCommand = command
    return this.dropsReply()
  }

  /** Whether CLIENT REPLY drops the reply to the current command. Call it once for each command. */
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

  /** Counts `bytes` for the reply of a long command. This may close connections, this one too. */
  setPendingBytes(bytes: number): void {
    const { node } = this
    node.clientBytes += bytes - this.pendingBytes
    this.pendingBytes = bytes
    if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
  }

  /** RESET: back to the state of a new connection. */
  reset(out: ReplyWriter): void {
    this.endTransaction()
    this.protocol = out.protocol = 2
    this.database = 0
    this.subscriber?.clear()
    this.name = ''
    this.replyMode = 'on'
    this.noEvict = false
    this.noTouch = false
    this.user = this.node.users.default
    this.authenticated = !this.node.users.needsLogin
  }
}
