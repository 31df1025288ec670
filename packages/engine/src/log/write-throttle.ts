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
/** The longest shared pause for disk space. Many writers together would write too much between short pauses. */
const spacePauseMsMax = 2000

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
  /** With `sharesPauses`: the pause that is owed for disk space. It never blocks the thread, which also evicts and serves reads. */
  #spaceOwedMs = 0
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

  /** Call when it is due, before a write. `spaceDelay`: see `spaceDelayPerMiB`. */
  throttle(bytesWritten: number, spaceDelay = 0): void {
    const { everyBytes, owedPauseMsMax, delayPerMiB, wait, sharesPauses } = this.#options
    const bytes = bytesWritten - this.#countedTo
    this.#countedTo = bytesWritten
    const delay = sharesPauses === true ? delayPerMiB() : Math.max(delayPerMiB(), spaceDelay)
    const spaceOwedMs = this.#spaceOwedMs + spaceDelay * (bytes / (1 << 20))
    this.#spaceOwedMs = sharesPauses === true && spaceDelay > 0 ? Math.min(spaceOwedMs, spacePauseMsMax) : 0
    this.#owedMs = delay === 0 ? 0 : this.#owedMs + delay * (bytes / (1 << 20))
    const lateBytes = bytesWritten - this.#dueAt
    if (this.#owedMs >= owedPauseMsMax) wait(this.#consumePause(Math.max(1, lateBytes / pauseBytes)))
    this.#dueAt = bytesWritten + (this.#owedMs >= owedPauseMsMax ? 1 : everyBytes)
  }

  /** The pause that is owed, to be awaited; `undefined`: none. */
  pause(): Promise<void> | undefined {
    if (this.#sharedPause !== undefined || this.#owedMs + this.#spaceOwedMs < owedPauseMsMin) return this.#sharedPause
    const pause = sleep(this.#consumePause(1, this.#spaceOwedMs))
    this.#spaceOwedMs = 0
    if (this.#options.sharesPauses !== true) return pause
    this.#sharedPause = pause.then(() => {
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
