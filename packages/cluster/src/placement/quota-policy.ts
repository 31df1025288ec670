import type { MemberNumber } from '../port/identity.js'
import type { PlacementMember } from './ring.js'

/**
 * Maximum number of replicas of one partition per host and per zone. The limits are the smallest that the cluster can
 * satisfy.
 */
export interface SpreadLimits {
  perHost: number
  perZone: number
}

/** Computes the limits for `n` replicas, minimizing the per-host limit first and then the per-zone limit. */
export function spreadLimitsOf(members: readonly PlacementMember[], n: number): SpreadLimits {
  const replicaCount = Math.min(n, members.length)
  const perHost = smallestLimit(
    replicaCount,
    groupsBy(members, hostOf).map((host) => host.length),
  )
  const perZone = smallestLimit(
    replicaCount,
    groupsBy(members, zoneOf).map((zone) => capacityOf(zone, perHost)),
  )
  return { perHost, perZone }
}

/**
 * Returns the smallest per-group limit at which groups of the given sizes can hold `replicaCount` replicas in total.
 */
function smallestLimit(replicaCount: number, sizes: readonly number[]): number {
  for (let limit = 1; limit < replicaCount; limit++)
    if (sizes.reduce((sum, size) => sum + Math.min(limit, size), 0) >= replicaCount) return limit
  return Math.max(1, replicaCount)
}

/** How many replicas of one partition fit into a zone. */
const capacityOf = (zone: readonly PlacementMember[], perHost: number) =>
  groupsBy(zone, hostOf).reduce((sum, host) => sum + Math.min(perHost, host.length), 0)

export const zoneOf = ({ zone }: Pick<PlacementMember, 'zone'>): string => zone
/** Returns a key that identifies the member's host. Hosts with the same name in different zones are distinct. */
export const hostOf = ({ zone, host }: Pick<PlacementMember, 'zone' | 'host'>): string => `${zone}\0${host}`

/**
 * Returns each member's fair share: the fractional number of partitions that it should hold. Shares are equal unless
 * hosts or zones differ in size. Replicas that a large host or zone may not hold, because of the per-host and per-zone
 * limits, are divided among the others.
 */
export function fairShares(
  members: readonly PlacementMember[],
  partitions: number,
  n: number,
): Map<MemberNumber, number> {
  const { perHost, perZone } = spreadLimitsOf(members, n)
  const shares = new Map<MemberNumber, number>()
  const zones = groupsBy(members, zoneOf)
  const zoneShares = divide(
    partitions * Math.min(n, members.length),
    zones.map((zone) => ({ weight: zone.length, limit: partitions * Math.min(perZone, capacityOf(zone, perHost)) })),
  )
  for (const [i, zone] of zones.entries()) {
    const hosts = groupsBy(zone, hostOf)
    const hostShares = divide(
      zoneShares[i]!,
      hosts.map((host) => ({ weight: host.length, limit: partitions * Math.min(perHost, host.length) })),
    )
    for (const [j, host] of hosts.entries())
      for (const { number } of host) shares.set(number, hostShares[j]! / host.length)
  }
  return shares
}

/**
 * Divides `total` among the groups in proportion to `weight`. Any excess over a group's `limit` goes to the other
 * groups.
 */
function divide(total: number, groups: readonly { weight: number; limit: number }[]): number[] {
  const shares = groups.map(() => 0)
  let open = groups.map((_, i) => i)
  let left = total
  while (open.length > 0) {
    const sharePerWeight = left / open.reduce((sum, i) => sum + groups[i]!.weight, 0)
    const full = open.filter((i) => sharePerWeight * groups[i]!.weight > groups[i]!.limit)
    if (full.length === 0) {
      for (const i of open) shares[i] = sharePerWeight * groups[i]!.weight
      return shares
    }
    for (const i of full) {
      shares[i] = groups[i]!.limit
      left -= shares[i]!
    }
    open = open.filter((i) => !full.includes(i))
  }
  return shares
}

/** A member's load may differ from its fair share by this fraction, or by rounding if that is more. */
const loadTolerance = 0.05

export const loadMax = (share: number): number =>
  Math.max(Math.ceil(share - 1e-6), Math.floor((1 + loadTolerance) * share))
export const loadMin = (share: number): number =>
  Math.min(Math.floor(share + 1e-6), Math.round((1 - loadTolerance) * share))

/**
 * Returns by how many partitions a member's `load` lies outside the range that is allowed around its fair `share`, or 0
 * if it lies within.
 */
export const outsideBounds = (load: number, share: number): number =>
  Math.max(0, load - loadMax(share), loadMin(share) - load)

/** Items grouped by label, in the order in which the labels first appear. */
export function groupsBy<T>(items: readonly T[], labelOf: (item: T) => string): T[][] {
  const byLabel = new Map<string, T[]>()
  for (const item of items) {
    const label = labelOf(item)
    byLabel.getOrInsert(label, []).push(item)
  }
  return [...byLabel.values()]
}
