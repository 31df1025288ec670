import { type Catalog, hybridTimeOf } from '@caskade/engine'
import { type MemberNumber, sameMembers } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { type Rows, sameRows } from '../../port/row.js'
import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import { Closing, entriesFrom } from './closing.js'
import { CommandView, type RecordView } from './command-view.js'
import type { Entry, NumberedEntry } from './entry.js'
import { Following } from './following.js'
import { FollowingBlocks } from './following-blocks.js'
import { Healing, isHealing } from './healing.js'
import { journalVersion } from './journal-format.js'
import type { JournalStorage, StrongStore } from './journal-storage.js'
import { Leading } from './leading.js'
import { LeadingBlocks } from './leading-blocks.js'
import { Leases } from './leases.js'
import { hiddenKind, locksOf } from './locks.js'
import type { Office, Progress } from './office.js'
import { copyOf, Owner } from './owner.js'
import { OwnerData } from './owner-data.js'
import { prefetchForCommands } from './owner-prefetch.js'
import { PartitionJournal } from './partition-journal.js'
import { PartitionTable } from './partition-table.js'
import { reservedAhead } from './reserved-times.js'
import { type PassReader, StorePass } from './store-pass.js'
import type {
  Append,
  Appended,
  Beat,
  Beaten,
  Block,
  Hello,
  PartitionMessage,
  Release,
  StrongMessage,
} from './strong-message.js'
import { judgingMs, type StrongConfig, type StrongParts, type StrongSink } from './strong-parts.js'
import { serves, TakingOffice } from './taking-office.js'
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

const noTransactions: readonly OpenTransaction[] = []

/** For so long after a refusal, a disk is taken for full. */
const refusalMs = 5000

/** Messages to another node. */
interface Queue {
  /** They leave at the end of the turn. */
  ready: StrongMessage[]
  /** They leave once the storage has synced up to their ticket. */
  waiting: { readonly ticket: number; readonly message: StrongMessage }[]
}

/**
 * The strong partitions of one node. docs/cluster/strong.md explains the protocol; the numbers of rules in comments are
 * those of that page.
 *
 * As in `MultiMasterNode`, each input is a call with the current time, and `tick` ends a turn: it sends what the turn has
 * gathered, in one piece to each node.
 */
export class StrongNode {
  /** The process is about to end, so this node should not lead. */
  isStopping = false
  /** See `Activity`. */
  commands = 0
  beats = 0
  beatsMs = 0
  readonly closing: Closing
  readonly #foundTimes: readonly number[]
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #pass: StorePass
  readonly #leading: Leading
  readonly #following: Following
  readonly #leadingBlocks: LeadingBlocks
  readonly #followingBlocks: FollowingBlocks
  readonly #takingOffice: TakingOffice
  readonly #healing: Healing
  readonly #here: CommandView
  /** By partition. */
  readonly #owners: (Owner | undefined)[] = []
  readonly #queues = new Map<MemberNumber, Queue>()
  /** Partitions with an input in this turn, but not those that were only read. */
  #touched: Owner[] = []
  /** Partitions that were read in this turn. */
  #read: Owner[] = []
  /** Partitions where something is under way. They are looked at now and then, also without an input. */
  readonly #open = new Set<Owner>()
  #lookedAtMs = Number.NEGATIVE_INFINITY
  /** At the last look. Answers may wait for it. */
  #syncedTicket = 0
  #beatenAtMs = Number.NEGATIVE_INFINITY
  #isFull = false
  /** When the disk of this node, or that of a follower, has refused a write, as far as is known. */
  readonly #refusedAtMs = new Map<MemberNumber, number>()
  /** By follower: the time in the last heartbeat before a release. */
  readonly #toldMs = new Map<MemberNumber, number>()

