import type { MemberNumber } from '../../port/identity.js'
import type { Replica } from './replica.js'
import type { StrongDeps } from './strong-deps.js'
import type { PositionsRequest, PositionsResponse } from './strong-message.js'

/**
 * Tracks, per partition, the last entry that each other replica has on disk. The `Backlog` (the log kept for absent
 * replicas) needs this to know which entries to keep. Followers track it too, because any of them may be the leader
 * when an absent replica returns.
 */
export class ReplicaPositions {
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  /**
   * For each member, the last entry index that it reported having on disk, by partition. A member that has never
   * responded counts as missing all entries.
   */
  readonly #numbers = new Map<MemberNumber, readonly number[]>()
  /** The responses as they arrived, in which index 0 stands for a member that needs or is receiving a snapshot. */
  readonly #responses = new Map<MemberNumber, readonly number[]>()
  /** Members for which the backlog keeps no entries until they next report how far their journals reach. */
  readonly #ignored = new Set<MemberNumber>()
  #awaited = new Set<MemberNumber>()
  #waitsUntilMs = 0

  constructor(deps: StrongDeps, replicas: readonly (Replica | undefined)[]) {
    this.#deps = deps
    this.#replicas = replicas
  }

  /** Asks all live replicas how far their journals reach, and returns the members that were asked. */
  refresh(): Set<MemberNumber> {
    const { membership } = this.#deps
    const awaited = this.#replicas.flatMap((replica) =>
      replica?.commit ? membership.awaitedIn(replica.partition) : [],
    )
    const members = new Set(awaited.filter((member) => !membership.isDead(member)))
    for (const member of members) this.#deps.sendToNode(member, { kind: 'positionsRequest' })
    return members
  }

  /**
   * Asks all live replicas how far their journals reach. `isWaiting` is then true until all have responded, for at most
   * one lease period.
   */
  request(): void {
    this.#awaited = this.refresh()
    this.#waitsUntilMs = this.#deps.now.monotonicMs + this.#deps.config.leaseMs
  }

  get isWaiting(): boolean {
    return this.#awaited.size > 0 && this.#deps.now.monotonicMs < this.#waitsUntilMs
  }

  receive(from: MemberNumber, message: PositionsRequest | PositionsResponse): void {
    if (message.kind === 'positionsRequest') {
      const applied = Array.from(this.#replicas, (replica) => replica?.commit ?? 0)
      // The response waits for a journal fsync, so that it remains true after a power loss.
      this.#deps.sendToNode(from, { kind: 'positionsResponse', applied }, this.#deps.storage.lsn)
      return
    }
    // If the member reports index 0, it has no entries of the partition and will get a snapshot. Record this node's
    // commit index instead, so that the backlog keeps no old entries for it.
    const numbers = Array.from(
      this.#replicas,
      (replica, partition) => message.applied[partition] || (replica?.commit ?? 0),
    )
    this.#numbers.set(from, numbers)
    this.#responses.set(from, message.applied)
    this.#awaited.delete(from)
    this.#ignored.delete(from)
  }

  /** Returns the last entry that the member has reported having on disk, or 0. */
  reported(member: MemberNumber, partition: number): number {
    return this.#responses.get(member)?.[partition] ?? 0
  }

  /**
   * Returns the replica that is furthest behind, among those for which the `Backlog` keeps entries, and its index. The
   * index is `Infinity` if there is no such replica.
   */
  lowest({ partition }: Replica): { readonly member: MemberNumber; readonly number: number } {
    let lowest = { member: 0, number: Number.POSITIVE_INFINITY }
    for (const member of this.#deps.membership.awaitedIn(partition)) {
      const number = this.#numbers.get(member)?.[partition] ?? 0
      if (number < lowest.number && !this.#ignored.has(member)) lowest = { member, number }
    }
    return lowest
  }

  ignore(member: MemberNumber): void {
    this.#ignored.add(member)
  }
}
