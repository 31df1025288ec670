import { LimitError } from '@caskade/engine'

/**
 * Maximum total size of the side effects, such as published messages, that one command, script or transaction may
 * defer.
 */
const heldBytesMax = 64 * 1024 * 1024
/** Estimated memory overhead per effect, in addition to its payload. */
const effectBytes = 200

export class TooManyEffectsError extends LimitError {}

/**
 * Defers the side effects of commands, such as publishing a message. An effect cannot be undone, so it must wait while
 * its command may still be rolled back or run again.
 *
 * `LeaderExecutor` and `QuorumRun` call `hold` and `release` around a command body, and run the released effects once the
 * writes have succeeded. Holds nest, and only the outermost `release` returns the effects.
 */
export class Effects {
  readonly #held: (() => void)[] = []
  #bytes = 0
  #depth = 0

  /**
   * Runs a side effect, such as publishing a message. Between calls of `hold` and `release`, the effect is queued
   * instead. Throws if the queued effects exceed `heldBytesMax`.
   */
  add(effect: () => void, bytes = 0): void {
    if (this.#depth === 0) {
      effect()
      return
    }
    this.#bytes += bytes + effectBytes
    if (this.#bytes > heldBytesMax)
      throw new TooManyEffectsError(
        `the pub/sub messages and keyspace notifications of one command must not exceed ${heldBytesMax} ` +
          'bytes: split it',
      )
    this.#held.push(effect)
  }

  /** Defers all side effects that are added until the matching `release`. */
  hold(): void {
    this.#depth++
  }

  /**
   * Ends a `hold`, and returns a function that runs the deferred effects. Returns `undefined` if there are none, or if
   * an outer `hold` is still active.
   */
  release(): (() => void) | undefined {
    if (--this.#depth > 0 || this.#bytes === 0) return undefined
    this.#bytes = 0
    const effects = this.#held.splice(0)
    return () => {
      for (const effect of effects) effect()
    }
  }

  /** Calls `run`, and defers its effects until it returns. The effects are discarded if `run` throws. */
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
