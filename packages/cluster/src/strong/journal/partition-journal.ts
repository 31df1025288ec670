import type { EntrySpan } from './backlog-format.js'
import { type Entry, type EntryId, entryBytes } from './entry.js'
import type { JournalStorage } from './journal-storage.js'
import { OffsetList } from './offset-list.js'
import { column, PartitionTable } from './partition-table.js'

/** Consecutive entries, and where the journal has them. */
export interface JournalSpan extends EntrySpan {
  readonly offsets: Float64Array
  readonly storage: Pick<JournalStorage, 'read'>
}

/**
 * In-memory index of one partition's Raft-style log. It maps entry indexes, which start at 1, to terms and to offsets
 * in the node's shared `JournalStorage`, and caches recent entries.
 *
 * The entries from `base + 1` through `last` are readable. Those up to `base` have been trimmed, and their writes are
 * in the store. This class writes nothing to disk: its callers, mainly `ReplicaData`, log each entry first.
 */
export class PartitionJournal {
  /** Stores the last index and the offsets of the entries after `base`. */
  #table = new PartitionTable()
  #partition = 0
  #line = this.#table.add(0)
  #base = 0
  #lastTerm = 0
  /** Index of the first entry whose term is `#lastTerm`, or `base` if that term began at or before `base`. */
  #lastTermFrom = 0
  #baseTerm = 0
  readonly #storage: Pick<JournalStorage, 'read'>
  /** The first entry of each term after `base`, in ascending order. */
  #terms: EntryId[] = []
  /**
   * Cache of the unapplied entries up to index `#recentEnd`, which saves log reads. Entries on the replication fast
   * path (`BlockSender`, `BlockReceiver`) are not cached.
   */
  readonly #recent: Entry[] = []
  #recentEnd = 0
  /** Index of the entry whose read last failed, or 0. `Healing` resets it when it handles the failure. */
  unreadable = 0
  /** An upper bound on the times of the entries up to `base`, or `Infinity` if none is known. */
  baseTimeMax: number = Number.POSITIVE_INFINITY

  constructor(storage: Pick<JournalStorage, 'read'>) {
    this.#storage = storage
  }

  get base(): number {
    return this.#base
  }

  /**
   * Moves this journal's data from its private table into the node's shared table. Returns the offset of the
   * partition's row in `table.numbers`.
   */
  moveTo(table: PartitionTable, partition: number): number {
    const { last } = this
    const offsets = this.#offsets
    this.#table = table
    this.#partition = partition
    this.#line = table.add(partition)
    this.#last = last
    table.setOffsets(partition, offsets)
    return this.#line
  }

  get last(): number {
    return Math.trunc(this.#table.numbers[this.#line + column.last]!)
  }

  set #last(number: number) {
    this.#table.numbers[this.#line + column.last] = number
  }

