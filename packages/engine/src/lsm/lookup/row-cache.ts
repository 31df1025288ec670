import { sameSlices, viewOf } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { kindPut, type RecordFields } from '../../log/record.js'

/* A row has these fields, followed by its key and its value. */
const keyLengthAt = 0
const valueLengthAt = 2
const tagAt = 4
/** 1 if the row has been read since the hand last passed it. */
const isUsedAt = 5
const sequenceAt = 8
const expiresAtAt = 16
const stampAt = 24
const rowHeaderBytes = 32

/** Maximum size of a cached record's key and value together. */
const rowBytesMax = 1024
/** A decompression may write this far past the end of its value. */
const slackBytes = 128
/** Offset of the first row. 0 means "no row". */
const rowsStart = 64
/** The hash table has one set of two slots, 16 bytes in all, for this many bytes of rows. */
const bytesPerSet = 128
/** The cache rests if fewer than one in this many probes of a window hit. */
const probesPerHitMax = 6
/** Length of a rest, in windows. */
const restWindows = 4
/** The room that the hand keeps for new rows, and the most rows that it passes in one call. */
const [roomBytesMax, passedRowsMax] = [16 << 10, 256]

/** Memory that a cache with `rowsBytes` for its rows takes. */
export const rowCacheBytes = (rowsBytes: number): number => rowsBytes + (16 * rowsBytes) / bytesPerSet

