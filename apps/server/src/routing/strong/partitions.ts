import { EventEmitter } from 'node:events'
import {
  type Asker,
  type EncodedCommand,
  type HereOutcome,
  type Now,
  type PartitionStore,
  partitionOfSlot,
  protocolOf,
  type RunningNode,
  type Topology,
  type Transaction,
} from '@caskade/cluster'
import type { Copying } from '@caskade/cluster/changes'
import { gates } from '@caskade/cluster/internal'
import { type Catalog, slotOfKey } from '@caskade/engine'
import { type Runtime, realRuntime } from '@caskade/engine/internal'
import { BucketTable } from '../../keyspace/bucket-table.js'
import { BucketSettingsWriter } from '../buckets/bucket-settings.js'
import { isMinority } from '../member/minority.js'
import { PeerRequests } from '../member/peer-requests.js'
import { RequestDeadline } from '../member/request-deadline.js'
import { SpaceCheck } from '../member/space-check.js'
import { BucketKeys } from '../multi-master/bucket-keys.js'
import { BucketListing } from '../multi-master/bucket-listing.js'
import { BucketPages } from '../multi-master/bucket-pages.js'
import { ConditionalWrites } from '../multi-master/conditions/conditional-writes.js'
import { MultiMaster } from '../multi-master/multi-master.js'
import { partitionError } from '../request/partition-error.js'
import { ClusterScans } from './cluster-scans.js'
import { LeaderExecutor } from './leader-executor.js'
import { ReplyLanes } from './reply-lanes.js'

export interface LeaderResponse {
  readonly reply: Uint8Array
  /** The partition version that the command observed, for the client's session token. */
  readonly version: number
}

/**
 * Maximum number of operations in a transaction, or in a batch that spans partitions. The limit is low because of lock
 * contention: if one key is already locked, a transaction locks its partitions one after another, which can take 20
 * seconds for 1,000 keys.
 */
export const transactionKeysMax = 100

/**
 * Adapts a callback-based submission to a promise, which rejects with a `RequestError` if the command gets no reply.
 */
export const responseTo = (submit: (asker: Asker) => void, client = 0): Promise<LeaderResponse> =>
  new Promise((resolve, reject) => {
    submit({
      client,
      answered: (_, outcome, reply, version) =>
        outcome === 'ok' ? resolve({ reply, version }) : reject(partitionError(outcome)),
    })
  })

/**
 * The server's interface to its cluster, wrapping the `RunningNode`. `openRecords` creates it for any node that can be
 * part of a cluster, even while that node is still standalone (see `isClustered`).
 *
 * Routes and Redis connections call it to send commands to partition leaders and to run transactions. It also owns the
 * bucket table, and the objects for the other jobs: `leader` executes what other nodes send, `peers` exchanges requests
 * with them, `scans` reads ranges, and `deadline` computes timeouts.
 */
export class Partitions {
  /** The cluster node. Must be set before the node receives commands. */
  node!: RunningNode
  readonly peers: PeerRequests = new PeerRequests(this)
  readonly leader: LeaderExecutor = new LeaderExecutor(this)
  readonly scans: ClusterScans = new ClusterScans(this)
  readonly deadline: RequestDeadline
  /**
   * Whether transactions also fetch the records that they only overwrite. The keyspace event `new` requires this,
   * because it depends on whether the key existed.
   */
  fetchesAllKeys = false
  /**
   * Reports this node's removal from the cluster. `soon` fires when the node is leaving and leads no partition any
   * more.
   */
  readonly departure = new EventEmitter<{ soon: []; removed: [] }>()
  /** The buckets of the current topology, or `undefined` if there are none, so that all keys are strong. */
  buckets: BucketTable | undefined
  readonly multiMaster: MultiMaster = new MultiMaster(this)
  readonly conditionalWrites: ConditionalWrites = new ConditionalWrites(this)
  readonly listing: BucketListing = new BucketListing(this)
  readonly bucketKeys: BucketKeys = new BucketKeys(this)
  readonly bucketPages: BucketPages = new BucketPages(this)
  readonly bucketSettings: BucketSettingsWriter = new BucketSettingsWriter(this)
  readonly space: SpaceCheck = new SpaceCheck(this)
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  readonly clock: () => number
  readonly runtime: Runtime
  readonly count: number
  readonly lanes: ReplyLanes
  /** Called with the catalog (database-wide settings) of each new topology, before `node.topology` is updated. */
  readonly catalogListeners: ((catalog: Catalog | undefined) => void)[] = []
  /** Called when this standalone node begins to join a cluster. */
  onJoining: (() => void) | undefined
  isClosed = false

