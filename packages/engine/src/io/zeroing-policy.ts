export const zeroedPageBytes = 4096

/** Zeros are written this far ahead of the writer, whenever it has used half of them. */
const aheadBytes = 256 << 10
/** Zeros double the bytes that reach the disk, which pays only for a series of small, frequent fsyncs. */
const seriesMin = 8
const syncedBytesMax = 64 << 10
const pauseMsMax = 100

/**
 * Decides which pages of a log segment to fill with zeros before they are used. The first write to a preallocated block
 * changes the file's metadata, which its fsync must then write too. With zeros, one fsync does that for many blocks.
 */
export class ZeroingPolicy {
  #series = 0
  #lastEnd = 0
  #lastMs = Number.NEGATIVE_INFINITY
  #zeroedEnd = 0

  /** Call it after each fsync. The file is written up to `end`. Returns whole pages between that and `allocated`. */
  afterSync(end: number, allocated: number, nowMs: number): { from: number; to: number } | undefined {
    const continues = end - this.#lastEnd <= syncedBytesMax && nowMs - this.#lastMs <= pauseMsMax
    this.#series = continues ? this.#series + 1 : 1
    this.#lastEnd = end
    this.#lastMs = nowMs
    if (this.#series < seriesMin || this.#zeroedEnd - end >= aheadBytes / 2) return undefined
    const from = Math.max(this.#zeroedEnd, zeroedPageBytes * Math.ceil(end / zeroedPageBytes))
    const to = zeroedPageBytes * Math.floor(Math.min(allocated, end + aheadBytes) / zeroedPageBytes)
    if (from >= to) return undefined
    this.#zeroedEnd = to
    return { from, to }
  }
}
