/* Sizes the files of a node's shared log by its live data and its write rate. See docs/internals/cluster/strong.md#the-size-of-the-log. */

export interface EarlyTrimConfig {
  /** Size of a log file on a quiet node with little data. */
  readonly bytesMin: number
  /** Size of a log file as a fraction of the store's live data. */
  readonly liveShare: number
}

/** A file holds at least this many seconds of writes, because each file costs a checkpoint and several fsyncs. */
const fileSeconds = 16
/** The write rate is measured over this time, and the size falls only after it has been too large for as long. */
const windowMs = 1000
/**
 * Shrinking replaces files, of which a log can create only a limited number. A load that comes in bursts may therefore
 * cause `shrinksInRowMax` shrinks, and then one in each `shrinkEveryMs`.
 */
const shrinksInRowMax = 8
const shrinkEveryMs = 60_000

/**
 * Returns the size of a log file: `bytesMin` times a power of two. From `checkpointBytes` on, the result is `Infinity`,
 * which stands for the largest files, and for no checkpoints besides the regular ones.
 */
export function fileBytesFor(
  { bytesMin, liveShare }: EarlyTrimConfig,
  checkpointBytes: number,
  liveBytes: number,
  bytesPerSecond: number,
): number {
  const wanted = Math.max(bytesMin, liveShare * liveBytes, fileSeconds * bytesPerSecond)
  const bytes = bytesMin * 2 ** Math.ceil(Math.log2(wanted / bytesMin))
  return bytes < checkpointBytes ? bytes : Number.POSITIVE_INFINITY
}

/** Follows `fileBytesFor` over time. The size rises at once, and falls with a delay. */
export class LogFileSize {
  readonly #config: EarlyTrimConfig
  readonly #checkpointBytes: number
  /** The log's total bytes written at recent calls, oldest first. Only the first is older than `windowMs`. */
  readonly #samples: { readonly atMs: number; readonly written: number }[] = []
  #bytes = 0
  #neededAtMs = 0
  #mayShrinkAtMs = Number.NEGATIVE_INFINITY

  constructor(config: EarlyTrimConfig, checkpointBytes: number) {
    this.#config = config
    this.#checkpointBytes = checkpointBytes
  }

  /** Returns the current size. Call it several times a second, with the log's total bytes written. */
  update(nowMs: number, written: number, liveBytes: number): number {
    const wanted = fileBytesFor(this.#config, this.#checkpointBytes, liveBytes, this.#bytesPerSecond(nowMs, written))
    if (wanted >= this.#bytes || (nowMs - this.#neededAtMs >= windowMs && this.#admitsFall(nowMs, wanted))) {
      this.#bytes = wanted
      this.#neededAtMs = nowMs
    }
    return this.#bytes
  }

  #bytesPerSecond(nowMs: number, written: number): number {
    const samples = this.#samples
    samples.push({ atMs: nowMs, written })
    while (samples.length > 1 && nowMs - samples[1]!.atMs >= windowMs) samples.shift()
    return (1000 * (written - samples[0]!.written)) / Math.max(nowMs - samples[0]!.atMs, windowMs)
  }

  #admitsFall(nowMs: number, wanted: number): boolean {
    // Halving the size replaces no file.
    if (2 * wanted >= Math.min(this.#bytes, this.#checkpointBytes)) return true
    if (nowMs < this.#mayShrinkAtMs) return false
    this.#mayShrinkAtMs = Math.max(this.#mayShrinkAtMs, nowMs - (shrinksInRowMax - 1) * shrinkEveryMs) + shrinkEveryMs
    return true
  }
}
