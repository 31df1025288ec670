import { compareBytes, compareSlices } from '../bytes/bytes.js'
import { ownedCopy } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { slotCount, slotOfKey } from '../bytes/key-slot.js'
import type { StoreClock } from '../interface/store.js'
import type { KeyInterval } from '../keys/scan-range.js'
import { RecordView } from '../log/record.js'
import { readRecord } from '../log/segment-record.js'
import { type AsyncReads, notLoaded } from '../store-parts/async-reads.js'
import {
  entryFile,
  entryFingerprint,
  entryOffset,
  fingerprintOf,
  type Keydir,
  type PackedEntries,
} from './keydir/keydir.js'
import type { ReadView } from './read-view.js'

export interface KeydirScanOptions<T extends object> {
  range: KeyInterval
  /** The Redis hash slot that holds all keys of the range, or `undefined` if they may be in any slot. */
  slot: number | undefined
  /** The key after which the scan resumes. */
  after: Uint8Array | undefined
  reverse: boolean
  limit: number
  /** Converts a record to the item that the scan yields. `record` is valid only until the scan advances. */
  mapRecord: (record: RecordView) => T
  /** The time on the store's clock when the scan began. Records that expire at or before this time are skipped. */
  now: number
  clock: Pick<StoreClock, 'hasExpired'>
  reads: AsyncReads
}

/**
 * Multiplier that packs an entry's fingerprint (the upper bits of its key hash) and its index into one sortable number:
 * `fingerprint * sortKeyStride + entryIndex`. It exceeds the number of entries in any hash slot.
 */
const sortKeyStride = 2 ** 30
const noOrder = new Float64Array(0)
/** Maximum number of expired or out-of-range records that one `prepareStep` call skips. */
const skippedPerStep = 1024
/** Number of records of the current hash slot that `loadStep` loads together after a miss. */
const recordsPerLoad = 32
const paused: unique symbol = Symbol('paused')

/**
 * Iterates over a point-in-time view of the store, ordered by Redis hash slot, then by fingerprint (the upper bits of
 * the key hash), then by key. `BitcaskStore` creates one per scan.
 *
 * The relative order of two keys never changes, so a scan can resume after the last key of an earlier scan. It copies
 * the entries of only one slot at a time, and releases its `ReadView` when it ends.
 */
export class KeydirScan<T extends object> implements Iterator<T, undefined> {
  readonly #keydir: Keydir
  readonly #view: ReadView
  readonly #options: KeydirScanOptions<T>
  readonly #record = new RecordView()
  readonly #firstSlot: number
  readonly #lastSlot: number
  #remaining: number
  #slot: number
  #entries: PackedEntries = new Uint32Array(0)
  /** The sort keys of `#entries`, in scan order. */
  #order: Float64Array = new Float64Array(0)
  #next = 0
  /** The key to resume after. It is cleared once the scan enters that key's hash slot. */
  #resumeAfter: Uint8Array | undefined
  #released = false
  /**
   * The scan's next item, or `undefined` at the end of the scan. It holds the marker `paused` while `prepareStep` has
   * not found the next item yet.
   */
  #pending: T | undefined | typeof paused = paused
  #skipsLeft = skippedPerStep
  #passedKey: Uint8Array | undefined
  /** The load that `loadStep` waits for. */
  #loading: Promise<void> | undefined
  /** The records before this index of `#order` have been loaded. */
  #loadedTo = 0

  constructor(keydir: Keydir, view: ReadView, options: KeydirScanOptions<T>) {
    this.#keydir = keydir
    this.#view = view
    this.#options = options
    this.#remaining = options.limit
    const { after, reverse, slot } = options
    this.#firstSlot = slot ?? 0
    this.#lastSlot = slot ?? slotCount - 1
    const step = reverse ? -1 : 1
    const begin = reverse ? this.#lastSlot : this.#firstSlot
    const resumed = after === undefined ? begin : slotOfKey(after, 0, after.length)
    const isWithin = (resumed - begin) * step >= 0
    this.#resumeAfter = isWithin ? after : undefined
    this.#slot = (isWithin ? resumed : begin) - step
  }

