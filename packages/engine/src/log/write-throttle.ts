import { sleep } from '../real-timers.js'

/** A shorter pause would be lost in the granularity of timers. */
const owedPauseMsMin = 1
/** The longest pause of a small write. What remains is added to the pauses of later writes. */
const pauseMsMax = 25
/**
 * A large write may pause for `pauseMsMax` once for so many bytes. Such writes are few, and would otherwise pause too
 * little.
 */
const pauseBytes = 64 << 10

export interface ThrottleOptions {
  /** Writers are asked to pause once in so many bytes. */
  everyBytes: number
  /** A pause that nobody awaits is taken in the calling thread once it is this long. */
  owedPauseMsMax: number
  /** All writers await the same pause. Otherwise one takes it, and the others go on. */
  sharesPauses?: boolean
  /** Milliseconds that writers should pause for each MiB they write: 0 while the background keeps up. */
  delayPerMiB: () => number
  /** Blocks the thread for a time, or until the background has made progress. */
  wait: (ms: number) => void
}

/** Slows writers to the pace of the background, in short pauses that they await, or else take in their own thread. */
export class WriteThrottle {
  readonly #options: ThrottleOptions
  #dueAt: number
  #countedTo = 0
  #owedMs = 0
  #sharedPause: Promise<void> | undefined
  /** Pauses taken: how many, the longest, and all together. */
  readonly pauses = { count: 0, longestMs: 0, totalMs: 0 }

  constructor(options: ThrottleOptions) {
    this.#options = options
    this.#dueAt = options.everyBytes
  }

  isDue(bytesWritten: number): boolean {
    return bytesWritten >= this.#dueAt
  }

  /** Call when it is due, before a write. `delayPerMiBMin` applies even while the background keeps up. */
  throttle(bytesWritten: number, delayPerMiBMin = 0): void {
    const { everyBytes, owedPauseMsMax, delayPerMiB, wait } = this.#options
    const bytes = bytesWritten - this.#countedTo
    this.#countedTo = bytesWritten
    const delay = Math.max(delayPerMiB(), delayPerMiBMin)
    this.#owedMs = delay === 0 ? 0 : this.#owedMs + delay * (bytes / (1 << 20))
    const late = bytesWritten - this.#dueAt
    if (this.#owedMs >= owedPauseMsMax) wait(this.#take(Math.max(1, late / pauseBytes)))
    this.#dueAt = bytesWritten + (this.#owedMs >= owedPauseMsMax ? 1 : everyBytes)
  }

  /** The pause that is owed, to be awaited; `undefined`: none. */
  pause(): Promise<void> | undefined {
    if (this.#sharedPause !== undefined || this.#owedMs < owedPauseMsMin) return this.#sharedPause
    if (this.#options.sharesPauses !== true) return sleep(this.#take(1))
    // Many writers together can write too much between two short pauses. A longer pause keeps the thread from being blocked.
    const pause = sleep(this.#take(Math.max(1, (this.#owedMs - this.#options.owedPauseMsMax / 4) / pauseMsMax)))
    this.#sharedPause = pause.then(() => {
      this.#sharedPause = undefined
    })
    return this.#sharedPause
  }

  #take(pauses: number): number {
    const pauseMs = Math.min(this.#owedMs, pauseMsMax * pauses)
    this.#owedMs -= pauseMs
    this.pauses.count++
    this.pauses.longestMs = Math.max(this.pauses.longestMs, pauseMs)
    this.pauses.totalMs += pauseMs
    return pauseMs
  }
}
