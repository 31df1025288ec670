import { type Entry, type EntryId, entryBytes } from './entry.js'
import type { JournalStorage } from './journal-storage.js'
import { OffsetList } from './offset-list.js'
import { column, PartitionTable } from './partition-table.js'

/**
 * Which entries of one partition an owner has, numbered from 1, and where they are in its log. Entries up to `base` can
 * no longer be read; the store has them.
 */
export class PartitionJournal {
  /** Has the number of the last entry, and the places of the entries after `base`. */
  #table = new PartitionTable()
  #partition = 0
  #line = this.#table.add(0)
  #base = 0
  #lastTerm = 0
  /** The entries from this one on have the last term. */
  #lastTermFrom = 0
  #baseTerm = 0
  readonly #storage: Pick<JournalStorage, 'read'>
  /** Where another term begins, ascending. */
  #terms: EntryId[] = []
  /** The entries up to `#recentEnd`, until they are applied: no need to read them. Not those that came in blocks, or are packed. */
  readonly #recent: Entry[] = []
  #recentEnd = 0
  /** The entry whose read has thrown last. 0: none. Whoever deals with it sets it back. */
  unreadable = 0

  constructor(storage: Pick<JournalStorage, 'read'>) {
    this.#storage = storage
  }

  get base(): number {
    return this.#base
  }

  /** From now on the journal is that of this partition in the table of its node. Returns where its line begins. */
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

  /** `undefined`: there is no such entry here. */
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

  /** `undefined`: not known. */
  termAt(number: number): number | undefined {
    if (number < this.#base || number > this.last) return undefined
    if (number >= this.#lastTermFrom) return this.#lastTerm
    for (let i = this.#terms.length - 1; i >= 0; i--) {
      const begin = this.#terms[i]!
      if (begin.number <= number) return begin.term
    }
    return this.#baseTerm
  }

  /** Where the entry is in the log. */
  offsetOf(number: number): number {
    return this.#offsets.at(number - this.#base - 1)!
  }

  /** The first place in the log that is needed to read the entries after `number`. `undefined`: there are none. */
  offsetAfter(number: number): number | undefined {
    const offsets = this.#offsets
    let first: number | undefined
    for (let i = Math.max(number - this.#base, 0); i < offsets.length; i++)
      if (first === undefined || offsets.at(i)! < first) first = offsets.at(i)!
    return first
  }

  /** The entry has been written to the log once more. */
  relocate(number: number, offset: number): void {
    this.#offsets.set(number - this.#base - 1, offset)
  }

  /** Entries that follow `number`, up to `end`: at least one, if there is any, and about `bytesMax`. */
  entriesAfter(number: number, bytesMax: number, end = this.last): Entry[] {
    // An empty array would get room for 17 with its first entry.
    if (number + 1 === this.last && bytesMax > 0) return [this.entry(number + 1)!]
    const entries: Entry[] = []
    for (let next = number + 1, bytes = 0; next <= end && bytes < bytesMax; next++) {
      const entry = this.entry(next)!
      entries.push(entry)
      bytes += entryBytes(entry)
    }
    return entries
  }

  append(entry: Entry, offset: number): void {
    if (this.#recentEnd !== this.last && this.#recent.length > 0) this.#recent.length = 0
    this.appendOffset(entry.term, offset)
    this.#recent.push(entry)
    this.#recentEnd = this.last
  }

  /** These are the last entries, and all before them are applied. */
  cacheEntries(entries: readonly Entry[]): void {
    this.evictApplied(this.#recentEnd)
    for (const entry of entries) this.#recent.push(entry)
    this.#recentEnd = this.last
  }

  /** The entries up to `number` are applied, and will hardly be needed. */
  evictApplied(number: number): void {
    const left = Math.max(this.#recentEnd - number, 0)
    const recent = this.#recent
    const gone = recent.length - left
    for (let i = 0; gone > 0 && i < left; i++) recent[i] = recent[i + gone]!
    // Unlike a new array, or a new length, this keeps the memory for the next entries.
    while (recent.length > left) recent.pop()
  }

  /** As `append`, without keeping the entry in memory. */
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

  /** Forgets entries whose places in the log are before `offset`. */
  trimBefore(offset: number): void {
    this.trimUpTo(this.lastBefore(offset))
  }

  /** The last entry that `trimBefore` would forget, or the base. */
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
    this.#terms = this.#terms.filter((begin) => begin.number > number)
  }

  /** Begins again after an entry that the store has. */
  reset(base: EntryId): void {
    this.#base = base.number
    this.#baseTerm = base.term
    this.#last = base.number
    this.#table.setOffsets(this.#partition, new OffsetList())
    this.#terms = []
    this.#recent.length = 0
    this.#findLastTerm()
  }
}