  next(): IteratorResult<T, undefined> {
    while (!this.prepareStep());
    const entry = this.#pending
    this.#pending = paused
    if (this.#released || entry === undefined) return this.return()
    this.#remaining--
    return { done: false, value: entry as T }
  }

  /**
   * Skips a bounded number of expired or out-of-range records, and returns true once the next result is ready. See
   * `Scan.prepareStep`.
   */
  prepareStep(): boolean {
    return this.#prepare(false)
  }

  /** Like `prepareStep`, but returns a promise while records are being loaded. See `Scan.loadStep`. */
  loadStep(): boolean | Promise<void> {
    return this.#loading ?? (this.#prepare(true) || (this.#loading ?? false))
  }

  #prepare(loads: boolean): boolean {
    if (this.#released || this.#pending !== paused) return true
    try {
      this.#pending = this.#remaining > 0 ? this.#step(loads) : undefined
      return this.#pending !== paused
    } catch (error) {
      this.return()
      throw error
    }
  }

  passedKey(): Uint8Array | undefined {
    return this.#passedKey
  }

  return(): IteratorResult<T, undefined> {
    if (!this.#released) {
      this.#released = true
      this.#view.release()
    }
    return { done: true, value: undefined }
  }

  #step(loads: boolean): T | undefined | typeof paused {
    for (;;) {
      while (this.#next < this.#order.length) {
        const i = this.#order[this.#next]! % sortKeyStride
        if (!loads || this.#next < this.#loadedTo) this.#load(i)
        else if (this.#options.reads.now(this.#loadEntry, this.#entries, i) === notLoaded) {
          this.#loading = this.#loadAhead()
          return paused
        }
        this.#next++
        if (this.#isVisible()) return this.#options.mapRecord(this.#record)
        if (--this.#skipsLeft > 0) continue
        this.#skipsLeft = skippedPerStep
        this.#passedKey = this.#keyOf(i)
        return paused
      }
      if (!this.#nextSlot()) return undefined
    }
  }

  /** Loads the next records of the slot. Errors are left for the step that reads the record. */
  async #loadAhead(): Promise<void> {
    const entries = this.#entries
    const ahead = this.#order.slice(this.#next, this.#next + recordsPerLoad)
    this.#loadedTo = this.#next + ahead.length
    const load = (sortKey: number) =>
      this.#options.reads.whenLoaded(() => this.#released || this.#loadEntry(entries, sortKey % sortKeyStride))
    await Promise.allSettled(Array.from(ahead, load))
    this.#loading = undefined
  }

  #load(i: number): void {
    this.#loadEntry(this.#entries, i)
  }

  readonly #loadEntry = (entries: PackedEntries, i: number): void => {
    const position = this.#view.load(entryFile(entries, 2 * i), entryOffset(entries, 2 * i))
    readRecord(this.#view, position, this.#record)
  }

  #isVisible(): boolean {
    const { range, now, clock } = this.#options
    const { keyBytes, keyStart, keyEnd, expiresAt } = this.#record
    if (expiresAt !== 0 && clock.hasExpired(expiresAt, now)) return false
    const { lower, upper } = range
    if (lower !== undefined && compareSlices(keyBytes, keyStart, keyEnd, lower, 0, lower.length) < 0) return false
    return upper === undefined || compareSlices(keyBytes, keyStart, keyEnd, upper, 0, upper.length) < 0
  }

  #nextSlot(): boolean {
    const resume = this.#resumeAfter
    this.#resumeAfter = undefined
    const step = this.#options.reverse ? -1 : 1
    const { keydirView } = this.#view
    do {
      this.#slot += step
      if (resume === undefined && this.#firstSlot < this.#lastSlot)
        this.#slot = this.#keydir.nextSlot(this.#slot, step, keydirView)
      if (this.#slot < this.#firstSlot || this.#slot > this.#lastSlot) return false
      this.#entries = this.#keydir.entries(this.#slot, keydirView)
    } while (this.#entries.length === 0 && resume === undefined)
    this.#order = this.#entries.length === 0 ? noOrder : this.#sorted()
    this.#loadedTo = 0
    this.#next = resume === undefined ? 0 : this.#indexAfter(resume)
    return true
  }

  #sorted(): Float64Array {
    const count = this.#entries.length / 2
    const order = new Float64Array(count)
    for (let i = 0; i < count; i++) order[i] = entryFingerprint(this.#entries, 2 * i) * sortKeyStride + i
    order.sort()
    for (let start = 0; start < count;) {
      let end = start + 1
      while (end < count && fingerprintAt(order, end) === fingerprintAt(order, start)) end++
      if (end - start > 1) this.#sortByKey(order.subarray(start, end))
      start = end
    }
    return this.#options.reverse ? order.reverse() : order
  }

  #sortByKey(order: Float64Array): void {
    const keyed = Array.from(order, (sortKey) => ({ sortKey, key: this.#keyOf(sortKey % sortKeyStride) }))
    keyed.sort((a, b) => compareBytes(a.key, b.key))
    for (const [i, { sortKey }] of keyed.entries()) order[i] = sortKey
  }

  #keyOf(i: number): Uint8Array {
    this.#load(i)
    const { keyBytes, keyStart, keyEnd } = this.#record
    return ownedCopy(keyBytes, keyStart, keyEnd)
  }

  /** Returns the index in `#order` of the first entry that follows `after`, which must be a key of the current slot. */
  #indexAfter(after: Uint8Array): number {
    const fingerprint = fingerprintOf(hashKey(after, 0, after.length))
    const sign = this.#options.reverse ? -1 : 1
    let at = 0
    for (; at < this.#order.length; at++) {
      const difference = (fingerprintAt(this.#order, at) - fingerprint) * sign
      if (difference > 0) break
      if (difference === 0 && compareBytes(this.#keyOf(this.#order[at]! % sortKeyStride), after) * sign > 0) break
    }
    return at
  }
}

const fingerprintAt = (order: Float64Array, i: number) => Math.floor(order[i]! / sortKeyStride)

/** Compares two keys in the order of `KeydirScan`. */
export function compareInKeydirOrder(a: Uint8Array, b: Uint8Array): number {
  const slots = slotOfKey(a, 0, a.length) - slotOfKey(b, 0, b.length)
  if (slots !== 0) return slots
  const fingerprints = fingerprintOf(hashKey(a, 0, a.length)) - fingerprintOf(hashKey(b, 0, b.length))
  return fingerprints === 0 ? compareBytes(a, b) : fingerprints
}