  get #offsets(): OffsetList {
    return this.#table.offsetsOf(this.#partition)
  }

  get lastTerm(): number {
    return this.#lastTerm
  }

  /** Returns the entry at an index, or `undefined` if the journal does not have it. */
  entry(number: number): Entry | undefined {
    const recent = number - this.#recentEnd + this.#recent.length - 1
    if (recent >= 0 && number <= this.#recentEnd) return this.#recent[recent]
    const offset = this.#offsets.at(number - this.#base - 1)
    if (offset === undefined) return undefined
    try {
      return this.#storage.read(offset)
    } catch (error) {
      this.unreadable = number
      throw error
    }
  }

  /** Returns the term at an index, or `undefined` if the index is before `base` or after `last`. */
  termAt(number: number): number | undefined {
    if (number < this.#base || number > this.last) return undefined
    if (number >= this.#lastTermFrom) return this.#lastTerm
    for (let i = this.#terms.length - 1; i >= 0; i--) {
      const begin = this.#terms[i]!
      if (begin.number <= number) return begin.term
    }
    return this.#baseTerm
  }

  /** Returns the entry's log offset. */
  offsetOf(number: number): number {
    return this.#offsets.at(number - this.#base - 1)!
  }

  /** Returns the lowest log offset of the entries after `number`, or `undefined` if there are none. */
  offsetAfter(number: number): number | undefined {
    const offsets = this.#offsets
    let first: number | undefined
    for (let i = Math.max(number - this.#base, 0); i < offsets.length; i++)
      if (first === undefined || offsets.at(i)! < first) first = offsets.at(i)!
    return first
  }

  /** Updates the offset of an entry that has been rewritten to the log. */
  relocate(number: number, offset: number): void {
    this.#offsets.set(number - this.#base - 1, offset)
  }

  /**
   * Returns about `bytesMax` of the entries after `number`, up to index `end`. If `bytesMax` is positive, the first
   * entry is included whatever its size.
   */
  entriesAfter(number: number, bytesMax: number, end = this.last): Entry[] {
    // Use an array literal for a single entry, because V8 would grow an empty array to 17 slots on the first push.
    if (number + 1 === this.last && bytesMax > 0) return [this.entry(number + 1)!]
    const entries: Entry[] = []
    for (let next = number + 1, bytes = 0; next <= end && bytes < bytesMax; next++) {
      const entry = this.entry(next)!
      entries.push(entry)
      bytes += entryBytes(entry)
    }
    return entries
  }

  /** Locates the entries after `number` up to index `end`, without reading them. */
  spanAfter(partition: number, number: number, end: number): JournalSpan {
    return {
      partition,
      before: { number, term: this.termAt(number)! },
      terms: this.#terms.filter((begin) => begin.number > number && begin.number <= end),
      offsets: this.#offsets.slice(number - this.#base, end - this.#base),
      storage: this.#storage,
    }
  }

  append(entry: Entry, offset: number): void {
    if (this.#recentEnd !== this.last && this.#recent.length > 0) this.#recent.length = 0
    this.appendOffset(entry.term, offset)
    this.#recent.push(entry)
    this.#recentEnd = this.last
  }

  /** Caches the journal's last entries. All entries before them must have been applied. */
  cacheEntries(entries: readonly Entry[]): void {
    this.evictApplied(this.#recentEnd)
    for (const entry of entries) this.#recent.push(entry)
    this.#recentEnd = this.last
  }

  /** Evicts the entries up to `number` from the cache. They are applied, and will rarely be read again. */
  evictApplied(number: number): void {
    const left = Math.max(this.#recentEnd - number, 0)
    const recent = this.#recent
    const gone = recent.length - left
    for (let i = 0; gone > 0 && i < left; i++) recent[i] = recent[i + gone]!
    // Popping keeps the array's capacity for the next entries, unlike a new array or assigning `length`.
    while (recent.length > left) recent.pop()
  }

  /** Appends an entry by its term and log offset, without caching it. */
  appendOffset(term: number, offset: number): void {
    this.#table.addOffset(this.#partition, offset)
    this.#last = this.last + 1
    if (term === this.#lastTerm) return
    this.#terms.push({ number: this.last, term })
    this.#findLastTerm()
  }

  #findLastTerm(): void {
    const begin = this.#terms.at(-1)
    this.#lastTerm = begin?.term ?? this.#baseTerm
    this.#lastTermFrom = begin?.number ?? this.#base
  }

  /** Removes the entries after `number`. */
  truncateAfter(number: number): void {
    if (number >= this.last) return
    for (; this.#recentEnd > number && this.#recent.length > 0; this.#recentEnd--) this.#recent.pop()
    this.#offsets.length = number - this.#base
    while (this.#terms.length > 0 && this.#terms.at(-1)!.number > number) this.#terms.pop()
    this.#last = number
    this.#findLastTerm()
  }

  /** Trims the leading entries whose log offsets are below `offset`. `timeMax` bounds their times, unless it is 0. */
  trimBefore(offset: number, timeMax = 0): void {
    const number = this.lastBefore(offset)
    if (number === this.#base) return
    this.trimUpTo(number)
    if (timeMax > 0) this.baseTimeMax = timeMax
  }

  /** Returns the index of the last entry that `trimBefore` would remove, or `base` if there is none. */
  lastBefore(offset: number): number {
    const offsets = this.#offsets
    let count = 0
    while (count < offsets.length && offsets.at(count)! < offset) count++
    return this.#base + count
  }

  trimUpTo(number: number): void {
    if (number <= this.#base) return
    this.#baseTerm = this.termAt(number)!
    this.#offsets.dropFirst(number - this.#base)
    this.#base = number
    this.baseTimeMax = Number.POSITIVE_INFINITY
    this.#terms = this.#terms.filter((begin) => begin.number > number)
  }

  /** Empties the journal and restarts it after entry `base`, whose writes the store has. */
  reset(base: EntryId): void {
    this.#base = base.number
    this.#baseTerm = base.term
    this.baseTimeMax = Number.POSITIVE_INFINITY
    this.#last = base.number
    this.#table.setOffsets(this.#partition, new OffsetList())
    this.#terms = []
    this.#recent.length = 0
    this.#findLastTerm()
  }
}
