import {
  type BorrowedRecord,
  collectionTypeOf,
  decodeHead,
  hiddenSpace,
  inSpace,
  isRedoKey,
  pageKey,
  pageNumberOf,
  redoKey,
} from '@caskade/engine'
import { pagesPrefix } from '@caskade/engine/internal'
import { keyText } from '../journal/pending-writes.js'
import { WriteCursor } from '../journal/write-list.js'
import type { RecordRequest, RecordResponse } from './large-run.js'

/**
 * Read-ahead for the B-tree pages of a collection: the first fetch includes `nearPagesMin` pages with nearby numbers,
 * and each later fetch twice as many, up to `nearPagesMax`.
 */
const nearPagesMin = 16
const nearPagesMax = 1024

export const nameOf = (key: Uint8Array): string => keyText(key, 0, key.length)

/**
 * Returns a string that identifies a collection, given the key of one of its B-tree pages or of its owner record, which
 * points back to the collection's key.
 */
export const collectionOfPage = (key: Uint8Array): string => nameOf(inSpace(key, hiddenSpace.page))

/**
 * Returns a string that identifies a collection, given its root (head) record. Returns `undefined` if the record has no
 * B-tree pages.
 */
export function collectionOfHead(key: Uint8Array, record: BorrowedRecord): string | undefined {
  if (collectionTypeOf(record.tag) === undefined) return undefined
  const { id } = decodeHead(record.bytes, record.valueStart, record.valueEnd)
  return id && nameOf(pagesPrefix(key, id))
}

interface FetchedRecord extends BorrowedRecord {
  isUsed: boolean
}

const recordAt = ({ bytes, valueStart, valueEnd, expiresAt, tag, stamp }: WriteCursor): FetchedRecord => ({
  bytes,
  valueStart,
  valueEnd,
  sequence: 0,
  expiresAt,
  tag,
  stamp,
  isUsed: false,
})

/**
 * Caches the stored records that a command in a worker thread has fetched from the leaders. The records are locked, so
 * they stay valid each time the command is re-executed.
 */
export class FetchedRecords {
  /** Total value size of the records that the command has read. */
  usedBytes = 0
  /** Number of keys fetched, not counting the B-tree pages of collections. */
  keyCount = 0
  #bytes = 0
  readonly #fetch: (request: RecordRequest) => RecordResponse
  readonly #aheadBytesMax: number
  readonly #records = new Map<string, FetchedRecord | undefined>()
  /** Per collection, the number of B-tree pages to read ahead in the next fetch. */
  readonly #nearPages = new Map<string, number>()

  /** `aheadBytesMax` limits the size of B-tree pages that have been read ahead, and that the command may never use. */
  constructor(fetch: (request: RecordRequest) => RecordResponse, aheadBytesMax: number) {
    this.#fetch = fetch
    this.#aheadBytesMax = aheadBytesMax
  }

  has(name: string): boolean {
    return this.#records.has(name)
  }

  /** Whether the collection was fetched from the store, as opposed to created by the command. */
  isStored(collection: string): boolean {
    return this.#nearPages.has(collection)
  }

  get(name: string): BorrowedRecord | undefined {
    const record = this.#records.get(name)
    if (record?.isUsed === false) {
      record.isUsed = true
      this.usedBytes += record.valueEnd - record.valueStart
    }
    return record
  }

  fetchKeys(keys: readonly Uint8Array[]): void {
    this.#add({ kind: 'keys', keys })
    this.keyCount += keys.length
    for (const key of keys) {
      const record = this.#records.get(nameOf(key))
      const collection = record && collectionOfHead(key, record)
      if (collection !== undefined) this.#nearPages.set(collection, nearPagesMin)
    }
  }

  /** Reads a key's current record without locking the key. The result is not cached. */
  guess(key: Uint8Array): BorrowedRecord | undefined {
    const cursor = new WriteCursor().begin(this.#fetch({ kind: 'guess', keys: [key] }).lists[0]!)
    return cursor.next() ? recordAt(cursor) : undefined
  }

  fetchPage(key: Uint8Array): void {
    const collection = collectionOfPage(key)
    const near = this.#nearPages.get(collection)
    if (near === undefined) return
    this.#nearPages.set(collection, Math.min(2 * near, nearPagesMax))
    const count = this.#bytes - this.usedBytes < this.#aheadBytesMax ? near : 1
    const [prefix, pageNumber] = [inSpace(key, hiddenSpace.page), pageNumberOf(key)]
    const first = pageNumber - (pageNumber % count)
    const keyOf = isRedoKey(key) ? redoKey : pageKey
    const keys = Array.from({ length: count }, (_, i) => keyOf(prefix, first + ((pageNumber + i) % count)))
    this.#add({ kind: 'pages', keys: keys.filter((each) => !this.has(nameOf(each))) })
  }

  #add(request: RecordRequest): void {
    const { count, lists } = this.#fetch(request)
    for (const key of request.keys.slice(0, count)) this.#records.set(nameOf(key), undefined)
    for (const list of lists)
      for (const cursor = new WriteCursor().begin(list); cursor.next();) {
        const { bytes, keyStart, keyEnd, valueStart, valueEnd } = cursor
        this.#records.set(keyText(bytes, keyStart, keyEnd), recordAt(cursor))
        this.#bytes += valueEnd - valueStart
      }
  }
}
