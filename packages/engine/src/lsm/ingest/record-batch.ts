import { viewOf } from '../../bytes/bytes.js'
import { kindPut, RecordView } from '../../log/record.js'

/**
 * Size of a record's header in a `RecordBatch`. The record layout, which is unaligned and never stored on disk, is: key
 * length u32, value length u32, expiresAt f64, stamp f64, tag u8, key, value.
 */
const headerBytes = 25
/** V8 copies to and from shared memory byte by byte, unless both addresses are multiples of this alignment. */
export const sharedAlignment = 8
/**
 * Size of the private staging buffer, in which records are encoded before they are copied to shared memory in bulk. Any
 * key fits into it.
 */
const stageBytes = 96 << 10
/** Minimum length for copying with `set`. A loop is faster for fewer bytes. */
const nativeBytesMin = 12

/** Returns the total size of the batch record at offset `at`. */
export const batchRecordBytes = (view: DataView, at: number): number =>
  headerBytes + view.getUint32(at, true) + view.getUint32(at + 4, true)

/** Encodes the records of an ingest into shared memory, from which a worker thread builds a table. */
export class RecordBatch {
  #shared: Uint8Array = new Uint8Array(0)
  /**
   * The offset in the shared buffer to which the private staging buffer will be copied. Always a multiple of
   * `sharedAlignment`.
   */
  #stageStart = 0
  readonly #stage = new Uint8Array(stageBytes)
  readonly #view = viewOf(this.#stage)
  #staged = 0

  get length(): number {
    return this.#stageStart + this.#staged
  }

  /** All records added so far, in shared memory. */
  get bytes(): Uint8Array {
    this.#flushStage()
    return this.#shared.subarray(0, this.length)
  }

  add(key: Uint8Array, value: Uint8Array, expiresAt: number, tag: number, stamp: number): void {
    const keyBytes = key.length
    const valueBytes = value.length
    if (this.#staged + headerBytes + keyBytes + valueBytes > stageBytes) this.#flushStage()
    const start = this.#staged
    const view = this.#view
    view.setUint32(start, keyBytes, true)
    view.setUint32(start + 4, valueBytes, true)
    view.setFloat64(start + 8, expiresAt, true)
    view.setFloat64(start + 16, stamp, true)
    view.setUint8(start + 24, tag)
    this.#staged = start + headerBytes
    this.#append(key, keyBytes)
    if (this.#staged + valueBytes <= stageBytes) this.#append(value, valueBytes)
    else this.#appendInChunks(value)
  }

  /** Empties the batch, but keeps its memory for reuse. */
  clear(): void {
    this.#stageStart = 0
    this.#staged = 0
  }

  #append(bytes: Uint8Array, length: number): void {
    const stage = this.#stage
    const at = this.#staged
    if (length >= nativeBytesMin) stage.set(bytes, at)
    else for (let i = 0; i < length; i++) stage[at + i] = bytes[i]!
    this.#staged = at + length
  }

  #appendInChunks(value: Uint8Array): void {
    this.#reserve(this.length + value.length)
    for (let from = 0; from < value.length; this.#flushStage()) {
      const chunk = value.subarray(from, from + stageBytes - this.#staged)
      this.#append(chunk, chunk.length)
      from += chunk.length
    }
  }

  /**
   * Copies the staging buffer to shared memory. The bytes after the last multiple of `sharedAlignment` also remain in
   * the staging buffer, so that the next copy starts at an aligned offset.
   */
  #flushStage(): void {
    const staged = this.#staged
    const aligned = staged - (staged % sharedAlignment)
    this.#reserve(this.length)
    this.#shared.set(this.#stage.subarray(0, staged), this.#stageStart)
    this.#stage.copyWithin(0, aligned, staged)
    this.#stageStart += aligned
    this.#staged -= aligned
  }

  /**
   * Grows the shared buffer to at least `length`. It grows in large steps, since untouched pages use no physical
   * memory.
   */
  #reserve(length: number): void {
    if (length <= this.#shared.length) return
    const larger = new Uint8Array(new SharedArrayBuffer(length + Math.min(24 * length, 64 << 20)))
    larger.set(this.#shared.subarray(0, this.#stageStart))
    this.#shared = larger
  }
}

/** Yields every record of a batch, with sequence 0. The object is reused. */
export function* batchRecords(bytes: Uint8Array): Generator<RecordView> {
  const view = viewOf(bytes)
  const record = new RecordView()
  record.keyBytes = bytes
  record.valueBytes = bytes
  record.kind = kindPut
  record.sequence = 0
  for (let at = 0; at < bytes.length; at = record.valueEnd) {
    record.keyStart = at + headerBytes
    record.keyEnd = record.keyStart + view.getUint32(at, true)
    record.valueStart = record.keyEnd
    record.valueEnd = record.keyEnd + view.getUint32(at + 4, true)
    record.expiresAt = view.getFloat64(at + 8, true)
    record.stamp = view.getFloat64(at + 16, true)
    record.tag = view.getUint8(at + 24)
    yield record
  }
}
