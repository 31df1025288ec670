import { PreadFile } from '../io/node-read-file.js'

/**
 * While it exists, no table that is read with pread is in the page cache, and the disk answers only after `release`. It is
 * the disk of all stores of this thread.
 */
export class SlowDisk implements Disposable {
  /** Reads that would have blocked the thread until the disk answers. */
  blockingReads = 0
  readonly #held: (() => void)[] = []
  #isReleased = false
  readonly #restore: () => void

  constructor() {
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
    this.#restore = () => Object.assign(methods, { read, readNow, readLater })
  }

  /** Reads that wait for `release`. */
  get waitingReads(): number {
    return this.#held.length
  }

  /** The disk answers all reads, until `hold`. */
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
