import { type Runtime, realRuntime } from '@caskade/engine/internal'
import { CommandStatistics } from './command-statistics.js'
import { kindNames } from './operation-kinds.js'

export interface KeySample {
  key: Buffer
  /** It stands for so many operations. */
  weight: number
}

/** About so many keys are sampled between two calls of `takeKeys`. */
const samplesTarget = 64
export const sampledKeyBytesMax = 512

/** What the ports note while somebody watches the node. Callers check `isWatched` first: that is all it costs otherwise. */
export class Traffic {
  isWatched = false
  /** By kind: how long clients have waited. */
  readonly latencies = new CommandStatistics(kindNames.length)
  httpErrors = 0
  #keys: KeySample[] = []
  /** On average one of so many keys is sampled. */
  #interval = 1
  #untilSample = 1
  /** Since `takeKeys`, as the samples tell. */
  #operations = 0
  readonly #runtime: Runtime

  constructor(runtime: Runtime = realRuntime) {
    this.#runtime = runtime
  }

  /** Counts an operation. True: pass its key to `sample`. */
  shouldSample(): boolean {
    return --this.#untilSample <= 0
  }

  /** `undefined`: the operation has no key. */
  sample(key: Uint8Array | undefined): void {
    if (key !== undefined && key.length <= sampledKeyBytesMax)
      this.#keys.push({ key: Buffer.from(key), weight: this.#interval })
    this.#operations += this.#interval
    // The load has risen.
    if (this.#operations >= 2 * samplesTarget * this.#interval) this.#interval *= 4
    this.#skip()
  }

  /** A fixed distance would always hit the same key of a client that repeats its commands. */
  #skip(): void {
    this.#untilSample = (1 + this.#runtime.random() * (2 * this.#interval - 1)) | 0
  }

  takeKeys(): KeySample[] {
    this.#interval = Math.max(1, Math.round(this.#operations / samplesTarget))
    this.#operations = 0
    this.#skip()
    return this.#keys.splice(0)
  }
}
