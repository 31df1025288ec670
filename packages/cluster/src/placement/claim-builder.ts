import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { fairShares, hostOf, type SpreadLimits, spreadLimitsOf, zoneOf } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/** The current number of replicas (`load`) and the fair number (`share`) of a member, a host or a zone. */
interface LoadShare {
  load: number
  share: number
}

/** A member that may receive replicas, with the loads of the member itself, its host and its zone. */
export interface Candidate {
  member: PlacementMember
  node: LoadShare
  host: LoadShare
  zone: LoadShare
  partitions: Set<number>
  /** Whether the member is joining, and so must take over its fair number of replicas from the existing members. */
  isNew: boolean
}

/**
 * A mutable claim (the table of each partition's replicas) for the placement policies. It tracks the load of each
 * member, host and zone. The constructor keeps the replicas of `previous` that are still valid. `add` and `move` do not
 * check the per-host and per-zone limits, so callers must check `canAccept` first.
 */
export class ClaimBuilder {
  readonly candidates: Candidate[]
  readonly replicaCount: number
  readonly #spread: SpreadLimits
  readonly #replicas: Candidate[][]

  constructor(members: readonly PlacementMember[], partitions: number, n: number, previous: Claim) {
    this.replicaCount = Math.min(n, members.length)
    this.#spread = spreadLimitsOf(members, n)
    this.candidates = candidatesOf(
      members.toSorted((a, b) => a.number - b.number),
      partitions,
      n,
    )
    const byNumber = new Map<MemberNumber, Candidate>(this.candidates.map((each) => [each.member.number, each]))
    this.#replicas = Array.from({ length: partitions }, () => [])
    const before = new Set<MemberNumber>()
    for (const [partition, replicas] of previous.entries())
      for (const number of replicas) {
        before.add(number)
        const replica = byNumber.get(number)
        // Drop a replica if its member has left, the partition has enough replicas, or the host and zone limits forbid
        // it.
        if (replica !== undefined && this.missing(partition) > 0 && this.canAccept(partition, replica))
          this.add(partition, replica)
      }
    for (const each of this.candidates) each.isNew = !before.has(each.member.number)
  }

  missing(partition: number): number {
    return this.replicaCount - this.#replicas[partition]!.length
  }

  /**
   * Whether the per-host and per-zone limits allow a replica of the partition on `candidate`, replacing `from` if
   * given.
   */
  canAccept(partition: number, candidate: Candidate, from?: Candidate): boolean {
    let onHost = 0
    let inZone = 0
    for (const replica of this.#replicas[partition]!) {
      if (replica === candidate) return false
      if (replica === from) continue
      if (replica.host === candidate.host) onHost++
      if (replica.zone === candidate.zone) inZone++
    }
    return onHost < this.#spread.perHost && inZone < this.#spread.perZone
  }

  add(partition: number, candidate: Candidate): void {
    this.#replicas[partition]!.push(candidate)
    candidate.partitions.add(partition)
    for (const each of [candidate.node, candidate.host, candidate.zone]) each.load++
  }

  move(partition: number, from: Candidate, to: Candidate): void {
    const replicas = this.#replicas[partition]!
    replicas.splice(replicas.indexOf(from), 1)
    from.partitions.delete(partition)
    for (const each of [from.node, from.host, from.zone]) each.load--
    this.add(partition, to)
  }

  finish(): Claim {
    return this.#replicas.map((replicas) => replicas.map(({ member }) => member.number))
  }
}

function candidatesOf(members: readonly PlacementMember[], partitions: number, n: number): Candidate[] {
  const shares = fairShares(members, partitions, n)
  const loads = new Map<string, LoadShare>()
  const addShare = (name: string, share: number) => {
    const total = loads.get(name) ?? { load: 0, share: 0 }
    total.share += share
    loads.set(name, total)
    return total
  }
  return members.map((member) => {
    const share = shares.get(member.number)!
    return {
      member,
      node: { load: 0, share },
      host: addShare(`host ${hostOf(member)}`, share),
      zone: addShare(`zone ${zoneOf(member)}`, share),
      partitions: new Set(),
      isNew: true,
    }
  })
}
