import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Topology } from '../../port/topology.js'

/** Maximum time that a leadership transfer waits for the writes in flight. */
const drainMsMax = 200
/** Maximum time that new writes wait for a transfer. */
const pauseMsMax = 1000
/** A transfer that keeps failing pauses its partition at most this often. */
const pauseEveryMs = 10_000

/**
 * Keeps this node's leadership transfers apart from the conditional multi-master writes that it leads, because a write
 * that a transfer overtakes has an unknown outcome. A transfer pauses new writes, and waits for those in flight. Safety
 * does not depend on it (docs/internals/cluster/conditions.md).
 */
export class LeaderDrain {
  readonly #self: MemberNumber
  /** The number of writes in flight, by partition. */
  readonly #writes = new Map<number, number>()
  /** Each partition's latest pause, which ends with its term. */
  readonly #pauses = new Map<number, { readonly term: number; readonly sinceMs: number }>()
  readonly #waiting = new Map<number, ConfigStep>()

  constructor(self: MemberNumber) {
    this.#self = self
  }

  /** Whether a transfer waits for writes. */
  get isDraining(): boolean {
    return this.#waiting.size > 0
  }

  /** Returns false if the partition is paused. Otherwise the caller must call `endWrite`. */
  beginWrite(topology: Topology, partition: number, nowMs: number): boolean {
    if (this.#pausedForMs(partition, topology.rows[partition]!.at(-1)!.term, nowMs) < pauseMsMax) return false
    this.#writes.set(partition, (this.#writes.get(partition) ?? 0) + 1)
    return true
  }

  endWrite(partition: number): void {
    this.#writes.set(partition, this.#writes.get(partition)! - 1)
  }

  /** Takes newly planned steps, and returns those that may be proposed now, including earlier ones that have waited. */
  release(topology: Topology, steps: readonly ConfigStep[], nowMs: number): ConfigStep[] {
    for (const step of steps) this.#waiting.set(step.partition, step)
    const released = [...this.#waiting.values()].filter((step) => this.#mayPropose(topology, step, nowMs))
    for (const { partition } of released) this.#waiting.delete(partition)
    return released
  }

  #mayPropose(topology: Topology, step: ConfigStep, nowMs: number): boolean {
    const { partition, term } = step
    const { leader } = topology.rows[partition]!.at(-1)!
    if (leader !== this.#self || !('leader' in step) || step.leader === leader) return true
    if (this.#pausedForMs(partition, term, nowMs) >= pauseEveryMs) this.#pauses.set(partition, { term, sinceMs: nowMs })
    return !this.#writes.get(partition) || this.#pausedForMs(partition, term, nowMs) >= drainMsMax
  }

  #pausedForMs(partition: number, term: number, nowMs: number): number {
    const pause = this.#pauses.get(partition)
    return pause?.term === term ? nowMs - pause.sinceMs : Number.POSITIVE_INFINITY
  }
}
