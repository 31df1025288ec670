import type { Buffer } from 'node:buffer'
import { CaskadeError } from '@caskade/engine'
import { missedChangesError, type WatchQueue } from '@caskade/engine/internal'
import type { Connection } from './connection.js'
import { unavailable } from './errors.js'
import { type Change, changeOf } from './records.js'
import type { Reply } from './resp.js'

export interface Watcher {
  readonly prefix: Uint8Array
  readonly isAuto: boolean
  readonly queue: WatchQueue<Change>
  /** Whether all leaders have begun to collect its changes. Until then, a failure leads to another attempt. */
  isReady: boolean
  /** Removes it from its connections, if it has any. */
  leave(): void
}

/**
 * One connection to each leader, on which it polls the changes of some watchers. The connections close with the last
 * watcher, or when one of them fails, which ends all watchers.
 */
export class WatchConnections {
  readonly #connections: readonly Connection[]
  readonly #watchers = new Map<number, Watcher>()
  readonly #polled = new Set<Connection>()
  #lastId = 0
  #replies = 0
  isOpen = true

  constructor(connections: readonly Connection[]) {
    this.#connections = connections
  }

  /** Resolves once all leaders collect the watcher's changes. After a failure, the watcher must `leave`. */
  async add(watcher: Watcher, epoch: number): Promise<void> {
    const id = ++this.#lastId
    this.#watchers.set(id, watcher)
    watcher.leave = () => this.#remove(id)
    const form = watcher.isAuto ? [id, 'AUTO'] : [id]
    await Promise.all(
      this.#connections.map(async (connection) => {
        await connection.request('CASKADE.WATCH', watcher.prefix, epoch, ...form)
        if (!this.#polled.has(connection)) void this.#poll(connection)
      }),
    )
    if (!this.#watchers.has(id)) throw unavailable('a leader has changed')
    watcher.isReady = true
  }

  #remove(id: number): void {
    const watcher = this.#watchers.get(id)
    if (watcher === undefined) return
    this.#watchers.delete(id)
    if (this.#watchers.size === 0) this.#close()
    // If the connection fails, the poll reports that.
    else
      for (const connection of this.#connections)
        connection.request('CASKADE.WATCH', watcher.prefix, '', id, 'OFF').catch(() => {})
  }

  async #poll(connection: Connection): Promise<void> {
    this.#polled.add(connection)
    try {
      for (;;) {
        const items = (await connection.request('CASKADE.CHANGES')) as Reply[][]
        this.#replies++
        for (const item of items) this.#deliver(item)
      }
    } catch (error) {
      this.#close()
      for (const id of this.#watchers.keys()) this.#fail(id, (error as Error).message, { cause: error })
    }
  }

  #deliver(item: Reply[]): void {
    const [type, subject, reason] = item
    if (type === 'omitted') this.#endWatchersOver(subject as Buffer)
    else if (type === 'end') this.#fail(subject as number, String(reason))
    else for (const id of item.at(-1) as number[]) this.#watchers.get(id)?.queue.push(changeOf(item), this.#replies)
  }

  /** A node of release 0.6.0 names a nested multi-master bucket, instead of refusing the watchers that would omit it. */
  #endWatchersOver(bucket: Buffer): void {
    const message =
      `watch without since cannot report the keys of the multi-master bucket ${JSON.stringify(String(bucket))}: ` +
      'turn the history on and pass since, or pass multiMaster: false for only the strong keys'
    for (const { prefix, isAuto, queue } of this.#watchers.values())
      if (isAuto && bucket.subarray(0, prefix.length).equals(prefix))
        queue.end(new CaskadeError('CASKADE_WRONG_BUCKET_KIND', message))
  }

  #fail(id: number, reason: string, options?: ErrorOptions): void {
    const watcher = this.#watchers.get(id)
    if (watcher?.isReady) watcher.queue.end(missedChangesError(reason, options))
    else this.#remove(id)
  }

  #close(): void {
    this.isOpen = false
    for (const connection of this.#connections) connection.close(unavailable('the connection to a leader was closed'))
  }
}
