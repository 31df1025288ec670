import { keptCopy } from '../../bytes/copy-bytes.js'
import { type RecordFields, RecordView } from '../../log/record.js'

const sampleBytes = 128 * 1024
/**
 * Upper bound on a record's overhead in a table: its header, fingerprint and offset, plus a block header and index
 * entry in case it gets its own block.
 */
const overheadBytes = 64

/** Buffers a table's first records until its compression dictionary has been chosen from their values. */
export class RecordSample {
  /** Upper bound on the bytes that the buffered records will take in the table. */
  bytes = 0
  readonly #records: { fields: RecordView; hash: number; order: number }[] = []

  get full(): boolean {
    return this.bytes >= sampleBytes
  }

  get lastKey(): Uint8Array | undefined {
    const last = this.#records.at(-1)
    return last?.fields.keyBytes
  }

  /**
   * Buffers a copy of the record. `hash` and `order` (0 if the key repeats the previous record's) are passed on to
   * `forEach`.
   */
  add(fields: RecordFields, hash: number, order: number): void {
    const copy = new RecordView()
    copy.keyBytes = keptCopy(fields.keyBytes, fields.keyStart, fields.keyEnd)
    copy.keyEnd = copy.keyBytes.length
    copy.valueBytes = keptCopy(fields.valueBytes, fields.valueStart, fields.valueEnd)
    copy.valueEnd = copy.valueBytes.length
    copy.sequence = fields.sequence
    copy.kind = fields.kind
    copy.expiresAt = fields.expiresAt
    copy.tag = fields.tag
    copy.stamp = fields.stamp
    this.#records.push({ fields: copy, hash, order })
    this.bytes += 2 * copy.keyEnd + copy.valueEnd + overheadBytes
  }

  values(): Uint8Array[] {
    return this.#records.map(({ fields }) => fields.valueBytes)
  }

  forEach(visit: (fields: RecordFields, hash: number, order: number) => void): void {
    for (const { fields, hash, order } of this.#records) visit(fields, hash, order)
  }
}
