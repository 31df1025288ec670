import { viewOf } from '../../bytes/bytes.js'
import { kindPut, RecordView } from '../../log/record.js'

/**
 * The layout of records that are passed to a worker in shared memory: key length u32, value length u32, expiresAt f64,
 * stamp f64, tag u8, key, value, without alignment. It is never stored.
 */
const headerBytes = 25
/** V8 copies from and to shared memory byte by byte, unless both addresses are multiples of this. */
export const sharedAlignment = 8
/** Records are encoded in private memory of this size, which has room for any key, and are then copied together. */
const stageBytes = 96 << 10
/** For fewer bytes, a loop is faster than `set`. */
const nativeBytesMin = 12

/** The size of the record at an offset. */
export const batchRecordBytes = (view: DataView, at: number): number =>
  headerBytes + view.getUint32(at, true) + view.getUint32(at + 4, true)

export class RecordBatch {
  #shared: Uint8Array = new Uint8Array(0)
  /** The offset of the stage in the batch: a multiple of `sharedAlignment`. */
  #stageStart = 0
  readonly #stage = new Uint8Array(stageBytes)
  readonly #view = viewOf(this.#stage)
  #staged = 0

  get length(): number {
    return this.#stageStart + this.#staged
  }

  /** All records so far, in shared memory. */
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

  /** Keeps its memory. */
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

  /** Copies the stage to shared memory. Its unaligned end also stays in the stage. */
  #flushStage(): void {
    const staged = this.#staged
    const aligned = staged - (staged % sharedAlignment)
    this.#reserve(this.length)
    this.#shared.set(this.#stage.subarray(0, staged), this.#stageStart)
    this.#stage.copyWithin(0, aligned, staged)
    this.#stageStart += aligned
    this.#staged -= aligned
  }

  /** Grows in large steps, since only the pages in use take memory. */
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
