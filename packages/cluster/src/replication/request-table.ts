/** The common part of open requests. Objects are reused for later requests. */
export class PendingRequest {
  /** Its index in the table. Peers return it in their answers. */
  index = 0
  /** Different for each request. An answer with another generation belongs to a request that has ended. */
  generation = 0
  active = false
  /** The monotonic time at which `due` returns it. */
  wakeAtMs = Number.POSITIVE_INFINITY
  /** Its index in `active`. */
  place = 0
}

/**
 * The open requests of a coordinator, at most `capacity`. Their objects are reused, so that nothing is allocated for a
 * request.
 *
 * Generations start at a random number. After a restart, answers to the previous process therefore match no request.
 */
export class RequestTable<Pending extends PendingRequest> {
  readonly #all: Pending[] = []
  readonly #free: Pending[] = []
  /** The open requests, in no particular order. */
  readonly active: Pending[] = []
  readonly #make: () => Pending
  readonly #capacity: number
  #generation: number
  /** No request is due before this time. It may be too early until the next call of `due`. */
  wakeAtMs = Number.POSITIVE_INFINITY

  constructor(make: () => Pending, capacity: number, firstGeneration: number) {
    this.#make = make
    this.#capacity = capacity
    this.#generation = firstGeneration >>> 0
  }

  get full(): boolean {
    return this.active.length >= this.#capacity
  }

  /** Returns an unused request, or `undefined` if the table is full. */
  take(): Pending | undefined {
    if (this.full) return undefined
    let request = this.#free.pop()
    if (request === undefined) {
      request = this.#make()
      request.index = this.#all.length
      this.#all.push(request)
    }
    this.#generation = (this.#generation + 1) >>> 0
    request.generation = this.#generation
    request.active = true
    request.wakeAtMs = Number.POSITIVE_INFINITY
    request.place = this.active.length
    this.active.push(request)
    return request
  }

  /** The request that an answer belongs to. `undefined` if it has ended. */
  find(index: number, generation: number): Pending | undefined {
    const request = this.#all[index]
    if (request === undefined || !request.active) return undefined
    return request.generation === generation ? request : undefined
  }

  wakeAt(request: Pending, ms: number): void {
    request.wakeAtMs = ms
    if (ms < this.wakeAtMs) this.wakeAtMs = ms
  }

  release(request: Pending): void {
    request.active = false
    const last = this.active.pop()!
    if (last !== request) {
      this.active[request.place] = last
      last.place = request.place
    }
    this.#free.push(request)
  }

  /**
   * Replaces the contents of `into` by the requests that are due, and clears their wake times. O(number of open
   * requests), but only if one is due.
   */
  due(nowMs: number, into: Pending[]): void {
    into.length = 0
    if (nowMs < this.wakeAtMs) return
    let next = Number.POSITIVE_INFINITY
    for (let i = 0; i < this.active.length; i++) {
      const request = this.active[i]!
      if (request.wakeAtMs <= nowMs) {
        request.wakeAtMs = Number.POSITIVE_INFINITY
        into.push(request)
      } else if (request.wakeAtMs < next) next = request.wakeAtMs
    }
    this.wakeAtMs = next
  }
}
