import { type Catalog, hybridTimeOf } from '@caskade/engine'
import { type MemberNumber, sameMembers } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type PartitionConfigs, sameConfigs } from '../../port/partition-config.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import { Backlog } from './backlog.js'
import type { BacklogStorage } from './backlog-storage.js'
import { BlockReceiver } from './block-receiver.js'
import { BlockSender } from './block-sender.js'
import { ClosedTimeTracker, entriesFrom } from './closed-time-tracker.js'
import { CommandView, type RecordView } from './command-view.js'
import { DeferredMessages, type WriteMessage } from './deferred-messages.js'
import { type Entry, writesLength } from './entry.js'
import { FollowerRole } from './follower-role.js'
import { Healing, isHealing } from './healing.js'
import { Heartbeats } from './heartbeats.js'
import { type Held, heldByReplica, sumHeld } from './held.js'
import type { JournalStorage, StrongStore } from './journal-storage.js'
import { LastCopySaver } from './last-copy-saver.js'
import { isServing, LeaderRecovery } from './leader-recovery.js'
import { LeaderRole } from './leader-role.js'
import { Leases } from './leases.js'
import { hiddenKind, locksOf } from './locks.js'
import { MessageQueues } from './message-queues.js'
import { PartitionJournal } from './partition-journal.js'
import { PartitionTable } from './partition-table.js'
import type { Progress } from './progress.js'
import { RangeRepair } from './range-repair.js'
import { Refusals } from './refusals.js'
import { partitionCopyOf, Replica } from './replica.js'
import { ReplicaData } from './replica-data.js'
import { markJournalDamaged, restoreReplica } from './replica-restore.js'
import { ReplicaScheduler } from './replica-scheduler.js'
import type { PassReader } from './store-pass.js'
import { StorePasses } from './store-passes.js'
import {
  advanceExpiryClock,
  type ReplicaMembership,
  type StrongConfig,
  type StrongDeps,
  type StrongSink,
} from './strong-deps.js'
import type { Append, AppendAck, Block, PartitionMessage, SnapshotChunk, StrongMessage } from './strong-message.js'
import type { AttemptId } from './transaction-format.js'

export interface StrongNodeOptions {
  readonly self: MemberNumber
  /** Boot number, which must increase with each start of the node. */
  readonly boot: number
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  readonly sink: StrongSink
  /**
   * The latest term of each partition in the topology. If the journal storage is damaged, the node promises these terms
   * in place of any promises that it has lost. They must then be current: the topology must have been read from the
   * consensus register since this process started.
   */
  readonly terms: ReadonlyMap<number, number>
  /** Whether the member's node has permanently lost its data, so that this member will never respond again. */
  readonly isGone: (member: MemberNumber) => boolean
  readonly membership?: ReplicaMembership
  /** Storage for the `Backlog`. Without it, a replica that needs trimmed entries gets a snapshot. */
  readonly backlog?: BacklogStorage | undefined
  readonly now: Now
}

export interface PartitionStatus {
  readonly term: number
  /** The leader of `term`, or 0 if unknown. */
  readonly leader: MemberNumber
  /** Whether this node is the leader and is serving commands. */
  readonly leads: boolean
  /**
   * Index and hybrid time of the last entry that this node has applied. If the time is unknown, `appliedTime` is an
   * upper bound.
   */
  readonly applied: number
  readonly appliedTime: number
  /** Whether the replica has an intact log, with every entry that it acknowledged. */
  readonly whole: boolean
  /** Whether this node's records are incomplete, as during a snapshot. */
  readonly partial: boolean
}

/** A lock or outcome record of an unfinished transaction. `kind` is a `hiddenKind`. */
export interface OpenTransaction {
  readonly partition: number
  readonly kind: number
  readonly id: AttemptId
  readonly value: Uint8Array
}

const noMembership: ReplicaMembership = { isDead: () => false, isGivenUp: () => false, awaitedIn: () => [] }
const noTransactions: readonly OpenTransaction[] = []

/**
 * The replication state machine for all strong partitions of one node, comparable to etcd's `RawNode` for many Raft
 * groups. It owns a `Replica` per partition, and dispatches commands and messages to `LeaderRole`, `FollowerRole`,
 * `LeaderRecovery` and the fast path for batched replication. `StrongPartitions` drives it.
 *
 * It reads no clock and does no networking: each input is a call with the current time, and outputs go to a
 * `StrongSink`. `tick` ends an event loop turn, and sends the turn's messages as one batch per peer.
 *
 * docs/internals/cluster/strong.md explains the protocol and numbers its rules.
 */
