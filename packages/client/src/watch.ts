import { setTimeout as sleep } from 'node:timers/promises'
import { WatchQueue } from '@caskade/engine/internal'
import type { ClusterMap } from './cluster-map.js'
import { keepProcessAlive, replyTimeoutMs } from './connection.js'
import { hasCode, unavailable } from './errors.js'
import { type CallOptions, defaultTimeoutMs } from './options.js'
import type { Change } from './records.js'
import { WatchConnections, type Watcher } from './watch-connections.js'

const retryMs = 100

/** The stream that `Client.watch` returns. */
export interface Watch extends AsyncIterable<Change> {
  /** Resolves once all leaders are collecting changes. */
  readonly ready: Promise<void>
}

/**
 * The streams of `Client.watch` for one client. They share a connection to each leader, and each has its own buffer, so
 * a slow reader delays no other. Once a stream has started, any failure ends it with `CASKADE_TOO_OLD`, so a change is
 * never silently skipped.
 */
export class Watches {
  readonly #map: ClusterMap
  readonly #queues = new Set<WatchQueue<Change>>()
  #shared: WatchConnections | undefined

  constructor(map: ClusterMap) {
    this.#map = map
  }

  /** With `isAuto`, the nodes refuse a prefix that can have multi-master keys. */
  add(prefix: Uint8Array, isAuto: boolean, { signal, timeoutMs = defaultTimeoutMs }: CallOptions): Watch {
    const queue: WatchQueue<Change> = new WatchQueue(signal, () => {
      this.#queues.delete(queue)
      watcher.leave()
    })
    const watcher: Watcher = { prefix, isAuto, queue, isReady: false, leave() {} }
    this.#queues.add(queue)
    if (signal?.aborted) queue.cancel()
    // Setup gets only half of the timeout. The client holds other requests until `ready`, and they need the other half.
    const ready = keepProcessAlive(this.#begin(watcher, timeoutMs / 2)).catch((error: unknown) => queue.end(error))
    return {
      ready,
      async *[Symbol.asyncIterator]() {
        await ready
        yield* queue.changes(keepProcessAlive)
      },
    }
  }

  async #begin(watcher: Watcher, timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs
    while (!watcher.queue.hasEnded) {
      try {
        await this.#connections(timeoutMs).add(watcher, this.#map.hello.epoch)
        return
      } catch (error) {
        watcher.leave()
        // The changes that some leaders have sent would be followed by a gap.
        watcher.queue.clear()
        if (watcher.queue.hasEnded) return
        if (!hasCode(error, 'CASKADE_UNAVAILABLE') || performance.now() >= deadlineMs) throw error
        this.#map.refreshIfDue(performance.now())
        await sleep(retryMs)
      }
    }
  }

  #connections(timeoutMs: number): WatchConnections {
    if (this.#shared?.isOpen) return this.#shared
    const { leaders } = this.#map
    if (leaders.includes(undefined)) throw unavailable('the address of a partition leader is not known yet')
    const opened = leaders.map((pool) => pool!.open(Math.max(timeoutMs, replyTimeoutMs)))
    this.#shared = new WatchConnections(opened)
    return this.#shared
  }

  close(): void {
    for (const queue of this.#queues) queue.cancel()
  }
}
