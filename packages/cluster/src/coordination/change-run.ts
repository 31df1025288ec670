import type { Now } from '../port/now.js'
import type { ChangeId, Topology } from '../port/topology.js'
import type { Register, RegisterReply } from './register.js'
import { changeTopology, type TopologyChange } from './topology-change.js'
import type { ChangeResult } from './topology-change-request.js'

/**
 * Compare-and-set loop for one topology change, started by `Coordination`. It applies the change to the newest known
 * topology and proposes the result. After a conflict, it reapplies the change to the winning topology.
 *
 * The loop ends when consensus chooses the result, or at the deadline. A refusal ends it too, but only after a
 * consensus read, because the local topology may be stale.
 */
export class ChangeRun implements RegisterReply {
  readonly #register: Register
  readonly #change: TopologyChange
  readonly #id: ChangeId
  readonly #deadlineMs: number
  readonly #done: (result: ChangeResult, now: Now) => void
  /**
   * Whether a topology containing this change was proposed. If so, consensus may still choose it even after this node's
   * operation has timed out.
   */
  #proposed = false
  /**
   * Whether the latest topology has been read by consensus since the change was requested. Until then the change is not
   * refused, because the refusal may be based on this node's stale copy of the topology.
   */
  #hasFreshRead = false

  constructor(
    register: Register,
    change: TopologyChange,
    id: ChangeId,
    deadlineMs: number,
    done: (result: ChangeResult, now: Now) => void,
  ) {
    this.#register = register
    this.#change = change
    this.#id = id
    this.#deadlineMs = deadlineMs
    this.#done = done
  }

  start(known: Topology, now: Now): void {
    const outcome = changeTopology(known, this.#change, this.#id)
    if (outcome.status === 'changed') this.#register.compareAndSet(outcome.topology, this.#deadlineMs, this, now)
    else if (outcome.status === 'unchanged' && (this.#hasFreshRead || known.recentChanges.includes(this.#id)))
      this.#done({ status: 'ok', epoch: known.epoch }, now)
    else if (outcome.status === 'refused' && this.#hasFreshRead)
      this.#done({ status: 'error', code: outcome.code, message: outcome.message }, now)
    else this.#register.read(this.#deadlineMs, this, now)
  }

  done(topology: Topology, now: Now): void {
    this.#hasFreshRead = true
    this.start(topology, now)
  }

  conflict(topology: Topology, now: Now): void {
    this.start(topology, now)
  }

  failed(uncertain: boolean, now: Now): void {
    this.#proposed ||= uncertain
    const reason = this.#register.failureReason
    this.#done(
      this.#proposed
        ? {
            status: 'error',
            code: 'CASKADE_UNCERTAIN',
            message: `${reason}, and the change may still be applied: retry with the same change id`,
          }
        : { status: 'error', code: 'CASKADE_UNAVAILABLE', message: `${reason}: nothing was changed` },
      now,
    )
  }
}
