import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { fairShares, hostOf, type Spread, spreadOf, zoneOf } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/** How many replicas a member, a host or a zone has, and how many it should have. */
interface Balance {
  load: number
  share: number
}

/** A member with its own load, and those of its host and its zone. */
export interface Candidate {
  member: PlacementMember
  own: Balance
  host: Balance
  zone: Balance
  partitions: Set<number>
  /** It takes its share from the others. */
  isNew: boolean
}

/** A claim under construction: who owns what, and who may become an owner. */
export class ClaimBuilder {
  readonly candidates: Candidate[]
  readonly copies: number
  readonly #spread: Spread
  readonly #owners: Candidate[][]

  constructor(members: readonly PlacementMember[], partitions: number, n: number, previous: Claim) {
    this.copies = Math.min(n, members.length)
    this.#spread = spreadOf(members, n)
    this.candidates = candidatesOf(
      members.toSorted((a, b) => a.number - b.number),
      partitions,
      n,
    )
    const byNumber = new Map<MemberNumber, Candidate>(this.candidates.map((each) => [each.member.number, each]))
    this.#owners = Array.from({ length: partitions }, () => [])
    const before = new Set<MemberNumber>()
    for (const [partition, owners] of previous.entries())
      for (const number of owners) {
        before.add(number)
        const owner = byNumber.get(number)
        // A replica is not kept if its owner has left, or if the limits per host and zone no longer allow it there.
        if (owner !== undefined && this.missing(partition) > 0 && this.mayTake(partition, owner))
          this.add(partition, owner)
      }
    for (const each of this.candidates) each.isNew = !before.has(each.member.number)
  }

  missing(partition: number): number {
    return this.copies - this.#owners[partition]!.length
  }

  /** Whether the limits per host and zone allow `candidate` to own the partition, in place of `from` if given. */
  mayTake(partition: number, candidate: Candidate, from?: Candidate): boolean {
    let onHost = 0
    let inZone = 0
    for (const owner of this.#owners[partition]!) {
      if (owner === candidate) return false
      if (owner === from) continue
      if (owner.host === candidate.host) onHost++
      if (owner.zone === candidate.zone) inZone++
    }
    return onHost < this.#spread.perHost && inZone < this.#spread.perZone
  }

  add(partition: number, candidate: Candidate): void {
    this.#owners[partition]!.push(candidate)
    candidate.partitions.add(partition)
    for (const each of [candidate.own, candidate.host, candidate.zone]) each.load++
  }

  move(partition: number, from: Candidate, to: Candidate): void {
    const owners = this.#owners[partition]!
    owners.splice(owners.indexOf(from), 1)
    from.partitions.delete(partition)
    for (const each of [from.own, from.host, from.zone]) each.load--
    this.add(partition, to)
  }

  finish(): Claim {
    return this.#owners.map((owners) => owners.map(({ member }) => member.number))
  }
}

function candidatesOf(members: readonly PlacementMember[], partitions: number, n: number): Candidate[] {
  const shares = fairShares(members, partitions, n)
  const loads = new Map<string, Balance>()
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
      own: { load: 0, share },
      host: addShare(`host ${hostOf(member)}`, share),
      zone: addShare(`zone ${zoneOf(member)}`, share),
      partitions: new Set(),
      isNew: true,
    }
  })
}
