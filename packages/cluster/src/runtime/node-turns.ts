import type { Cancel, Runtime } from '@caskade/engine/internal'

/** So often a turn is put off while more input arrives. More would save nothing. */
const delaysMax = 4
/** It is put off for at most so long, because all answers wait for it. */
const delayMsMax = 2

export interface TurnHandler {
  /** A turn of the event loop has ended. */
  onLoopIteration(): void
  /** A timer has run so much too late. */
  onLateTimer(ms: number): void
  /** Does the work. Returns when it has more, on the monotonic clock. */
  turn(): number
}

/**
 * A node takes all inputs of a turn of the event loop, and then does its work once. While it is busy, it takes those of
 * several turns: then more commands share the messages to other nodes.
 */
export class NodeTurns {
  readonly #runtime: Runtime
  readonly #handler: TurnHandler
  #isDue = false
  /** More input has arrived since the turn was put off. */
  #hasMore = false
  #cancelTimer: Cancel | undefined
  #timerAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  constructor(runtime: Runtime, handler: TurnHandler) {
    this.#runtime = runtime
    this.#handler = handler
  }

  /** There is something to do: a turn follows soon. */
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

  /** After this turn of the event loop, or up to so many later, as long as each brings more input. */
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