export class StrongNode {
  /** Whether the disk has space for these bytes of a learner's copy. See `CopyPause.admitsStrong`. */
  admitsCopy = (_bytes: number, _hasRecords: boolean, _now: Now): boolean => true
  /** Total number of commands that have run here or whose writes have arrived here. See `Activity`. */
  commands = 0
  readonly closedTime: ClosedTimeTracker
  readonly refusals: Refusals
  readonly heartbeats: Heartbeats
  readonly backlog: Backlog
  readonly repair: RangeRepair
  readonly lastCopySaver: LastCopySaver
  readonly #scheduler: ReplicaScheduler
  readonly #queues: MessageQueues
  readonly #deferred: DeferredMessages
  /** Whether the store was throttled at the end of the last turn. */
  #wasThrottled = false
  readonly #startupTimes: readonly number[]
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #passes: StorePasses
  readonly #leaderRole: LeaderRole
  readonly #followerRole: FollowerRole
  readonly #blockSender: BlockSender
  readonly #blockReceiver: BlockReceiver
  readonly #leaderRecovery: LeaderRecovery
  readonly #healing: Healing
  readonly #localView: CommandView
  /** The replicas, indexed by partition. */
  readonly #replicas: (Replica | undefined)[] = []
  #heartbeatAtMs = Number.NEGATIVE_INFINITY

  constructor({
    self,
    boot,
    config,
    storage,
    store,
    sink,
    isGone,
    now,
    terms,
    membership,
    backlog,
  }: StrongNodeOptions) {
    const leases = new Leases(self, boot, now.monotonicMs, config)
    const deps: StrongDeps = {
      self,
      boot,
      config,
      storage,
      store,
      sink,
      leases,
      table: new PartitionTable(),
      isGone,
      membership: membership ?? noMembership,
      now,
      expiryClockMs: storage.timeFloorMs,
      catalog: undefined,
      send: (replica, to, message, lsn = 0) => this.#queues.add(to, message, Math.max(replica.promiseLsn, lsn)),
      sendToNode: (to, message, lsn) => this.#queues.add(to, message, lsn),
    }
    this.#deps = deps
    this.#queues = new MessageQueues(storage, sink)
    this.#deferred = new DeferredMessages(deps, (from, message) => this.#onWriteMessage(from, message))
    this.#passes = new StorePasses(store, config.passBytesPerSecond)
    this.#localView = new CommandView(store.records)
    this.backlog = new Backlog(deps, this.#replicas, backlog)
    this.#data = new ReplicaData(deps, this.#replicas, this.backlog)
    this.closedTime = new ClosedTimeTracker(deps, this.#data)
    const stepDown = (replica: Replica) => this.#scheduler.stepDown(replica)
    const markDirty = (replica: Replica) => this.#scheduler.markDirty(replica)
    this.#leaderRole = new LeaderRole(deps, this.#data, this.#passes, this.backlog, markDirty)
    this.repair = new RangeRepair(deps, this.#data, this.#leaderRole, this.#replicas, markDirty)
    this.lastCopySaver = new LastCopySaver(deps, this.#data, () => this.#allReplicas())
    this.#followerRole = new FollowerRole(deps, this.#data, this.#passes, this.lastCopySaver, stepDown, markDirty)
    this.#blockSender = new BlockSender(deps, this.#data, this.#leaderRole, this.#replicas, {
      markDirty,
      quiesce: (replica) => this.#scheduler.quiesce(replica),
    })
    this.#blockReceiver = new BlockReceiver(deps, this.#data, this.#replicas)
    this.#leaderRecovery = new LeaderRecovery(
      deps,
      this.#data,
      this.lastCopySaver,
      stepDown,
      (replica, leaderState) => {
        if (replica.needsRepair) this.repair.begin(replica)
        this.#leaderRole.becomeLeader(replica, leaderState)
        this.#heartbeatAtMs = Number.NEGATIVE_INFINITY
      },
    )
    this.#healing = new Healing(deps, this.#data, this.#leaderRole, this.#followerRole, {
      replicas: () => this.#allReplicas(),
      stepDown,
      markDirty,
      repair: (replica) => this.repair.begin(replica),
    })
    this.refusals = new Refusals(deps, this.#healing)
    this.#scheduler = new ReplicaScheduler(
      deps,
      this.#data,
      this.#leaderRole,
      this.#followerRole,
      this.#leaderRecovery,
      this.refusals,
    )
    this.heartbeats = new Heartbeats(deps, this.#replicas, this.#leaderRole, this.#scheduler, this.refusals)
    this.#restore()
    const timeFloor = hybridTimeOf(storage.timeFloorMs)
    this.#startupTimes = Array.from(storage.isDamaged ? [] : this.#replicas, (replica) =>
      replica === undefined || replica.partial || replica.time === 0 ? 0 : Math.max(timeFloor, replica.time),
    )
    for (const [partition, term] of storage.isDamaged ? terms : []) {
      const replica = this.#replicaOf(partition)
      markDirty(replica)
      markJournalDamaged(deps, this.#data, replica, term)
    }
    if (storage.hadPowerLoss || storage.isDamaged) storage.markRecovered()
    if (storage.isDamaged) this.#data.dropLog()
    this.#healing.begin()
  }

  #restore(): void {
    for (const stored of this.#deps.storage.stored()) {
      const replica = restoreReplica(this.#deps, this.#data, stored)
      this.#replicas[replica.partition] = replica
      this.#scheduler.markDirty(replica)
      // A crash interrupted the installation of a snapshot. Discard the journal entries that came with the snapshot,
      // because the replica must not report them while its records are incomplete.
      if (replica.partial && replica.journal.last > 0) this.#data.discardState(replica)
      if (replica.resume !== undefined)
        replica.incomingSnapshot = { leader: 0, snapshot: 0, nextChunk: 0, complete: undefined }
      else if (replica.partial) this.#followerRole.deleteRecords(replica)
    }
  }