  /** `count` is the number of partitions. A command fails if it has no reply after `timeoutMs`. */
  constructor(count: number, timeoutMs: number, clock: () => number, runtime: Runtime = realRuntime) {
    this.clock = clock
    this.runtime = runtime
    this.count = count
    this.lanes = new ReplyLanes(count)
    this.deadline = new RequestDeadline(this, timeoutMs)
  }

  /**
   * Waits up to `timeoutMs` for a restarted member to fetch the writes that it missed. `onWait` is not called on a
   * standalone node.
   */
  catchUp(timeoutMs: number, onWait: () => void): Promise<void> {
    if (this.isClustered) onWait()
    return this.node.catchUp(timeoutMs)
  }

  /** Transfers leadership of this node's partitions to other nodes. Returns `undefined` on a standalone node. */
  transferLeadership(timeoutMs: number, signal: AbortSignal): Promise<void> | undefined {
    return this.isClustered ? this.node.handOver(timeoutMs, signal) : undefined
  }

  /** Called by the cluster node with each new topology. */
  adopt(topology: Topology): void {
    this.buckets = topology.prefixes && new BucketTable(topology)
    this.bucketSettings.onTopology()
    for (const listener of this.catalogListeners) listener(topology.catalog?.value)
  }

  close(): Promise<void> {
    this.isClosed = true
    this.bucketSettings.close()
    return this.node.close()
  }

  /**
   * Whether this node is a cluster member. A standalone node has all records in its own store, which commands use
   * directly.
   */
  get isClustered(): boolean {
    return !this.node.isAlone
  }

  /**
   * Whether all nodes support the idempotency tokens with which a command's reply can be recovered after its leader has
   * died (see `ReplyLanes`).
   */
  get hasLanes(): boolean {
    const { topology } = this.node
    return topology !== undefined && protocolOf(topology) >= gates.lanes.protocol
  }

  /**
   * Whether the cluster protocol is new enough for each leader to count, delete or index its own keys on request (see
   * `RangeJobs`), and to filter the keys of a scan.
   */
  get hasRangeJobs(): boolean {
    return protocolOf(this.node.topology ?? {}) >= gates.rangeJobs.protocol
  }

  /**
   * Whether all nodes can scan and compare multi-master records, and run their share of a scatter-gather job over them
   * (see `RangeJobs`).
   */
  get hasBucketJobs(): boolean {
    return protocolOf(this.node.topology ?? {}) >= gates.bucketJobs.protocol
  }

  get now(): Now {
    return this.node.now
  }

  of(key: Uint8Array, start: number, end: number): number {
    return partitionOfSlot(slotOfKey(key, start, end), this.count)
  }

  submit(asker: Asker, replySlot: number, partition: number, command: Uint8Array, writes: boolean): void {
    this.node.submit(asker, replySlot, partition, command, writes, this.deadline.timeoutMsFor(partition))
  }

  /**
   * Like `submit`, but avoids allocations. The command's bytes must not change until it is answered. See
   * `StrongPartitions.pass`.
   */
  forward(asker: Asker, replySlot: number, partition: number, command: EncodedCommand, writes: boolean): void {
    this.node.pass(asker, replySlot, partition, command, writes, this.deadline.timeoutMsFor(partition))
  }

  /**
   * Begins a command directly on this leader and returns its store, or `undefined` if the command must be submitted
   * instead. `now` must be read after the command has arrived. See `StrongPartitions.beginHere`.
   */
  beginHere(partition: number, now: Now): PartitionStore | undefined {
    const partitionStore = this.deadline.isOverdue ? undefined : this.node.strong?.beginHere(partition, now)
    return partitionStore && this.leader.enterCommand(partitionStore)
  }

  /** Finishes a command that was begun with `beginHere`. See `StrongPartitions.endHere`. */
  endHere(asker: Asker, replySlot: number, command: EncodedCommand, writes: boolean): HereOutcome {
    return this.node.endHere(asker, replySlot, command, writes, this.deadline.timeoutMs)
  }

