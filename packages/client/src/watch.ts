import { setTimeout as sleep } from 'node:timers/promises'
import { CaskadeError } from '@caskade/engine'
import type { ClusterMap } from './cluster-map.js'
import { type Connection, keepProcessAlive, replyTimeoutMs } from './connection.js'
import { closed, hasCode, isUnknownForm, unavailable } from './errors.js'
import type { OmittedBuckets } from './omitted-buckets.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import { type Change, changeOf } from './records.js'
import type { Reply } from './resp.js'

const retryMs = 100

/**
 * The stream that `Client.watch` returns. It merges the changes of all leaders, with a dedicated connection to each.
 *
 * A leader buffers changes until they are polled, and is polled again only when the reader reaches its previous reply.
 * Once the stream has started, any failure ends it with `CASKADE_TOO_OLD`, so a change is never silently skipped.
 */
export class Watch implements AsyncIterable<Change> {
  /** Resolves once all leaders are collecting changes. */
  readonly ready: Promise<void>
  readonly #signal: AbortSignal | undefined
  /** `undefined` if the caller has chosen to omit multi-master keys. */
  readonly #omissions: OmittedBuckets | undefined
  readonly #onEnd: () => void
  #connections: Connection[] = []
  /** Poll replies that the reader has not reached yet, at most one per connection. */
  readonly #replies: [from: Connection, changes: Reply[] | CaskadeError][] = []
  #wake = () => {}
  #hasEnded = false

  constructor(
    map: ClusterMap,
    prefix: Uint8Array,
    { signal, timeoutMs = defaultTimeoutMs }: CallOptions,
    omissions: OmittedBuckets | undefined,
    onEnd: () => void,
  ) {
    this.#omissions = omissions
    this.#signal = signal
    this.#onEnd = onEnd
    signal?.addEventListener('abort', this.end)
    // Setup gets only half of the timeout. The client holds other requests until `ready`, and they need the other half.
    this.ready = keepProcessAlive(this.#begin(map, prefix, timeoutMs / 2))
  }

  async #begin(map: ClusterMap, prefix: Uint8Array, timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs
    while (!this.#hasEnded && !this.#signal?.aborted) {
      try {
        const { leaders, hello } = map
        if (leaders.includes(undefined)) throw unavailable('the address of a partition leader is not known yet')
        this.#connections = leaders.map((pool) => pool!.open(Math.max(timeoutMs, replyTimeoutMs)))
        await Promise.all(this.#connections.map((connection) => this.#subscribe(connection, prefix, hello.epoch)))
        for (const connection of this.#connections) this.#poll(connection)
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

  async #subscribe(connection: Connection, prefix: Uint8Array, epoch: number): Promise<Reply> {
    try {
      if (this.#omissions !== undefined) return await connection.request('CASKADE.WATCH', prefix, epoch, 'AUTO')
    } catch (error) {
      if (!isUnknownForm(error)) throw error
    }
    return connection.request('CASKADE.WATCH', prefix, epoch)
  }

  #poll(connection: Connection): void {
    const enqueue = (reply: Reply | CaskadeError) => {
      this.#replies.push([connection, reply as Reply[] | CaskadeError])
      this.#wake()
    }
    connection.request('CASKADE.CHANGES').then(enqueue, enqueue)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Change, undefined> {
    try {
      await this.ready
      while (this.#isActive()) {
        const [from, reply] = this.#replies.shift() ?? []
        if (reply === undefined) await keepProcessAlive(this.#nextReply())
        else if (reply instanceof CaskadeError) {
          const message = `changes may be missing (${reply.message}): watch again, then read the records again`
          throw new CaskadeError('CASKADE_TOO_OLD', message, { cause: reply })
        } else {
          this.#poll(from!)
          for (const item of reply) {
            const [type, prefix] = item as [string, Buffer]
            if (type === 'omitted') this.#omissions!.add(prefix)
            else if (this.#isActive()) yield changeOf(item)
          }
        }
      }
    } finally {
      this.end()
    }
  }

  #nextReply(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  #isActive(): boolean {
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
