import { IdMap, idMask } from '../../port/id-map.js'
import type { KeyMessage } from '../../wire/replication-messages.js'

export interface PendingRequest extends KeyMessage {
  /** The request id, which `RequestTable.add` assigns. It is -1 until then. */
  id: number
  /** Monotonic time at which `RequestTable.due` returns the request. */
  wakeAtMs: number
  /** Monotonic deadline of the request. `wakeAtMs` never exceeds it. */
  readonly deadlineMs: number
}

/** Retry delay after a topology mismatch, during which the outdated node fetches the newer topology. */
export const retryMs = 20

/**
 * The in-flight requests of one state machine, with their ids and timers. Ids count up from a random number, so that a
 * late reply matches no other request, even after a restart.
 */
export class RequestTable<Request extends PendingRequest> {
  /** The requests by id, the oldest first. */
  readonly pending = new IdMap<Request>()
  /** A lower bound on the time at which the next request is due. `due` recomputes it. */
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly firstId: number
  #lastId: number

  /** `random` is a number in [0, 1) that seeds the request ids. */
  constructor(random: number) {
    this.#lastId = this.firstId = (random * idMask) | 0
  }

  /** Adds the request under a new id. Replies to any previous id of the request are then ignored. */
  add(request: Request): void {
    this.remove(request)
    this.#lastId = (this.#lastId + 1) & idMask
    request.id = this.#lastId
    this.pending.add(request.id, request)
  }

  remove(request: Request): void {
    if (request.id >= 0) this.pending.delete(request.id)
  }

  wakeAt(request: Request, ms: number): void {
    request.wakeAtMs = Math.min(ms, request.deadlineMs)
    if (request.wakeAtMs < this.wakeAtMs) this.wakeAtMs = request.wakeAtMs
  }

  /** Schedules the request for `ms`, unless it is already due earlier. */
  wakeNoLaterThan(request: Request, ms: number): void {
    if (ms < request.wakeAtMs) this.wakeAt(request, ms)
  }

  /**
   * Returns the requests that are due, by scanning the entire table. The caller must remove each one or reschedule it
   * with `wakeAt`.
   */
  due(nowMs: number): Request[] {
    const due: Request[] = []
    this.wakeAtMs = Number.POSITIVE_INFINITY
    for (const request of this.pending.values())
      if (request.wakeAtMs <= nowMs) due.push(request)
      else this.wakeAtMs = Math.min(this.wakeAtMs, request.wakeAtMs)
    return due
  }
}
