import { type Catalog, hybridTimeOf } from '@caskade/engine'
import { type MemberNumber, sameMembers } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { type Rows, sameRows } from '../../port/row.js'
import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import { Backlog } from './backlog.js'
import type { BacklogStorage } from './backlog-storage.js'
import { Closing, entriesFrom } from './closing.js'
import { CommandView, type RecordView } from './command-view.js'
import type { Entry } from './entry.js'
import { Following } from './following.js'
import { FollowingBlocks } from './following-blocks.js'
import { Healing, isHealing } from './healing.js'
import { Heartbeats } from './heartbeats.js'
import { journalVersions } from './journal-format.js'
import type { JournalStorage, StrongStore } from './journal-storage.js'
import { LeaderRecovery, serves } from './leader-recovery.js'
import { Leading } from './leading.js'
import { LeadingBlocks } from './leading-blocks.js'
import { Leases } from './leases.js'
import { hiddenKind, locksOf } from './locks.js'
import { MessageQueues } from './message-queues.js'
import { copyOf, Owner } from './owner.js'
import { OwnerData } from './owner-data.js'
import { noteDamage, restoredOwner } from './owner-restore.js'
import { OwnerTurns } from './owner-turns.js'
import { PartitionJournal } from './partition-journal.js'
import { PartitionTable } from './partition-table.js'
import type { Progress } from './progress.js'
import { RangeRepair } from './range-repair.js'
import { RecordKeeper } from './record-keeper.js'
import { Refusals } from './refusals.js'
import { repairsInPlace } from './store-loss.js'
import type { PassReader } from './store-pass.js'
import { StorePasses } from './store-passes.js'
import type { Append, Appended, Block, PartitionMessage, StrongMessage } from './strong-message.js'
import { judgingMs, type Replicas, type StrongConfig, type StrongParts, type StrongSink } from './strong-parts.js'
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
  readonly replicas?: Replicas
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

