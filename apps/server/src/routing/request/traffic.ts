import { type Runtime, realRuntime } from '@caskade/engine/internal'
import { CommandStatistics } from './command-statistics.js'
import { kindNames } from './operation-kinds.js'

export interface KeySample {
  key: Buffer
  /** Number of operations that this sample represents. */
  weight: number
}

/** Target number of keys to sample between two calls of `takeKeys`. */
const samplesTarget = 64
export const sampledKeyBytesMax = 512

/**
 * Collects latencies and key samples from the Redis and HTTP ports for the admin page's live view. Callers check
 * `isWatched` first, so that check is the only overhead while the view is closed.
 */
export class Traffic {
  isWatched = false
  /** Client-observed latencies, indexed by operation kind. */
  readonly latencies = new CommandStatistics(kindNames.length)
  httpErrors = 0
  #keys: KeySample[] = []
  /** Sampling interval: on average, the key of one in this many operations is sampled. */
  #interval = 1
  #untilSample = 1
  /** Number of operations since the last `takeKeys`, estimated from the samples. */
  #operations = 0
  readonly #runtime: Runtime

  constructor(runtime: Runtime = realRuntime) {
    this.#runtime = runtime
  }

  /** Counts an operation. If this returns true, pass the operation's key to `sample`. */
  shouldSample(): boolean {
    return --this.#untilSample <= 0
  }

  /** Records the key of an operation that `shouldSample` has selected. Pass `undefined` if the operation has no key. */
  sample(key: Uint8Array | undefined): void {
    if (key !== undefined && key.length <= sampledKeyBytesMax)
      this.#keys.push({ key: Buffer.from(key), weight: this.#interval })
    this.#operations += this.#interval
    // Sample less often if the load has risen.
    if (this.#operations >= 2 * samplesTarget * this.#interval) this.#interval *= 4
    this.#scheduleNextSample()
  }

  /**
   * Picks a random distance to the next sample. A fixed distance could always hit the same key of a client that repeats
   * a command sequence.
   */
  #scheduleNextSample(): void {
    this.#untilSample = (1 + this.#runtime.random() * (2 * this.#interval - 1)) | 0
  }

  takeKeys(): KeySample[] {
    this.#interval = Math.max(1, Math.round(this.#operations / samplesTarget))
    this.#operations = 0
    this.#scheduleNextSample()
    return this.#keys.splice(0)
  }
}
