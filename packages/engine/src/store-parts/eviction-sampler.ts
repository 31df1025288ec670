import { inNextTurn } from '../tools/real-timers.js'

/** Number of reads that are checked after a pause. */
const checksAfterPause = 4
/** Number of quick reads between two looks at the clock, which costs a tenth of such a read. */
const quickReadsPerLook = 32
/** If reads take longer than this on average, the reader was idle or has waited for the disk. */
const slowReadMs = 0.02
/** After an eviction, every read is checked until this many in a row have found none. */
const checksAfterEviction = 1 << 14

/**
 * Decides which asynchronous reads ask the system whether mapped pages that were read before are still in memory. That
 * system call takes as long as a warm read, so it is made only where it costs little or is likely to pay: after a
 * pause, and while evictions are being observed. A read that has blocked on an evicted page is itself such a pause.
 */
export class EvictionSampler {
  readonly #nowMs: () => number
  readonly #later: (run: () => void) => void
  #lookedAtMs = Number.NEGATIVE_INFINITY
  /** Number of reads from the last look at the clock to the next, and how many of them are left. */
  #readsPerLook = 0
  #untilLook = 0
  #isLookScheduled = false
  #followsPause = false
  #checksLeft = 0

  /** `later` runs a function in the next event loop turn. */
  constructor(nowMs: () => number = performance.now.bind(performance), later = inNextTurn) {
    this.#nowMs = nowMs
    this.#later = later
  }

  get isEvicting(): boolean {
    return this.#checksLeft > 0
  }

  /** Whether the next read should check its pages. Call it once for each read. */
  shouldCheck(): boolean {
    if (this.#checksLeft > 0) {
      this.#checksLeft--
      return true
    }
    if (--this.#untilLook <= 0) this.#look()
    return this.#followsPause
  }

  /** Makes the next `shouldCheck` look at the clock, for a read that may touch many pages. */
  lookNext(): void {
    this.#untilLook = 0
  }

  #look(): void {
    const nowMs = this.#nowMs()
    this.#followsPause = nowMs - this.#lookedAtMs > slowReadMs * this.#readsPerLook
    this.#lookedAtMs = nowMs
    this.#readsPerLook = this.#followsPause ? checksAfterPause : quickReadsPerLook
    this.#untilLook = this.#readsPerLook
    if (this.#followsPause || this.#isLookScheduled) return
    // The quick reads may end with this turn, and the first read after the pause must not go unchecked.
    this.#isLookScheduled = true
    this.#later(this.#onTurn)
  }

  readonly #onTurn = (): void => {
    this.#isLookScheduled = false
    this.lookNext()
  }

  recordEviction(): void {
    this.#checksLeft = checksAfterEviction
  }
}
