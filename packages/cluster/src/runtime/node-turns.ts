import type { Cancel, Runtime } from '@caskade/engine/internal'

/**
 * While input keeps arriving, the node defers its pending work by up to this many event loop iterations, to batch more
 * commands. A higher limit would bring no gain.
 */
const delaysMax = 4
/**
 * Maximum time by which the node defers its pending work to batch more input. It is short, because deferring delays all
 * responses.
 */
const delayMsMax = 2

export interface TurnHandler {
  /**
   * Called at the end of each event loop iteration in which the node has pending work, even if the work (`turn`) is
   * deferred further.
   */
  onLoopIteration(): void
  /** Reports that the timer for the node's next scheduled work (`turn`) fired `ms` milliseconds late. */
  onLateTimer(ms: number): void
  /** Does the node's pending work. Returns the monotonic time at which it must be called again. */
  turn(): number
}

/**
 * Schedules when a `RunningNode` does its pending work; one such run is a "turn". The node collects all inputs of an
 * event loop iteration, and then processes them together. Under load, a turn is deferred for several iterations, so
 * that more commands share each message to the other nodes.
 */
export class NodeTurns {
  readonly #runtime: Runtime
  readonly #handler: TurnHandler
  #isDue = false
  /** Whether more input has arrived since the node's pending work was last deferred. */
  #hasMore = false
  #cancelTimer: Cancel | undefined
  #timerAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  constructor(runtime: Runtime, handler: TurnHandler) {
    this.#runtime = runtime
    this.#handler = handler
  }

  /** Schedules a call of `TurnHandler.turn`, unless one is already pending. */
  readonly wake = (): void => {
    this.#hasMore = true
    if (this.#isDue || this.#isClosed) return
    this.#isDue = true
    this.#turnSoon(delaysMax, this.#runtime.nowMs() + delayMsMax)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }

  /**
   * Runs the node's pending work after this event loop iteration. If more input has arrived by then, the work is
   * postponed by another iteration, at most `delays` times and not beyond `untilMs`.
   */
  #turnSoon(delays: number, untilMs: number): void {
    this.#hasMore = false
    this.#runtime.soon(() => {
      this.#handler.onLoopIteration()
      if (this.#hasMore && delays > 0 && this.#runtime.nowMs() < untilMs) this.#turnSoon(delays - 1, untilMs)
      else this.#turn()
    })
  }

  #turn(): void {
    this.#isDue = false
    if (this.#isClosed) return
    const runtime = this.#runtime
    const wakeAtMs = this.#handler.turn()
    if (wakeAtMs >= this.#timerAtMs) return
    this.#cancelTimer?.()
    this.#timerAtMs = wakeAtMs
    this.#cancelTimer = runtime.after(wakeAtMs - runtime.nowMs(), () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      this.#handler.onLateTimer(runtime.nowMs() - wakeAtMs)
      this.wake()
    })
  }
}
