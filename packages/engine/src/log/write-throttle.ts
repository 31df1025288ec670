import { sleep } from '../tools/real-timers.js'

/** Minimum accumulated delay that causes a pause. Timers are too coarse for shorter pauses. */
const owedPauseMsMin = 1
/** Maximum pause for a small write. Any remaining delay carries over to later writes. */
const pauseMsMax = 25
/**
 * The maximum pause grows with the size of a write: by `pauseMsMax` for every this many bytes. With the same limit for
 * all writes, large writes would be throttled too little.
 */
const pauseBytes = 64 << 10
/**
 * Maximum length of the pause that all writers share. The limit is high because many concurrent
 * writers add a lot of data between two pauses, so short pauses would not slow them enough.
 */
const sharedPauseMsMax = 2000
/** Writers that await their pauses are blocked only once this much delay has accumulated. */
const asyncOwedMsMax = 1000

export interface ThrottleOptions {
  /** Number of written bytes between throttling checks. */
  everyBytes: number
  /**
   * Once the accumulated write delay reaches this many milliseconds, `throttle` blocks the thread. That slows down
   * writers that never await `pause`. The limit rises to a second once `pause` has been called.
   */
  owedPauseMsMax: number
  /** Whether all writers are known to await `pause`. Low disk space then never blocks the thread. */
  areWritersAsync?: boolean
  /** Returns the write delay in milliseconds per MiB, which is 0 while background work keeps up. */
  delayPerMiB: () => number
  /** Blocks the thread for `ms`, or until background work makes progress. */
  wait: (ms: number) => void
}

/**
 * Slows writers to the rate that background work can sustain. Each backend owns one, and `LogStore` calls it before and
 * after writes.
 *
 * Written bytes accumulate a delay. Asynchronous writers pay it by awaiting `pause`, which all of them share. If it
 * keeps growing, as with synchronous writers, `throttle` blocks the thread instead.
 */
export class WriteThrottle {
  readonly #options: ThrottleOptions
  #dueAt: number
  #countedTo = 0
  #owedMs = 0
  #owedMsMax: number
  /**
   * Write delay that has accumulated because disk space is low. Used only with `areWritersAsync`. Writers await this
   * delay. It never blocks the thread, which must keep evicting keys and serving reads.
   */
  #spaceOwedMs = 0
  #sharedPause: Promise<void> | undefined
  /** Statistics of the pauses taken so far. */
  readonly pauses = { count: 0, longestMs: 0, totalMs: 0 }

  constructor(options: ThrottleOptions) {
    this.#options = options
    this.#dueAt = options.everyBytes
    this.#owedMsMax = options.areWritersAsync === true ? asyncOwedMsMax : options.owedPauseMsMax
  }

  get owedMs(): number {
    return this.#owedMs
  }

  isDue(bytesWritten: number): boolean {
    return bytesWritten >= this.#dueAt
  }

  /**
   * Accumulates the write delay for the bytes written since the last call, and blocks the thread if the total is too
   * high. Call it before a write if `isDue`. `spaceDelay` is the delay per MiB for low disk space, from
   * `spaceDelayPerMiB`.
   */
  throttle(bytesWritten: number, spaceDelay = 0): void {
    const { everyBytes, delayPerMiB, wait, areWritersAsync } = this.#options
    const bytes = bytesWritten - this.#countedTo
    this.#countedTo = bytesWritten
    const delay = areWritersAsync === true ? delayPerMiB() : Math.max(delayPerMiB(), spaceDelay)
    const spaceOwedMs = this.#spaceOwedMs + spaceDelay * (bytes / (1 << 20))
    this.#spaceOwedMs = areWritersAsync === true && spaceDelay > 0 ? Math.min(spaceOwedMs, sharedPauseMsMax) : 0
    this.#owedMs = delay === 0 ? 0 : this.#owedMs + delay * (bytes / (1 << 20))
    const lateBytes = bytesWritten - this.#dueAt
    if (this.#owedMs >= this.#owedMsMax) wait(this.#consumePause(Math.max(1, lateBytes / pauseBytes)))
    this.#dueAt = bytesWritten + (this.#owedMs >= this.#owedMsMax ? 1 : everyBytes)
  }

  /** Returns a pause for the writer to await, or `undefined` if no delay has accumulated. */
  pause(): Promise<void> | undefined {
    this.#owedMsMax = asyncOwedMsMax
    // A node holds back all writes until their delay is paid, so `throttle` cannot notice that the delay has ended.
    if (this.#owedMs > asyncOwedMsMax && this.#options.areWritersAsync === true && this.#options.delayPerMiB() === 0)
      this.#owedMs = 0
    if (this.#sharedPause !== undefined || this.#owedMs + this.#spaceOwedMs < owedPauseMsMin) return this.#sharedPause
    // Many writers add more delay between two pauses than a short pause pays. Pay what could soon block the thread.
    const pauseMsMin = Math.max(this.#spaceOwedMs, Math.min(this.#owedMs - asyncOwedMsMax / 4, sharedPauseMsMax))
    this.#spaceOwedMs = 0
    this.#sharedPause = sleep(this.#consumePause(1, pauseMsMin)).then(() => {
      this.#sharedPause = undefined
    })
    return this.#sharedPause
  }

  #consumePause(pauses: number, pauseMsMin = 0): number {
    const pauseMs = Math.max(Math.min(this.#owedMs, pauseMsMax * pauses), pauseMsMin)
    this.#owedMs = Math.max(this.#owedMs - pauseMs, 0)
    this.pauses.count++
    this.pauses.longestMs = Math.max(this.pauses.longestMs, pauseMs)
    this.pauses.totalMs += pauseMs
    return pauseMs
  }
}
