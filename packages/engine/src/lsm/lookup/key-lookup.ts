import { copyWide } from '../../bytes/copy-bytes.js'
import { GroupSearch } from '../../bytes/key-layers.js'
import type { FoundValue } from '../../interface/batch-reads.js'
import { RecordView } from '../../log/record.js'
import { newBlockRef } from '../table/block-memory.js'
import type { TableReader } from '../table/table-reader.js'

/** What the tables of a store have for a key. `unknown` means that its read must search them itself. */
export const outcome = { unknown: 0, absent: 1, found: 2 } as const

/** The state and the result of one key's lookup in a `BatchLookup`. */
export class KeyLookup implements FoundValue {
  /** The key's hash, stored as a signed 32-bit integer so that V8 does not allocate it on the heap. */
  hash = 0
  /** Start offset of the key in the caller's buffer. */
  start = 0
  end = 0
  outcome: number = outcome.unknown
  candidates: readonly TableReader[] = []
  /** The newest table that may contain the key according to its key range and Bloom filter. */
  table: TableReader | undefined
  /** Whether no older table may contain the key. */
  isOldest = false
  /** Whether the row cache should get the record. */
  isAdmitted = false
  /** Where the current stage has found the key: a row of the cache, a cell of a hash index, or an offset in a block. */
  position = 0
  readonly search = new GroupSearch()
  readonly blockRef = newBlockRef()
  readonly record = new RecordView()
  /** A view of `record.valueBytes`. */
  view: DataView = this.blockRef.view
  /** The uncompressed size of a value that is still compressed, or 0. */
  decompressedSize = 0

  get size(): number {
    return this.decompressedSize || this.record.valueEnd - this.record.valueStart
  }

  get tag(): number {
    return this.record.tag
  }

  get expiresAt(): number {
    return this.record.expiresAt
  }

  copyTo(target: DataView, at: number): boolean {
    const { valueBytes, valueStart, valueEnd } = this.record
    const { view } = this
    const size = this.decompressedSize
    // A mapped record's lengths may have been corrupted since its block was verified.
    if (valueEnd < valueStart || valueEnd > valueBytes.length || size < 0) return false
    if (size > 0) return this.table!.decoder.decodeTo(target, at, valueBytes, view, valueStart, valueEnd, size)
    copyWide(view, valueBytes.length, valueStart, valueEnd, target, at)
    return true
  }

  /**
   * Points `record` at its decompressed value, which is valid until the table decodes another. Returns false if the
   * value is malformed.
   */
  decompress(): boolean {
    const size = this.decompressedSize
    return size === 0 || this.table!.decoder.decompressRecord(this.record, this.view, size)
  }
}
