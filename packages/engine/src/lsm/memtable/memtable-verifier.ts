import { crc32 } from '../../bytes/checksum.js'
import { CorruptionError } from '../../errors.js'
import { align8, frameEnd, frameHeaderBytes, framesStart } from '../../log/segment-format.js'
import { recordEnd, type SegmentBytes } from '../../log/segment-record.js'
import type { SegmentWriter } from '../../log/segment-writer.js'
import { RecordChecksums } from './record-checksums.js'

/** The records of a memtable. With `verifier`, each one is verified before it is used. */
export interface MemtableBytes extends SegmentBytes {
  readonly verifier?: MemtableVerifier | undefined
}

/**
 * Verifies the records of a memtable when they are read. A memtable is a mapped file, so it shows what the disk or another program
 * has changed.
 *
 * A record that is alone in its frame has the checksum of the frame. The frame of a batch may be large: it is verified once,
 * and then each of its records has a checksum in memory.
 */
export class MemtableVerifier {
  readonly #segment: SegmentWriter
  #batches: readonly number[] | undefined
  onDamage: ((error: Error) => void) | undefined
  readonly checksums: RecordChecksums

  /** `batches`: where the frames with several records begin, ascending. The memtable adds to it. `undefined`: not known. */
  constructor(segment: SegmentWriter, batches: readonly number[] | undefined) {
    this.#segment = segment
    this.#batches = batches
    this.checksums = new RecordChecksums(segment.bytes.length)
  }

  /** @throws CorruptionError */
  verifyFrame(start: number): void {
    const { view, bytes, salt } = this.#segment
    if (frameEnd(view, bytes, salt, start) === 0) this.#fail(start)
  }

  /** @throws CorruptionError */
  verifyRecord(offset: number): void {
    const { view, committedEnd } = this.#segment
    // The open frame has no checksum yet.
    if (offset >= committedEnd) return
    const end = recordEnd(view, offset)
    if (end <= offset || end > committedEnd) this.#fail(offset)
    const cached = this.checksums.get(offset)
    if (cached !== 0) {
      if (cached !== this.#checksumOf(offset, end)) this.#fail(offset)
      return
    }
    const batch = this.#batchContaining(offset)
    this.verifyFrame(batch || offset - frameHeaderBytes)
    if (batch !== 0) this.#cacheChecksums(batch)
  }

  /** 0: the record is in no batch. */
  #batchContaining(offset: number): number {
    this.#batches ??= this.#findBatches()
    const batches = this.#batches
    let low = 0
    for (let high = batches.length; low < high; ) {
      const middle = (low + high) >>> 1
      if (batches[middle]! < offset) low = middle + 1
      else high = middle
    }
    const start = low === 0 ? 0 : batches[low - 1]!
    return start !== 0 && offset < this.#endOf(start) ? start : 0
  }

  /** For a replayed segment. If a damaged header misleads this, later records fail their check. */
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
    for (let offset = frame + frameHeaderBytes, last = this.#endOf(frame); offset < last; ) {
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
