import { hiddenSpace, hiddenSpaceOf } from '@caskade/engine'
import type { Entry } from './entry.js'
import type { Replica } from './replica.js'
import { type IndexedWrite, WriteIndex } from './write-index.js'
import { WriteCursor } from './write-list.js'

/** A key's latest write in an uncommitted entry. */
export interface PendingWrite extends IndexedWrite<PendingWrite> {
  readonly number: number
  readonly version: number
  /** The offset of this key's write in the entry's write list. */
  readonly at: number
}

export const keyText = (source: Uint8Array, start: number, end: number): string =>
  source instanceof Buffer
    ? source.toString('latin1', start, end)
    : Buffer.from(source.buffer, source.byteOffset + start, end - start).toString('latin1')

export type PendingFinder = Pick<PendingWrites, 'find'>

const cursor = new WriteCursor()

const isPage = (source: Uint8Array, start: number, end: number): boolean =>
  hiddenSpaceOf(source, start, end) === hiddenSpace.page

/**
 * Index of a leader's uncommitted writes by key. Most entries commit before any command reads their keys, so entries
 * are indexed lazily, when `PendingKeys` cannot rule out a match.
 */
export class PendingWrites {
  readonly #byKey = new WriteIndex<PendingWrite>()
  /** Index of the last entry whose writes have been added to `#byKey`, apart from writes to collection B-tree pages. */
  #keysIndexedUpTo = 0
  /**
   * Index of the last entry whose writes to collection B-tree pages have been added. Pages are indexed separately,
   * because most commands find them in the page cache.
   */
  #pagesIndexedUpTo = 0

  /** Number of keys in the index. */
  get size(): number {
    return this.#byKey.size
  }

  find({ journal, commit }: Replica, source: Uint8Array, start: number, end: number): PendingWrite | undefined {
    if (journal.last === commit) return undefined
    const wantsPage = isPage(source, start, end)
    for (
      let number = Math.max(wantsPage ? this.#pagesIndexedUpTo : this.#keysIndexedUpTo, commit) + 1;
      number <= journal.last;
      number++
    ) {
      const { writes, time: version } = journal.entry(number)!
      cursor.begin(writes)
      for (let at = 0; cursor.next(); at = cursor.valueEnd) {
        const { keyStart, keyEnd } = cursor
        if (isPage(writes, keyStart, keyEnd) === wantsPage)
          this.#byKey.set({ number, version, writes, at, keyStart, keyEnd, next: undefined })
      }
    }
    if (wantsPage) this.#pagesIndexedUpTo = journal.last
    else this.#keysIndexedUpTo = journal.last
    return this.#byKey.find(source, start, end)
  }

  /** Removes the writes of an entry that has been committed and applied. */
  remove(number: number, entry: Entry): void {
    if (number > this.#keysIndexedUpTo && number > this.#pagesIndexedUpTo) return
    for (cursor.beginEntry(entry); cursor.next();) {
      if (number > this.#pagesIndexedUpTo && isPage(cursor.bytes, cursor.keyStart, cursor.keyEnd)) continue
      const write = this.#byKey.find(cursor.bytes, cursor.keyStart, cursor.keyEnd)
      if (write?.number === number) this.#byKey.delete(write)
    }
  }
}
