import { viewOf } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import { kindPut, type RecordFields } from '../../log/record.js'

/* A row has these fields, followed by its key and its value. */
const keyLengthAt = 0
const valueLengthAt = 2
const tagAt = 4
const sequenceAt = 8
const expiresAtAt = 16
const stampAt = 24
const rowHeaderBytes = 32

/** Maximum size of a cached record's key and value together. */
export const rowBytesMax = 1024
/** Offset of the first row. 0 means "no row". */
const rowsStart = 64
/** The hash table has one set of two slots, 16 bytes in all, for this many bytes of rows. */
const bytesPerSet = 128
/** The cache rests if fewer than one in this many probes of a window hit. */
const probesPerHitMax = 6
/** Length of a rest, in windows. */
const restWindows = 4

/** Memory that a cache with `rowsBytes` for its rows takes. */
export const rowCacheBytes = (rowsBytes: number): number => rowsBytes + (16 * rowsBytes) / bytesPerSet

/**
 * A cache of decompressed table records, for the batched lookups of clients. See
 * docs/internals/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * It lies below the memtables, so no write touches it: a newer record hides the row, and the owner calls `clear`
 * whenever the tables change. A key is admitted at its second read. Rows are appended to one buffer, and a full cache starts
 * again, so a hit writes nothing.
 */
export class RowCache {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** Two slots for each set. A slot is a key's hash and its row's offset, which is 0 if the key was read only once. */
  readonly slots: Int32Array
  readonly #rowsBytes: number
  readonly #setMask: number
  /** A window has as many probes as the cache has sets, which is enough to fill it. */
  readonly #probesPerWindow: number
  #end = rowsStart
  #isEmpty = true
  #windowProbes = 0
  #windowHits = 0
  #restingFor = 0

  /** `rowsBytes` must be a power of 2. */
  constructor(rowsBytes: number) {
    this.#rowsBytes = rowsBytes
    this.bytes = new Uint8Array(rowsBytes + rowHeaderBytes + rowBytesMax + 128)
    this.view = viewOf(this.bytes)
    this.#probesPerWindow = rowsBytes / bytesPerSet
    this.#setMask = this.#probesPerWindow - 1
    this.slots = new Int32Array(4 * this.#probesPerWindow)
  }

  /** Bytes of the rows in the cache. */
  get usedBytes(): number {
    return this.#end - rowsStart
  }

  clear(): void {
    if (!this.#isEmpty) this.slots.fill(0)
    this.#isEmpty = true
    this.#end = rowsStart
  }

  /**
   * Returns whether to probe the cache for the next `count` keys. If so, earlier rows may be overwritten from now on,
   * and the caller reports the result to `endBatch`.
   */
  beginBatch(count: number): boolean {
    if (this.#restingFor > 0) {
      this.#restingFor -= count
      return false
    }
    if (this.#end >= this.#rowsBytes) this.clear()
    this.#isEmpty = false
    return true
  }

  endBatch(probes: number, hits: number): void {
    this.#windowHits += hits
    this.#windowProbes += probes
    if (this.#windowProbes < this.#probesPerWindow) return
    if (probesPerHitMax * this.#windowHits < this.#windowProbes) this.#restingFor = restWindows * this.#probesPerWindow
    this.#windowProbes = 0
    this.#windowHits = 0
  }

  /** The index in `slots` at which the hash's set begins. */
  setOf(hash: number): number {
    return 4 * (hash & this.#setMask)
  }

  /**
   * Returns the offset of the row with this hash, which may be another key's. Without a row, it returns a negative
   * number if the key should be added with `reserve`. Otherwise it records the read, and returns 0.
   */
  probe(hash: number): number {
    const { slots } = this
    const set = this.setOf(hash)
    if (slots[set] === hash) return slots[set + 1] || -1
    if (slots[set + 2] === hash) return slots[set + 3] || -1
    // A slot with a row is kept until the cache starts again. The first slot keeps its hash while the second has no row.
    if (slots[set + 1] === 0 && (slots[set] === 0 || slots[set + 3] !== 0)) slots[set] = hash
    else if (slots[set + 3] === 0) slots[set + 2] = hash
    return 0
  }

  /** The slot that has the hash but no row yet, or -1. */
  #slotToFill(hash: number): number {
    const set = this.setOf(hash)
    const slot = this.slots[set] === hash ? set : set + 2
    return this.slots[slot] === hash && this.slots[slot + 1] === 0 ? slot : -1
  }

  /**
   * Writes a row for a put, without its value of `size` bytes. Returns the row, or 0 if there is no room. The caller
   * writes the value at `valueStartOf`, and then calls `commit`. Key and value must fit in `rowBytesMax`.
   */
  reserve(hash: number, record: RecordFields, size: number): number {
    const { bytes, view } = this
    const row = this.#end
    if (row >= this.#rowsBytes || this.#slotToFill(hash) < 0) return 0
    view.setUint16(row + keyLengthAt, record.keyEnd - record.keyStart, true)
    view.setUint16(row + valueLengthAt, size, true)
    bytes[row + tagAt] = record.tag
    view.setFloat64(row + sequenceAt, record.sequence, true)
    view.setFloat64(row + expiresAtAt, record.expiresAt, true)
    view.setFloat64(row + stampAt, record.stamp, true)
    copyBytes(record.keyBytes, record.keyStart, record.keyEnd, bytes, row + rowHeaderBytes)
    return row
  }

  valueStartOf(row: number): number {
    return row + rowHeaderBytes + this.view.getUint16(row + keyLengthAt, true)
  }

  commit(hash: number, row: number): void {
    this.slots[this.#slotToFill(hash) + 1] = row
    this.#end = (this.valueStartOf(row) + this.view.getUint16(row + valueLengthAt, true) + 7) & ~7
  }

  /** Points `target` at the row. */
  read(row: number, target: RecordFields): void {
    const { bytes, view } = this
    const keyEnd = this.valueStartOf(row)
    target.keyBytes = bytes
    target.keyStart = row + rowHeaderBytes
    target.keyEnd = keyEnd
    target.valueBytes = bytes
    target.valueStart = keyEnd
    target.valueEnd = keyEnd + view.getUint16(row + valueLengthAt, true)
    target.kind = kindPut
    target.tag = bytes[row + tagAt]!
    target.sequence = view.getFloat64(row + sequenceAt, true)
    target.expiresAt = view.getFloat64(row + expiresAtAt, true)
    target.stamp = view.getFloat64(row + stampAt, true)
  }
}
