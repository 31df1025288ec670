import { LimitError } from '@caskade/engine'

/** One command, script or transaction may hold back effects of so many bytes. */
const heldBytesMax = 64 * 1024 * 1024
/** Estimated memory of an effect besides its own bytes. */
const effectBytes = 200

export class TooManyEffectsError extends LimitError {}

/**
 * What commands do besides writing, such as publishing a message. It cannot be taken back, so it waits while the command
 * may still be taken back, or run again.
 */
export class Effects {
  readonly #held: (() => void)[] = []
  #bytes = 0
  #depth = 0

  /** Runs it now, unless effects are held back. Throws if too many are. */
  add(effect: () => void, bytes = 0): void {
    if (this.#depth === 0) {
      effect()
      return
    }
    this.#bytes += bytes + effectBytes
    if (this.#bytes > heldBytesMax)
      throw new TooManyEffectsError(
        `a command may cause at most ${heldBytesMax} bytes of messages and notifications: split it`,
      )
    this.#held.push(effect)
  }

  /** Holds effects back until `release`. */
  hold(): void {
    this.#depth++
  }

  /** Returns what runs the effects that were held back. `undefined`: there are none, or an outer `hold` keeps them. */
  release(): (() => void) | undefined {
    if (--this.#depth > 0 || this.#bytes === 0) return undefined
    this.#bytes = 0
    const effects = this.#held.splice(0)
    return () => {
      for (const effect of effects) effect()
    }
  }

  /** The effects of `run` happen after it, and only if it does not throw. */
  atomic<T>(run: () => T): T {
    const { length } = this.#held
    const bytes = this.#bytes
    this.hold()
    try {
      return run()
    } catch (error) {
      this.#held.length = length
      this.#bytes = bytes
      throw error
    } finally {
      this.release()?.()
    }
  }
}
