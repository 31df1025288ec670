import { crc32 } from '../bytes/checksum.js'
import { frameEnd, frameHeaderBytes } from './segment-format.js'
import type { SegmentBytes } from './segment-record.js'

const stepBytes = 1024

/**
 * Verifies single records of a mapped segment again and again. A frame has one checksum for all its records, so of a large
 * frame this keeps the running checksum at each multiple of `stepBytes`, and verifies only the steps around the record.
 */
export class FrameSums {
  readonly #salt: number
  /** By offset / `stepBytes`. 0: not computed. */
  #sums: Uint32Array | undefined

  constructor(salt: number) {
    this.#salt = salt
  }

  get byteLength(): number {
    return this.#sums?.byteLength ?? 0
  }

  /** Whether the frame at `start`, which lies within the segment, is sound from `offset` up to `limit` or its end. */
  holds(segment: SegmentBytes, start: number, offset: number, limit: number): boolean {
    const { bytes, view } = segment
    const end = start + frameHeaderBytes + view.getUint32(start + 4, true)
    const wantedEnd = Math.min(limit, end)
    if (wantedEnd <= offset) return false
    if (end - start <= wantedEnd - offset + 2 * stepBytes) return frameEnd(view, bytes, this.#salt, start) !== 0
    this.#sums ??= new Uint32Array(Math.ceil(bytes.length / stepBytes))
    const sums = this.#sums
    const first = Math.floor(start / stepBytes) + 1
    if (sums[first] === 0) return this.#compute(segment, start, end, first)
    const before = Math.floor(offset / stepBytes)
    const after = Math.ceil(wantedEnd / stepBytes)
    const from = before < first ? start + 4 : before * stepBytes
    const to = Math.min(end, after * stepBytes)
    const sum = crc32(bytes, view, from, to, before < first ? this.#salt ^ start : sums[before]!)
    return sum === (to === end ? view.getUint32(start, true) : sums[after])
  }

  /** Verifies the whole frame, and keeps its running checksums if it is sound. */
  #compute({ bytes, view }: SegmentBytes, start: number, end: number, first: number): boolean {
    const found: number[] = []
    let sum = this.#salt ^ start
    for (let from = start + 4, to = first * stepBytes; from < end; from = to, to += stepBytes) {
      sum = crc32(bytes, view, from, Math.min(to, end), sum)
      if (to < end) found.push(sum)
    }
    if (sum !== view.getUint32(start, true)) return false
    this.#sums!.set(found, first)
    return true
  }
}
