import { CaskadeError } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import { onAbort } from '../tools/abort-listeners.js'

/** How far a watcher may fall behind in its own changes. */
export const watchBytesMax: number = 16 << 20

/** Estimates the memory of a buffered change. */
export const watchedBytes = ({ key, value }: { type: string; key?: Uint8Array; value?: Uint8Array }): number =>
  200 + (key?.length ?? 0) + (value?.length ?? 0)

/** Counts the bytes that one watcher has not read yet. */
export class WatchBacklog {
  bytes = 0
  #round = -1

  /**
   * Returns false if the watcher is too far behind for a further change. The changes of one `round` arrive together, so
   * only those of earlier rounds count against it.
   */
  tryAdd(bytes: number, round: number): boolean {
    if (round !== this.#round && this.bytes > watchBytesMax) return false
    this.#round = round
    this.bytes += bytes
    return true
  }

  remove(bytes: number): void {
    invariant(bytes <= this.bytes, 'a watcher cannot read %s bytes of a backlog of %s', bytes, this.bytes)
    this.bytes -= bytes
  }
}

export const tooSlowReason = 'the reader is more than 16 MiB behind in its changes'

export const missedChangesError = (reason: string, options?: ErrorOptions): CaskadeError =>
  new CaskadeError(
    'CASKADE_TOO_OLD',
    `changes may be missing (${reason}): watch again, then read the records again`,
    options,
  )

/** Buffers the changes of one watcher between a shared source, which never waits, and the watcher's reader. */
export class WatchQueue<T extends Parameters<typeof watchedBytes>[0]> {
  readonly #signal: AbortSignal | undefined
  readonly #onEnd: () => void
  readonly #stopListening: () => void
  readonly #backlog = new WatchBacklog()
  /** The next changes, the oldest last. */
  #outgoing: T[] = []
  /** The changes after those, the oldest first. */
  #incoming: T[] = []
  #end: { readonly error: unknown } | 'done' | undefined
  #wake: (() => void) | undefined

  /** `onEnd` is called once, when the queue accepts no more changes. A signal that is already aborted has no effect. */
  constructor(signal: AbortSignal | undefined, onEnd: () => void) {
    this.#signal = signal
    this.#onEnd = onEnd
    this.#stopListening = onAbort(signal, this.cancel)
  }

  get hasEnded(): boolean {
    return this.#end !== undefined
  }

  /** Whether the reader has used up half of its limit. */
  get isFarBehind(): boolean {
    return this.#backlog.bytes > watchBytesMax / 2
  }

  push(change: T, round: number): void {
    if (this.#end !== undefined) return
    if (this.#backlog.tryAdd(watchedBytes(change), round)) {
      this.#incoming.push(change)
      this.#wake?.()
    } else this.end(missedChangesError(tooSlowReason))
  }

  clear(): void {
    this.#outgoing = []
    this.#incoming = []
    this.#backlog.bytes = 0
  }

  /** Ends the iteration after the buffered changes, with `error` if there is one. */
  end(error?: unknown): void {
    if (this.#end !== undefined) return
    this.#end = error === undefined ? 'done' : { error }
    this.#stopListening()
    this.#onEnd()
    this.#wake?.()
  }

  /** Ends the iteration at once. */
  readonly cancel = (): void => {
    this.clear()
    this.end()
  }

  /** Yields the changes, and throws the signal's reason once it is aborted. `whileEmpty` wraps each wait. */
  async *changes(whileEmpty = (wait: Promise<void>) => wait): AsyncGenerator<T, undefined> {
    try {
      for (;;) {
        this.#signal?.throwIfAborted()
        const change = this.#shift()
        if (change !== undefined) yield change
        else if (this.#end === undefined) await whileEmpty(this.#changed())
        else if (this.#end === 'done') return
        else throw this.#end.error
      }
    } finally {
      this.cancel()
    }
  }

  #shift(): T | undefined {
    if (this.#outgoing.length === 0) [this.#outgoing, this.#incoming] = [this.#incoming.reverse(), this.#outgoing]
    const change = this.#outgoing.pop()
    if (change !== undefined) this.#backlog.remove(watchedBytes(change))
    return change
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = undefined
        resolve()
      }
    })
  }
}
