import { hybridTimeOf, versionOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { Backlog } from './backlog.js'
import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { type Entry, type EntryId, NumberedEntry, noEntry, type SealedEntry, writesLength } from './entry.js'
import { isHealing } from './healing.js'
import { allKeys, coarsened } from './key-ranges.js'
import type { Owner } from './owner.js'
import { column, lineLength } from './partition-table.js'
import { ReservedTimes } from './reserved-times.js'
import type { ResumePoint } from './resume-point.js'
import { repairsInPlace } from './store-loss.js'
import { judgingMs, type StrongParts } from './strong-parts.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

type SavedFields = Pick<
  Owner,
  'promised' | 'whole' | 'saved' | 'commit' | 'time' | 'partial' | 'resume' | 'damaged' | 'damagedRanges'
>

/** Changes what an owner keeps: promises, journals and records. */
export class OwnerData {
  readonly #parts: StrongParts
  readonly #owners: readonly (Owner | undefined)[]
  /** Applied entries that will be noted as `saved` once the store has them on disk. */
  #saving: { readonly ticket: number; readonly applied: Map<Owner, EntryId> } | undefined
  /** Once this is synced, the log before the newest mark may be given back. */
  #savedLsn = 0
  readonly #backlog: Backlog
  /** The log before this place is given back when the backlog has what replicas need of it. */
  #forgetsBefore: number | undefined
  /** See `dropLog`. It begins when nothing is being saved. */
  #isDropDue = false
  #isDropping = false
  readonly #times: ReservedTimes
  /** Places in the log, and how much was written before them: the newest that is old enough, and later ones. */
  #marks: { readonly place: number; readonly written: number }[]

  constructor(parts: StrongParts, owners: readonly (Owner | undefined)[], backlog: Backlog) {
    this.#backlog = backlog
    this.#parts = parts
    this.#owners = owners
    this.#times = new ReservedTimes(parts.storage)
    const { lsn, written } = parts.storage
    this.#marks = [{ place: lsn, written }]
  }

  /** Notes the owner's state on disk, with these changes. If the storage throws, nothing has changed. */
  save(owner: Owner, changes: Partial<SavedFields> = {}, last = owner.journal.last): void {
    const {
      promised = owner.promised,
      whole = owner.whole,
      saved: applied = owner.saved,
      commit = owner.commit,
      time = owner.time,
      partial = owner.partial,
      damaged = owner.damaged,
      damagedRanges = owner.damagedRanges,
    } = changes
    const { resume } = 'resume' in changes ? changes : owner
    const state = {
      promised,
      whole,
      applied,
      commit,
      time,
      last,
      partial,
      resume,
      damaged,
      damagedRanges: coarsened(damagedRanges),
    }
    this.#parts.storage.save(owner.partition, state)
    owner.unpack()
    Object.assign(owner, changes)
    owner.forgetFindings()
  }

  // Promises

  promise(owner: Owner, term: number, leader: MemberNumber): void {
    if (term <= owner.promised) return
    const { leases, storage, self, now } = this.#parts
    // The leader before may have judged by its clock what has expired. After a start, only the rows tell that it was here.
    const wasHere = owner.rows.some((row) => row.term === owner.promised && row.leader === self)
    const judged = wasHere
      ? hybridTimeOf(judgingMs(this.#parts, now.wallMs))
      : leases.judgedUnder(owner, now.monotonicMs)
    // Readers of the history may have been told that the noted time is closed.
    const time = Math.max(owner.time, judged, hybridTimeOf(storage.notedMs))
    this.save(owner, { promised: term, time })
    owner.leader = leader
    owner.acknowledged = 0
    // If it was asked for a later term, it grants no leases for this one: `Leases.stop`.
    if (owner.asked <= term) owner.lastLease = undefined
    owner.promiseLsn = storage.lsn
    leases.changed()
  }

  markWhole(owner: Owner, whole: boolean): void {
    if (owner.whole !== whole && !(whole && owner.damaged)) this.save(owner, { whole })
  }

  // The journal

  /** Adds the entries after `before` that are not here yet, and cuts the journal where one of another term is. */
  take(owner: Owner, before: number, entries: readonly Entry[]): void {
    const { journal } = owner
    let number = before
    for (const entry of entries) {
      number++
      if (number <= owner.commit || journal.termAt(number) === entry.term) continue
      if (number <= journal.last) this.cut(owner, number - 1)
      this.append(owner, entry)
    }
  }

  append(owner: Owner, entry: Entry): void {
    const { journal, partition } = owner
    const { storage } = this.#parts
    owner.unpack()
    const reservedLsn = this.#times.reserve(entry.time)
    const isNewTerm = entry.term !== journal.lastTerm
    const place =
      entry instanceof NumberedEntry && storage.version > 1
        ? storage.appendBlock(entry.bytes, entry.from, entry.to)
        : storage.append(partition, { number: journal.last, term: journal.lastTerm }, entry, owner.commit)
    journal.append(entry, place)
    owner.time = Math.max(owner.time, entry.time)
    owner.termLsn = isNewTerm ? storage.lsn : Math.max(owner.termLsn, reservedLsn)
  }

  /** The same in a packed partition, for an entry whose time is reserved. The sink gets the answer. Returns its serial. */
  appendPacked(entry: SealedEntry, id: number, deadlineMs: number): number {
    const { storage, table } = this.#parts
    const { numbers, ring } = table
    const { partition, start, end } = entry
    const line = partition * lineLength
    table.addPlace(partition, storage.appendBlock(entry.bytes, start - entryHeaderBytes, paddedBytes(end)))
    const serial = ring.add(entry)
    ring.setWait(serial, id, deadlineMs, numbers[line + column.packedLast]! | 0)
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
    this.#times.reserve(hybridTimeOf(this.#parts.now.wallMs))
  }

  /** Later promises and entries of this node have at least this time. Returns what must be synced before that is told. */
  noteTime(timeMs: number): number {
    const { storage, config } = this.#parts
    // After a power cut the reservation stands for it.
    const reservedLsn = this.#times.reserve(hybridTimeOf(timeMs))
    if (timeMs > storage.notedMs) storage.note(timeMs)
    judgingMs(this.#parts, timeMs)
    return config.durability === 'machine' ? storage.lsn : reservedLsn
  }

  /** Times were reserved, and this must be synced. */
  get isReserving(): boolean {
    return this.#times.isWaiting
  }

  /** Whether the journal or a record shows that an earlier process has applied this entry, which is after `commit`. */
  wasApplied({ journal, committedBefore, appliedBefore }: Owner, number: number): boolean {
    if (number <= committedBefore) return true
    const cursor = new WriteCursor()
    for (let later = number; later <= appliedBefore; later++) {
      const { writes, time } = journal.entry(later)!
      for (cursor.begin(writes); cursor.next(); ) {
        const record = this.#parts.store.records.borrow(cursor.bytes, cursor.keyStart, cursor.keyEnd)
        if (record !== undefined && versionOf(record) === (cursor.stamp || time)) return true
      }
    }
    return false
  }

  /** Who waits for an entry after `number` goes on waiting: another owner may still have it, and lead next. */
  cut(owner: Owner, number: number): void {
    const { partition, commit, journal } = owner
    if (number < commit) throw new Error(`partition ${partition}: entry ${commit} was applied and cannot be cut`)
    owner.appliedBefore = Math.min(owner.appliedBefore, number)
    owner.forgetFindings()
    journal.cutAfter(number)
  }

  /** The entries up to `end` are committed. */
  apply(owner: Owner, end: number): void {
    if (end <= owner.commit) return
    owner.unpack()
    const { partition, journal } = owner
    const { store, storage } = this.#parts
    // The store keeps at once what is applied. The journal must not lack it if the process ends now.
    if (journal.placeOf(end) >= storage.committedLsn) storage.commit()
    while (owner.commit < end) {
      const number = owner.commit + 1
      const entry = journal.entry(number)!
      store.apply(partition, number, entry)
      this.#noteApplied(owner, number, entry)
    }
    this.#endApplying(owner)
  }

  /**
   * These entries of the ring are committed. Those that are next in their partitions, and follow each other in memory, are one
   * write of the store.
   */
  applyEntries(serials: readonly number[]): void {
    const { numbers, ring } = this.#parts.table
    this.#parts.storage.commit()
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
        this.apply(this.#owners[ring.partition(serial)]!, number)
        first = i + 1
      }
    }
    if (first < serials.length) this.#applyTogether(serials, first, serials.length)
  }

  #applyTogether(serials: readonly number[], first: number, end: number): void {
    const { store, table, sink } = this.#parts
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
        const owner = this.#owners[partition]!
        this.#noteApplied(owner, number, owner.journal.entry(number)!)
        if (isLast) this.#endApplying(owner)
      }
      ring.dropBytes(serial)
    }
  }

  #noteApplied(owner: Owner, number: number, entry: Entry): void {
    const { leaderState } = owner
    owner.commit = number
    owner.appliedTime = entry.time
    if (leaderState === undefined || entry.term < leaderState.since)
      owner.locks?.note(entry, number, number, this.#parts.now.monotonicMs)
    if (leaderState === undefined) return
    leaderState.pending.remove(number, entry)
    // Entries of earlier leaders were not counted.
    leaderState.pendingBytes = Math.max(leaderState.pendingBytes - writesLength(entry), 0)
  }

  #endApplying(owner: Owner): void {
    owner.journal.applied(owner.commit)
    if (owner.waits.length > 0) this.#endWaits(owner, owner.commit)
  }

  /**
   * The entries up to `end` are committed. No entry of an earlier term can be committed after them. So who waits for one
   * gets an answer now: the next entry may only come after this answer.
   */
  #endWaits(owner: Owner, end: number): void {
    const { waits, journal } = owner
    const { sink } = this.#parts
    const endTerm = journal.termAt(end)!
    let kept = 0
    for (const wait of waits) {
      const { id, number, term } = wait
      if (number > end && term >= endTerm) waits[kept++] = wait
      else sink.answer(id, number <= end && journal.termAt(number) === term ? 'ok' : 'elsewhere')
    }
    while (waits.length > kept) waits.pop()
  }

  // The records

  /**
   * Gives up journal and records. Until the records have been removed, and those of a snapshot are complete, the owner
   * answers as if its journal were empty. Its promise stays.
   */
  giveUp(owner: Owner): void {
    // Rule 31.
    if (owner.damaged) this.markWhole(owner, false)
    this.#begin(owner, noEntry, true)
  }

  /** Call it before the records change. If the process ends then, the next one finds this point. */
  setResume(owner: Owner, resume: ResumePoint | undefined): void {
    if (resume === owner.resume) return
    this.save(owner, { resume })
    this.#parts.storage.commit()
  }

  /** The store has all records after the entry `end` on disk. It may also have something of the next `entries`. */
  complete(owner: Owner, end: EntryId, entries: readonly Entry[] = []): void {
    this.#begin(owner, end, entries.length > 0)
    for (const entry of entries) this.append(owner, entry)
    // The records are of no use before the log has all these entries.
    if (owner.partial) this.save(owner, { partial: false })
    owner.appliedBefore = owner.journal.last
    owner.termLsn = this.#parts.storage.lsn
  }

  /**
   * Nobody has better records than these damaged ones. From now on they are those after a new entry, which only a snapshot
   * brings to the others. Returns false until the store has them on disk: call it again later.
   */
  keepDamaged(owner: Owner, term: number): boolean {
    const { store } = this.#parts
    const { last } = owner.journal
    if (isHealing(store)) return false
    if (owner.storeLsn === 0) {
      owner.soundKeys = undefined
      this.restoreEntries(owner, last)
      owner.storeLsn = store.ticket
      store.sync()
    }
    if (store.durableTicket < owner.storeLsn) return false
    // Its snapshots will replace the records of the others, so it first takes what they can read (rule 41).
    if (repairsInPlace(this.#parts.storage)) {
      this.save(owner, { damagedRanges: allKeys })
      owner.unrepaired = allKeys
    }
    this.complete(owner, { number: last + 1, term })
    return true
  }

  /** Writes the entries after `commit`, up to `end`, to the store. They do not count as applied. */
  restoreEntries({ commit, journal }: Owner, end: number): void {
    // If the process ends now, the store must have nothing of an entry that the journal lacks.
    this.#parts.storage.commit()
    for (let number = commit + 1; number <= Math.min(end, journal.last); number++) this.#restore(journal.entry(number)!)
  }

  /** Applies an entry, unless the records are newer: they may come from later entries, which the journal has lost. */
  #restore({ writes, time }: Entry): void {
    const list = new WriteListBuilder()
    list.addEntry(writes, time, ({ bytes, keyStart, keyEnd }) => this.#readableVersion(bytes, keyStart, keyEnd) < time)
    if (list.count > 0) this.#parts.store.restore(list.take())
  }

  /** 0: there is no record, or it is damaged and no repair will follow. */
  #readableVersion(key: Uint8Array, start: number, end: number): number {
    const { store } = this.#parts
    try {
      return versionOf(store.records.borrow(key, start, end))
    } catch (error) {
      if (storeErrorCode(error) !== 'CASKADE_CORRUPTION' || store.willHeal) throw error
      return 0
    }
  }

  #begin(owner: Owner, end: EntryId, partial: boolean): void {
    this.save(owner, { partial, resume: undefined, damaged: false, commit: end.number, saved: end }, end.number)
    // Before the records change.
    this.#parts.storage.commit()
    owner.journal.reset(end)
    owner.locks = undefined
    owner.outdated = []
    owner.checkpoint = undefined
    owner.soundKeys = undefined
    owner.appliedBefore = 0
    owner.committedBefore = 0
    owner.appliedTime = 0
    // It is not known what the records contain of them.
    for (const { id, wrote } of owner.waits.splice(0)) this.#parts.sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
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
    const { storage } = this.#parts
    storage.rotate()
    this.#marks = [{ place: storage.lsn, written: Number.NEGATIVE_INFINITY }]
    this.#isDropDue = false
    this.#isDropping = true
  }

  /**
   * Call it in each turn. From time to time the store syncs its records. When that is noted in the log, entries from
   * before are only needed by other owners, and the oldest part of the log is given back.
   */
  trimLog(): void {
    const { self, storage, store, config } = this.#parts
    // The owners of a partition get the same writes, and should not all pause for this at the same time.
    const bytesMax = config.checkpointBytes * (1 - (self % 4) / 16)
    if (this.#forgetsBefore !== undefined) this.#forget(this.#forgetsBefore)
    else if (this.#savedLsn > 0) this.#beginToForget()
    else if (this.#saving !== undefined) this.#noteSaved(this.#saving)
    else if (this.#isDropDue || storage.written - this.#marks.at(-1)!.written > bytesMax) {
      if (this.#isDropDue) this.#beginDrop()
      const applied = new Map<Owner, EntryId>()
      for (const owner of this.#owners)
        if (owner !== undefined && !owner.partial)
          applied.set(owner, { number: owner.commit, term: owner.journal.termAt(owner.commit)! })
      this.#saving = { ticket: store.ticket, applied }
      this.#backlog.prepare()
      store.sync()
    }
  }

  #noteSaved({ ticket: lsn, applied }: { readonly ticket: number; readonly applied: Map<Owner, EntryId> }): void {
    const { store, storage } = this.#parts
    if (store.durableTicket < lsn) return
    this.#saving = undefined
    const place = storage.lsn
    for (const owner of this.#owners) {
      if (owner === undefined) continue
      const saved = applied.get(owner)
      if (saved !== undefined && saved.number <= owner.commit && owner.journal.termAt(saved.number) === saved.term)
        owner.saved = saved
      this.save(owner)
      this.#moveUp(owner)
    }
    // What was just written is not counted. Otherwise it could be enough for the next time.
    this.#marks.push({ place, written: storage.written })
    storage.renew()
    this.#savedLsn = storage.lsn
    storage.sync()
  }

  /** While a partition has no majority, its newest entries are not committed. They must not hold back the whole log. */
  #moveUp({ partition, journal, saved, commit }: Owner): void {
    if (this.#isDropDue) return
    const place = journal.placeAfter(saved.number)
    if (place === undefined || place >= this.#marks[0]!.place) return
    for (let number = saved.number + 1; number <= journal.last; number++) {
      const before = { number: number - 1, term: journal.termAt(number - 1)! }
      journal.move(number, this.#parts.storage.append(partition, before, journal.entry(number)!, commit))
    }
  }

  #beginToForget(): void {
    const { storage, config } = this.#parts
    if (storage.syncedLsn < this.#savedLsn) return
    this.#savedLsn = 0
    const kept = this.#marks.findLastIndex(({ written }) => storage.written - written >= config.keptBytes)
    if (kept < 0) return
    this.#marks.splice(0, kept)
    let { place } = this.#marks[0]!
    for (const owner of this.#owners)
      if (owner !== undefined) place = Math.min(place, owner.journal.placeAfter(owner.saved.number) ?? place)
    this.#forgetsBefore = place
    this.#forget(place)
  }

  #forget(place: number): void {
    if (this.#isDropDue) this.#backlog.abandon()
    else if (!this.#backlog.keep(place, this.#isDropping)) return
    this.#forgetsBefore = undefined
    // The store may not have synced an entry that was dropped as unreadable. Until it has, a start must find the damage.
    if (this.#isDropDue) return
    const begin = this.#parts.storage.forget(place)
    for (const owner of this.#owners) owner?.journal.trimBefore(begin)
    this.#isDropping = false
  }
}
