import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { membersFrom, pointOf, type Ring } from './ring.js'

/**
 * Returns the partition's Dynamo-style preference list: its replicas, then all other members as fallbacks, both in ring
 * order. Fallbacks on hosts without a replica come first, because a replica may be unreachable together with its host.
 */
export function preferenceList(claim: Claim, ring: Ring, partition: number): MemberNumber[] {
  const replicas = claim[partition] ?? []
  const order = membersFrom(ring, pointOf(partition, claim.length))
  const hosts = new Set(order.filter(({ number }) => replicas.includes(number)).map(({ host }) => host))
  const fallbacks = order.filter(({ number }) => !replicas.includes(number))
  return [
    ...replicas,
    ...[...fallbacks.filter(({ host }) => !hosts.has(host)), ...fallbacks.filter(({ host }) => hosts.has(host))].map(
      ({ number }) => number,
    ),
  ]
}
