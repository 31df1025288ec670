import type { Now } from '../port/now.js'
import type { ErrorResult } from '../port/result.js'

export interface HeldRequest {
  /** Whether this node alone cannot serve it. */
  readonly needsPeer: boolean
  readonly deadlineMs: number
  /** Called once. With `refusal`, the deadline has passed and the request must not run. */
  readonly resume: (now: Now, refusal?: ErrorResult) => void
}

const unconfirmed: ErrorResult = {
  status: 'error',
  code: 'CASKADE_UNAVAILABLE',
  message:
    'too few nodes can be reached to check the clock and the data of this node; nothing was written: retry, or lower ' +
    'the consistency level',
}

/**
 * The multi-master requests that wait until other members have checked this node's clock and disk
 * (docs/internals/cluster/health.md#requests-before-the-time-is-known). `CoordinatedNode` owns it.
 */
export class HeldRequests {
  /** The earliest deadline. */
  wakeAtMs = Number.POSITIVE_INFINITY
  #held: HeldRequest[] = []

  get isEmpty(): boolean {
    return this.#held.length === 0
  }

  add(request: HeldRequest): void {
    this.#held.push(request)
    this.wakeAtMs = Math.min(this.wakeAtMs, request.deadlineMs)
  }

  /** Resumes the admitted kinds of request in the order of their arrival, and refuses the others that are overdue. */
  release(admitted: { readonly alone: boolean; readonly withPeer: boolean }, now: Now): void {
    const held = this.#held
    this.#held = []
    this.wakeAtMs = Number.POSITIVE_INFINITY
    for (const request of held)
      if (request.needsPeer ? admitted.withPeer : admitted.alone) request.resume(now)
      else if (now.monotonicMs >= request.deadlineMs) request.resume(now, unconfirmed)
      else this.add(request)
  }
}
