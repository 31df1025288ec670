import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness } from '../../port/liveness.js'
import type { Now } from '../../port/now.js'
import { presentMembers, type Topology } from '../../port/topology.js'
import { SilenceWatch } from './silence-watch.js'

/**
 * Tracks which members this node considers dead, for failover and routing. A member is dead if the membership protocol
 * says so, if its process has ended, or if `SilenceWatch` finds it unreachable.
 *
 * `StrongPartitions` feeds it, and `TopologyReconciler` calls `update`, which is the only place where `isDead` changes.
 * A node never considers itself dead.
 */
export class MemberWatch {
  readonly #self: MemberNumber
  readonly #liveness: Liveness
  readonly #onDead: (member: MemberNumber) => void
  readonly #silence: SilenceWatch
  #members: Topology['members'] = []
  readonly #ids = new Map<MemberNumber, NodeId>()
  /** For each dead member, the time since which it has been considered dead. */
  readonly #deadSinceMs = new Map<MemberNumber, number>()
  /** For each member that was considered dead, the time at which it last came back. */
  readonly #returnedAtMs = new Map<MemberNumber, number>()
  /** Members whose process has ended, and that have had no connection since. */
  readonly #absent = new Set<MemberNumber>()

  constructor(self: MemberNumber, liveness: Liveness, onDead: (member: MemberNumber) => void) {
    this.#self = self
    this.#liveness = liveness
    this.#onDead = onDead
    this.#silence = new SilenceWatch(liveness)
  }

  /**
   * The node id of each member, updated in place. A node that loses its data rejoins under a new member number, and its
   * old member number is then missing from this map.
   */
  get ids(): ReadonlyMap<MemberNumber, NodeId> {
    return this.#ids
  }

  adopt(topology: Topology): void {
    this.#members = topology.members
    this.#ids.clear()
    for (const [id, { number }] of presentMembers(topology)) this.#ids.set(number, id)
  }

  isDead(member: MemberNumber): boolean {
    return this.#deadSinceMs.size > 0 && this.#deadSinceMs.has(member)
  }

  deadForMs(member: MemberNumber, now: Now): number | undefined {
    const sinceMs = this.#deadSinceMs.get(member)
    return sinceMs === undefined ? undefined : Math.max(0, now.monotonicMs - sinceMs)
  }

  hasReturnedAfter(member: MemberNumber, monotonicMs: number): boolean {
    return monotonicMs < (this.#returnedAtMs.get(member) ?? Number.NEGATIVE_INFINITY)
  }

  recordMessage(member: MemberNumber, now: Now): void {
    this.#silence.recordMessage(member, now)
  }

  /** Records that a node's process has ended. */
  absent(id: NodeId): void {
    for (const [member, each] of this.#ids) if (each === id) this.#absent.add(member)
  }

  /** Records that there is a connection to a node. Returns whether the node was marked absent. */
  present(id: NodeId): boolean {
    let wasAbsent = false
    for (const [member, each] of this.#ids) if (each === id && this.#absent.delete(member)) wasAbsent = true
    return wasAbsent
  }

  /** Checks for missing heartbeats. Call it in each event loop turn. Returns whether `update` must be called. */
  checkSilence(now: Now): boolean {
    return this.#silence.check(this.#ids, now)
  }

  /** Reevaluates which members are dead. Returns whether any member's state has changed. */
  update({ monotonicMs }: Now): boolean {
    let hasChanged = false
    for (const { number } of this.#members) {
      const id = this.#ids.get(number)
      const verdict = id === undefined ? 'dead' : this.#liveness.of(id)
      const isAway = this.#absent.has(number) || this.#silence.isUnreachable(number)
      const isDead = number !== this.#self && (verdict === 'dead' || verdict === 'left' || isAway)
      if (isDead === this.#deadSinceMs.has(number)) continue
      hasChanged = true
      if (isDead) {
        this.#deadSinceMs.set(number, monotonicMs)
        this.#onDead(number)
      } else {
        this.#deadSinceMs.delete(number)
        this.#returnedAtMs.set(number, monotonicMs)
      }
    }
    return hasChanged
  }
}