/**
 * A cache of decompressed table records. See docs/internals/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * It lies below the memtables, so no write touches it: a newer record hides the row, and the owner calls `forget` before
 * that record reaches a table. A key is admitted at its second read.
 *
 * Rows are appended to one buffer. Once that is full, a hand moves ahead of the new rows, as in CLOCK: it evicts each row
 * that has not been read since its last pass, and moves the others to the end.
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
  readonly #roomBytes: number
  #end = rowsStart
  /** The rows of the previous pass are those from the hand to `#passEnd`. */
  #hand = 0
  #passEnd = 0
  #isEmpty = true
  #windowProbes = 0
  #windowHits = 0
  #restingFor = 0

  /** `rowsBytes` must be a power of 2. */
  constructor(rowsBytes: number) {
    this.#rowsBytes = rowsBytes
    this.bytes = new Uint8Array(rowsBytes)
    this.view = viewOf(this.bytes)
    this.#roomBytes = Math.min(roomBytesMax, Math.max(rowsBytes / 16, rowHeaderBytes + rowBytesMax + slackBytes))
    this.#probesPerWindow = rowsBytes / bytesPerSet
    this.#setMask = this.#probesPerWindow - 1
    this.slots = new Int32Array(4 * this.#probesPerWindow)
  }

  /** Bytes of the rows in the cache. */
  get usedBytes(): number {
    return this.#end - rowsStart + this.#passEnd - this.#hand
  }

  clear(): void {
    if (!this.#isEmpty) this.slots.fill(0)
    this.#isEmpty = true
    this.#end = rowsStart
    this.#hand = this.#passEnd = 0
  }

  /** Removes the row with this hash. Its key is admitted again at the next read. */
  forget(hash: number): void {
    const slot = this.#slotOf(hash)
    if (slot >= 0) this.slots[slot + 1] = 0
  }

  get #freeBytes(): number {
    return (this.#hand < this.#passEnd ? this.#hand : this.#rowsBytes) - this.#end
  }

  /** Moves the hand. That overwrites rows. */
  #makeRoom(): void {
    const { bytes, slots } = this
    for (let left = passedRowsMax; left > 0 && this.#freeBytes < this.#roomBytes; left--) {
      if (this.#hand === this.#passEnd) {
        this.#passEnd = this.#end
        this.#hand = this.#end = rowsStart
      }
      const row = this.#hand
      this.#hand = this.#endOf(row)
      const slot = this.#slotOf(hashKey(bytes, row + rowHeaderBytes, this.valueStartOf(row)) | 0)
      if (slot < 0 || slots[slot + 1] !== row) continue
      if (bytes[row + isUsedAt] === 0) slots[slot] = slots[slot + 1] = 0
      else {
        bytes[row + isUsedAt] = 0
        bytes.copyWithin(this.#end, row, this.#hand)
        slots[slot + 1] = this.#end
        this.#end += this.#hand - row
      }
    }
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
    this.#makeRoom()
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

  /** The slot that has the hash, or -1. */
  #slotOf(hash: number): number {
    const set = this.setOf(hash)
    if (this.slots[set] === hash) return set
    return this.slots[set + 2] === hash ? set + 2 : -1
  }

  /**
   * Returns the offset of the row with this hash, which may be another key's. Without a row, it returns a negative
   * number if the key has been read before, and should be added. Otherwise it returns 0.
   */
  rowOf(hash: number): number {
    const slot = this.#slotOf(hash)
    return slot < 0 ? 0 : this.slots[slot + 1] || -1
  }

  /** Like `rowOf`, but records a first read. */
  probe(hash: number): number {
    const row = this.rowOf(hash)
    if (row !== 0) return row
    const { slots } = this
    const set = this.setOf(hash)
    this.#isEmpty = false
    // A slot with a row is kept until the hand evicts it. The first slot keeps its hash while the second has no row.
    if (slots[set + 1] === 0 && (slots[set] === 0 || slots[set + 3] !== 0)) slots[set] = hash
    else if (slots[set + 3] === 0) slots[set + 2] = hash
    return 0
  }

  /** Points `target` at the key's row, and returns whether there is one. */
  find(hash: number, source: Uint8Array, start: number, end: number, target: RecordFields): boolean {
    const row = this.rowOf(hash)
    if (row <= 0 || !sameSlices(this.bytes, row + rowHeaderBytes, this.valueStartOf(row), source, start, end))
      return false
    this.read(row, target)
    return true
  }

  /** Adds a put whose key `rowOf` wants, if it fits. Earlier rows may be overwritten. */
  add(hash: number, record: RecordFields): void {
    this.#makeRoom()
    const row = this.reserve(hash, record, record.valueEnd - record.valueStart)
    if (row === 0) return
    copyBytes(record.valueBytes, record.valueStart, record.valueEnd, this.bytes, this.valueStartOf(row))
    this.commit(hash, row)
  }

  /**
   * Writes a row for a put, without its value of `size` bytes. Returns the row, or 0 if there is no room. The caller
   * writes the value at `valueStartOf`, and then calls `commit`.
   */
  reserve(hash: number, record: RecordFields, size: number): number {
    const { bytes, view } = this
    const row = this.#end
    const length = record.keyEnd - record.keyStart + size
    if (length > Math.min(rowBytesMax, this.#freeBytes - rowHeaderBytes - slackBytes) || this.rowOf(hash) >= 0) return 0
    view.setUint16(row + keyLengthAt, record.keyEnd - record.keyStart, true)
    view.setUint16(row + valueLengthAt, size, true)
    bytes[row + tagAt] = record.tag
    bytes[row + isUsedAt] = 0
    view.setFloat64(row + sequenceAt, record.sequence, true)
    view.setFloat64(row + expiresAtAt, record.expiresAt, true)
    view.setFloat64(row + stampAt, record.stamp, true)
    copyBytes(record.keyBytes, record.keyStart, record.keyEnd, bytes, row + rowHeaderBytes)
    return row
  }

  valueStartOf(row: number): number {
    return row + rowHeaderBytes + this.view.getUint16(row + keyLengthAt, true)
  }

  #endOf(row: number): number {
    return (this.valueStartOf(row) + this.view.getUint16(row + valueLengthAt, true) + 7) & ~7
  }

  commit(hash: number, row: number): void {
    this.slots[this.#slotOf(hash) + 1] = row
    this.#end = this.#endOf(row)
    this.#isEmpty = false
  }

  /** Points `target` at the row. */
  read(row: number, target: RecordFields): void {
    const { bytes, view } = this
    const keyEnd = this.valueStartOf(row)
    bytes[row + isUsedAt] = 1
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