  constructor({ self, boot, config, storage, store, sink, isGone, now, terms }: StrongNodeOptions) {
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
      now,
      judgedMs: storage.notedMs,
      catalog: undefined,
      send: (owner, to, message, ticket = 0) => this.#send(to, message, Math.max(owner.promiseTicket, ticket)),
      sendToNode: (to, message, ticket) => this.#send(to, message, ticket),
    }
    this.#parts = parts
    this.#pass = new StorePass(store, config.passBytesPerSecond)
    this.#here = new CommandView(store.records)
    this.#data = new OwnerData(parts, this.#owners)
    this.closing = new Closing(parts, this.#data)
    const leave = (owner: Owner) => this.#leave(owner)
    const touch = (owner: Owner) => this.#touch(owner)
    this.#leading = new Leading(parts, this.#data, this.#pass, touch)
    this.#following = new Following(parts, this.#data, this.#pass, leave, touch)
    this.#leadingBlocks = new LeadingBlocks(parts, this.#data, this.#leading, this.#owners, touch)
    this.#followingBlocks = new FollowingBlocks(parts, this.#data, this.#owners)
    this.#takingOffice = new TakingOffice(parts, this.#data, leave, (owner, office) => {
      this.#leading.lead(owner, office)
      this.#beatenAtMs = Number.NEGATIVE_INFINITY
    })
    this.#healing = new Healing(parts, this.#data, this.#leading, this.#following, {
      owners: () => this.#present(),
      leave,
      touch,
    })
    this.#restore()
    const noted = hybridTimeOf(storage.notedMs)
    this.#foundTimes = Array.from(storage.isDamaged ? [] : this.#owners, (owner) =>
      owner === undefined || owner.partial || owner.time === 0 ? 0 : Math.max(noted, owner.time),
    )
    if (storage.isDamaged) for (const [partition, term] of terms) this.#noteDamage(partition, term)
    if (storage.wentDown || storage.isDamaged) storage.noteRecovered()
    if (storage.isDamaged) this.#data.dropLog()
    this.#healing.begin()
  }

  #restore(): void {
    const { storage, config } = this.#parts
    const { wentDown, isDamaged } = storage
    for (const { partition, state, commit, journal } of storage.stored()) {
      const owner = new Owner(partition, journal, this.#parts.table)
      owner.promised = state.promised
      const { applied } = state
      const isKnown = journal.termAt(applied.number) === applied.term
      // Not if damage has taken the entries after it.
      owner.saved = isKnown ? applied : { number: journal.base, term: journal.termAt(journal.base)! }
      owner.time = state.time
      owner.whole = state.whole && !(wentDown && config.durability === 'process')
      owner.partial = state.partial && !isDamaged
      // After the end of the machine, the store may lack pieces that the log has noted.
      owner.resume = owner.partial && !wentDown ? state.resume : undefined
      owner.damaged = state.damaged
      // After the end of the machine, the store may lack what was applied since. It is applied again.
      owner.commit = wentDown ? owner.saved.number : Math.max(owner.saved.number, commit)
      owner.appliedTime = journal.entry(owner.commit)?.time ?? 0
      // Entries that the journal has lost may have had all times that were reserved. Without a loss, only the time that was
      // reached counts: the clock may have been put back.
      const reserved = storage.reservedTime - (owner.whole && !isDamaged ? reservedAhead : 0)
      const lostTime = wentDown || isDamaged ? reserved : 0
      owner.time = Math.max(owner.time, journal.entry(journal.last)?.time ?? 0, lostTime)
      owner.appliedBefore = journal.last
      owner.committedBefore = commit
      if (wentDown) this.#data.save(owner)
      // Perhaps an earlier process wrote them, but did not sync.
      owner.promiseTicket = storage.ticket
      owner.termTicket = storage.ticket
      this.#owners[partition] = owner
      this.#touch(owner)
      // The log has only a part of what ends a snapshot. Without the records, these entries must not count.
      if (owner.partial && journal.last > 0) this.#data.giveUp(owner)
      if (owner.resume !== undefined) owner.receipt = { leader: 0, snapshot: 0, next: 0, complete: undefined }
      else if (owner.partial) this.#following.erase(owner)
    }
  }

  /**
   * Promises may be lost, and even all that the log had of a partition. But no promised term is later than the latest in
   * the topology.
   */
  #noteDamage(partition: number, term: number): void {
    const owner = this.#ownerOf(partition)
    this.#touch(owner)
    this.#data.save(owner, { promised: Math.max(owner.promised, term), whole: false, damaged: true })
    owner.promiseTicket = this.#parts.storage.ticket
  }

  /** The rows that the topology has for a partition, from the last settled one on. Older ones are ignored. */
  adopt(partition: number, rows: Rows, learners: readonly MemberNumber[], now: Now): void {
    this.#parts.now = now
    const { self } = this.#parts
    const owner = this.#ownerOf(partition)
    // Most topologies change few partitions.
    if (sameRows(owner.rows, rows) && sameMembers(owner.learners, learners)) return
    this.#touch(owner)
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
    if (isDropped && receipt !== undefined && !receipt.complete) this.#attempt(() => this.#following.erase(owner))
    owner.learners = learners
    const { office } = owner
    if (office !== undefined && office.term < row.term && !(office.leads && row.leader === self)) this.#leave(owner)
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

  /** Commands will soon write to the first `count` of these partitions. It has no effect but on speed. */
  prefetch(partitions: Int32Array, count: number): void {
    prefetchForCommands(this.#owners, partitions, count)
  }

  /** What `begin` has returned. */
  get view(): CommandView {
    return this.#leading.view
  }

  /** No member needs the first version of the journal any more. */
  raiseVersion(): void {
    const { storage } = this.#parts
    if (storage.version < journalVersion) this.#attempt(() => storage.raiseVersion())
  }

  /** All members understand blocks. They need the newest version of the journal too. */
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
    for (const owner of this.#owners) for (const member of owner?.office?.row.owners ?? []) followers.add(member)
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
      this.#refused(error)
      return undefined
    }
  }

  /** If the log is not synced up to the ticket, that begins now. */
  isSynced(ticket: number): boolean {
    const { storage } = this.#parts
    if (storage.syncedTicket < ticket) this.#attempt(() => storage.sync())
    return storage.syncedTicket >= ticket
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
    for (const { isOwner, whole, partial } of this.#present()) if (isOwner && (!whole || partial)) count++
    return count
  }

  /** The records of these partitions differ from those of the other owners. This node learns them again. */
  distrust(partitions: readonly number[]): boolean {
    return this.#attempt(() => {
      for (const partition of partitions) this.#healing.distrust(this.#ownerOf(partition))
      this.#parts.storage.sync()
    })
  }

  /** See `Healing.distrustJournal`. */
  distrustJournal(): boolean {
    return this.#attempt(() => this.#healing.distrustJournal())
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
    const fullError = view.addsValues && view.hasWritten ? this.#fullError() : undefined
    if (fullError !== undefined) {
      view.clear()
      throw fullError
    }
    this.commands++
    let entry: NumberedEntry | undefined
    try {
      entry = this.#leading.end(id, deadlineMs)
    } catch (error) {
      this.#refused(error)
      throw error
    }
    if (entry !== undefined) {
      if (!this.#leadingBlocks.add(running, entry)) this.#touch(running)
    } else if (!running.isRead) {
      running.isRead = true
      this.#read.push(running)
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
  #hasRecords({ commit, partial, damaged, appliedBefore, isOwner, learners }: Owner): boolean {
    if (partial || damaged || commit === 0 || commit < appliedBefore || this.isHealing) return false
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
    const { promised: term, leader, office, commit: applied, whole, partial } = owner
    const appliedTime = this.appliedTime(partition)
    return { term, leader, leads: office !== undefined && serves(owner, office), applied, appliedTime, whole, partial }
  }

  /** The last entry that this node has applied, and whether it is in office and has later ones. */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean } {
    const owner = this.#owners[partition]
    return { commit: owner?.commit ?? 0, isPending: owner?.office !== undefined && owner.journal.last > owner.commit }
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
    const reader = this.#pass.findReader(({ partition }) => {
      const { isOwner, partial, office } = this.#owners[partition]!
      const getsSnapshot = ({ member, snapshot }: Progress) =>
        snapshot !== undefined && office!.row.owners.includes(member)
      return isOwner && (partial || office?.progress.some(getsSnapshot) === true)
    })
    return reader !== undefined
  }

  /** See `StorePass.visited`. */
  get visited(): number {
    return this.#pass.visited
  }

  /** See `StorePass.share`. */
  set passShare(share: number) {
    this.#pass.share = share
  }

  /** See `StorePass.gathersErasers`. Not while a snapshot for this node has to wait for one of them. */
  gatherErasers(isWanted: boolean): void {
    const isLearned = ({ partition }: PassReader) => this.#owners[partition]!.learners.includes(this.#parts.self)
    this.#pass.gathersErasers = isWanted && this.#pass.findReader(isLearned) === undefined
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
    const office = owner?.office
    return office !== undefined && serves(owner!, office) && !this.isHealing ? office.since : 0
  }

  /**
   * Whether nobody else has led the partition up to the latest `tick`. Then what was read in the store before has everything
   * that was acknowledged before, if `leadsSince` has not changed.
   */
  holds(partition: number): boolean {
    const owner = this.#owners[partition]
    return owner?.office !== undefined && this.#leading.isHeld(owner, owner.office)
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
    return owner !== undefined && owner.promised >= term && owner.office?.term !== term
  }

  /**
   * The followers that have the entries up to `number`, or with 0 all that are committed. `undefined`: this node does
   * not lead the partition.
   */
  copies(partition: number, number: number): { number: number; followers: MemberNumber[] } | undefined {
    if (this.leadsSince(partition) === 0 || !this.holds(partition)) return undefined
    const { office, commit } = this.#owners[partition]!
    const last = number || commit
    return {
      number: last,
      followers: office!.progress.filter(({ has }) => has >= last).map(({ member }) => member),
    }
  }

  /** Whether the disk of the member refuses writes or is damaged, or it is about to stop, as far as this node knows. */
  refuses(member: MemberNumber): boolean {
    if (member === this.#parts.self && (this.isStopping || this.isHealing || this.#isFull)) return true
    if (this.#refusedAtMs.size === 0) return false
    return this.#parts.now.monotonicMs - (this.#refusedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) < refusalMs
  }

  /** Values are refused before they are in a journal: one that no store can take would hold up the deletions behind it. */
  #fullError(): Error | undefined {
    const error = this.#parts.store.fullError()
    if (error !== undefined && !this.#isFull) this.#parts.sink.storageFailed(error)
    this.#isFull = error !== undefined
    return error
  }

  /** A write that the disk refuses costs much more than one that works. So after a refusal, work that is repeated anyway pauses. */
  get #isPausing(): boolean {
    if (this.#refusedAtMs.size === 0) return false
    const { self, now, config } = this.#parts
    return now.monotonicMs - (this.#refusedAtMs.get(self) ?? Number.NEGATIVE_INFINITY) < config.retryMs
  }

  /** Whether this node leads the partition, and the other one has nearly everything and can lead. */
  isLevel(partition: number, member: MemberNumber): boolean {
    const owner = this.#owners[partition]
    const progress = owner?.office?.progressOf(member)
    if (this.refuses(member)) return false
    return progress !== undefined && progress.has >= 0 && !progress.snapshot && progress.next > owner!.commit
  }

  /** From 0 to 1: how much of a partition this node has given to a learner, if its store has about so many records. */
  copiedPart(partition: number, learner: MemberNumber, records: number): number {
    const progress = this.#owners[partition]?.office?.progressOf(learner)
    if (progress?.snapshot !== undefined) return Math.min(0.99, progress.snapshot.visited / (records + 1))
    return progress !== undefined && progress.has > 0 ? 1 : 0
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    const { retryMs, leaseMs } = this.#parts.config
    if (this.#touched.length > 0 || this.#read.length > 0) return 0
    const passAtMs = this.#isPausing || this.isHealing ? Number.POSITIVE_INFINITY : this.#pass.wakeAtMs
    const looksAtMs = this.#open.size > 0 ? this.#lookedAtMs + retryMs / 4 : Number.POSITIVE_INFINITY
    if (this.#owners.length === 0) return looksAtMs
    return Math.min(passAtMs, looksAtMs, this.#beatenAtMs + leaseMs / 4, this.#leadingBlocks.wakeAtMs)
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
        else if (kind === 'beat' || kind === 'beaten' || kind === 'hello') this.#receiveOfNode(from, message)
        else this.#receiveOfPartition(from, message)
      } catch (error) {
        this.#refused(error)
      }
    }
  }

  #onBlock(from: MemberNumber, block: Block): void {
    if (this.#isPausing || this.isHealing) return
    const { taken } = this.#followingBlocks
    this.#followingBlocks.onBlock(from, block)
    this.commands += this.#followingBlocks.taken - taken
  }

  #onAppend(from: MemberNumber, message: Append): void {
    if (this.#isPausing || this.isHealing) return
    const owner = this.#ownerOf(message.partition)
    if (message.entries.length > 0 && message.entries[0]!.writes.length > 0) this.commands++
    this.#following.onAppend(owner, from, message)
    // Entries usually change nothing here but journal and records.
    if (owner.partial || !owner.isOwner) this.#touch(owner)
  }

  #onAppended(from: MemberNumber, { partition, term, has, applied }: Appended): void {
    const owner = this.#ownerOf(partition)
    if (this.#leading.onAppended(owner, from, term, has, applied)) this.#touch(owner)
  }

  #receiveOfNode(from: MemberNumber, message: Beat | Beaten | Hello): void {
    const { leases, now, self } = this.#parts
    if (message.kind === 'beat') {
      const answer = leases.answer(from, message, this.#owners, now.monotonicMs)
      this.#send(from, { refuses: this.refuses(self), ...answer })
    } else if (message.kind === 'beaten') {
      if (message.refuses) this.#refusedAtMs.set(from, now.monotonicMs)
      else this.#refusedAtMs.delete(from)
      if (message.boot === this.#parts.boot) this.#noteRoundTrip(from, leases.heldClockMs(now) - message.sentMs)
      const wasKnown = leases.hasAnswered(from)
      if (leases.receive(from, message)) this.#each((owner) => this.#leading.onRestart(owner, from, wasKnown))
    } else {
      const isNew = this.#leading.noteBoot(from, message.boot)
      this.#each((owner) => this.#leading.onHello(owner, from, isNew))
    }
  }

  #noteRoundTrip(member: MemberNumber, ms: number): void {
    this.beats++
    // A single long pause says little.
    this.beatsMs += Math.min(ms, this.#parts.config.retryMs)
    if (this.#leading.noteRoundTrip(member, ms)) for (const owner of this.#open) this.#touch(owner)
  }

  #receiveOfPartition(from: MemberNumber, message: Exclude<PartitionMessage, Append | Appended>): void {
    if (this.#isPausing && (message.kind === 'piece' || message.kind === 'ask')) return
    // A promise must say that the records are damaged.
    if (this.isHealing && (message.kind === 'piece' || !this.#attempt(() => this.#healing.work()))) return
    const owner = this.#ownerOf(message.partition)
    this.#touch(owner)
    if (message.kind === 'lacks') this.#leading.onLacks(owner, from, message)
    else if (message.kind === 'ask') this.#takingOffice.onAsk(owner, from, message)
    else if (message.kind === 'promised') this.#takingOffice.onPromised(owner, from, message)
    else if (message.kind === 'fetch') this.#takingOffice.onFetch(owner, from, message)
    else if (message.kind === 'fetched') this.#takingOffice.onFetched(owner, from, message)
    else if (message.kind === 'piece') this.#following.onPiece(owner, from, message)
    else if (message.kind === 'taken') this.#leading.onTaken(owner, from, message)
    else this.#onRelease(owner, message)
  }

  /** Ends a turn. `now` must be read after its commands have run: reads are answered if leases still run then. */
  tick(now: Now): void {
    this.#parts.now = now
    const { config, storage } = this.#parts
    if (!this.#isPausing && !this.isHealing)
      this.#attempt(() => this.#pass.work(config.scannedPerTurn, config.messageBytes, now.monotonicMs))
    if (this.#healing.hasWork) this.#attempt(() => this.#healing.work())
    const { syncedTicket } = storage
    if (syncedTicket > this.#syncedTicket || now.monotonicMs - this.#lookedAtMs >= config.retryMs / 4) {
      this.#syncedTicket = syncedTicket
      this.#lookedAtMs = now.monotonicMs
      for (const owner of this.#open) if (now.monotonicMs >= owner.quietUntilMs) this.#touch(owner)
    }
    // Before any answer.
    const isKept = this.#attempt(() => storage.commit())
    this.#attempt(() => this.#leadingBlocks.commit())
    this.#leadingBlocks.send()
    const touched = this.#touched
    this.#touched = []
    const read = this.#read
    this.#read = []
    let needsSync = false
    for (const owner of touched) {
      owner.isTouched = false
      this.#endWaits(owner)
      let isOpen = true
      try {
        if (isKept) isOpen = this.#endTurn(owner)
      } catch (error) {
        this.#refused(error)
      }
      this.#setOpen(owner, isOpen)
      needsSync ||= owner.office !== undefined && owner.termTicket > syncedTicket
    }
    for (const owner of read) {
      owner.isRead = false
      const { office } = owner
      if (office === undefined || office.reads.length === 0) continue
      if (isKept) this.#leading.answerReads(owner, office)
      if (office.reads.length === 0 && owner.waits.length === 0) continue
      owner.quietUntilMs = 0
      this.#setOpen(owner, true)
    }
    this.#beat()
    this.#attempt(() => this.#data.trimLog())
    this.#flush(needsSync)
  }

  #setOpen(owner: Owner, isOpen: boolean): void {
    if (owner.isOpen === isOpen) return
    owner.isOpen = isOpen
    if (isOpen) this.#open.add(owner)
    else this.#open.delete(owner)
  }

  /** Returns whether something is under way in the partition. */
  #endTurn(owner: Owner): boolean {
    this.#dropOthers(owner)
    if (owner.partial) this.#following.finish(owner)
    // The topology then names another leader.
    if (owner.damaged && owner.office?.leads === true && owner.waits.length === 0) this.#leave(owner)
    this.#takingOffice.takeUp(owner)
    owner.quietUntilMs = 0
    const { office } = owner
    const row = owner.row
    if (office === undefined) {
      if (owner.waits.length > 0 || row?.leader === this.#parts.self) return true
      // The next piece of a snapshot, or the end of the eraser, has it looked at again.
      return owner.partial && owner.eraser === undefined && (owner.receipt === undefined || !!owner.receipt.complete)
    }
    if (!office.leads) {
      this.#takingOffice.goOn(owner, office)
      return true
    }
    try {
      this.#leading.advance(owner, office)
    } finally {
      // Also if the disk refuses what is committed.
      this.#leading.answerReads(owner, office)
    }
    let isLevel = true
    const followers = this.#leading.followersOf(owner, office)
    if (office.progress.length > followers.length) this.#leading.forgetOthers(office, followers)
    for (const member of followers)
      if (!this.#leading.replicate(owner, office, member, this.refuses(member))) isLevel = false
    // If the row is later than the office, this node has yet to take it up.
    const isUnsettled = row !== undefined && !row.settled
    if (isUnsettled && row.term === office.term && owner.commit >= office.first)
      this.#parts.sink.settled(owner.partition, office.term)
    const isPending = owner.commit < owner.journal.last || owner.waits.length > 0 || office.reads.length > 0
    if (isPending || (isUnsettled && row.term > office.term)) return true
    if (isLevel && !isUnsettled) return false
    owner.quietUntilMs = this.#leading.repeatsAtMs(owner, office)
    return true
  }

  /** What the storage refuses has changed nothing. Returns whether it has worked. */
  #attempt(action: () => void): boolean {
    try {
      action()
      return true
    } catch (error) {
      this.#refused(error)
      return false
    }
  }

  #refused(error: unknown): void {
    if (storeErrorCode(error) === undefined) throw error
    if (storeErrorCode(error) === 'CASKADE_CORRUPTION' && (this.#hasMetDamagedEntry() || this.isHealing)) return
    const { self, now, sink } = this.#parts
    sink.storageFailed(error)
    this.#refusedAtMs.set(self, now.monotonicMs)
  }

  #hasMetDamagedEntry(): boolean {
    let hasMet = false
    this.#attempt(() => {
      hasMet = this.#healing.dropUnreadableEntries()
    })
    return hasMet
  }

  // Leaving office

  /** Rule 25: ends the leadership of this node, if it has any. */
  #leave(owner: Owner): void {
    const { office } = owner
    owner.office = undefined
    owner.forgetFindings()
    if (office === undefined) return
    // They have those of entries that may never be committed.
    owner.locks = undefined
    this.#leading.leaveReads(owner, office)
    this.#leading.forgetOthers(office, [])
    if (office.leads) this.#release(owner, office)
  }

  #release(owner: Owner, office: Office): void {
    const release: Release = { kind: 'release', partition: owner.partition, term: office.term }
    const { leases, now } = this.#parts
    const judgedMs = judgingMs(this.#parts, now.wallMs)
    for (const member of this.#leading.followersOf(owner, office)) {
      // The next leader must know up to which time records have expired here.
      if (this.#toldMs.get(member) !== judgedMs) this.#send(member, leases.beat(member, now, judgedMs))
      this.#toldMs.set(member, judgedMs)
      this.#parts.send(owner, member, release)
    }
  }

  #onRelease(owner: Owner, { term }: Release): void {
    if (term === owner.promised) this.#parts.leases.release(owner, term)
  }

  /** Rule 8: gives up what this node neither owns nor learns any more. The promise stays. */
  #dropOthers(owner: Owner): void {
    if (owner.isOwner) return
    const { row, learners, promised, journal } = owner
    const isDropped = journal.last === 0 && !owner.damaged && owner.whole
    if (row === undefined || !row.settled || row.term < promised || isDropped) return
    const { term, leader } = row
    if (learners.includes(this.#parts.self)) return
    this.#leave(owner)
    this.#data.promise(owner, term, leader)
    this.#following.giveUp(owner)
    this.#data.markWhole(owner, true)
  }

  // Turns

  #endWaits(owner: Owner): void {
    const { waits } = owner
    if (waits.length === 0) return
    const { now, sink } = this.#parts
    for (let i = waits.length - 1; i >= 0; i--) {
      const { id, deadlineMs, wrote } = waits[i]!
      if (deadlineMs > now.monotonicMs) continue
      waits.splice(i, 1)
      sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
    }
  }

  #ownerOf(partition: number): Owner {
    let owner = this.#owners[partition]
    if (owner === undefined) {
      owner = new Owner(partition, new PartitionJournal(this.#parts.storage), this.#parts.table)
      this.#owners[partition] = owner
    }
    return owner
  }

  #touch(owner: Owner): void {
    if (owner.isTouched) return
    owner.isTouched = true
    this.#touched.push(owner)
  }

  #each(change: (owner: Owner) => void): void {
    for (const owner of this.#present()) {
      change(owner)
      this.#touch(owner)
    }
  }

  *#present(): Iterable<Owner> {
    for (const owner of this.#owners) if (owner !== undefined) yield owner
  }

  #beat(): void {
    const { now, config, leases, self, boot } = this.#parts
    if (now.monotonicMs - this.#beatenAtMs < config.leaseMs / 4) return
    this.#beatenAtMs = now.monotonicMs
    this.#fullError()
    if (this.#owners.length > 0) this.#attempt(() => this.#data.reserveTimes())
    // The disk may have refused it so far.
    if (this.#leadingBlocks.isOn) this.raiseVersion()
    this.#healing.noteProgress()
    const followers = new Set<MemberNumber>()
    const told = new Set<MemberNumber>()
    for (const owner of this.#owners) {
      if (owner === undefined) continue
      const { office, whole, damaged, leader } = owner
      if (office?.leads) for (const member of this.#leading.followersOf(owner, office)) followers.add(member)
      if ((!whole || damaged) && leader !== self) told.add(leader)
    }
    for (const member of followers) this.#send(member, leases.beat(member, now, this.#parts.judgedMs))
    for (const member of told) if (member !== 0) this.#send(member, { kind: 'hello', boot })
  }

  #send(to: MemberNumber, message: StrongMessage, ticket = 0): void {
    let queue = this.#queues.get(to)
    if (queue === undefined) {
      queue = { ready: [], waiting: [] }
      this.#queues.set(to, queue)
    }
    if (ticket <= this.#parts.storage.syncedTicket) queue.ready.push(message)
    else queue.waiting.push({ ticket, message })
  }

  /** `needsSync`: a leader waits until its own entries are on disk. */
  #flush(needsSync: boolean): void {
    const { storage, config, sink } = this.#parts
    if (!this.#attempt(() => storage.commit())) return
    const { syncedTicket } = storage
    let isWaiting = this.#data.isReserving || (storage.ticket > syncedTicket && config.durability === 'machine')
    for (const [to, queue] of this.#queues) {
      const { ready, waiting } = queue
      if (waiting.length > 0) {
        for (const { ticket, message } of waiting) if (ticket <= syncedTicket) ready.push(message)
        queue.waiting = waiting.filter(({ ticket }) => ticket > syncedTicket)
        isWaiting ||= queue.waiting.length > 0
      }
      if (ready.length === 0) continue
      queue.ready = []
      sink.send(to, ready)
    }
    if (isWaiting || needsSync) storage.sync()
  }
}
