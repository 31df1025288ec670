import type { MemberNumber } from '../port/identity.js'
import { fairShares, groupsBy, hostOf, zoneOf } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/* Derives the copysets from the copyset ring, the cyclic order of members. See docs/internals/cluster/placement.md. */

/** A group of members that together hold exactly `width` replicas of every partition, such as one of three zones. */
export interface Track {
  readonly members: ReadonlySet<PlacementMember>
  readonly width: number
}

export interface Copyset {
  readonly replicas: readonly MemberNumber[]
  /** The fraction of all partitions that this copyset should hold. */
  readonly weight: number
}

const epsilon = 1e-9

/**
 * Divides the members into tracks. A track is a group of members that together hold a fixed whole number of replicas of
 * every partition. For example, with three zones and three replicas, each zone is a track.
 *
 * Each host or zone whose fair number of replicas per partition is whole becomes a track. All remaining members form
 * one more track. It is the only track in a cluster without zones that has more equal machines than replicas.
 */
export function tracksOf(members: readonly PlacementMember[], n: number): Track[] {
  const shares = fairShares(members, 1, n)
  const tracks: Track[] = []
  let rest = members
  for (const labelOf of [hostOf, zoneOf, () => ''])
    rest = groupsBy(rest, labelOf).flatMap((group) => {
      const width = group.reduce((sum, { number }) => sum + shares.get(number)!, 0)
      if (Math.abs(width - Math.round(width)) > epsilon) return group
      tracks.push({ members: new Set(group), width: Math.round(width) })
      return []
    })
  return tracks
}

/**
 * Spaces a group of members, such as one zone, evenly around a circle of length 1. They stay as near as possible to
 * their positions in `copysetRing`, the cyclic order of all members. Returns the group's order and the position of its
 * first member.
 */
function spaced(
  copysetRing: readonly PlacementMember[],
  { members }: Track,
): { order: PlacementMember[]; start: number } {
  const order: PlacementMember[] = []
  let offsets = 0
  copysetRing.forEach((member, i) => {
    if (!members.has(member)) return
    offsets += i / copysetRing.length - order.length / members.size
    order.push(member)
  })
  return { order, start: offsets / members.size }
}

const wrap = (point: number): number => point - Math.floor(point + epsilon)

/**
 * Reorders the ring so that the members of each `Track` (such as a zone that holds one replica of every partition) are
 * evenly spaced, preserving their order within the track.
 */
export function interleaved(copysetRing: readonly PlacementMember[], tracks: readonly Track[]): PlacementMember[] {
  return tracks
    .map((track) => spaced(copysetRing, track))
    .flatMap(({ order, start }) => order.map((member, i) => ({ member, at: wrap(start + i / order.length) })))
    .sort((a, b) => Math.round((a.at - b.at) / epsilon))
    .map(({ member }) => member)
}

/**
 * Returns the copysets in ring order, at most one per member. `copysetRing` must be a result of `interleaved`.
 *
 * Each of the `tracks` is a group of members, such as a zone, that holds `width` replicas of every partition. The
 * copyset at a point of the ring consists of the `width` nearest members from each group.
 */
export function copysetsOf(copysetRing: readonly PlacementMember[], tracks: readonly Track[]): Copyset[] {
  const replicaCount = tracks.reduce((sum, { width }) => sum + width, 0)
  // Each track (a group of members, such as a zone) must supply `width` replicas to every copyset. If all members have
  // the same fair load, any `replicaCount` consecutive members meet that rule, so the whole ring can be treated as one
  // track.
  const areEqual = tracks.every(({ members, width }) => members.size * replicaCount === copysetRing.length * width)
  const trackLayouts = (areEqual ? [{ members: new Set(copysetRing), width: replicaCount }] : tracks).map((track) => {
    const { order, start } = spaced(copysetRing, track)
    return { order, width: track.width, firstCut: start + (track.width / 2 - 1) / order.length }
  })
  const cuts = trackLayouts
    .filter(({ order, width }) => order.length > width)
    .flatMap(({ order, firstCut }) => order.map((_, i) => wrap(firstCut + i / order.length)))
    .sort((a, b) => a - b)
  if (cuts.length === 0) cuts.push(0)
  return cuts.flatMap((cut, i) => {
    const weight = (cuts[i + 1] ?? cuts[0]! + 1) - cut
    if (weight < epsilon) return []
    const replicas: MemberNumber[] = []
    for (const { order, width, firstCut } of trackLayouts) {
      const first = Math.floor((cut + weight / 2 - firstCut + 2) * order.length)
      for (let k = 0; k < width; k++) replicas.push(order[(first + k) % order.length]!.number)
    }
    return { replicas, weight }
  })
}
