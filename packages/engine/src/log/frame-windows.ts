import type { Kernel } from '../kernel/kernel.js'
import { yieldCpu } from '../tools/cpu-yield.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, recordHeaderBytes } from './segment-format.js'
import type { SegmentBytes } from './segment-record.js'

/** Number of log bytes verified at a time, chosen to fit in the CPU's L2 cache. */
const windowBytes = 128 << 10

/**
 * Verifies a log segment's frames (checksummed write batches) in WebAssembly, copying one window of consecutive frames
 * at a time into the WebAssembly memory.
 */
export class FrameWindows {
  /** End offset and number of the log frames (write batches) that the last `isValid` or `records` call examined. */
  end = 0
  frames = 0
  readonly #kernel: Kernel
  readonly #segment: SegmentBytes
  readonly #salt: number
  readonly #limit: number
  readonly #window: number
  readonly #results: number

  /** Only frames that end at or before `limit` are checked. */
  constructor(kernel: Kernel, segment: SegmentBytes, salt: number, limit: number) {
    this.#kernel = kernel
    this.#segment = segment
    this.#salt = salt
    this.#limit = Math.min(limit, segment.bytes.length)
    this.#window = kernel.code.allocate(windowBytes)
    this.#results = kernel.code.allocate(8 * Math.ceil(windowBytes / recordHeaderBytes))
  }

  /**
   * Verifies the log frames (write batches) that lie entirely within the `windowBytes` bytes from `start`. Returns true
   * if there is at least one such frame, and all are valid. The segment's end marker does not count as a frame here.
   */
  isValid(start: number): boolean {
    return this.#check(start, 0) >= 0
  }

  /**
   * Verifies the log frames (write batches) in the `windowBytes` bytes from `start`. Returns each record's offset and
   * key hash, or `undefined` if `isValid` would be false. The array is valid until the next call.
   */
  records(start: number): Uint32Array | undefined {
    const count = this.#check(start, this.#results)
    return count < 0 ? undefined : new Uint32Array(this.#kernel.bytes.buffer, this.#results, 2 * count)
  }

  #check(start: number, results: number): number {
    const { bytes, view } = this.#segment
    const windowEnd = Math.min(this.#limit, start + windowBytes) & ~7
    let end = start
    let frames = 0
    // Find the end of the last frame (write batch) that fits in the window, and copy only up to there. The file may be
    // sparse beyond that, and reading a hole through a mapping can raise SIGBUS (see `bytesInUse`).
    for (; end + frameHeaderBytes <= windowEnd; frames++) {
      const payloadBytes = view.getUint32(end + 4, true)
      if (payloadBytes === 0 || payloadBytes > windowEnd - end - frameHeaderBytes) break
      end = align8(end + frameHeaderBytes + payloadBytes)
    }
    this.end = end
    this.frames = frames
    if (frames === 0) return -1
    this.#kernel.bytes.set(bytes.subarray(start, end), this.#window)
    return this.#kernel.code.checkFrames(this.#window, end - start, start, this.#salt, results)
  }
}

/** Whether all frames (checksummed write batches) of a log segment up to offset `limit` are valid. */
export function areFramesValid(kernel: Kernel, segment: SegmentBytes, salt: number, limit: number): boolean {
  const windows = new FrameWindows(kernel, segment, salt, limit)
  let position = framesStart
  while (position !== 0 && position < limit) {
    yieldCpu()
    if (windows.isValid(position)) position = windows.end
    else if (windows.frames > 0) return false
    else position = align8(frameEnd(segment.view, segment.bytes, salt, position))
  }
  return position === limit
}
