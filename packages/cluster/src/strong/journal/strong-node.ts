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
import type { Entry } from './entry.js'
import { FollowerRole } from './follower-role.js'
import { Healing, isHealing } from './healing.js'
import { Heartbeats } from './heartbeats.js'
import { journalVersions } from './journal-format.js'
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
import { repairsInPlace } from './store-loss.js'
import type { PassReader } from './store-pass.js'
import { StorePasses } from './store-passes.js'
import {
  advanceExpiryClock,
  type ReplicaMembership,
  type StrongConfig,
  type StrongDeps,
  type StrongSink,
} from './strong-deps.js'
import type { Append, AppendAck, Block, PartitionMessage, StrongMessage } from './strong-message.js'
import type { AttemptId } from './transaction-format.js'

export interface StrongNodeOptions {
  readonly self: MemberNumber
  /** Higher at each start of the node. */
  readonly boot: number
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  readonly sink: StrongSink
  /**
   * By partition: the latest term in the topology. If the storage is damaged, it must have been read from the register
   * since this process began.
   */
  readonly terms: ReadonlyMap<number, number>
  /** The member has lost its data for good, and never answers again. */
  readonly isGone: (member: MemberNumber) => boolean
  readonly membership?: ReplicaMembership
  /** Without it, a replica that lacks entries from before the journal gets a snapshot. */
  readonly backlog?: BacklogStorage | undefined
  readonly now: Now
}

export interface PartitionStatus {
  readonly term: number
  /** 0: not known. */
  readonly leader: MemberNumber
  /** This node runs commands now. */
  readonly leads: boolean
  /** The number and the time of the last entry that this node has applied. If the time is not known, a later one. */
  readonly applied: number
  readonly appliedTime: number
  readonly whole: boolean
  /** The node does not have all records. */
  readonly partial: boolean
}

/** A record of a transaction: see `hiddenKind`. */
export interface OpenTransaction {
  readonly partition: number
  readonly kind: number
  readonly id: AttemptId
  readonly value: Uint8Array
}

const noMembership: ReplicaMembership = { isDead: () => false, isGivenUp: () => false, awaitedIn: () => [] }
const noTransactions: readonly OpenTransaction[] = []

/**
 * The strong partitions of one node. docs/cluster/strong.md explains the protocol; the numbers of rules in comments are
 * those of that page.
 *
 * As in `MultiMasterNode`, each input is a call with the current time, and `tick` ends a turn: it sends what the turn has
 * gathered, in one piece to each node.
 */
