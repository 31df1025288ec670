import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Collection } from './collection.js'
import { allocatePooled, entryBytes, entryParts, readEntry, writeLengths } from './collection-format.js'
import { Scratch } from './scratch.js'
import type { Tree, TreeEntry } from './tree.js'

/* The entries of a stream, which are stored in its first tree. See docs/internals/engine/collections.md#streams. */

/**
 * A stream entry's id as a 128-bit integer: milliseconds in the upper 64 bits, and a sequence number in the lower 64.
 */
export type StreamId = bigint

/** Highest sequence number in a `StreamId`. */
export const sequenceMax: bigint = 2n ** 64n - 1n
export const streamIdMax: StreamId = 2n ** 128n - 1n
export const streamIdText = (id: StreamId): string => `${id >> 64n}-${id & sequenceMax}`

const idBytes = 16
/** Offset of `deletedId` in a stream's attributes, which hold `lastId`, `deletedId` and `added` in that order. */
const deletedIdAt = idBytes
const addedAt = 2 * idBytes
const attributesLength = addedAt + 8

const entryScratch = new Scratch()

/** Scratch view for converting ids. The `bigint` methods of `Buffer` take several times as long. */
const idView = new DataView(new ArrayBuffer(idBytes))
const idScratch = new Uint8Array(idView.buffer)

function writeStreamId(bytes: Uint8Array, at: number, id: StreamId): void {
  idView.setBigUint64(0, id >> 64n)
  idView.setBigUint64(8, id)
  copyBytes(idScratch, 0, idBytes, bytes, at)
}

export function encodeStreamId(id: StreamId): Buffer {
  const bytes = allocatePooled(idBytes)
  writeStreamId(bytes, 0, id)
  return bytes
}

export function decodeStreamId(bytes: Uint8Array, at = 0): StreamId {
  copyBytes(bytes, at, at + idBytes, idScratch, 0)
  return (idView.getBigUint64(0) << 64n) | idView.getBigUint64(8)
}

/** Encodes numbers as consecutive little-endian doubles. */
export function encodeNumbers(...numbers: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(8 * numbers.length)
  for (const [i, number] of numbers.entries()) bytes.writeDoubleLE(number, 8 * i)
  return bytes
}

export interface StreamEntry {
  readonly id: StreamId
  /** Field names and values, alternating. */
  readonly fields: Buffer[]
}

function entryOf({ key, value }: TreeEntry): StreamEntry {
  const fields: Buffer[] = []
  for (let at = 0; at < value.length;) {
    at = readEntry(value, at)
    fields.push(value.subarray(entryParts.keyStart, entryParts.keyEnd), value.subarray(entryParts.keyEnd, at))
  }
  return { id: decodeStreamId(key), fields }
}

/**
 * The entries of a Redis stream, ordered by id in the collection's first tree. The stream's counters are kept in the
 * collection's attributes. After a change, call `store` and then save the collection.
 */
export class Stream {
  readonly collection: Collection
  readonly #tree: Tree

  constructor(collection: Collection) {
    this.collection = collection
    this.#tree = collection.trees[0]!
  }

  /** Highest id that the stream has ever held. It is encoded at the start of the collection's attributes. */
  get lastId(): StreamId {
    return decodeStreamId(this.collection.attributeBytes)
  }

  set lastId(id: StreamId) {
    writeStreamId(this.collection.attributeBytes, 0, id)
  }

  /** Highest id that `delete` has removed, or 0 if there is none. */
  get deletedId(): StreamId {
    return decodeStreamId(this.collection.attributeBytes, deletedIdAt)
  }

  set deletedId(id: StreamId) {
    writeStreamId(this.collection.attributeBytes, deletedIdAt, id)
  }

  /** Number of entries ever added to the stream, including those since removed. */
  get added(): number {
    copyBytes(this.collection.attributeBytes, addedAt, attributesLength, idScratch, 0)
    return idView.getFloat64(0, true)
  }

  set added(count: number) {
    idView.setFloat64(0, count, true)
    copyBytes(idScratch, 0, 8, this.collection.attributeBytes, addedAt)
  }

  store(): void {
    this.collection.attributesLength = attributesLength
  }

  get size(): number {
    return this.#tree.count
  }

