import { yieldCpu } from '../jobs/cpu-yield.js'
import type { Kernel } from '../kernel/kernel.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, recordHeaderBytes } from './segment-format.js'
import type { SegmentBytes } from './segment-record.js'

/** Stays in the second-level cache. */
const windowBytes = 128 << 10

/** Has the kernel check the frames of a segment, as many at a time as fit into a window. */
export class FrameWindows {
  /** Of the last window: where the frame after it begins, and how many it has. */
  end = 0
  frames = 0
  readonly #kernel: Kernel
  readonly #segment: SegmentBytes
  readonly #salt: number
  readonly #limit: number
  readonly #window: number
  readonly #results: number

  /** Frames end at `limit` or before. */
  constructor(kernel: Kernel, segment: SegmentBytes, salt: number, limit: number) {
    this.#kernel = kernel
    this.#segment = segment
    this.#salt = salt
    this.#limit = Math.min(limit, segment.bytes.length)
    this.#window = kernel.code.allocate(windowBytes)
    this.#results = kernel.code.allocate(8 * Math.ceil(windowBytes / recordHeaderBytes))
  }

  /** Whether the window from `start` on has frames, and all are valid. A seal or a long frame is in no window. */
  isValid(start: number): boolean {
    return this.#check(start, 0) >= 0
  }

  /** If `isValid`: the offset of each record and the hash of its key, until the next call. */
  records(start: number): Uint32Array | undefined {
    const count = this.#check(start, this.#results)
    return count < 0 ? undefined : new Uint32Array(this.#kernel.bytes.buffer, this.#results, 2 * count)
  }

  #check(start: number, results: number): number {
    const { bytes, view } = this.#segment
    const windowEnd = Math.min(this.#limit, start + windowBytes) & ~7
    let end = start
    let frames = 0
    // Nothing behind the last frame is copied: it may have no disk space, see `bytesInUse`.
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

/** Whether all frames up to `limit` are valid. */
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