const noReplicas: Replicas = { isDead: () => false, isGivenUp: () => false, awaitedIn: () => [] }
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
  readonly closing: Closing
  readonly refusals: Refusals
  readonly heartbeats: Heartbeats
  readonly backlog: Backlog
  readonly repair: RangeRepair
  readonly keeper: RecordKeeper
  readonly #turns: OwnerTurns
  readonly #queues: MessageQueues
  readonly #foundTimes: readonly number[]
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #pass: StorePasses
  readonly #leading: Leading
  readonly #following: Following
  readonly #leadingBlocks: LeadingBlocks
  readonly #followingBlocks: FollowingBlocks
  readonly #leaderRecovery: LeaderRecovery
  readonly #healing: Healing
  readonly #here: CommandView
  /** By partition. */
  readonly #owners: (Owner | undefined)[] = []
  /** The version of the journal that all members understand. */
  #version = 1
  #beatenAtMs = Number.NEGATIVE_INFINITY

  constructor({ self, boot, config, storage, store, sink, isGone, now, terms, replicas, backlog }: StrongNodeOptions) {
    const leases = new Leases(self, boot, now.monotonicMs, config)
    const parts: StrongParts = {
      self,
      boot,
      config,
      storage,
      store,
      sink,
      leases,
      table: new PartitionTable(),
      isGone,
      replicas: replicas ?? noReplicas,
      now,
      judgedMs: storage.notedMs,
      catalog: undefined,
      send: (owner, to, message, lsn = 0) => this.#queues.add(to, message, Math.max(owner.promiseLsn, lsn)),
      sendToNode: (to, message, lsn) => this.#queues.add(to, message, lsn),
    }
    this.#parts = parts
    this.#queues = new MessageQueues(storage, sink)
    this.#pass = new StorePasses(store, config.passBytesPerSecond)
    this.#here = new CommandView(store.records)
    this.backlog = new Backlog(parts, this.#owners, backlog)
    this.#data = new OwnerData(parts, this.#owners, this.backlog)
    this.closing = new Closing(parts, this.#data)
    const leave = (owner: Owner) => this.#turns.leave(owner)
    const touch = (owner: Owner) => this.#turns.touch(owner)
    this.#leading = new Leading(parts, this.#data, this.#pass, this.backlog, touch)
    this.repair = new RangeRepair(parts, this.#data, this.#leading, this.#owners, touch)
    this.keeper = new RecordKeeper(parts, this.#data, () => this.#present())
    this.#following = new Following(parts, this.#data, this.#pass, this.keeper, leave, touch)
    this.#leadingBlocks = new LeadingBlocks(parts, this.#data, this.#leading, this.#owners, {
      touch,
      close: (owner) => this.#turns.close(owner),
    })
    this.#followingBlocks = new FollowingBlocks(parts, this.#data, this.#owners)
    this.#leaderRecovery = new LeaderRecovery(parts, this.#data, this.keeper, leave, (owner, leaderState) => {
      if (owner.needsRepair) this.repair.begin(owner)
      this.#leading.lead(owner, leaderState)
      this.#beatenAtMs = Number.NEGATIVE_INFINITY
    })
    this.#healing = new Healing(parts, this.#data, this.#leading, this.#following, {
      owners: () => this.#present(),
      leave,
      touch,
      repair: (owner) => this.repair.begin(owner),
    })
    this.refusals = new Refusals(parts, this.#healing)
    this.#turns = new OwnerTurns(parts, this.#data, this.#leading, this.#following, this.#leaderRecovery, this.refusals)
    this.heartbeats = new Heartbeats(parts, this.#owners, this.#leading, this.#turns, this.refusals)
    this.#restore()
    const noted = hybridTimeOf(storage.notedMs)
    this.#foundTimes = Array.from(storage.isDamaged ? [] : this.#owners, (owner) =>
      owner === undefined || owner.partial || owner.time === 0 ? 0 : Math.max(noted, owner.time),
    )
    for (const [partition, term] of storage.isDamaged ? terms : []) {
      const owner = this.#ownerOf(partition)
      touch(owner)
      noteDamage(parts, this.#data, owner, term)
    }
    if (storage.wentDown || storage.isDamaged) storage.noteRecovered()
    if (storage.isDamaged) this.#data.dropLog()
    this.#healing.begin()
  }

  #restore(): void {
    for (const stored of this.#parts.storage.stored()) {
      const owner = restoredOwner(this.#parts, this.#data, stored)
      this.#owners[owner.partition] = owner
      this.#turns.touch(owner)
      // The log has only a part of what ends a snapshot. Without the records, these entries must not count.
      if (owner.partial && owner.journal.last > 0) this.#data.giveUp(owner)
      if (owner.resume !== undefined) owner.receipt = { leader: 0, snapshot: 0, next: 0, complete: undefined }
      else if (owner.partial) this.#following.erase(owner)
    }
  }

  /** The rows that the topology has for a partition, from the last settled one on. Older ones are ignored. */
  adopt(partition: number, rows: Rows, learners: readonly MemberNumber[], now: Now): void {
    this.#parts.now = now
    const { self } = this.#parts
    const owner = this.#ownerOf(partition)
    // Most topologies change few partitions.
    if (sameRows(owner.rows, rows) && sameMembers(owner.learners, learners)) return
    this.#turns.touch(owner)
    const row = rows.at(-1)!
    if (row.term < (owner.row?.term ?? 0)) return
    owner.rows = rows
    owner.row = row
    owner.isOwner = row.owners.includes(self)
    this.#healing.adopt(owner)
    const { receipt } = owner
    const hasLearned = owner.learners.includes(self) || receipt?.leader === 0
    const isDropped = hasLearned && !learners.includes(self) && !owner.isOwner
    // The rest of its snapshot will not come.
    if (isDropped && receipt !== undefined && !receipt.complete)
      this.refusals.attempt(() => this.#following.erase(owner))
    owner.learners = learners
    const { leaderState } = owner
    if (leaderState !== undefined && leaderState.term < row.term && !(leaderState.leads && row.leader === self))
      this.#turns.leave(owner)
  }

  /**
   * The store as a command in this partition sees it. Call `end` when the command has run, or `abort`, before anything
   * else. `undefined`: this node does not lead the partition now, and the command must not run.
   */
  begin(partition: number, now: Now): CommandView | undefined {
    this.#parts.now = now
    const owner = this.#owners[partition]
    if (owner === undefined || this.isHealing) return undefined
    try {
      return this.#leading.begin(owner)
    } catch (error) {
      return this.#unreadable(error)
    }
  }

  /** What `begin` has returned. */
  get view(): CommandView {
    return this.#leading.view
  }

  /** No member needs an earlier version of the journal any more. */
  raiseVersion(version: number = journalVersions.blocks): void {
    const { storage } = this.#parts
    this.#version = Math.max(this.#version, version)
    if (storage.version < version) this.refusals.attempt(() => storage.raiseVersion(version))
  }

  /** All members understand blocks. They need version 2 of the journal too. */
  beginBlocks(): void {
    this.raiseVersion()
    this.#leadingBlocks.isOn = true
  }

  // History

  /** Entries from now on have what this catalog derives. */
  adoptCatalog(catalog: Catalog | undefined, partitions: number): void {
    this.#parts.catalog = catalog
    this.#leading.adopt(catalog, partitions)
  }

  /** See `Closing.ask`. */
  askToNote(now: Now): void {
    this.#parts.now = now
    const followers = new Set<MemberNumber>()
    for (const owner of this.#owners) for (const member of owner?.leaderState?.row.owners ?? []) followers.add(member)
    followers.delete(this.#parts.self)
    this.closing.ask(followers)
  }

  /** See `Closing.close`. This node must lead the partitions. */
  close(partitions: readonly number[]): ReturnType<Closing['close']> {
    return this.closing.close(partitions.map((partition) => this.#owners[partition]!))
  }

  /** See `entriesFrom`. */
  entriesFrom(partitions: readonly number[], from: number, bytesMax: number): Entry[] | undefined {
    const owners = partitions.map((partition) => this.#owners[partition]!)
    try {
      return entriesFrom(owners, from, bytesMax)
    } catch (error) {
      this.refusals.refused(error)
      return undefined
    }
  }

  /** If the log is not synced up to the ticket, that begins now. */
  isSynced(lsn: number): boolean {
    const { storage } = this.#parts
    if (storage.syncedLsn < lsn) this.refusals.attempt(() => storage.sync())
    return storage.syncedLsn >= lsn
  }

  // Damage

  /** The store has met damage, and other owners will take over. What a command has just read must not be used. */
  get isHealing(): boolean {
    return isHealing(this.#parts.store)
  }

  /** See `Healing.partitions`. At least 1 while the journal has damage. */
  get damagedPartitions(): number {
    return Math.max(this.#healing.partitions, Number(this.#data.isDroppingLog))
  }

  /** How many of its partitions cannot go on without their leader, because this node may lack entries or records. */
  get partitionsBehind(): number {
    let count = 0
    for (const { partition } of this.#present()) if (this.isBehind(partition)) count++
    return count
  }

  /** Whether this node owns the partition and may lack entries or records. A lag of less than two leases does not count. */
  isBehind(partition: number): boolean {
    const owner = this.#owners[partition]
    if (owner?.isOwner !== true) return false
    const { now, config } = this.#parts
    owner.isReturning &&= !this.wasLevel(partition)
    const lags = owner.commit < owner.leaderCommit && now.monotonicMs - owner.lagsSinceMs > 2 * config.leaseMs
    return !owner.whole || owner.partial || owner.needsRepair || owner.isReturning || lags
  }

  /** The records of these partitions differ from those of the other owners. This node learns them again. */
  distrust(partitions: readonly number[]): boolean {
    return this.refusals.attempt(() => {
      for (const partition of partitions) this.#healing.distrust(this.#ownerOf(partition))
      this.#parts.storage.sync()
    })
  }

  /** A check has found damage in the log. Its state is still in memory, so rule 34 is enough. */
  distrustJournal(): boolean {
    const isEnough = repairsInPlace(this.#parts.storage)
    return this.refusals.attempt(() => (isEnough ? this.#data.dropLog() : this.#healing.distrustJournal()))
  }

  /** Finding the locks of a partition reads the store. */
  #unreadable(error: unknown): undefined {
    if (storeErrorCode(error) === undefined) throw error
  }

  /**
   * The sink gets an answer with this id, at the earliest in the next `tick`. If the disk is full, this throws: the command
   * wrote nothing, and gets no answer.
   */
  end(id: number, deadlineMs: number): void {
    const { running, view } = this.#leading
    const fullError = view.addsValues && view.hasWritten ? this.refusals.fullError() : undefined
    if (fullError !== undefined) {
      view.clear()
      throw fullError
    }
    this.commands++
    if (!view.hasWritten) {
      this.#leading.endRead(id, deadlineMs)
      this.#turns.noteRead(running)
      return
    }
    try {
      this.#leadingBlocks.add(running, this.#leading.seal(), id, deadlineMs)
    } catch (error) {
      view.batches.rollBack()
      this.refusals.refused(error)
      throw error
    }
  }

  /**
   * In place of `end`, if the time given to `begin` was read after the command had arrived. True: it wrote nothing, its
   * reply may go out at once, and the sink gets no answer. False: call `end`.
   */
  endNow(): boolean {
    const isAnswered = this.#leading.endNow()
    if (isAnswered) this.commands++
    return isAnswered
  }

  /**
   * The store for a read of one key, if its reply may go out at once. Neither `end` nor `abort` follows. `now` must be read
   * after the command has arrived.
   */
  readNow(partition: number, source: Uint8Array, start: number, end: number, now: Now): CommandView | undefined {
    this.#parts.now = now
    const owner = this.#owners[partition]
    if (owner === undefined || this.isHealing) return undefined
    try {
      const view = this.#leading.readNow(owner, partition, source, start, end)
      if (view !== undefined) this.commands++
      return view
    } catch (error) {
      return this.#unreadable(error)
    }
  }

  /** The command has thrown: it wrote nothing, and gets no answer. */
  abort(): void {
    this.#leading.abort()
  }

  /** See `StrongPartitions.readHere`. */
  readHere(partition: number, since: number, { wallMs }: Now): RecordView | undefined {
    const owner = this.#owners[partition]
    if (owner === undefined || !this.#hasRecords(owner) || owner.appliedTime < since) return undefined
    // A transaction that the client has seen may not have reached its keys here.
    if (since > 0 && this.mayLack(partition, Number.POSITIVE_INFINITY)) return undefined
    this.#here.begin(owner, undefined, judgingMs(this.#parts, wallMs))
    return this.#here
  }

  /** Whether the store has exactly the records after the last entry that was applied. */
  #hasRecords({ commit, partial, damaged, needsRepair, appliedBefore, isOwner, learners }: Owner): boolean {
    if (partial || damaged || needsRepair || commit === 0 || commit < appliedBefore || this.isHealing) return false
    return isOwner || learners.includes(this.#parts.self)
  }

  /** The last entry that was applied, if the store has exactly the records after it. Its `time` may be 0: not known. */
  appliedEntry(partition: number): { readonly number: number; readonly time: number } | undefined {
    const owner = this.#owners[partition]
    return owner && this.#hasRecords(owner) ? { number: owner.commit, time: owner.appliedTime } : undefined
  }

  /** What this node knows of a partition. */
  status(partition: number): PartitionStatus | undefined {
    const owner = this.#owners[partition]
    if (owner === undefined) return undefined
    const { promised: term, leader, leaderState, commit: applied, whole, partial } = owner
    const appliedTime = this.appliedTime(partition)
    return {
      term,
      leader,
      leads: leaderState !== undefined && serves(owner, leaderState),
      applied,
      appliedTime,
      whole,
      partial,
    }
  }

  /** The last entry that this node has applied, and whether the node is the leader and has later ones. */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean } {
    const owner = this.#owners[partition]
    return {
      commit: owner?.commit ?? 0,
      isPending: owner?.leaderState !== undefined && owner.journal.last > owner.commit,
    }
  }

  /** See `Owner.wasLevel`. It counts only when the leader has noticed the start of this node, and told it what there is. */
  wasLevel(partition: number): boolean {
    const owner = this.#owners[partition]
    return owner?.wasLevel === true && this.#parts.leases.isKnownTo(owner.leader)
  }

  /** A leader has sent something of this partition, but `adopt` was never called for it. */
  lacksRows(partition: number): boolean {
    return this.#owners[partition]?.rows.length === 0
  }

  /** Whether the pass works for an owner that lacks its records: for this node, or for a follower. */
  get isRepairing(): boolean {
    const reader = this.#pass.bulk.findReader(({ partition }) => {
      const { isOwner, partial, leaderState } = this.#owners[partition]!
      const getsSnapshot = ({ member, snapshot }: Progress) =>
        snapshot !== undefined && leaderState!.row.owners.includes(member)
      return isOwner && (partial || leaderState?.progress.some(getsSnapshot) === true)
    })
    return reader !== undefined
  }

  /** See `StorePass.visited`. */
  get visited(): number {
    return this.#pass.visited
  }

  /** See `StorePass.countedBytes`. Urgent passes have no pace, and are left out. */
  get passedBytes(): number {
    return this.#pass.bulk.countedBytes
  }

  /** See `StorePass.share`. */
  set passShare(share: number) {
    this.#pass.bulk.share = share
  }

  /** See `StorePass.gathersErasers`. Not while a snapshot for this node has to wait for one of them. */
  gatherErasers(isWanted: boolean): void {
    const isLearned = ({ partition }: PassReader) => this.#owners[partition]!.learners.includes(this.#parts.self)
    this.#pass.bulk.gathersErasers = isWanted && this.#pass.bulk.findReader(isLearned) === undefined
  }

  get ownCopies(): PartitionCopy[] {
    return Array.from(this.#present(), (owner) => copyOf(this.#parts.self, owner))
  }

  /** Of a partition that this node knows: see `PartitionStatus`. */
  appliedTime(partition: number): number {
    const { appliedTime, time } = this.#owners[partition]!
    return appliedTime || time
  }

  /** `found`: see `TimeReport`. `latest`: the hybrid time of an applied entry or a leader. */
  get times(): { readonly found: readonly number[]; readonly latest: number; readonly hasNoted: boolean } {
    const applied = Array.from(this.#present(), ({ appliedTime }) => appliedTime)
    const latest = Math.max(this.#parts.leases.latestTime, ...applied)
    return { found: this.#foundTimes, latest, hasNoted: this.closing.hasNoted }
  }

  /** The hybrid time that a partition has reached here. It may be ahead of the clock. */
  timeOf(partition: number): number {
    return this.#owners[partition]?.time ?? 0
  }

  /** The first of the terms in which this node has led the partition without interruption. 0: it does not lead now. */
  leadsSince(partition: number): number {
    const owner = this.#owners[partition]
    const leaderState = owner?.leaderState
    return leaderState !== undefined && serves(owner!, leaderState) && !this.isHealing ? leaderState.since : 0
  }

  /**
   * Whether nobody else has led the partition up to the latest `tick`. Then what was read in the store before has everything
   * that was acknowledged before, if `leadsSince` has not changed.
   */
  holds(partition: number): boolean {
    const owner = this.#owners[partition]
    return owner?.leaderState !== undefined && this.#leading.isHeld(owner, owner.leaderState)
  }

  /**
   * Whether the records of a partition that this node leads may lack something of a transaction that was answered before
   * this time.
   */
  mayLack(partition: number, beforeMs: number): boolean {
    const owner = this.#owners[partition]!
    try {
      return locksOf(owner, this.#parts).mayLack(beforeMs, owner.commit)
    } catch (error) {
      return this.#unreadable(error) ?? true
    }
  }

  /**
   * Records of transactions in a partition that this node leads, if it has known them for so long. They are committed, and
   * not ended as far as this node knows.
   */
  openTransactions(partition: number, lockMs: number, outcomeMs: number): readonly OpenTransaction[] {
    return this.leadsSince(partition) === 0 || this.#owners[partition]!.locks?.isAnyOpen === false
      ? noTransactions
      : this.#findOpen(partition, lockMs, outcomeMs)
  }

  #findOpen(partition: number, lockMs: number, outcomeMs: number): OpenTransaction[] {
    const { store, now } = this.#parts
    const found: OpenTransaction[] = []
    storeErrorOf(() => {
      const locks = locksOf(this.#owners[partition]!, this.#parts)
      for (const record of locks.open) {
        if (now.monotonicMs - record.sinceMs < (record.kind === hiddenKind.lock ? lockMs : outcomeMs)) continue
        const value = store.records.getEntry(Buffer.from(record.name, 'latin1'))?.value
        if (value !== undefined) found.push({ partition, kind: record.kind, id: locks.idOf(record), value })
      }
    })
    return found
  }

  /** Whether this node was to lead in this term, and cannot any more: its process has ended since it promised the term. */
  hasLeft(partition: number, term: number): boolean {
    const owner = this.#owners[partition]
    return owner !== undefined && owner.promised >= term && owner.leaderState?.term !== term
  }

  /**
   * The followers that have the entries up to `number`, or with 0 all that are committed. `undefined`: this node does
   * not lead the partition.
   */
  copies(partition: number, number: number): { number: number; followers: MemberNumber[] } | undefined {
    if (this.leadsSince(partition) === 0 || !this.holds(partition)) return undefined
    const { leaderState, commit } = this.#owners[partition]!
    const last = number || commit
    return {
      number: last,
      followers: leaderState!.progress.filter(({ has }) => has >= last).map(({ member }) => member),
    }
  }

  /** Whether this node leads the partition, and the other one has nearly everything and can lead. */
  isLevel(partition: number, member: MemberNumber): boolean {
    const owner = this.#owners[partition]
    const progress = owner?.leaderState?.progressOf(member)
    if (this.refusals.refuses(member) || this.repair.isRepairing(partition, member)) return false
    if (progress === undefined || progress.snapshot !== undefined) return false
    const { commit, journal } = owner!
    // `next` is also at the end while the leader only asks a silent follower what it has.
    return progress.next > commit && progress.has >= Math.min(commit, Math.max(1, journal.base))
  }

  /** From 0 to 1: how much of a partition this node has given to a learner, if its store has about so many records. */
  copiedPart(partition: number, learner: MemberNumber, records: number): number {
    const progress = this.#owners[partition]?.leaderState?.progressOf(learner)
    if (progress?.snapshot !== undefined) return Math.min(0.99, progress.snapshot.visited / (records + 1))
    return progress !== undefined && progress.has > 0 ? 1 : 0
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    const { leaseMs } = this.#parts.config
    if (this.#turns.hasInput) return 0
    const passAtMs =
      this.refusals.isPausing || this.isHealing
        ? Number.POSITIVE_INFINITY
        : Math.min(Math.max(this.#pass.wakeAtMs, this.refusals.passesAtMs), this.repair.wakeAtMs)
    const { looksAtMs } = this.#turns
    if (this.#owners.length === 0) return looksAtMs
    return Math.min(
      passAtMs,
      looksAtMs,
      this.#beatenAtMs + leaseMs / 4,
      this.#leadingBlocks.wakeAtMs,
      this.backlog.wakeAtMs,
    )
  }

  /** `now` must be read after the messages have arrived: a lease is granted from then on. */
  receive(from: MemberNumber, messages: readonly StrongMessage[], now: Now): void {
    this.#parts.now = now
    for (const message of messages) {
      const { kind } = message
      try {
        if (kind === 'block') this.#onBlock(from, message)
        else if (kind === 'took') this.#leadingBlocks.onTook(from, message)
        else if (kind === 'append') this.#onAppend(from, message)
        else if (kind === 'appended') this.#onAppended(from, message)
        else if (kind === 'note') this.closing.onNote(from, message)
        else if (kind === 'noted') this.closing.onNoted(from, message)
        else if (kind === 'beat' || kind === 'beaten' || kind === 'hello') this.heartbeats.receive(from, message)
        else if (kind === 'positions' || kind === 'positionsRequest') this.backlog.positions.receive(from, message)
        else if ('partition' in message) this.#receiveOfPartition(from, message)
        else this.repair.receive(from, message)
      } catch (error) {
        this.refusals.refused(error)
      }
    }
  }

  /** Applying an entry reads no record, so damage that is repaired in place need not hold up a quorum. */
  get #takesEntries(): boolean {
    return !this.refusals.isPausing && (!this.isHealing || repairsInPlace(this.#parts.storage))
  }

  #onBlock(from: MemberNumber, block: Block): void {
    if (!this.#takesEntries) return
    const { taken } = this.#followingBlocks
    this.#followingBlocks.onBlock(from, block)
    this.commands += this.#followingBlocks.taken - taken
  }

  #onAppend(from: MemberNumber, message: Append): void {
    if (!this.#takesEntries) return
    const owner = this.#ownerOf(message.partition)
    // It would erase all its records, although the store may soon tell that few keys need that.
    if (owner.damaged && this.isHealing) return
    if (message.entries.length > 0 && message.entries[0]!.writes.length > 0) this.commands++
    this.#following.onAppend(owner, from, message)
    // Entries usually change nothing here but journal and records.
    if (owner.partial || !owner.isOwner) this.#turns.touch(owner)
  }

  #onAppended(from: MemberNumber, { partition, term, has, applied }: Appended): void {
    const owner = this.#ownerOf(partition)
    if (this.#leading.onAppended(owner, from, term, has, applied)) this.#turns.touch(owner)
  }

  #receiveOfPartition(from: MemberNumber, message: Exclude<PartitionMessage, Append | Appended>): void {
    if (this.refusals.isPausing && (message.kind === 'piece' || message.kind === 'ask')) return
    // A promise must say that the records are damaged.
    if (this.isHealing && (message.kind === 'piece' || !this.refusals.attempt(() => this.#healing.work()))) return
    const owner = this.#ownerOf(message.partition)
    this.#turns.touch(owner)
    if (message.kind === 'lacks') this.#leading.onLacks(owner, from, message)
    else if (message.kind === 'ask') this.#leaderRecovery.onAsk(owner, from, message)
    else if (message.kind === 'promised') this.#leaderRecovery.onPromised(owner, from, message)
    else if (message.kind === 'keep') this.#leaderRecovery.onKeep(owner, from, message)
    else if (message.kind === 'fetch') this.#leaderRecovery.onFetch(owner, from, message)
    else if (message.kind === 'fetched') this.#leaderRecovery.onFetched(owner, from, message)
    else if (message.kind === 'piece') this.#following.onPiece(owner, from, message)
    else if (message.kind === 'taken') this.#leading.onTaken(owner, from, message)
    else if (message.term === owner.promised) this.#parts.leases.release(owner, message.term)
  }

  /** Ends a turn. `now` must be read after its commands have run: reads are answered if leases still run then. */
  tick(now: Now): void {
    this.#parts.now = now
    const { config, storage } = this.#parts
    if (!this.refusals.isPausing && !this.isHealing) this.refusals.attempt(() => this.#scan())
    if (this.#healing.hasWork) this.refusals.attempt(() => this.#healing.work())
    const { syncedLsn } = storage
    this.#turns.look(syncedLsn)
    // Before any answer.
    const isKept = this.refusals.attempt(() => storage.commit())
    this.refusals.attempt(() => this.#leadingBlocks.commit())
    this.#leadingBlocks.send()
    const needsSync = this.#turns.end(isKept, syncedLsn)
    this.#beat()
    this.refusals.attempt(() => this.#data.trimLog())
    if (!this.refusals.attempt(() => storage.commit())) return
    const isUnsynced = this.#data.isReserving || (storage.lsn > storage.syncedLsn && config.durability === 'machine')
    if (this.#queues.flush() || isUnsynced || needsSync) storage.sync()
  }

  /** A turn has one step of a scan. Repairs go before copying. */
  #scan(): void {
    const { config, now } = this.#parts
    if (this.repair.wakeAtMs <= now.monotonicMs && this.repair.work()) return
    if (now.monotonicMs < this.refusals.passesAtMs) return
    this.#pass.work(config.scannedPerTurn, config.messageBytes, now.monotonicMs)
  }

  #ownerOf(partition: number): Owner {
    let owner = this.#owners[partition]
    if (owner === undefined) {
      owner = new Owner(partition, new PartitionJournal(this.#parts.storage), this.#parts.table)
      this.#owners[partition] = owner
    }
    return owner
  }

  *#present(): Iterable<Owner> {
    for (const owner of this.#owners) if (owner !== undefined) yield owner
  }

  #beat(): void {
    const { now, config } = this.#parts
    if (now.monotonicMs - this.#beatenAtMs < config.leaseMs / 4) return
    this.#beatenAtMs = now.monotonicMs
    this.refusals.fullError()
    if (this.#owners.length > 0) this.refusals.attempt(() => this.#data.reserveTimes())
    // The disk may have refused it so far.
    this.raiseVersion(this.#version)
    this.#pass.promote()
    this.backlog.release()
    this.repair.announce()
    this.#healing.noteProgress()
    this.heartbeats.send()
  }
}