  /** Like `submit`, but returns a promise, which rejects with a `RequestError` if the command gets no reply. */
  execute(partition: number, command: Uint8Array, writes: boolean): Promise<LeaderResponse> {
    return responseTo((asker) => this.submit(asker, 0, partition, command, writes))
  }

  /**
   * Submits one command per partition, and calls `onReply` with each reply. `onReply` must not submit commands.
   *
   * The promise settles only when all commands have ended, so that no command can start after a failure was reported.
   * If any command's outcome is unknown, the promise rejects with `CASKADE_UNCERTAIN`, because any other error would
   * wrongly tell the caller that nothing was written.
   */
  executeEach(
    commands: ReadonlyMap<number, Uint8Array>,
    writes: boolean,
    onReply: (partition: number, reply: Uint8Array, version: number) => void,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      let pendingCount = commands.size
      let error: unknown
      let isUncertain = false
      const asker: Asker = {
        answered(partition, outcome, reply, version) {
          try {
            if (outcome === 'ok') onReply(partition, reply, version)
            else if (outcome === 'uncertain') isUncertain = true
            else error ??= partitionError(outcome)
          } catch (thrown) {
            error ??= thrown
          }
          if (--pendingCount > 0) return
          if (isUncertain) reject(partitionError('uncertain'))
          else if (error !== undefined) reject(error)
          else resolve()
        },
      }
      if (pendingCount === 0) resolve()
      for (const [partition, command] of commands) this.submit(asker, partition, partition, command, writes)
    })
  }

  /** Submits a command whose keys may span partitions, as an atomic distributed transaction. */
  submitTransaction(transaction: Omit<Transaction, 'deadlineMs'>): void {
    const keys = this.fetchesAllKeys ? transaction.keys.map(({ key }) => ({ key, isRead: true })) : transaction.keys
    const isRefused =
      this.deadline.isOverdue && keys.some(({ key }) => this.deadline.isDown(this.of(key, 0, key.length)))
    this.node.transact({ ...transaction, keys }, isRefused ? 0 : this.deadline.timeoutMs)
  }

  /**
   * Like `submitTransaction`, but returns a promise, which rejects with a `RequestError` if the transaction gets no
   * reply. `client` is the id of the Redis connection, if the leader must know it.
   */
  transact(transaction: Omit<Transaction, 'asker' | 'place' | 'deadlineMs'>, client?: number): Promise<LeaderResponse> {
    return responseTo((asker) => this.submitTransaction({ ...transaction, asker, place: 0 }), client)
  }

  /** The other nodes that are not considered dead. */
  get livingOthers(): number[] {
    return this.node.strong?.livingOthers ?? []
  }

  /**
   * Whether the cluster has other members, but this node has not yet started communicating with them. This state can
   * persist if this node's disk is full.
   */
  get isStartingMember(): boolean {
    return this.node.strong === undefined && (this.node.topology?.members.length ?? 0) > 1
  }

  /** Whether this node reaches too few peers to serve most keys. */
  get isCutOff(): boolean {
    return this.isStartingMember || this.isInMinority
  }

  /**
   * Whether this node is on the minority side of a network partition. Unlike `isCutOff`, it is false while a node is
   * still becoming a member, which is a short delay that clients can wait out.
   */
  get isInMinority(): boolean {
    const { topology, strong, member } = this.node
    if (topology === undefined || strong === undefined) return false
    return strong.dead.length > 0 && isMinority(topology, [member, ...strong.livingOthers])
  }

  /**
   * Runs a read of the local replica. Returns `undefined` if the read hit corruption that is being healed, in which
   * case another replica must answer.
   */
  unlessDamaged<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (this.node.strong?.isHealing !== true) throw error
      return undefined
    }
  }

  /** Progress of the snapshots that this node is sending to new replicas. */
  get copying(): Copying {
    return this.node.strong?.copying(this.node.records.stats().keysEstimate) ?? { copied: {}, sentBytes: 0 }
  }

  /**
   * Number of followers that are guaranteed to have every acknowledged write: a majority minus the leader, in the
   * partition with the fewest replicas.
   */
  get guaranteedFollowers(): number {
    const { topology } = this.node
    if (!this.isClustered || topology === undefined) return 0
    let followers = Number.POSITIVE_INFINITY
    for (const configs of topology.rows)
      for (const { owners } of configs) followers = Math.min(followers, owners.length >> 1)
    return followers
  }
}
