import { copyBytes } from '../../bytes/copy-bytes.js'
import type { Collection } from './collection.js'
import { allocatePooled, entryBytes, entryParts, readEntry, writeLengths } from './collection-format.js'
import { Scratch } from './scratch.js'
import type { Tree, TreeEntry } from './tree.js'

/* docs/engine/collections.md#streams */

/** Milliseconds in the upper 64 bits, and a sequence number in the lower ones. */
export type StreamId = bigint

export const sequenceMax: bigint = 2n ** 64n - 1n
export const streamIdMax: StreamId = 2n ** 128n - 1n
export const streamIdText = (id: StreamId): string => `${id >> 64n}-${id & sequenceMax}`

const idBytes = 16
/** In the attributes, which begin with the last id. */
const deletedIdAt = idBytes
const addedAt = 2 * idBytes
const attributesLength = addedAt + 8

const entryScratch = new Scratch()

/** The methods of `Buffer` for such numbers take several times as long. */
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

export function encodeNumbers(...numbers: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(8 * numbers.length)
  for (const [i, number] of numbers.entries()) bytes.writeDoubleLE(number, 8 * i)
  return bytes
}

export interface StreamEntry {
  readonly id: StreamId
  /** Names and values in turn. */
  readonly fields: Buffer[]
}

function entryOf({ key, value }: TreeEntry): StreamEntry {
  const fields: Buffer[] = []
  for (let at = 0; at < value.length; ) {
    at = readEntry(value, at)
    fields.push(value.subarray(entryParts.keyStart, entryParts.keyEnd), value.subarray(entryParts.keyEnd, at))
  }
  return { id: decodeStreamId(key), fields }
}

/** The entries of a stream. Call `store` after a change, and then save the collection. */
export class Stream {
  readonly collection: Collection
  readonly #tree: Tree

  constructor(collection: Collection) {
    this.collection = collection
    this.#tree = collection.trees[0]!
  }

  /** The highest id that it has ever had. Its bytes are the first of the attributes. */
  get lastId(): StreamId {
    return decodeStreamId(this.collection.attributeBytes)
  }

  set lastId(id: StreamId) {
    writeStreamId(this.collection.attributeBytes, 0, id)
  }

  /** The highest one that `delete` has removed. */
  get deletedId(): StreamId {
    return decodeStreamId(this.collection.attributeBytes, deletedIdAt)
  }

  set deletedId(id: StreamId) {
    writeStreamId(this.collection.attributeBytes, deletedIdAt, id)
  }

  /** How many entries it has ever had. */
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

  /** Of the first entry, or of the last one. 0: it is empty. */
  idAtEnd(isLast: boolean): StreamId {
    return this.size === 0 ? 0n : decodeStreamId(this.#tree.at(isLast ? this.size - 1 : 0).key)
  }

  /** The id must be above `lastId`. */
  add(id: StreamId, fields: readonly Uint8Array[]): void {
    const bounds = new Int32Array(2 * fields.length + 1)
    for (const [i, { length }] of fields.entries()) bounds.fill(bounds[2 * i]! + length, 2 * i + 1, 2 * i + 3)
    this.addFrom(encodeStreamId(id), Buffer.concat(fields), bounds, 0, fields.length)
  }

  /** The same with an encoded id, and the fields from `first` to before `end`. Field `i` is `source[bounds[2 * i], bounds[2 * i + 1])`. */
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

  /** Returns whether it was there. */
  delete(id: StreamId): boolean {
    const isFound = this.#tree.delete(encodeStreamId(id))
    if (isFound && id > this.deletedId) this.deletedId = id
    return isFound
  }

  /** How many entries have a lower id. */
  rankOf(id: StreamId): number {
    return id > streamIdMax ? this.size : this.#tree.rankOf(encodeStreamId(id))
  }

  /** Removes so many of the oldest entries. `byLeaves`: only those that fill leaves. Returns how many. */
  trim(count: number, byLeaves: boolean): number {
    const removed = count >= this.size ? this.size : byLeaves ? this.#tree.leafStart(count) : count
    this.#tree.deleteAt(0, removed)
    return removed
  }

  /** Up to `limit` entries from `first` to `last`. `isReverse`: the highest first. */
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

  /** How many entries `range` has, and the lowest of their ranks. */
  ranks(first: StreamId, last: StreamId, limit: number, isReverse = false): { rank: number; count: number } {
    const to = this.rankOf(last + 1n)
    const from = first === 0n ? 0 : this.rankOf(first)
    const count = Math.max(0, Math.min(limit, to - from))
    return { rank: isReverse ? to - count : from, count }
  }

  /** Whether `delete` has left a gap at this id or after it. */
  hasGapFrom(id: StreamId): boolean {
    return this.size > 0 && this.deletedId !== 0n && id <= this.deletedId && this.idAtEnd(false) <= this.deletedId
  }

  /** How many entries were added up to this id. `undefined`: deletions hide it, or it lies in the future. */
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
