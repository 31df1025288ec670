import type { MemberNumber } from '../../port/identity.js'
import type { Owner } from './owner.js'
import type { Positions, PositionsRequest } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

/**
 * Up to which entry the other replicas have each partition on disk. Followers need this too, because any of them may be
 * the leader when an absent replica returns.
 */
export class ReplicaPositions {
  readonly #parts: StrongParts
  readonly #owners: readonly (Owner | undefined)[]
  /** By member and partition, from the member's latest answer. A member that has never answered may lack all entries. */
  readonly #numbers = new Map<MemberNumber, readonly number[]>()
  /** Members for which nothing is kept until they answer again. */
  readonly #ignored = new Set<MemberNumber>()
  #unanswered = new Set<MemberNumber>()
  #waitsUntilMs = 0

  constructor(parts: StrongParts, owners: readonly (Owner | undefined)[]) {
    this.#parts = parts
    this.#owners = owners
  }

  /** Asks all living replicas, and returns them. */
  refresh(): Set<MemberNumber> {
    const { replicas } = this.#parts
    const awaited = this.#owners.flatMap((owner) => (owner?.commit ? replicas.awaitedIn(owner.partition) : []))
    const members = new Set(awaited.filter((member) => !replicas.isDead(member)))
    for (const member of members) this.#parts.sendToNode(member, { kind: 'positionsRequest' })
    return members
  }

  /** As `refresh`. `isWaiting` then holds until all have answered, or for one lease. */
  ask(): void {
    this.#unanswered = this.refresh()
    this.#waitsUntilMs = this.#parts.now.monotonicMs + this.#parts.config.leaseMs
  }

  get isWaiting(): boolean {
    return this.#unanswered.size > 0 && this.#parts.now.monotonicMs < this.#waitsUntilMs
  }

  receive(from: MemberNumber, message: PositionsRequest | Positions): void {
    if (message.kind === 'positionsRequest') {
      const applied = Array.from(this.#owners, (owner) => owner?.commit ?? 0)
      // The answer waits for a sync of the journal, so it still holds after a power cut.
      this.#parts.sendToNode(from, { kind: 'positions', applied }, this.#parts.storage.lsn)
      return
    }
    // A replica without entries gets a snapshot, which includes all that is committed now.
    const numbers = Array.from(this.#owners, (owner, partition) => message.applied[partition] || (owner?.commit ?? 0))
    this.#numbers.set(from, numbers)
    this.#unanswered.delete(from)
    this.#ignored.delete(from)
  }

  /** The awaited replica that is furthest behind. Without any, the number is infinite. */
  lowest({ partition }: Owner): { readonly member: MemberNumber; readonly number: number } {
    let lowest = { member: 0, number: Number.POSITIVE_INFINITY }
    for (const member of this.#parts.replicas.awaitedIn(partition)) {
      const number = this.#numbers.get(member)?.[partition] ?? 0
      if (number < lowest.number && !this.#ignored.has(member)) lowest = { member, number }
    }
    return lowest
  }

  ignore(member: MemberNumber): void {
    this.#ignored.add(member)
  }
}