export class StrongNode {
  /** See `Activity`. */
  commands = 0
  readonly closedTime: ClosedTimeTracker
  readonly refusals: Refusals
  readonly heartbeats: Heartbeats
  readonly backlog: Backlog
  readonly repair: RangeRepair
  readonly lastCopySaver: LastCopySaver
  readonly #scheduler: ReplicaScheduler
  readonly #queues: MessageQueues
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
  /** By partition. */
  readonly #replicas: (Replica | undefined)[] = []
  /** The version of the journal that all members understand. */
  #version = 1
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
      // The log has only a part of what ends a snapshot. Without the records, these entries must not count.
      if (replica.partial && replica.journal.last > 0) this.#data.discardState(replica)
      if (replica.resume !== undefined)
        replica.incomingSnapshot = { leader: 0, snapshot: 0, nextChunk: 0, complete: undefined }
      else if (replica.partial) this.#followerRole.deleteRecords(replica)
    }
  }

  /** The rows that the topology has for a partition, from the last settled one on. Older ones are ignored. */
  adopt(partition: number, partitionConfigs: PartitionConfigs, learners: readonly MemberNumber[], now: Now): void {
    this.#deps.now = now
    const { self } = this.#deps
    const replica = this.#replicaOf(partition)
    // Most topologies change few partitions.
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
    // The rest of its snapshot will not come.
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
   * The store as a command in this partition sees it. Call `end` when the command has run, or `abort`, before anything
   * else. `undefined`: this node does not lead the partition now, and the command must not run.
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

  /** What `begin` has returned. */
  get view(): CommandView {
    return this.#leaderRole.view
  }

  /** No member needs an earlier version of the journal any more. */
  raiseVersion(version: number = journalVersions.blocks): void {
    const { storage } = this.#deps
    this.#version = Math.max(this.#version, version)
    if (storage.version < version) this.refusals.attempt(() => storage.raiseVersion(version))
  }

  /** All members understand blocks. They need version 2 of the journal too. */
  enableBlocks(): void {
    this.raiseVersion()
    this.#blockSender.isEnabled = true
  }

  // History

  /** Entries from now on have what this catalog derives. */
  adoptCatalog(catalog: Catalog | undefined, partitions: number): void {
    this.#deps.catalog = catalog
    this.#leaderRole.adopt(catalog, partitions)
  }

  /** See `ClosedTimeTracker.requestTimeFloor`. */
  requestTimeFloor(now: Now): void {
    this.#deps.now = now
    const followers = new Set<MemberNumber>()
    for (const replica of this.#replicas)
      for (const member of replica?.leaderState?.partitionConfig.owners ?? []) followers.add(member)
    followers.delete(this.#deps.self)
    this.closedTime.requestTimeFloor(followers)
  }

  /** See `ClosedTimeTracker.close`. This node must lead the partitions. */
  closeTime(partitions: readonly number[]): ReturnType<ClosedTimeTracker['close']> {
    return this.closedTime.close(partitions.map((partition) => this.#replicas[partition]!))
  }

  /** See `entriesFrom`. */
  entriesFrom(partitions: readonly number[], from: number, bytesMax: number): Entry[] | undefined {
    const replicas = partitions.map((partition) => this.#replicas[partition]!)
    try {
      return entriesFrom(replicas, from, bytesMax)
    } catch (error) {
      this.refusals.onError(error)
      return undefined
    }
  }

  /** If the log is not synced up to the ticket, that begins now. */
  isSynced(lsn: number): boolean {
    const { storage } = this.#deps
    if (storage.syncedLsn < lsn) this.refusals.attempt(() => storage.sync())
    return storage.syncedLsn >= lsn
  }

  // Damage

  /** The store has met damage, and other owners will take over. What a command has just read must not be used. */
  get isHealing(): boolean {
    return isHealing(this.#deps.store)
  }

  /** See `Healing.partitions`. At least 1 while the journal has damage. */
  get damagedPartitions(): number {
    return Math.max(this.#healing.partitions, Number(this.#data.isDroppingLog))
  }

  /** How many of its partitions cannot go on without their leader, because this node may lack entries or records. */
  get partitionsBehind(): number {
    let count = 0
    for (const { partition } of this.#allReplicas()) if (this.isBehind(partition)) count++
    return count
  }

  /** Whether this node owns the partition and may lack entries or records. A lag of less than two leases does not count. */
  isBehind(partition: number): boolean {
    const replica = this.#replicas[partition]
    if (replica?.isInConfig !== true) return false
    const { now, config } = this.#deps
    replica.isRejoining &&= !this.wasCaughtUp(partition)
    const lags = replica.commit < replica.leaderCommit && now.monotonicMs - replica.laggingSinceMs > 2 * config.leaseMs
    return !replica.hasIntactLog || replica.partial || replica.needsRepair || replica.isRejoining || lags
  }

  /** The records of these partitions differ from those of the other owners. This node learns them again. */
  distrust(partitions: readonly number[]): boolean {
    return this.refusals.attempt(() => {
      for (const partition of partitions) this.#healing.distrust(this.#replicaOf(partition))
      this.#deps.storage.sync()
    })
  }

  /** A check has found damage in the log. Its state is still in memory, so rule 34 is enough. */
  distrustJournal(): boolean {
    const isEnough = repairsInPlace(this.#deps.storage)
    return this.refusals.attempt(() => (isEnough ? this.#data.dropLog() : this.#healing.distrustJournal()))
  }

  /** Finding the locks of a partition reads the store. */
  #swallowStoreError(error: unknown): undefined {
    if (storeErrorCode(error) === undefined) throw error
  }

  /**
   * The sink gets an answer with this id, at the earliest in the next `tick`. If the disk is full, this throws: the command
   * wrote nothing, and gets no answer.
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
   * In place of `end`, if the time given to `begin` was read after the command had arrived. True: it wrote nothing, its
   * reply may go out at once, and the sink gets no answer. False: call `end`.
   */
  endNow(): boolean {
    const isAnswered = this.#leaderRole.endNow()
    if (isAnswered) this.commands++
    return isAnswered
  }

  /**
   * The store for a read of one key, if its reply may go out at once. Neither `end` nor `abort` follows. `now` must be read
   * after the command has arrived.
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

  /** The command has thrown: it wrote nothing, and gets no answer. */
  abort(): void {
    this.#leaderRole.abort()
  }

  /** See `StrongPartitions.readHere`. */
  readHere(partition: number, since: number, { wallMs }: Now): RecordView | undefined {
    const replica = this.#replicas[partition]
    if (replica === undefined || !this.#hasRecords(replica) || replica.appliedTime < since) return undefined
    // A transaction that the client has seen may not have reached its keys here.
    if (since > 0 && this.mayMissTransaction(partition, Number.POSITIVE_INFINITY)) return undefined
    this.#localView.begin(replica, undefined, advanceExpiryClock(this.#deps, wallMs))
    return this.#localView
  }

  /** Whether the store has exactly the records after the last entry that was applied. */
  #hasRecords({ commit, partial, damaged, needsRepair, maybeAppliedIndex, isInConfig, learners }: Replica): boolean {
    if (partial || damaged || needsRepair || commit === 0 || commit < maybeAppliedIndex || this.isHealing) return false
    return isInConfig || learners.includes(this.#deps.self)
  }

  /** The last entry that was applied, if the store has exactly the records after it. Its `time` may be 0: not known. */
  appliedEntry(partition: number): { readonly number: number; readonly time: number } | undefined {
    const replica = this.#replicas[partition]
    return replica && this.#hasRecords(replica) ? { number: replica.commit, time: replica.appliedTime } : undefined
  }

  /** What this node knows of a partition. */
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

  /** The last entry that this node has applied, and whether the node is the leader and has later ones. */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean } {
    const replica = this.#replicas[partition]
    return {
      commit: replica?.commit ?? 0,
      isPending: replica?.leaderState !== undefined && replica.journal.last > replica.commit,
    }
  }

  /** See `Replica.wasCaughtUp`. It counts only when the leader has noticed the start of this node, and told it what there is. */
  wasCaughtUp(partition: number): boolean {
    const replica = this.#replicas[partition]
    return replica?.wasCaughtUp === true && this.#deps.leases.isKnownTo(replica.leader)
  }

  /** A leader has sent something of this partition, but `adopt` was never called for it. */
  isMissingConfigs(partition: number): boolean {
    return this.#replicas[partition]?.partitionConfigs.length === 0
  }

  /** Whether the pass works for an owner that lacks its records: for this node, or for a follower. */
  get isRepairing(): boolean {
    const reader = this.#passes.bulk.findReader(({ partition }) => {
      const { isInConfig, partial, leaderState } = this.#replicas[partition]!
      const getsSnapshot = ({ member, snapshot }: Progress) =>
        snapshot !== undefined && leaderState!.partitionConfig.owners.includes(member)
      return isInConfig && (partial || leaderState?.progress.some(getsSnapshot) === true)
    })
    return reader !== undefined
  }

  /** See `StorePass.visited`. */
  get visited(): number {
    return this.#passes.visited
  }

  /** See `StorePass.countedBytes`. Urgent passes have no pace, and are left out. */
  get scannedBytes(): number {
    return this.#passes.bulk.countedBytes
  }

  /** See `StorePass.share`. */
  set passShare(share: number) {
    this.#passes.bulk.share = share
  }

  /** See `StorePass.batchesRangeDeleters`. Not while a snapshot for this node has to wait for one of them. */
  batchRangeDeleters(isWanted: boolean): void {
    const isLearner = ({ partition }: PassReader) => this.#replicas[partition]!.learners.includes(this.#deps.self)
    this.#passes.bulk.batchesRangeDeleters = isWanted && this.#passes.bulk.findReader(isLearner) === undefined
  }

  get ownCopies(): PartitionCopy[] {
    return Array.from(this.#allReplicas(), (replica) => partitionCopyOf(this.#deps.self, replica))
  }

  /** Of a partition that this node knows: see `PartitionStatus`. */
  appliedTime(partition: number): number {
    const { appliedTime, time } = this.#replicas[partition]!
    return appliedTime || time
  }

  /** `found`: see `TimeReport`. `latest`: the hybrid time of an applied entry or a leader. */
  get times(): { readonly found: readonly number[]; readonly latest: number; readonly hasNoted: boolean } {
    const applied = Array.from(this.#allReplicas(), ({ appliedTime }) => appliedTime)
    const latest = Math.max(this.#deps.leases.latestTime, ...applied)
    return { found: this.#startupTimes, latest, hasNoted: this.closedTime.hasSavedTimeFloor }
  }

  /** The hybrid time that a partition has reached here. It may be ahead of the clock. */
  timeOf(partition: number): number {
    return this.#replicas[partition]?.time ?? 0
  }

  /** The first of the terms in which this node has led the partition without interruption. 0: it does not lead now. */
  leadsSince(partition: number): number {
    const replica = this.#replicas[partition]
    const leaderState = replica?.leaderState
    return leaderState !== undefined && isServing(replica!, leaderState) && !this.isHealing ? leaderState.sinceTerm : 0
  }

  /**
   * Whether nobody else has led the partition up to the latest `tick`. Then what was read in the store before has everything
   * that was acknowledged before, if `leadsSince` has not changed.
   */
  hasLease(partition: number): boolean {
    const replica = this.#replicas[partition]
    return replica?.leaderState !== undefined && this.#leaderRole.hasLease(replica, replica.leaderState)
  }

  /**
   * Whether the records of a partition that this node leads may lack something of a transaction that was answered before
   * this time.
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
   * Records of transactions in a partition that this node leads, if it has known them for so long. They are committed, and
   * not ended as far as this node knows.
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

  /** Whether this node was to lead in this term, and cannot any more: its process has ended since it promised the term. */
  hasAbandonedTerm(partition: number, term: number): boolean {
    const replica = this.#replicas[partition]
    return replica !== undefined && replica.promisedTerm >= term && replica.leaderState?.term !== term
  }

  /**
   * The followers that have the entries up to `number`, or with 0 all that are committed. `undefined`: this node does
   * not lead the partition.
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

  /** Whether this node leads the partition, and the other one has nearly everything and can lead. */
  isCaughtUp(partition: number, member: MemberNumber): boolean {
    const replica = this.#replicas[partition]
    const progress = replica?.leaderState?.progressOf(member)
    if (this.refusals.refuses(member) || this.repair.isRepairing(partition, member)) return false
    if (progress === undefined || progress.snapshot !== undefined) return false
    const { commit, journal } = replica!
    // `nextIndex` is also at the end while the leader only asks a silent follower what it has.
    return progress.nextIndex > commit && progress.matchIndex >= Math.min(commit, Math.max(1, journal.base))
  }

  /** From 0 to 1: how much of a partition this node has given to a learner, if its store has about so many records. */
  copiedFraction(partition: number, learner: MemberNumber, records: number): number {
    const progress = this.#replicas[partition]?.leaderState?.progressOf(learner)
    if (progress?.snapshot !== undefined) return Math.min(0.99, progress.snapshot.visited / (records + 1))
    return progress !== undefined && progress.matchIndex > 0 ? 1 : 0
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    const { leaseMs } = this.#deps.config
    if (this.#scheduler.hasInput) return 0
    const passAtMs =
      this.refusals.isPausing || this.isHealing
        ? Number.POSITIVE_INFINITY
        : Math.min(Math.max(this.#passes.wakeAtMs, this.refusals.passesResumeAtMs), this.repair.wakeAtMs)
    const { nextPollAtMs } = this.#scheduler
    if (this.#replicas.length === 0) return nextPollAtMs
    return Math.min(
      passAtMs,
      nextPollAtMs,
      this.#heartbeatAtMs + leaseMs / 4,
      this.#blockSender.wakeAtMs,
      this.backlog.wakeAtMs,
    )
  }

  /** `now` must be read after the messages have arrived: a lease is granted from then on. */
  receive(from: MemberNumber, messages: readonly StrongMessage[], now: Now): void {
    this.#deps.now = now
    for (const message of messages) {
      const { kind } = message
      try {
        if (kind === 'block') this.#onBlock(from, message)
        else if (kind === 'blockAck') this.#blockSender.onBlockAck(from, message)
        else if (kind === 'append') this.#onAppend(from, message)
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

  /** Applying an entry reads no record, so damage that is repaired in place need not hold up a quorum. */
  get #acceptsEntries(): boolean {
    return !this.refusals.isPausing && (!this.isHealing || repairsInPlace(this.#deps.storage))
  }

  #onBlock(from: MemberNumber, block: Block): void {
    if (!this.#acceptsEntries) return
    const { acceptedEntries } = this.#blockReceiver
    this.#blockReceiver.onBlock(from, block)
    this.commands += this.#blockReceiver.acceptedEntries - acceptedEntries
  }

  #onAppend(from: MemberNumber, message: Append): void {
    if (!this.#acceptsEntries) return
    const replica = this.#replicaOf(message.partition)
    // It would erase all its records, although the store may soon tell that few keys need that.
    if (replica.damaged && this.isHealing) return
    if (message.entries.length > 0 && message.entries[0]!.writes.length > 0) this.commands++
    this.#followerRole.onAppend(replica, from, message)
    // Entries usually change nothing here but journal and records.
    if (replica.partial || !replica.isInConfig) this.#scheduler.markDirty(replica)
  }

  #onAppendAck(from: MemberNumber, { partition, term, matchIndex, applied }: AppendAck): void {
    const replica = this.#replicaOf(partition)
    if (this.#leaderRole.onAppendAck(replica, from, term, matchIndex, applied)) this.#scheduler.markDirty(replica)
  }

  #receivePartitionMessage(from: MemberNumber, message: Exclude<PartitionMessage, Append | AppendAck>): void {
    if (this.refusals.isPausing && (message.kind === 'snapshotChunk' || message.kind === 'prepare')) return
    // A promise must say that the records are damaged.
    if (this.isHealing && (message.kind === 'snapshotChunk' || !this.refusals.attempt(() => this.#healing.work())))
      return
    const replica = this.#replicaOf(message.partition)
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

  /** Ends a turn. `now` must be read after its commands have run: reads are answered if leases still run then. */
  tick(now: Now): void {
    this.#deps.now = now
    const { config, storage } = this.#deps
    if (!this.refusals.isPausing && !this.isHealing) this.refusals.attempt(() => this.#scan())
    if (this.#healing.hasWork) this.refusals.attempt(() => this.#healing.work())
    const { syncedLsn } = storage
    this.#scheduler.pollActive(syncedLsn)
    // Before any answer.
    const isLogWritten = this.refusals.attempt(() => storage.commit())
    this.refusals.attempt(() => this.#blockSender.commit())
    this.#blockSender.send()
    const needsSync = this.#scheduler.endTurn(isLogWritten, syncedLsn)
    this.#tickHeartbeat()
    this.refusals.attempt(() => this.#data.trimLog())
    if (!this.refusals.attempt(() => storage.commit())) return
    const isUnsynced = this.#data.isReserving || (storage.lsn > storage.syncedLsn && config.durability === 'machine')
    if (this.#queues.flush() || isUnsynced || needsSync) storage.sync()
  }

  /** A turn has one step of a scan. Repairs go before copying. */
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
    // The disk may have refused it so far.
    this.raiseVersion(this.#version)
    this.#passes.promote()
    this.backlog.release()
    this.repair.announce()
    this.#healing.checkProgress()
    this.heartbeats.send()
  }
}
