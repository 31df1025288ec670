import { crc32 } from '../bytes/checksum.js'
import { frameEnd, frameHeaderBytes } from './segment-format.js'
import type { SegmentBytes } from './segment-record.js'

const stepBytes = 1024

/**
 * Lets `SegmentReader` reverify a single record of a mapped log segment cheaply. The log has only one checksum per
 * frame (one atomic batch). For a large frame, this class caches the intermediate CRC at every 1 KiB boundary
 * (`stepBytes`), so that only the 1 KiB ranges that overlap the record must be checksummed again.
 */
export class FrameChecksums {
  readonly #salt: number
  /**
   * The intermediate CRC of the enclosing frame (write batch) at each 1 KiB boundary of the file, indexed by file
   * offset / `stepBytes`. 0 means not computed.
   */
  #checksums: Uint32Array | undefined

  constructor(salt: number) {
    this.#salt = salt
  }

  get byteLength(): number {
    return this.#checksums?.byteLength ?? 0
  }

  /**
   * Verifies the frame at `start` from `offset` up to `limit` or the frame's end. The frame must lie within the
   * segment.
   */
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

  /** Verifies the entire frame, and caches its running CRCs if it is intact. */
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
