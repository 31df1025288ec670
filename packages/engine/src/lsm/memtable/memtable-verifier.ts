import { crc32 } from '../../bytes/checksum.js'
import { CorruptionError } from '../../errors/errors.js'
import { align8, frameEnd, frameHeaderBytes, framesStart } from '../../log/segment-format.js'
import { recordEnd, type SegmentBytes } from '../../log/segment-record.js'
import type { SegmentWriter } from '../../log/segment-writer.js'
import { RecordChecksums } from './record-checksums.js'

/** The bytes of a memtable. If `verifier` is set, each record must be verified before use. */
export interface MemtableBytes extends SegmentBytes {
  readonly verifier?: MemtableVerifier | undefined
}

/**
 * Verifies a memtable's records as they are read. A memtable is a mapped file, so it reflects any corruption by the
 * disk or another program.
 *
 * The log stores one checksum per frame, which is a single write or a batch. A single write is checked against that
 * checksum. A batch's frame may be large, so it is verified only once. Its records then get individual in-memory
 * checksums for later reads.
 */
export class MemtableVerifier {
  readonly #segment: SegmentWriter
  #batches: readonly number[] | undefined
  onDamage: ((error: Error) => void) | undefined
  readonly checksums: RecordChecksums

  /**
   * `batches` lists, in ascending order, the offsets of the log frames that hold an atomic batch of several records.
   * The memtable keeps appending to that array. If it is `undefined`, the verifier finds the batches by scanning the
   * segment.
   */
  constructor(segment: SegmentWriter, batches: readonly number[] | undefined) {
    this.#segment = segment
    this.#batches = batches
    this.checksums = new RecordChecksums(segment.bytes.length)
  }

  /** Throws `CorruptionError` unless the frame at `start` matches its checksum. */
  verifyFrame(start: number): void {
    const { view, bytes, salt } = this.#segment
    if (frameEnd(view, bytes, salt, start) === 0) this.#fail(start)
  }

  /** Throws `CorruptionError` unless the record at `offset` matches its checksum. */
  verifyRecord(offset: number): void {
    const { view, committedEnd } = this.#segment
    // Records of an uncommitted batch have no checksum yet.
    if (offset >= committedEnd) return
    const end = recordEnd(view, offset)
    if (end <= offset || end > committedEnd) this.#fail(offset)
    if (this.#hasOwnFrame(offset, end)) return
    const cached = this.checksums.get(offset)
    if (cached !== 0) {
      if (cached !== this.#checksumOf(offset, end)) this.#fail(offset)
      return
    }
    const batch = this.#batchContaining(offset)
    this.verifyFrame(batch || offset - frameHeaderBytes)
    if (batch !== 0) this.#cacheChecksums(batch)
  }

  /** Whether the record is a single write that matches its frame's checksum. That saves the search for a batch. */
  #hasOwnFrame(offset: number, end: number): boolean {
    const { view, bytes, salt } = this.#segment
    const start = offset - frameHeaderBytes
    return view.getUint32(start + 4, true) === end - offset && frameEnd(view, bytes, salt, start) === end
  }

  /** Returns the offset of the multi-record frame that contains a record, or 0 if there is none. */
  #batchContaining(offset: number): number {
    this.#batches ??= this.#findBatches()
    const batches = this.#batches
    let low = 0
    for (let high = batches.length; low < high;) {
      const middle = (low + high) >>> 1
      if (batches[middle]! < offset) low = middle + 1
      else high = middle
    }
    const start = low === 0 ? 0 : batches[low - 1]!
    return start !== 0 && offset < this.#endOf(start) ? start : 0
  }

  /**
   * Scans a replayed log segment for the offsets of its multi-record batches. A corrupt batch header makes the scan
   * miss the later batches, whose records then fail verification.
   */
  #findBatches(): number[] {
    const { view, committedEnd } = this.#segment
    const batches: number[] = []
    for (let frame = framesStart; frame + frameHeaderBytes <= committedEnd; frame = align8(this.#endOf(frame)))
      if (view.getUint32(frame + 8, true) > 1) batches.push(frame)
    return batches
  }

  #endOf(frame: number): number {
    return frame + frameHeaderBytes + this.#segment.view.getUint32(frame + 4, true)
  }

  #cacheChecksums(frame: number): void {
    const { view } = this.#segment
    for (let offset = frame + frameHeaderBytes, last = this.#endOf(frame); offset < last;) {
      const end = recordEnd(view, offset)
      this.checksums.set(offset, this.#checksumOf(offset, end))
      offset = end
    }
  }

  #checksumOf(start: number, end: number): number {
    return crc32(this.#segment.bytes, this.#segment.view, start, end, 0) & 0xffff || 1
  }

  #fail(offset: number): never {
    const error = new CorruptionError(this.#segment.file.path, offset, 'a record does not match its checksum')
    this.onDamage?.(error)
    throw error
  }
}
