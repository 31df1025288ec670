import { crc32 } from '../bytes/checksum.js'
import { frameEnd, frameHeaderBytes } from './segment-format.js'
import type { SegmentBytes } from './segment-record.js'

const stepBytes = 1024

/**
 * Verifies single records of a mapped segment again and again. A frame has one checksum for all its records, so of a large
 * frame this keeps the running checksum at each multiple of `stepBytes`, and verifies only the steps around the record.
 */
export class FrameChecksums {
  readonly #salt: number
  /** By offset / `stepBytes`. 0: not computed. */
  #checksums: Uint32Array | undefined

  constructor(salt: number) {
    this.#salt = salt
  }

  get byteLength(): number {
    return this.#checksums?.byteLength ?? 0
  }

  /** Whether the frame at `start`, which lies within the segment, is sound from `offset` up to `limit` or its end. */
  isIntact(segment: SegmentBytes, start: number, offset: number, limit: number): boolean {
    const { bytes, view } = segment
    const end = start + frameHeaderBytes + view.getUint32(start + 4, true)
    const wantedEnd = Math.min(limit, end)
    if (wantedEnd <= offset) return false
    if (end - start <= wantedEnd - offset + 2 * stepBytes) return frameEnd(view, bytes, this.#salt, start) !== 0
    this.#checksums ??= new Uint32Array(Math.ceil(bytes.length / stepBytes))
    const checksums = this.#checksums
    const first = Math.floor(start / stepBytes) + 1
    if (checksums[first] === 0) return this.#compute(segment, start, end, first)
    const before = Math.floor(offset / stepBytes)
    const after = Math.ceil(wantedEnd / stepBytes)
    const from = before < first ? start + 4 : before * stepBytes
    const to = Math.min(end, after * stepBytes)
    const checksum = crc32(bytes, view, from, to, before < first ? this.#salt ^ start : checksums[before]!)
    return checksum === (to === end ? view.getUint32(start, true) : checksums[after])
  }

  /** Verifies the whole frame, and keeps its running checksums if it is sound. */
  #compute({ bytes, view }: SegmentBytes, start: number, end: number, first: number): boolean {
    const computed: number[] = []
    let checksum = this.#salt ^ start
    for (let from = start + 4, to = first * stepBytes; from < end; from = to, to += stepBytes) {
      checksum = crc32(bytes, view, from, Math.min(to, end), checksum)
      if (to < end) computed.push(checksum)
    }
    if (checksum !== view.getUint32(start, true)) return false
    this.#checksums!.set(computed, first)
    return true
  }
}