  /**
   * Applies a partition's configurations and learners from the topology. `partitionConfigs` starts at the last
   * committed (`settled`) configuration. An outdated list is ignored.
   */
  adopt(partition: number, partitionConfigs: PartitionConfigs, learners: readonly MemberNumber[], now: Now): void {
    this.#deps.now = now
    const { self } = this.#deps
    const replica = this.#replicaOf(partition)
    // Return early for an unchanged partition, because most topology changes affect only a few partitions.
    if (sameConfigs(replica.partitionConfigs, partitionConfigs) && sameMembers(replica.learners, learners)) return
    this.#scheduler.markDirty(replica)
    const partitionConfig = partitionConfigs.at(-1)!
    if (partitionConfig.term < (replica.partitionConfig?.term ?? 0)) return
    replica.partitionConfigs = partitionConfigs
    replica.partitionConfig = partitionConfig
    replica.isInConfig = partitionConfig.owners.includes(self)
    this.#healing.adopt(replica)
    const { incomingSnapshot } = replica
    const wasLearner = replica.learners.includes(self) || incomingSnapshot?.leader === 0
    const isDropped = wasLearner && !learners.includes(self) && !replica.isInConfig
    // A dropped learner will not get the rest of its snapshot, so delete the partial records.
    if (isDropped && incomingSnapshot !== undefined && !incomingSnapshot.complete)
      this.refusals.attempt(() => this.#followerRole.deleteRecords(replica))
    replica.learners = learners
    const { leaderState } = replica
    if (
      leaderState !== undefined &&
      leaderState.term < partitionConfig.term &&
      !(leaderState.isLeading && partitionConfig.leader === self)
    )
      this.#scheduler.stepDown(replica)
  }

  /**
   * Starts a command and returns its view of the store. After running the command, call `end`, `endNow` or `abort`
   * before anything else. Returns `undefined` if this node cannot serve the partition now, in which case the command
   * must not run.
   */
  begin(partition: number, now: Now): CommandView | undefined {
    this.#deps.now = now
    const replica = this.#replicas[partition]
    if (replica === undefined || this.isHealing) return undefined
    try {
      return this.#leaderRole.begin(replica)
    } catch (error) {
      return this.#swallowStoreError(error)
    }
  }

  /** See `StrongPartitions.watchedVersion`. */
  watchedVersion(partition: number, source: Uint8Array, start: number, end: number, now: Now): number | undefined {
    const view = this.begin(partition, now)
    if (view === undefined) return undefined
    try {
      return this.hasLease(partition) ? view.watchedVersion(source, start, end) : undefined
    } catch (error) {
      return this.#swallowStoreError(error)
    } finally {
      this.abort()
    }
  }

  /** The view that `begin` returns. */
  get view(): CommandView {
    return this.#leaderRole.view
  }

  // Serving the change history: closed timestamps and recent entries

  /** Sets the catalog, so that later entries include the index and history writes that it defines. */
  adoptCatalog(catalog: Catalog | undefined, partitions: number): void {
    this.#deps.catalog = catalog
    this.#leaderRole.adopt(catalog, partitions)
  }

  /**
   * Asks the other replicas of all partitions that this node leads to log the current time as a lower bound on their
   * future timestamps. See `ClosedTimeTracker`.
   */
  requestTimeFloor(now: Now): void {
    this.#deps.now = now
    const followers = new Set<MemberNumber>()
    for (const replica of this.#replicas)
      for (const member of replica?.leaderState?.partitionConfig.owners ?? []) followers.add(member)
    followers.delete(this.#deps.self)
    this.closedTime.requestTimeFloor(followers)
  }

  /**
   * Returns a closed timestamp: no future entry of these partitions will have a time at or below it. This node must
   * lead them all. See `ClosedTimeTracker.close`.
   */
  closeTime(partitions: readonly number[]): ReturnType<ClosedTimeTracker['close']> {
    return this.closedTime.close(partitions.map((partition) => this.#replicas[partition]!))
  }

  /**
   * Returns the partitions' committed entries with a time of at least `from`, or `undefined` if they are unavailable or
   * exceed about `bytesMax`.
   */
  entriesFrom(partitions: readonly number[], from: number, bytesMax: number): Entry[] | undefined {
    const replicas = partitions.map((partition) => this.#replicas[partition]!)
    try {
      return entriesFrom(replicas, from, bytesMax)
    } catch (error) {
      this.refusals.onError(error)
      return undefined
    }
  }

  /** Returns whether the log is fsynced up to `lsn`, and starts an fsync if it is not. */
  isSynced(lsn: number): boolean {
    const { storage } = this.#deps
    if (storage.syncedLsn < lsn) this.refusals.attempt(() => storage.sync())
    return storage.syncedLsn >= lsn
  }

  // Reporting and handling corruption and lagging replicas

  /**
   * Whether the store has found corruption that it is about to remove. If so, other replicas take over, and whatever a
   * command has just read must not be used.
   */
  get isHealing(): boolean {
    return isHealing(this.#deps.store)
  }

  /** Number of partitions that are damaged or still recovering. At least 1 while the log has a corrupt part. */
  get damagedPartitions(): number {
    return Math.max(this.#healing.partitions, Number(this.#data.isDroppingLog))
  }

  /**
   * Number of partitions in which this node may be missing entries or records (see `isBehind`), and so needs the
   * current leader to supply them.
   */
  get partitionsBehind(): number {
    let count = 0
    for (const { partition } of this.#allReplicas()) if (this.isBehind(partition)) count++
    return count
  }

  /**
   * Whether this node is a voting replica of the partition and may be missing entries or records. A lag of less than
   * two lease periods does not count.
   */
  isBehind(partition: number): boolean {
    const replica = this.#replicas[partition]
    if (replica?.isInConfig !== true) return false
    const { now, config } = this.#deps
    replica.isRejoining &&= !this.wasCaughtUp(partition)
    const lags = replica.commit < replica.leaderCommit && now.monotonicMs - replica.laggingSinceMs > 2 * config.leaseMs
    return !replica.hasIntactLog || replica.partial || replica.needsRepair || replica.isRejoining || lags
  }

  /**
   * Marks these partitions as damaged because their records differ from those of the other replicas, so that this node
   * refetches them. Returns false if the disk refuses the write.
   */
  distrust(partitions: readonly number[]): boolean {
    return this.refusals.attempt(() => {
      for (const partition of partitions) this.#healing.distrust(this.#replicaOf(partition))
      this.#deps.storage.sync()
    })
  }

  /**
   * Handles corruption that an integrity check has found in the log. The state that the log records is still in memory.
   * So it is enough to take a checkpoint and then delete the corrupt log (strong.md, rule 34).
   * Returns false if the disk refuses the write.
   */
  distrustJournal(): boolean {
    return this.refusals.attempt(() => this.#data.dropLog())
  }

  /** Swallows a store error and rethrows any other. Loading a partition's locks reads the store, and so can fail. */
  #swallowStoreError(error: unknown): undefined {
    if (storeErrorCode(error) === undefined) throw error
  }

  /**
   * Finishes the running command. Its outcome is reported under `id` to `StrongSink.answer`, at the earliest in the
   * next `tick`. Throws if the disk is full, in which case the command has written nothing and gets no outcome.
   */
  end(id: number, deadlineMs: number): void {
    const { running, view } = this.#leaderRole
    const fullError = view.addsValues && view.hasWritten ? this.refusals.fullError() : undefined
    if (fullError !== undefined) {
      view.clear()
      throw fullError
    }
    this.commands++
    if (!view.hasWritten) {
      this.#leaderRole.endRead(id, deadlineMs)
      this.#scheduler.markRead(running)
      return
    }
    try {
      this.#blockSender.add(running, this.#leaderRole.seal(), id, deadlineMs)
    } catch (error) {
      view.batches.rollBack()
      this.refusals.onError(error)
      throw error
    }
  }

  /**
   * Tries to finish the running command without waiting for `tick`. The time passed to `begin` must have been read
   * after the command arrived. Returns true if the command wrote nothing and may be answered immediately, without
   * `StrongSink.answer`. Otherwise the caller must call `end`.
   */
  endNow(): boolean {
    const isAnswered = this.#leaderRole.endNow()
    if (isAnswered) this.commands++
    return isAnswered
  }

  /**
   * Fast path for reading one key: returns a view if the reply may be sent immediately, and otherwise `undefined`. Do
   * not call `end` or `abort` afterwards. `now` must have been read after the command arrived.
   */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): CommandView | undefined {
    this.#deps.now = now
    const replica = this.#replicas[partition]
    if (replica === undefined || this.isHealing) return undefined
    try {
      const view = this.#leaderRole.readNow(replica, partition, source, start, end)
      if (view !== undefined) this.commands++
      return view
    } catch (error) {
      return this.#swallowStoreError(error)
    }
  }

  /** Discards the running command, for example because it threw. It writes nothing and gets no outcome. */
  abort(): void {
    this.#leaderRole.abort()
  }

  /**
   * Follower read: returns a view of the local records if this replica has applied everything up to version `since`.
   * See `StrongPartitions.readHere`.
   */
  readHere(partition: number, since: number, { wallMs }: Now): RecordView | undefined {
    const replica = this.#replicas[partition]
    if (replica === undefined || !this.#hasRecords(replica) || replica.appliedTime < since) return undefined
    // Refuse a read that must see the client's earlier operations (`since` > 0) if the client may have seen a
    // transaction whose writes have not reached this replica yet.
    if (since > 0 && this.mayMissTransaction(partition, Number.POSITIVE_INFINITY)) return undefined
    this.#localView.begin(replica, undefined, advanceExpiryClock(this.#deps, wallMs))
    return this.#localView
  }

  /** Whether the store reflects exactly the applied entries of the partition. */
  #hasRecords({ commit, partial, damaged, needsRepair, maybeAppliedIndex, isInConfig, learners }: Replica): boolean {
    if (partial || damaged || needsRepair || commit === 0 || commit < maybeAppliedIndex || this.isHealing) return false
    return isInConfig || learners.includes(this.#deps.self)
  }

  /** Returns the last applied entry if the store reflects exactly the entries up to it. Its `time` is 0 if unknown. */
  appliedEntry(partition: number): { readonly number: number; readonly time: number } | undefined {
    const replica = this.#replicas[partition]
    return replica && this.#hasRecords(replica) ? { number: replica.commit, time: replica.appliedTime } : undefined
  }

  /** Returns the local replica's status, or `undefined` if this node does not know the partition. */
  status(partition: number): PartitionStatus | undefined {
    const replica = this.#replicas[partition]
    if (replica === undefined) return undefined
    const { promisedTerm: term, leader, leaderState, commit: applied, hasIntactLog, partial } = replica
    const appliedTime = this.appliedTime(partition)
    return {
      term,
      leader,
      leads: leaderState !== undefined && isServing(replica, leaderState),
      applied,
      appliedTime,
      whole: hasIntactLog,
      partial,
    }
  }

  /** Returns the commit index, and whether this node leads the partition and has uncommitted entries. */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean } {
    const replica = this.#replicas[partition]
    return {
      commit: replica?.commit ?? 0,
      isPending: replica?.leaderState !== undefined && replica.journal.last > replica.commit,
    }
  }

  /**
   * Whether the replica has caught up with its leader since this node started. False until the leader has noticed the
   * restart, because until then its appends may have been queued since before the restart.
   */
  wasCaughtUp(partition: number): boolean {
    const replica = this.#replicas[partition]
    return replica?.wasCaughtUp === true && this.#deps.leases.isKnownTo(replica.leader)
  }

  /**
   * Whether this node has state for the partition, for example from a leader's message, but `adopt` was never called
   * for it.
   */
  isMissingConfigs(partition: number): boolean {
    return this.#replicas[partition]?.partitionConfigs.length === 0
  }

  /**
   * Whether the rate-limited store scan is currently helping a voting replica to regain complete records: by sending a
   * snapshot to a follower, or by deleting this node's own incomplete records.
   */
  get isRepairing(): boolean {
    const reader = this.#passes.bulk.findReader(({ partition }) => {
      const { isInConfig, partial, leaderState } = this.#replicas[partition]!
      const getsSnapshot = ({ member, snapshot }: Progress) =>
        snapshot !== undefined && leaderState!.partitionConfig.owners.includes(member)
      return isInConfig && (partial || leaderState?.progress.some(getsSnapshot) === true)
    })
    return reader !== undefined
  }

  /** Total number of records that the store scans for snapshots and deletions have visited. */
  get visited(): number {
    return this.#passes.visited
  }

  /**
   * Total bytes charged against the rate limit of the store scan for snapshots and deletions. Scans that a quorum waits
   * for are unthrottled, and are excluded.
   */
  get scannedBytes(): number {
    return this.#passes.bulk.countedBytes
  }

  /** Sets the multiplier for the rate limit of the store scan for snapshots and deletions. See `StorePass.share`. */
  set passShare(share: number) {
    this.#passes.bulk.share = share
  }

  /**
   * Sets whether the deletion of partitions' records is deferred, so that several deletions share one scan of the
   * store. Nothing is deferred while this node is a learner in one of those partitions, because its incoming snapshot
   * must wait for the deletion.
   */
  batchRangeDeleters(isWanted: boolean): void {
    const isLearner = ({ partition }: PassReader) => this.#replicas[partition]!.learners.includes(this.#deps.self)
    this.#passes.bulk.batchesRangeDeleters = isWanted && this.#passes.bulk.findReader(isLearner) === undefined
  }

  /** What replication still holds. See `StrongPartitions.held`. */
  get held(): Held {
    const { table } = this.#deps
    return sumHeld([
      ...Array.from(this.#allReplicas(), (replica) => heldByReplica(replica, table)),
      ...Array.from(this.#leaderRole.windows, ({ inFlightBytes, sending, queued }) => ({
        inFlightBytes,
        chunkSlots: sending.size + queued.size,
      })),
      {
        openBlocks: this.#blockSender.openBlocks,
        ringEntries: table.ring.size,
        storePassReaders: this.#passes.readerCount,
        unsyncedMessages: this.#queues.waitingCount,
        deferredBytes: this.#deferred.bytes,
        backlogBytes: this.backlog.bytes,
      },
    ])
  }

  get ownCopies(): PartitionCopy[] {
    return Array.from(this.#allReplicas(), (replica) => partitionCopyOf(this.#deps.self, replica))
  }

  /**
   * Returns the hybrid time of the last applied entry, or an upper bound if that is unknown. This node must know the
   * partition.
   */
  appliedTime(partition: number): number {
    const { appliedTime, time } = this.#replicas[partition]!
    return appliedTime || time
  }

  /**
   * Times that the change history uses to detect that a disk was restored from a copy, or that a clock ran ahead.
   *
   * - `found`: each partition's time on disk at startup (see `TimeReport`).
   * - `latest`: the highest hybrid time of any applied entry or leader heartbeat.
   * - `hasSavedTimeFloor`: whether this process has logged a lower bound on its timestamps for a change stream reader.
   */
  get times(): { readonly found: readonly number[]; readonly latest: number; readonly hasSavedTimeFloor: boolean } {
    const applied = Array.from(this.#allReplicas(), ({ appliedTime }) => appliedTime)
    const latest = Math.max(this.#deps.leases.latestTime, ...applied)
    return { found: this.#startupTimes, latest, hasSavedTimeFloor: this.closedTime.hasSavedTimeFloor }
  }

  /** Returns the hybrid time that the partition has reached on this node, which may be ahead of the clock. */
  timeOf(partition: number): number {
    return this.#replicas[partition]?.time ?? 0
  }

  /**
   * Returns the first term of this node's uninterrupted leadership of the partition, or 0 if the node is not serving as
   * leader.
   */
  leadsSince(partition: number): number {
    const replica = this.#replicas[partition]
    const leaderState = replica?.leaderState
    return leaderState !== undefined && isServing(replica!, leaderState) && !this.isHealing ? leaderState.sinceTerm : 0
  }

  /**
   * Whether this node holds the partition's lease as of the latest `tick`, so that no other node can be leading it.
   * Callers use this to validate an earlier store read: if `leadsSince` has not changed either, that read reflected
   * every write acknowledged before it.
   */
  hasLease(partition: number): boolean {
    const replica = this.#replicas[partition]
    return replica?.leaderState !== undefined && this.#leaderRole.hasLease(replica, replica.leaderState)
  }

  /** Returns `leadsSince` if this node holds the partition's lease at the time `now`, and otherwise 0. */
  leasedSince(partition: number, now: Now): number {
    this.#deps.now = now
    return this.hasLease(partition) ? this.leadsSince(partition) : 0
  }

  /**
   * Whether the local records of the partition may be missing writes of a transaction that was answered before
   * `beforeMs`.
   */
  mayMissTransaction(partition: number, beforeMs: number): boolean {
    const replica = this.#replicas[partition]!
    try {
      return locksOf(replica, this.#deps).mayMissTransaction(beforeMs, replica.commit)
    } catch (error) {
      return this.#swallowStoreError(error) ?? true
    }
  }

  /**
   * Returns the committed lock and outcome records of unfinished transactions, in a partition that this node leads.
   * Includes only locks known for at least `lockMs`, and outcomes known for at least `outcomeMs`.
   */
  openTransactions(partition: number, lockMs: number, outcomeMs: number): readonly OpenTransaction[] {
    return this.leadsSince(partition) === 0 || this.#replicas[partition]!.locks?.hasOpenRecords === false
      ? noTransactions
      : this.#findOpen(partition, lockMs, outcomeMs)
  }

  #findOpen(partition: number, lockMs: number, outcomeMs: number): OpenTransaction[] {
    const { store, now } = this.#deps
    const found: OpenTransaction[] = []
    storeErrorOf(() => {
      const locks = locksOf(this.#replicas[partition]!, this.#deps)
      for (const record of locks.open) {
        if (now.monotonicMs - record.sinceMs < (record.kind === hiddenKind.lock ? lockMs : outcomeMs)) continue
        const value = store.records.getEntry(Buffer.from(record.name, 'latin1'))?.value
        if (value !== undefined) found.push({ partition, kind: record.kind, id: locks.idOf(record), value })
      }
    })
    return found
  }

  /**
   * Whether this node has promised `term` but is not leading in it, as after a restart. A node cannot start leading the
   * same term twice, so it then needs a new term to lead.
   */
  hasAbandonedTerm(partition: number, term: number): boolean {
    const replica = this.#replicas[partition]
    return replica !== undefined && replica.promisedTerm >= term && replica.leaderState?.term !== term
  }

  /**
   * Returns the followers that have all entries up to `number`, or up to the commit index if `number` is 0. Returns
   * `undefined` unless this node leads the partition and holds its lease.
   */
  copies(partition: number, number: number): { number: number; followers: MemberNumber[] } | undefined {
    if (this.leadsSince(partition) === 0 || !this.hasLease(partition)) return undefined
    const { leaderState, commit } = this.#replicas[partition]!
    const last = number || commit
    return {
      number: last,
      followers: leaderState!.progress.filter(({ matchIndex }) => matchIndex >= last).map(({ member }) => member),
    }
  }

  /** Whether this node leads the partition, and `member` is nearly caught up and able to lead. */
  isCaughtUp(partition: number, member: MemberNumber): boolean {
    const replica = this.#replicas[partition]
    const progress = replica?.leaderState?.progressOf(member)
    if (this.refusals.refuses(member) || this.repair.isRepairing(partition, member)) return false
    if (progress === undefined || progress.snapshot !== undefined) return false
    const { commit, journal, learners } = replica!
    // A learner that has paused its copy would have to take the rest as a voting replica.
    if (progress.timeouts > 0 && progress.matchIndex < commit && learners.includes(member)) return false
    // Check `matchIndex` too, because `nextIndex` is also at the end of the journal while the leader probes an
    // unresponsive follower.
    return progress.nextIndex > commit && progress.matchIndex >= Math.min(commit, Math.max(1, journal.base))
  }

  /**
   * Estimates the fraction of the partition, from 0 to 1, that has been sent to a learner. `records` is the approximate
   * number of records in this node's store.
   */
  copiedFraction(partition: number, learner: MemberNumber, records: number): number {
    const progress = this.#replicas[partition]?.leaderState?.progressOf(learner)
    if (progress?.snapshot !== undefined) return Math.min(0.99, progress.snapshot.visited / (records + 1))
    return progress !== undefined && progress.matchIndex > 0 ? 1 : 0
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    const { leaseMs } = this.#deps.config
    const isThrottled = this.#deps.store.isThrottled()
    if (this.#scheduler.hasInput || ((this.#wasThrottled || this.#deferred.bytes > 0) && !isThrottled)) return 0
    const passAtMs =
      this.refusals.isPausing || this.isHealing || isThrottled
        ? Number.POSITIVE_INFINITY
        : Math.min(Math.max(this.#passes.wakeAtMs, this.refusals.passesResumeAtMs), this.repair.wakeAtMs)
    const { nextPollAtMs } = this.#scheduler
    if (this.#replicas.length === 0) return nextPollAtMs
    return Math.min(passAtMs, nextPollAtMs, this.#heartbeatAtMs + leaseMs / 4, this.#blockSender.wakeAtMs)
  }

  /**
   * Handles a batch of messages from a peer. `now` must have been read after they arrived, because leases are granted
   * from that time.
   */
  receive(from: MemberNumber, messages: readonly StrongMessage[], now: Now): void {
    this.#deps.now = now
    if (from === this.#deps.self) return
    for (const message of messages) {
      const { kind } = message
      try {
        if (kind === 'block' || kind === 'append' || kind === 'snapshotChunk') this.#deferred.receive(from, message)
        else if (kind === 'blockAck') this.#blockSender.onBlockAck(from, message)
        else if (kind === 'appendAck') this.#onAppendAck(from, message)
        else if (kind === 'timeFloor') this.closedTime.onTimeFloor(from, message)
        else if (kind === 'timeFloorAck') this.closedTime.onTimeFloorAck(from, message)
        else if (kind === 'heartbeat' || kind === 'heartbeatAck' || kind === 'resyncRequest')
          this.heartbeats.receive(from, message)
        else if (kind === 'positionsResponse' || kind === 'positionsRequest')
          this.backlog.positions.receive(from, message)
        else if ('partition' in message) this.#receivePartitionMessage(from, message)
        else this.repair.receive(from, message)
      } catch (error) {
        this.refusals.onError(error)
      }
    }
  }

  /**
   * Whether this node accepts entries now. It does so also while the store is removing corruption, so that no quorum
   * stalls. That is safe because applying an entry reads no records.
   */
  get #acceptsEntries(): boolean {
    return !this.refusals.isPausing
  }

  /** Returns false if the message must be handled again, because the store has become throttled. */
  #onWriteMessage(from: MemberNumber, message: WriteMessage): boolean {
    try {
      if (message.kind === 'append') return this.#onAppend(from, message) !== 'throttled'
      if (message.kind === 'block') this.#onBlock(from, message)
      else this.#receivePartitionMessage(from, message)
    } catch (error) {
      this.refusals.onError(error)
    }
    return true
  }

  #onBlock(from: MemberNumber, block: Block): void {
    if (!this.#acceptsEntries) return
    const { acceptedEntries } = this.#blockReceiver
    this.#blockReceiver.onBlock(from, block)
    this.commands += this.#blockReceiver.acceptedEntries - acceptedEntries
  }

  /**
   * Whether to ignore entries or a snapshot chunk, because they belong to a learner's copy and the disk has no space
   * for copies. The leader then treats the learner as unresponsive, and probes it until it responds again.
   */
  #pausesCopy({ isInConfig, partial, commit, wasCaughtUp }: Replica, message: Append | SnapshotChunk): boolean {
    if (isInConfig) return false
    const hasRecords = !partial && commit > 0 && message.kind === 'append'
    if (hasRecords && wasCaughtUp) return false
    let bytes = message.kind === 'append' ? 0 : message.writes.length
    for (const entry of message.entries) bytes += writesLength(entry)
    return !this.admitsCopy(bytes, hasRecords, this.#deps.now)
  }

  #onAppend(from: MemberNumber, message: Append): 'throttled' | undefined {
    if (!this.#acceptsEntries) return
    const replica = this.#replicaOf(message.partition)
    if (this.#pausesCopy(replica, message)) return
    // The append would make a damaged replica delete its records, which must wait until the store can read them all.
    if (replica.damaged && this.isHealing) return
    if (message.entries.length > 0 && message.entries[0]!.writes.length > 0) this.commands++
    const result = this.#followerRole.onAppend(replica, from, message)
    // An append usually changes only the journal and the records, so `ReplicaScheduler` need not process the partition.
    if (replica.partial || !replica.isInConfig) this.#scheduler.markDirty(replica)
    return result
  }

  #onAppendAck(from: MemberNumber, { partition, term, matchIndex, applied }: AppendAck): void {
    const replica = this.#replicaOf(partition)
    if (this.#leaderRole.onAppendAck(replica, from, term, matchIndex, applied)) this.#scheduler.markDirty(replica)
  }

  #receivePartitionMessage(from: MemberNumber, message: Exclude<PartitionMessage, Append | AppendAck>): void {
    if (this.refusals.isPausing && (message.kind === 'snapshotChunk' || message.kind === 'prepare')) return
    // Mark the partitions as damaged in the log before handling the message, so that a `PrepareAck` sent in response
    // reports the damage.
    if (this.isHealing && (message.kind === 'snapshotChunk' || !this.refusals.attempt(() => this.#healing.work())))
      return
    const replica = this.#replicaOf(message.partition)
    if (message.kind === 'snapshotChunk' && this.#pausesCopy(replica, message)) return
    this.#scheduler.markDirty(replica)
    if (message.kind === 'appendReject') this.#leaderRole.onAppendReject(replica, from, message)
    else if (message.kind === 'prepare') this.#leaderRecovery.onPrepare(replica, from, message)
    else if (message.kind === 'prepareAck') this.#leaderRecovery.onPrepareAck(replica, from, message)
    else if (message.kind === 'saveRecords') this.#leaderRecovery.onSaveRecords(replica, from, message)
    else if (message.kind === 'fetchEntries') this.#leaderRecovery.onFetchEntries(replica, from, message)
    else if (message.kind === 'fetchEntriesResponse')
      this.#leaderRecovery.onFetchEntriesResponse(replica, from, message)
    else if (message.kind === 'snapshotChunk') this.#followerRole.onSnapshotChunk(replica, from, message)
    else if (message.kind === 'chunkAck') this.#leaderRole.onChunkAck(replica, from, message)
    else if (message.term === replica.promisedTerm) this.#deps.leases.release(replica, message.term)
  }

  /**
   * Ends an event loop turn: writes the log, commits entries, answers commands and sends messages. `now` must have been
   * read after the turn's commands ran, because reads are answered if the leases are still valid at that time.
   */
  tick(now: Now): void {
    this.#deps.now = now
    const { config, storage, store } = this.#deps
    const isThrottled = store.isThrottled()
    // After a pause, this node's own commits go first. Other writes could throttle the store again and starve them.
    const followsPause = this.#wasThrottled && !isThrottled
    if (followsPause) this.#scheduler.markActiveDirty()
    else if (!isThrottled) this.#scanIfAllowed()
    if (this.#healing.hasWork) this.refusals.attempt(() => this.#healing.work())
    const { syncedLsn } = storage
    this.#scheduler.pollActive(syncedLsn)
    // Write out the log before any command is answered.
    const isLogWritten = this.refusals.attempt(() => storage.commit())
    this.refusals.attempt(() => this.#blockSender.commit())
    this.#blockSender.send()
    const needsSync = this.#scheduler.endTurn(isLogWritten, syncedLsn)
    // Deferred messages come after this node's own commits, but make progress even if those have throttled the store.
    if (!isThrottled) this.#deferred.resume()
    if (followsPause) this.#scanIfAllowed()
    this.#wasThrottled = store.isThrottled()
    this.#tickHeartbeat()
    this.refusals.attempt(() => this.#data.trimLog())
    if (!this.refusals.attempt(() => storage.commit())) return
    const isUnsynced = this.#data.isReserving || (storage.lsn > storage.syncedLsn && config.durability === 'machine')
    if (this.#queues.flush() || isUnsynced || needsSync) storage.sync()
  }

  #scanIfAllowed(): void {
    if (!this.refusals.isPausing && !this.isHealing) this.refusals.attempt(() => this.#scan())
  }

  /**
   * Scans a limited number of records of the store, at most once per event loop turn. Repairs of damaged key ranges
   * have priority over snapshots and deletions.
   */
  #scan(): void {
    const { config, now } = this.#deps
    if (this.repair.wakeAtMs <= now.monotonicMs && this.repair.work()) return
    if (now.monotonicMs < this.refusals.passesResumeAtMs) return
    this.#passes.work(config.scannedPerTurn, config.messageBytes, now.monotonicMs)
  }

  #replicaOf(partition: number): Replica {
    let replica = this.#replicas[partition]
    if (replica === undefined) {
      replica = new Replica(partition, new PartitionJournal(this.#deps.storage), this.#deps.table)
      this.#replicas[partition] = replica
    }
    return replica
  }

  *#allReplicas(): Iterable<Replica> {
    for (const replica of this.#replicas) if (replica !== undefined) yield replica
  }

  #tickHeartbeat(): void {
    const { now, config } = this.#deps
    if (now.monotonicMs - this.#heartbeatAtMs < config.leaseMs / 4) return
    this.#heartbeatAtMs = now.monotonicMs
    this.refusals.fullError()
    if (this.#replicas.length > 0) this.refusals.attempt(() => this.#data.reserveTimes())
    this.refusals.attempt(() => this.#data.resizeLog())
    this.#passes.promote()
    this.backlog.release()
    this.repair.announce()
    this.#healing.checkProgress()
    this.heartbeats.send()
  }
}
