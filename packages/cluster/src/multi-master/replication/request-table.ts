import type { KeyMessage } from '../../wire/replication-messages.js'

export interface PendingRequest extends KeyMessage {
  /** Set by the table. -1 before that. */
  id: number
  /** The monotonic time at which `due` returns it. */
  wakeAtMs: number
  /** It is due at this time at the latest. */
  readonly deadlineMs: number
}

/** Ids have 30 bits, so that V8 keeps them as small integers. */
const idMask = 0x3fff_ffff

/** Delay before a node with another topology is asked again. One of the two fetches the newer one meanwhile. */
export const retryMs = 20

/**
 * The requests of a state machine that wait for other nodes. Ids rise from a random number, so that a late reply, also
 * one to the previous process, matches no other request.
 */
export class RequestTable<Request extends PendingRequest> {
  /** By id, the oldest first. */
  readonly pending = new Map<number, Request>()
  /** No request is due before this time. It may be too early until the next call of `due`. */
  wakeAtMs = Number.POSITIVE_INFINITY
  #lastId: number

  /** `random` is in [0, 1). */
  constructor(random: number) {
    this.#lastId = (random * idMask) | 0
  }

  /** Gives the request a new id. If it had one, replies with that id no longer count. */
  add(request: Request): void {
    this.remove(request)
    this.#lastId = (this.#lastId + 1) & idMask
    request.id = this.#lastId
    this.pending.set(request.id, request)
  }

  remove(request: Request): void {
    if (request.id >= 0) this.pending.delete(request.id)
  }

  wakeAt(request: Request, ms: number): void {
    request.wakeAtMs = Math.min(ms, request.deadlineMs)
    if (request.wakeAtMs < this.wakeAtMs) this.wakeAtMs = request.wakeAtMs
  }

  /** As `wakeAt`, unless it is due earlier. */
  wakeNoLaterThan(request: Request, ms: number): void {
    if (ms < request.wakeAtMs) this.wakeAt(request, ms)
  }

  /** The requests that are due. The caller must remove each, or call `wakeAt`. It looks at all open requests. */
  due(nowMs: number): Request[] {
    const due: Request[] = []
    this.wakeAtMs = Number.POSITIVE_INFINITY
    for (const request of this.pending.values())
      if (request.wakeAtMs <= nowMs) due.push(request)
      else this.wakeAtMs = Math.min(this.wakeAtMs, request.wakeAtMs)
    return due
  }
}