  /** Returns the id of the first entry, or of the last with `isLast`. Returns 0 if the stream is empty. */
  idAtEnd(isLast: boolean): StreamId {
    return this.size === 0 ? 0n : decodeStreamId(this.#tree.at(isLast ? this.size - 1 : 0).key)
  }

  /** Appends an entry. `id` must be greater than `lastId`. `fields` alternates names and values. */
  add(id: StreamId, fields: readonly Uint8Array[]): void {
    const bounds = new Int32Array(2 * fields.length + 1)
    for (const [i, { length }] of fields.entries()) bounds.fill(bounds[2 * i]! + length, 2 * i + 1, 2 * i + 3)
    this.addFrom(encodeStreamId(id), Buffer.concat(fields), bounds, 0, fields.length)
  }

  /**
   * Like `add`, but takes an encoded id, and the fields as slices of `source`. Slice `i` is
   * `source[bounds[2 * i], bounds[2 * i + 1])`, and the entry consists of the slices `[first, end)`.
   */
  addFrom(id: Uint8Array, source: Uint8Array, bounds: Int32Array, first: number, end: number): void {
    let length = idBytes
    for (let i = 2 * first; i < 2 * end; i += 4)
      length += entryBytes(bounds[i + 1]! - bounds[i]!, bounds[i + 3]! - bounds[i + 2]!)
    const bytes = entryScratch.withCapacity(length)
    for (let i = 2 * first, at = copyBytes(id, 0, idBytes, bytes, 0); i < 2 * end; i += 4) {
      at = writeLengths(bytes, at, bounds[i + 1]! - bounds[i]!, bounds[i + 3]! - bounds[i + 2]!)
      at = entryScratch.copy(source, bounds[i]!, bounds[i + 1]!, at)
      at = entryScratch.copy(source, bounds[i + 2]!, bounds[i + 3]!, at)
    }
    this.#tree.append(entryScratch, 0, idBytes, length)
    copyBytes(id, 0, idBytes, this.collection.attributeBytes, 0)
    this.added++
  }

  get(id: StreamId): StreamEntry | undefined {
    const key = encodeStreamId(id)
    const value = this.#tree.get(key)
    return value && entryOf({ key, value })
  }

  /** Deletes an entry. Returns whether it existed. */
  delete(id: StreamId): boolean {
    const isFound = this.#tree.delete(encodeStreamId(id))
    if (isFound && id > this.deletedId) this.deletedId = id
    return isFound
  }

  /** Returns the number of entries whose id is lower than `id`. */
  rankOf(id: StreamId): number {
    return id > streamIdMax ? this.size : this.#tree.rankOf(encodeStreamId(id))
  }

  /**
   * Removes up to `count` of the oldest entries, and returns the number removed. With `byLeaves`, it removes only
   * entire leaf pages, for approximate trimming.
   */
  trim(count: number, byLeaves: boolean): number {
    const removed = count >= this.size ? this.size : byLeaves ? this.#tree.leafStart(count) : count
    this.#tree.deleteAt(0, removed)
    return removed
  }

  /**
   * Returns up to `limit` entries with ids from `first` to `last` inclusive. With `isReverse`, it starts at the highest
   * id.
   */
  range(
    first: StreamId,
    last: StreamId,
    limit: number,
    isReverse = false,
  ): { count: number; entries: Iterable<StreamEntry> } {
    const { rank, count } = this.ranks(first, last, limit, isReverse)
    if (count === 0) return { count, entries: [] }
    return {
      count,
      entries: firstEntries(isReverse ? this.#tree.beforeRank(rank + count) : this.#tree.fromRank(rank), count),
    }
  }

  /** Returns the number of entries that `range` would return, and the lowest rank (zero-based position) among them. */
  ranks(first: StreamId, last: StreamId, limit: number, isReverse = false): { rank: number; count: number } {
    const to = this.rankOf(last + 1n)
    const from = first === 0n ? 0 : this.rankOf(first)
    const count = Math.max(0, Math.min(limit, to - from))
    return { rank: isReverse ? to - count : from, count }
  }

  /** Returns whether `delete` has left a gap in the stream at or after this id. */
  hasGapFrom(id: StreamId): boolean {
    return this.size > 0 && this.deletedId !== 0n && id <= this.deletedId && this.idAtEnd(false) <= this.deletedId
  }

  /**
   * Returns how many entries had ever been added to the stream up to and including this id, using only the stream's
   * counters. Returns `undefined` if they do not suffice. That is the case for an id after the first entry (other than
   * `lastId` itself), and for an id that precedes an entry deleted from the middle of the stream.
   */
  addedUpTo(id: StreamId): number | undefined {
    if (this.added === 0) return 0
    if (id === this.lastId || (this.size === 0 && id < this.lastId)) return this.added
    const first = this.idAtEnd(false)
    if (id > this.lastId || id > first || (this.deletedId !== 0n && this.deletedId >= first)) return undefined
    return this.added - this.size + Number(id === first)
  }
}

function* firstEntries(entries: Iterator<TreeEntry, undefined>, count: number): Generator<StreamEntry, undefined> {
  for (let i = 0; i < count; i++) yield entryOf(entries.next().value!)
}
