import type { Session } from '../../sessions/session.js'

/** A poll is answered after this time at the latest, so that the client detects a hung node. */
const waitMs = 250
/** The reply of a poll ends after about this many bytes, so that the commands behind it are not held up for long. */
export const replyBytesMax: number = 4 << 20

/** The wait of a command that polls for the results of earlier commands on its connection. */
export class LongPoll {
  readonly #session: Session
  #end: (() => void) | undefined

  constructor(session: Session) {
    this.#session = session
  }

  /** Resolves after `wake`, after `waitMs`, or when the client sends another command. */
  async wait(): Promise<void> {
    const session = this.#session
    const { runtime } = session.node.router
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#end = resolve
    const cancel = runtime.after(waitMs, resolve)
    session.onInput = this.wake
    runtime.soon(() => session.link.stats().queryBytes > 0 && resolve())
    await promise
    cancel()
    session.onInput = undefined
  }

  /** Ends the wait at the end of the event loop turn, so that the later results of this turn join the same reply. */
  readonly wake = (): void => {
    if (this.#end !== undefined) this.#session.node.router.runtime.soon(this.#end)
    this.#end = undefined
  }
}
