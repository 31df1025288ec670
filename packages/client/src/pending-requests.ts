import { CaskadeError } from '@caskade/engine'
import { leakCheck } from '@caskade/engine/internal'
import type { ClusterMap } from './cluster-map.js'
import { closed } from './errors.js'
import type { CallOptions } from './options.js'
import { Request, type RequestPlan } from './request.js'

const tickMs = 10
const pauseMaxMs = 250

/**
 * Tracks a `Client`'s unfinished requests, except those for watches and the history.
 *
 * It routes each request through the `ClusterMap`, resends it with backoff after a failure, and aborts it at its
 * deadline or signal. It also enforces `pendingBytesMax`, but always admits a request when no other is pending. One
 * timer drives all deadlines, retries and topology refreshes.
 */
export class PendingRequests {
  readonly #map: ClusterMap
  readonly #bytesMax: number
  readonly #all = new Set<Request>()
  /** Requests that are not queued on a connection, because they await a retry or are held back by `holdUntil`. */
  readonly #waiting = new Set<Request>()
  /** Requests by abort signal, so that each signal needs only one listener. */
  readonly #bySignal = new Map<AbortSignal, Set<Request>>()
  #bytes = 0
  /** Number of unsettled `holdUntil` promises. Nothing is sent while it is above 0. */
  #holds = 0
  #retryAtMs = Number.POSITIVE_INFINITY
  /** A lower bound on the deadlines of all requests. Before this time, `#tick` skips the deadline scan. */
  #expireAtMs = Number.POSITIVE_INFINITY
  /** Runs while requests are pending, and keeps the process alive. */
  #timer: NodeJS.Timeout | undefined
  #onIdle: (() => void) | undefined

  constructor(map: ClusterMap, bytesMax: number) {
    this.#map = map
    this.#bytesMax = bytesMax
  }

  run<T>(plan: RequestPlan<T>, call: CallOptions): Promise<T> {
    return new Promise((resolve, reject) => {
      const request = new Request(this, plan, call, resolve, reject)
      this.#add(request)
      if (this.#onIdle !== undefined) request.abort(closed())
      else if (call.signal?.aborted) request.abort(call.signal.reason)
      else if (this.#bytes > this.#bytesMax && this.#all.size > 1) {
        const message = `pending requests exceed ${this.#bytesMax} bytes: await some of them, or raise pendingBytesMax`
        request.abort(new CaskadeError('CASKADE_OVERLOADED', message))
      } else if (this.#holds > 0) this.#waiting.add(request)
      else this.#send(request)
    })
  }

  #add(request: Request): void {
    const { signal, bytes, deadlineMs } = request
    this.#all.add(request)
    this.#bytes += bytes
    this.#expireAtMs = Math.min(this.#expireAtMs, deadlineMs)
    this.#timer ??= setInterval(() => this.#tick(), tickMs)
    if (signal === undefined) return
    const signalRequests = this.#bySignal.get(signal)
    if (signalRequests === undefined) signal.addEventListener('abort', this.#onAbort)
    this.#bySignal.set(signal, (signalRequests ?? new Set<Request>()).add(request))
  }

  onEnd(request: Request): void {
    const { signal, bytes } = request
    this.#all.delete(request)
    if (this.#waiting.size > 0) this.#waiting.delete(request)
    this.#bytes -= bytes
    if (this.#all.size === 0) this.#onIdle?.()
    if (signal === undefined) return
    const signalRequests = this.#bySignal.get(signal)!
    signalRequests.delete(request)
    if (signalRequests.size > 0) return
    this.#bySignal.delete(signal)
    signal.removeEventListener('abort', this.#onAbort)
  }

  readonly #onAbort = ({ target }: Event): void => {
    const signal = target as AbortSignal
    for (const request of this.#bySignal.get(signal) ?? []) request.abort(signal.reason)
  }

  #send(request: Request): void {
    const { route, slot } = request.plan!
    const pool = route === 'owner' ? this.#map.replicaOf(slot) : this.#map.leaderOf(slot)
    const connection = route === 'spare' ? pool.secondary : pool.main
    connection.send(request)
  }

  retry(request: Request): void {
    // Add jitter to the backoff, so that clients do not all retry at the same time.
    const pauseMs = Math.min(pauseMaxMs, 5 * 2 ** request.failures) * (0.5 + Math.random() / 2)
    if (this.#waiting.size === 0) this.#retryAtMs = performance.now() + pauseMs
    this.#waiting.add(request)
  }

  /** Holds back new requests and retries until `promise` settles. */
  holdUntil(promise: Promise<unknown>): void {
    this.#holds++
    const release = () => {
      this.#holds--
      this.#sendWaiting()
    }
    promise.then(release, release)
  }

  #sendWaiting(): void {
    if (this.#holds > 0) return
    const requests = [...this.#waiting]
    this.#waiting.clear()
    this.#retryAtMs = Number.POSITIVE_INFINITY
    for (const request of requests) this.#send(request)
  }

  #tick(): void {
    const nowMs = performance.now()
    if (nowMs >= this.#expireAtMs) {
      this.#expireAtMs = Number.POSITIVE_INFINITY
      for (const request of this.#all) {
        if (request.deadlineMs <= nowMs) request.expire()
        else this.#expireAtMs = Math.min(this.#expireAtMs, request.deadlineMs)
      }
    }
    if (nowMs >= this.#retryAtMs) this.#sendWaiting()
    if (this.#onIdle === undefined) this.#map.refreshIfDue(nowMs)
    if (this.#all.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** Rejects new requests, and resolves when the pending ones have finished. Call it only once. */
  close(): Promise<void> {
    void leakCheck.expectZero?.('the client', () => ({ pendingBytes: this.#bytes, signals: this.#bySignal.size }))
    return new Promise((resolve) => {
      this.#onIdle = resolve
      if (this.#all.size === 0) resolve()
    })
  }
}
