import { hybridTimeOf, versionOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { Backlog } from './backlog.js'
import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { type Entry, type EntryId, NumberedEntry, noEntry, type SealedEntry, writesLength } from './entry.js'
import { isHealing } from './healing.js'
import { allKeys, coarsened } from './key-ranges.js'
import { column, lineLength } from './partition-table.js'
import type { Replica } from './replica.js'
import { ReservedTimes } from './reserved-times.js'
import type { ResumePoint } from './resume-point.js'
import { repairsInPlace } from './store-loss.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

type SavedFields = Pick<
  Replica,
  | 'promisedTerm'
  | 'hasIntactLog'
  | 'lastSynced'
  | 'commit'
  | 'time'
  | 'partial'
  | 'resume'
  | 'damaged'
  | 'damagedRanges'
>

/** Changes what an owner keeps: promises, journals and records. */
export class ReplicaData {
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  /** Applied entries that will be noted as `lastSynced` once the store has them on disk. */
  #saving: { readonly lsn: number; readonly applied: Map<Replica, EntryId> } | undefined
  /** Once this is synced, the log before the newest mark may be given back. */
  #savedLsn = 0
  readonly #backlog: Backlog
  /** The log before this place is given back when the backlog has what replicas need of it. */
  #trimOffset: number | undefined
  /** See `dropLog`. It begins when nothing is being saved. */
  #isDropDue = false
  #isDropping = false
  readonly #times: ReservedTimes
  /** Places in the log, and how much was written before them: the newest that is old enough, and later ones. */
  #checkpointMarks: { readonly offset: number; readonly written: number }[]

  constructor(deps: StrongDeps, replicas: readonly (Replica | undefined)[], backlog: Backlog) {
    this.#backlog = backlog
    this.#deps = deps
    this.#replicas = replicas
    this.#times = new ReservedTimes(deps.storage)
    const { lsn, written } = deps.storage
    this.#checkpointMarks = [{ offset: lsn, written }]
  }

  /** Notes the owner's state on disk, with these changes. If the storage throws, nothing has changed. */
  save(replica: Replica, changes: Partial<SavedFields> = {}, last = replica.journal.last): void {
    const {
      promisedTerm = replica.promisedTerm,
      hasIntactLog = replica.hasIntactLog,
      lastSynced: applied = replica.lastSynced,
      commit = replica.commit,
      time = replica.time,
      partial = replica.partial,
      damaged = replica.damaged,
      damagedRanges = replica.damagedRanges,
    } = changes
    const { resume } = 'resume' in changes ? changes : replica
    const state = {
      promisedTerm,
      hasIntactLog,
      applied,
      commit,
      time,
      last,
      partial,
      resume,
      damaged,
      damagedRanges: coarsened(damagedRanges),
    }
    this.#deps.storage.save(replica.partition, state)
    replica.unpack()
    Object.assign(replica, changes)
    replica.invalidateFastPaths()
  }

  // Promises

  promise(replica: Replica, term: number, leader: MemberNumber): void {
    if (term <= replica.promisedTerm) return
    const { leases, storage, self, now } = this.#deps
    // The leader before may have judged by its clock what has expired. After a start, only the rows tell that it was here.
    const wasLeader = replica.partitionConfigs.some(
      (partitionConfig) => partitionConfig.term === replica.promisedTerm && partitionConfig.leader === self,
    )
    const expiryTime = wasLeader
      ? hybridTimeOf(advanceExpiryClock(this.#deps, now.wallMs))
      : leases.expiryTimeUnderLease(replica, now.monotonicMs)
    // Readers of the history may have been told that the noted time is closed.
    const time = Math.max(replica.time, expiryTime, hybridTimeOf(storage.timeFloorMs))
    this.save(replica, { promisedTerm: term, time })
    replica.leader = leader
    replica.acknowledged = 0
    // If it was asked for a later term, it grants no leases for this one: `Leases.stop`.
    if (replica.requestedTerm <= term) replica.lastLease = undefined
    replica.promiseLsn = storage.lsn
    leases.bumpVersion()
  }

  setLogIntact(replica: Replica, hasIntactLog: boolean): void {
    if (replica.hasIntactLog !== hasIntactLog && !(hasIntactLog && replica.damaged))
      this.save(replica, { hasIntactLog })
  }

  // The journal

  /** Adds the entries after `prevIndex` that are not here yet, and cuts the journal where one of another term is. */
  appendEntries(replica: Replica, prevIndex: number, entries: readonly Entry[]): void {
    const { journal } = replica
    let number = prevIndex
    for (const entry of entries) {
      number++
      if (number <= replica.commit || journal.termAt(number) === entry.term) continue
      if (number <= journal.last) this.truncateAfter(replica, number - 1)
      this.append(replica, entry)
    }
  }

  append(replica: Replica, entry: Entry): void {
    const { journal, partition } = replica
    const { storage } = this.#deps
    replica.unpack()
    const reservedLsn = this.#times.reserve(entry.time)
    const isNewTerm = entry.term !== journal.lastTerm
    const offset =
      entry instanceof NumberedEntry && storage.version > 1
        ? storage.appendBlock(entry.bytes, entry.from, entry.to)
        : storage.append(partition, { number: journal.last, term: journal.lastTerm }, entry, replica.commit)
    journal.append(entry, offset)
    replica.time = Math.max(replica.time, entry.time)
    replica.termLsn = isNewTerm ? storage.lsn : Math.max(replica.termLsn, reservedLsn)
  }

  /** The same in a packed partition, for an entry whose time is reserved. The sink gets the answer. Returns its serial. */
  appendPacked(entry: SealedEntry, id: number, deadlineMs: number): number {
    const { storage, table } = this.#deps
    const { numbers, ring } = table
    const { partition, start, end } = entry
    const line = partition * lineLength
    table.addOffset(partition, storage.appendBlock(entry.bytes, start - entryHeaderBytes, paddedBytes(end)))
    const serial = ring.add(entry)
    ring.setWaiter(serial, id, deadlineMs, numbers[line + column.packedLast]! | 0)
    numbers[line + column.last] = entry.number
    numbers[line + column.time] = entry.time
    numbers[line + column.packedLast] = serial
    numbers[line + column.packedBytes]! += end - start
    return serial
  }

  /** Returns what must be synced before an entry with this time counts. */
  reserveTime(time: number): number {
    return this.#times.reserve(time)
  }

  /** Call it now and then, so that entries need not wait until their times are reserved. */
  reserveTimes(): void {
    this.#times.reserve(hybridTimeOf(this.#deps.now.wallMs))
  }

  /** Later promises and entries of this node have at least this time. Returns what must be synced before that is told. */
  saveTimeFloor(timeMs: number): number {
    const { storage, config } = this.#deps
    // After a power cut the reservation stands for it.
    const reservedLsn = this.#times.reserve(hybridTimeOf(timeMs))
    if (timeMs > storage.timeFloorMs) storage.saveTimeFloor(timeMs)
    advanceExpiryClock(this.#deps, timeMs)
    return config.durability === 'machine' ? storage.lsn : reservedLsn
  }

  /** Times were reserved, and this must be synced. */
  get isReserving(): boolean {
    return this.#times.isWaiting
  }

  /** Whether the journal or a record shows that an earlier process has applied this entry, which is after `commit`. */
  wasApplied({ journal, recoveredCommit, maybeAppliedIndex }: Replica, number: number): boolean {
    if (number <= recoveredCommit) return true
    const cursor = new WriteCursor()
    for (let later = number; later <= maybeAppliedIndex; later++) {
      const { writes, time } = journal.entry(later)!
      for (cursor.begin(writes); cursor.next(); ) {
        const record = this.#deps.store.records.borrow(cursor.bytes, cursor.keyStart, cursor.keyEnd)
        if (record !== undefined && versionOf(record) === (cursor.stamp || time)) return true
      }
    }
    return false
  }

  /** Who waits for an entry after `number` goes on waiting: another owner may still have it, and lead next. */
  truncateAfter(replica: Replica, number: number): void {
    const { partition, commit, journal } = replica
    if (number < commit) throw new Error(`partition ${partition}: entry ${commit} was applied and cannot be cut`)
    replica.maybeAppliedIndex = Math.min(replica.maybeAppliedIndex, number)
    replica.invalidateFastPaths()
    journal.truncateAfter(number)
  }

  /** The entries up to `end` are committed. */
  apply(replica: Replica, end: number): void {
    if (end <= replica.commit) return
    replica.unpack()
    const { partition, journal } = replica
    const { store, storage } = this.#deps
    // The store keeps at once what is applied. The journal must not lack it if the process ends now.
    if (journal.offsetOf(end) >= storage.committedLsn) storage.commit()
    while (replica.commit < end) {
      const number = replica.commit + 1
      const entry = journal.entry(number)!
      store.apply(partition, number, entry)
      this.#recordApplied(replica, number, entry)
    }
    this.#endApplying(replica)
  }

  /**
   * These entries of the ring are committed. Those that are next in their partitions, and follow each other in memory, are one
   * write of the store.
   */
  applyEntries(serials: readonly number[]): void {
    const { numbers, ring } = this.#deps.table
    this.#deps.storage.commit()
    let first = 0
    for (let i = 0; i < serials.length; i++) {
      const serial = serials[i]!
      const number = ring.number(serial)
      const line = ring.partition(serial) * lineLength
      const isNext = number === Math.max(numbers[line + column.commit]!, numbers[line + column.applying]!) + 1
      if (i > first && !(isNext && ring.follows(serial, serials[i - 1]!))) {
        this.#applyTogether(serials, first, i)
        first = i
      }
      if (isNext) numbers[line + column.applying] = number
      else {
        this.apply(this.#replicas[ring.partition(serial)]!, number)
        first = i + 1
      }
    }
    if (first < serials.length) this.#applyTogether(serials, first, serials.length)
  }

  #applyTogether(serials: readonly number[], first: number, end: number): void {
    const { store, table, sink } = this.#deps
    const { numbers, ring } = table
    try {
      store.applyBlock(ring.bytes(serials[first]!), ring.from(serials[first]!), ring.to(serials[end - 1]!))
    } catch (error) {
      for (const serial of serials) numbers[ring.partition(serial) * lineLength + column.applying] = 0
      throw error
    }
    for (let i = first; i < end; i++) {
      const serial = serials[i]!
      const partition = ring.partition(serial)
      const number = ring.number(serial)
      const line = partition * lineLength
      const isLast = number === numbers[line + column.applying]
      if (isLast) numbers[line + column.applying] = 0
      if (table.isPacked(partition)) {
        numbers[line + column.commit] = number
        numbers[line + column.appliedTime] = ring.time(serial)
        numbers[line + column.packedBytes]! -= ring.end(serial) - ring.start(serial)
        sink.answer(ring.id(serial), 'ok')
      } else {
        const replica = this.#replicas[partition]!
        this.#recordApplied(replica, number, replica.journal.entry(number)!)
        if (isLast) this.#endApplying(replica)
      }
      ring.dropBytes(serial)
    }
  }

  #recordApplied(replica: Replica, number: number, entry: Entry): void {
    const { leaderState } = replica
    replica.commit = number
    replica.appliedTime = entry.time
    if (leaderState === undefined || entry.term < leaderState.sinceTerm)
      replica.locks?.trackEntry(entry, number, number, this.#deps.now.monotonicMs)
    if (leaderState === undefined) return
    leaderState.pending.remove(number, entry)
    // Entries of earlier leaders were not counted.
    leaderState.pendingBytes = Math.max(leaderState.pendingBytes - writesLength(entry), 0)
  }

  #endApplying(replica: Replica): void {
    replica.journal.evictApplied(replica.commit)
    if (replica.waiters.length > 0) this.#resolveWaiters(replica, replica.commit)
  }

  /**
   * The entries up to `end` are committed. No entry of an earlier term can be committed after them. So who waits for one
   * gets an answer now: the next entry may only come after this answer.
   */
  #resolveWaiters(replica: Replica, end: number): void {
    const { waiters, journal } = replica
    const { sink } = this.#deps
    const endTerm = journal.termAt(end)!
    let kept = 0
    for (const waiter of waiters) {
      const { id, number, term } = waiter
      if (number > end && term >= endTerm) waiters[kept++] = waiter
      else sink.answer(id, number <= end && journal.termAt(number) === term ? 'ok' : 'elsewhere')
    }
    while (waiters.length > kept) waiters.pop()
  }

  // The records

  /**
   * Gives up journal and records. Until the records have been removed, and those of a snapshot are complete, the owner
   * answers as if its journal were empty. Its promise stays.
   */
  discardState(replica: Replica): void {
    // Rule 31.
    if (replica.damaged) this.setLogIntact(replica, false)
    this.#resetTo(replica, noEntry, true)
  }

  /** Call it before the records change. If the process ends then, the next one finds this point. */
  setResume(replica: Replica, resume: ResumePoint | undefined): void {
    if (resume === replica.resume) return
    this.save(replica, { resume })
    this.#deps.storage.commit()
  }

  /** The store has all records after the entry `end` on disk. It may also have something of the next `entries`. */
  installSnapshot(replica: Replica, end: EntryId, entries: readonly Entry[] = []): void {
    this.#resetTo(replica, end, entries.length > 0)
    for (const entry of entries) this.append(replica, entry)
    // The records are of no use before the log has all these entries.
    if (replica.partial) this.save(replica, { partial: false })
    replica.maybeAppliedIndex = replica.journal.last
    replica.termLsn = this.#deps.storage.lsn
  }

  /**
   * Nobody has better records than these damaged ones. From now on they are those after a new entry, which only a snapshot
   * brings to the others. Returns false until the store has them on disk: call it again later.
   */
  adoptDamagedRecords(replica: Replica, term: number): boolean {
    const { store } = this.#deps
    const { last } = replica.journal
    if (isHealing(store)) return false
    if (replica.storeLsn === 0) {
      replica.intactKeys = undefined
      this.restoreEntries(replica, last)
      replica.storeLsn = store.ticket
      store.sync()
    }
    if (store.durableTicket < replica.storeLsn) return false
    // Its snapshots will replace the records of the others, so it first takes what they can read (rule 41).
    if (repairsInPlace(this.#deps.storage)) {
      this.save(replica, { damagedRanges: allKeys })
      replica.unrepaired = allKeys
    }
    this.installSnapshot(replica, { number: last + 1, term })
    return true
  }

  /** Writes the entries after `commit`, up to `end`, to the store. They do not count as applied. */
  restoreEntries({ commit, journal }: Replica, end: number): void {
    // If the process ends now, the store must have nothing of an entry that the journal lacks.
    this.#deps.storage.commit()
    for (let number = commit + 1; number <= Math.min(end, journal.last); number++) this.#restore(journal.entry(number)!)
  }

  /** Applies an entry, unless the records are newer: they may come from later entries, which the journal has lost. */
  #restore({ writes, time }: Entry): void {
    const list = new WriteListBuilder()
    list.addEntry(writes, time, ({ bytes, keyStart, keyEnd }) => this.#readableVersion(bytes, keyStart, keyEnd) < time)
    if (list.count > 0) this.#deps.store.restore(list.take())
  }

  /** 0: there is no record, or it is damaged and no repair will follow. */
  #readableVersion(key: Uint8Array, start: number, end: number): number {
    const { store } = this.#deps
    try {
      return versionOf(store.records.borrow(key, start, end))
    } catch (error) {
      if (storeErrorCode(error) !== 'CASKADE_CORRUPTION' || store.willHeal) throw error
      return 0
    }
  }

  #resetTo(replica: Replica, end: EntryId, partial: boolean): void {
    this.save(replica, { partial, resume: undefined, damaged: false, commit: end.number, lastSynced: end }, end.number)
    // Before the records change.
    this.#deps.storage.commit()
    replica.journal.reset(end)
    replica.locks = undefined
    replica.laggingReplicas = []
    replica.checkpoint = undefined
    replica.intactKeys = undefined
    replica.maybeAppliedIndex = 0
    replica.recoveredCommit = 0
    replica.appliedTime = 0
    // It is not known what the records contain of them.
    for (const { id, wrote } of replica.waiters.splice(0)) this.#deps.sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
  }

  // The log

  /** The log before this moment is damaged. It is given back soon. */
  dropLog(): void {
    this.#isDropDue = true
  }

  /** Damage of the log is still on disk. */
  get isDroppingLog(): boolean {
    return this.#isDropDue || this.#isDropping
  }

  #beginDrop(): void {
    const { storage } = this.#deps
    storage.rotate()
    this.#checkpointMarks = [{ offset: storage.lsn, written: Number.NEGATIVE_INFINITY }]
    this.#isDropDue = false
    this.#isDropping = true
  }

  /**
   * Call it in each turn. From time to time the store syncs its records. When that is noted in the log, entries from
   * before are only needed by other owners, and the oldest part of the log is given back.
   */
  trimLog(): void {
    const { self, storage, store, config } = this.#deps
    // The owners of a partition get the same writes, and should not all pause for this at the same time.
    const bytesMax = config.checkpointBytes * (1 - (self % 4) / 16)
    if (this.#trimOffset !== undefined) this.#trim(this.#trimOffset)
    else if (this.#savedLsn > 0) this.#beginTrim()
    else if (this.#saving !== undefined) this.#finishCheckpoint(this.#saving)
    else if (this.#isDropDue || storage.written - this.#checkpointMarks.at(-1)!.written > bytesMax) {
      if (this.#isDropDue) this.#beginDrop()
      const applied = new Map<Replica, EntryId>()
      for (const replica of this.#replicas)
        if (replica !== undefined && !replica.partial)
          applied.set(replica, { number: replica.commit, term: replica.journal.termAt(replica.commit)! })
      this.#saving = { lsn: store.ticket, applied }
      this.#backlog.prepare()
      store.sync()
    }
  }

  #finishCheckpoint({ lsn, applied }: { readonly lsn: number; readonly applied: Map<Replica, EntryId> }): void {
    const { store, storage } = this.#deps
    if (store.durableTicket < lsn) return
    this.#saving = undefined
    const offset = storage.lsn
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      const lastSynced = applied.get(replica)
      if (
        lastSynced !== undefined &&
        lastSynced.number <= replica.commit &&
        replica.journal.termAt(lastSynced.number) === lastSynced.term
      )
        replica.lastSynced = lastSynced
      this.save(replica)
      this.#relocateEntries(replica)
    }
    // What was just written is not counted. Otherwise it could be enough for the next time.
    this.#checkpointMarks.push({ offset, written: storage.written })
    storage.rewriteMetadata()
    this.#savedLsn = storage.lsn
    storage.sync()
  }

  /** While a partition has no majority, its newest entries are not committed. They must not hold back the whole log. */
  #relocateEntries({ partition, journal, lastSynced, commit }: Replica): void {
    if (this.#isDropDue) return
    const offset = journal.offsetAfter(lastSynced.number)
    if (offset === undefined || offset >= this.#checkpointMarks[0]!.offset) return
    for (let number = lastSynced.number + 1; number <= journal.last; number++) {
      const before = { number: number - 1, term: journal.termAt(number - 1)! }
      journal.relocate(number, this.#deps.storage.append(partition, before, journal.entry(number)!, commit))
    }
  }

  #beginTrim(): void {
    const { storage, config } = this.#deps
    if (storage.syncedLsn < this.#savedLsn) return
    this.#savedLsn = 0
    const kept = this.#checkpointMarks.findLastIndex(({ written }) => storage.written - written >= config.keptBytes)
    if (kept < 0) return
    this.#checkpointMarks.splice(0, kept)
    let { offset } = this.#checkpointMarks[0]!
    for (const replica of this.#replicas)
      if (replica !== undefined)
        offset = Math.min(offset, replica.journal.offsetAfter(replica.lastSynced.number) ?? offset)
    this.#trimOffset = offset
    this.#trim(offset)
  }

  #trim(offset: number): void {
    if (this.#isDropDue) this.#backlog.cancelCopy()
    else if (!this.#backlog.copyBeforeTrim(offset, this.#isDropping)) return
    this.#trimOffset = undefined
    // The store may not have synced an entry that was dropped as unreadable. Until it has, a start must find the damage.
    if (this.#isDropDue) return
    const begin = this.#deps.storage.trimBefore(offset)
    for (const replica of this.#replicas) replica?.journal.trimBefore(begin)
    this.#isDropping = false
  }
}
