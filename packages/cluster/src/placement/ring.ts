import type { Claim } from '../port/claim.js'
import { firstIndex } from '../port/first-index.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { crowdingOf } from './failure-domains.js'

/** The part of a topology's member that placement uses. */
export interface PlacementMember {
  number: MemberNumber
  id: NodeId
  host: string
  zone: string
}

/** Tokens per member. With more of them the members follow each other more evenly. 64 take 50 KB for 100 members. */
export const tokensPerMember = 64

/**
 * The consistent-hash ring (Karger et al., 1997), on which each member has many tokens (virtual nodes). It gives the
 * order of a partition's owners. How many partitions each member owns is decided by the claim.
 */
export interface Ring {
  readonly members: readonly PlacementMember[]
  /** Ascending, in [0, 2^32). */
  readonly tokens: Uint32Array
  /** For each token, the index of its member in `members`. */
  readonly holders: Uint16Array
}

/**
 * The same ring for any order of `members`. Tokens are made from the node id, so that a node keeps them when its member
 * number changes.
 */
export function buildRing(members: readonly PlacementMember[], tokens = tokensPerMember): Ring {
  const sorted = members.toSorted((a, b) => a.number - b.number)
  const entries: { token: number; holder: number }[] = []
  for (const [holder, { id }] of sorted.entries())
    for (let i = 0; i < tokens; i++) entries.push({ token: tokenOf(id, i), holder })
  entries.sort((a, b) => a.token - b.token || a.holder - b.holder)
  return {
    members: sorted,
    tokens: Uint32Array.from(entries, ({ token }) => token),
    holders: Uint16Array.from(entries, ({ holder }) => holder),
  }
}

/** FNV-1a over the id, then the finalizer of MurmurHash3, which spreads similar values over the ring. */
function tokenOf(id: NodeId, virtualNode: number): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < id.length; i++) hash = Math.imul(hash ^ id.charCodeAt(i), 0x01000193)
  hash = Math.imul(hash ^ virtualNode, 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** The position of a partition on the ring. */
export const pointOf = (partition: number, partitions: number): number => Math.floor((partition * 2 ** 32) / partitions)

/** Every member once, in the order in which their tokens follow `point`. Visits tokens until all members are found. */
export function membersFrom(ring: Ring, point: number): PlacementMember[] {
  const { members, tokens, holders } = ring
  const seen = new Set<number>()
  for (let i = firstTokenFrom(tokens, point), left = tokens.length; left > 0 && seen.size < members.length; left--) {
    seen.add(holders[i]!)
    i = i + 1 === tokens.length ? 0 : i + 1
  }
  return Array.from(seen, (holder) => members[holder]!)
}

/**
 * Sorts the owners of each partition as `membersFrom` does, without building the whole ring. A bucket with fewer replicas
 * uses the first owners, so among more than three those in other zones and hosts come first.
 */
export function inRingOrder(members: readonly PlacementMember[], claim: Claim): Claim {
  const tokens = new Map(
    members.map(({ number, id }) => [number, new Uint32Array(tokensPerMember).map((_, i) => tokenOf(id, i)).sort()]),
  )
  const byNumber = new Map(members.map((member) => [member.number, member]))
  return claim.map((replicas, partition) => {
    const point = pointOf(partition, claim.length)
    const distance = (own: Uint32Array): number => (own[firstTokenFrom(own, point)]! - point) >>> 0
    const sorted = replicas.toSorted((a, b) => distance(tokens.get(a)!) - distance(tokens.get(b)!) || a - b)
    return sorted.length <= 3 ? sorted : spreadFirst(sorted.map((replica) => byNumber.get(replica)!))
  })
}

function spreadFirst(replicas: readonly PlacementMember[]): MemberNumber[] {
  const ordered: PlacementMember[] = []
  while (ordered.length < replicas.length) {
    const left = replicas.filter((replica) => !ordered.includes(replica))
    ordered.push(left.reduce((best, each) => (crowdingOf(each, ordered) < crowdingOf(best, ordered) ? each : best)))
  }
  return ordered.map(({ number }) => number)
}

/** The index of the first token at or after `point`; 0 if there is none. */
function firstTokenFrom(tokens: Uint32Array, point: number): number {
  const at = firstIndex(tokens, (token) => token < point)
  return at === tokens.length ? 0 : at
}
