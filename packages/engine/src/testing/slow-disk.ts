import { MappedResidency } from '../io/mapped-residency.js'
import { PreadFile } from '../io/node-read-file.js'

/**
 * Simulates a cold, slow disk for all stores of this thread, until disposed. Every table read with pread misses the
 * page cache, and asynchronous reads complete only after `release`. With `includesMapped`, no page of a mapped file is
 * in memory either.
 */
export class SlowDisk implements Disposable {
  /** Number of synchronous reads, which would have blocked the thread on a real disk. */
  blockingReads = 0
  readonly #held: (() => void)[] = []
  #isReleased = false
  readonly #restore: () => void

  constructor({ includesMapped = false } = {}) {
    const methods = PreadFile.prototype
    const { read, readNow, readLater } = methods
    const disk = this
    methods.readNow = () => false
    methods.read = function (...args) {
      disk.blockingReads++
      read.apply(this, args)
    }
    methods.readLater = async function (...args) {
      if (!disk.#isReleased) await new Promise<void>((resolve) => disk.#held.push(resolve))
      await readLater.apply(this, args)
    }
    const mapped = MappedResidency.prototype
    const { isResident, load } = mapped
    if (includesMapped) {
      mapped.isResident = () => false
      mapped.load = async () => {
        if (!this.#isReleased) await new Promise<void>((resolve) => this.#held.push(resolve))
        return true
      }
    }
    this.#restore = () => {
      Object.assign(methods, { read, readNow, readLater })
      Object.assign(mapped, { isResident, load })
    }
  }

  /** Number of reads that are waiting for `release`. */
  get waitingReads(): number {
    return this.#held.length
  }

  /** Completes the waiting reads, and lets further reads complete until `hold` is called. */
  release(): void {
    this.#isReleased = true
    for (const resolve of this.#held.splice(0)) resolve()
  }

  hold(): void {
    this.#isReleased = false
  }

  [Symbol.dispose](): void {
    this.release()
    this.#restore()
  }
}
