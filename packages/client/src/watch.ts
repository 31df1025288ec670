import { setTimeout as sleep } from 'node:timers/promises'
import { CaskadeError } from '@caskade/engine'
import type { ClusterMap } from './cluster-map.js'
import { type Connection, keepingAlive, silenceMs } from './connection.js'
import { closed, hasCode, unavailable } from './errors.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import { type Change, changeOf } from './records.js'
import type { Reply } from './resp.js'

const retryMs = 100

/** The changes of all leaders, each over a connection of its own. The nodes keep what is not asked for yet. */
export class Watch implements AsyncIterable<Change> {
  /** Resolves when all leaders collect changes. */
  readonly begun: Promise<void>
  readonly #signal: AbortSignal | undefined
  readonly #onEnd: () => void
  #connections: Connection[] = []
  /** At most one of each connection. */
  readonly #answers: [from: Connection, changes: Reply[] | CaskadeError][] = []
  #wake = () => {}
  #hasEnded = false

  constructor(
    map: ClusterMap,
    prefix: Uint8Array,
    { signal, timeoutMs = defaultTimeoutMs }: CallOptions,
    onEnd: () => void,
  ) {
    this.#signal = signal
    this.#onEnd = onEnd
    signal?.addEventListener('abort', this.end)
    // Requests wait for it, and need the other half of their time.
    this.begun = keepingAlive(this.#begin(map, prefix, timeoutMs / 2))
  }

  async #begin(map: ClusterMap, prefix: Uint8Array, timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs
    while (!this.#hasEnded && !this.#signal?.aborted) {
      try {
        const { leaders, hello } = map
        if (leaders.includes(undefined)) throw unavailable('the address of a leader is not known')
        this.#connections = leaders.map((pool) => pool!.open(Math.max(timeoutMs, silenceMs)))
        await Promise.all(this.#connections.map((connection) => connection.ask('CASKADE.WATCH', prefix, hello.epoch)))
        for (const connection of this.#connections) this.#ask(connection)
        return
      } catch (error) {
        this.#disconnect()
        if (this.#hasEnded) return
        if (!hasCode(error, 'CASKADE_UNAVAILABLE') || performance.now() >= deadlineMs) throw error
        map.refreshIfDue(performance.now())
        await sleep(retryMs)
      }
    }
  }

  #ask(connection: Connection): void {
    const note = (answer: Reply | CaskadeError) => {
      this.#answers.push([connection, answer as Reply[] | CaskadeError])
      this.#wake()
    }
    connection.ask('CASKADE.CHANGES').then(note, note)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Change, undefined> {
    try {
      await this.begun
      while (this.#goesOn()) {
        const [from, answer] = this.#answers.shift() ?? []
        if (answer === undefined) await keepingAlive(this.#nextAnswer())
        else if (answer instanceof CaskadeError) {
          const message = `changes may be missing (${answer.message}): watch again, then read the records again`
          throw new CaskadeError('CASKADE_TOO_OLD', message, { cause: answer })
        } else {
          this.#ask(from!)
          for (const change of answer) if (this.#goesOn()) yield changeOf(change)
        }
      }
    } finally {
      this.end()
    }
  }

  #nextAnswer(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  #goesOn(): boolean {
    this.#signal?.throwIfAborted()
    return !this.#hasEnded
  }

  #disconnect(): void {
    for (const connection of this.#connections) connection.close(closed())
  }

  readonly end = (): void => {
    this.#hasEnded = true
    this.#signal?.removeEventListener('abort', this.end)
    this.#disconnect()
    this.#onEnd()
  }
}
