import type { Claim } from '../port/claim.js'
import { firstIndex } from '../port/first-index.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { crowdingOf } from './failure-domains.js'

/** The fields of a topology member that placement needs. */
export interface PlacementMember {
  number: MemberNumber
  id: NodeId
  host: string
  zone: string
}

/**
 * Number of tokens (virtual nodes) per member. More tokens make the order of members on the ring more uniform. With 64,
 * a ring of 100 members takes 50 KB.
 */
export const tokensPerMember = 64

/**
 * The consistent-hash ring (Karger et al., 1997), on which each member has many tokens (virtual nodes). The ring only
 * orders a partition's replicas. Which members are the replicas is decided by an explicit table, `Topology.claim`.
 */
export interface Ring {
  readonly members: readonly PlacementMember[]
  /** Token positions in ascending order, in [0, 2^32). */
  readonly tokens: Uint32Array
  /** For each token, the index of its member in `members`. */
  readonly holders: Uint16Array
}

/**
 * Builds the token ring, independently of the order of `members`. Tokens are derived from the node id, so a node keeps
 * its tokens when its member number changes.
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

/** Hashes the node id with FNV-1a, then applies MurmurHash3's finalizer, which spreads similar values over the ring. */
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

/** Returns each member once, in the order in which the members' tokens follow `point` on the ring. */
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
 * Sorts each partition's replicas by their order on the hash ring, without building the ring. With more than three
 * replicas, those in different zones and hosts are moved to the front, because a bucket with a lower replication factor
 * uses only the first replicas of the list.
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
    return spreadFirst(sorted.map((replica) => byNumber.get(replica)!))
  })
}

/** Keeps the order of up to three replicas. Of more, those in different zones and hosts are moved to the front. */
export function spreadFirst(replicas: readonly PlacementMember[]): MemberNumber[] {
  if (replicas.length <= 3) return replicas.map(({ number }) => number)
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
