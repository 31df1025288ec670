import type { Claim } from '../port/claim.js'
import { copysetsOf, interleaved, type Track } from './copyset-ring-layout.js'
import { PairCounts } from './pair-counts.js'
import { groupsBy, hostOf, type SpreadLimits, zoneOf } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/*
 * Chooses the order of the members on the copyset ring, in which neighbours form copysets. See
 * docs/internals/cluster/placement.md.
 */

type CopysetRing = readonly PlacementMember[]

/**
 * Limits the search for a new member's position on the copyset ring: the positions tried, times the ring size, are at
 * most about this number. It applies if the replicas are divided among several groups of members (`Track`), such as
 * three zones.
 */
const searchMax = 8000

/**
 * Builds the initial ring, alternating between zones and between the hosts of each zone. All nodes of a host thus have
 * their neighbours on the same few hosts.
 */
export function firstCopysetRing(members: CopysetRing, tracks: readonly Track[], spread: SpreadLimits): CopysetRing {
  const copysetRing = roundRobin(groupsBy(members, zoneOf).map((zone) => roundRobin(groupsBy(zone, hostOf))))
  return resolveConflicts(copysetRing, tracks, spread)
}

const roundRobin = (groups: readonly CopysetRing[]): CopysetRing =>
  groups
    .flatMap((group) => group.map((member, i) => ({ member, at: (i + 0.5) / group.length })))
    .sort((a, b) => a.at - b.at)
    .map(({ member }) => member)

/**
 * Inserts a member into the copyset ring (the cyclic order of members), at the position that least violates the
 * per-host and per-zone replica limits. If the replicas are divided among several groups of members (`tracks`), such as
 * three zones, it also prefers positions whose copysets differ least from the existing placement (`claim`).
 */
export function withNewMember(
  copysetRing: CopysetRing,
  member: PlacementMember,
  tracks: readonly Track[],
  spread: SpreadLimits,
  claim: Claim,
): CopysetRing {
  const { members, width } = tracks.find((track) => track.members.has(member))!
  let choices: CopysetRing[] = copysetRing.map((_, i) => copysetRing.toSpliced(copysetRing.length - i, 0, member))
  choices = cheapest(choices, (choice) => {
    const order = choice.filter((each) => members.has(each))
    const at = order.indexOf(member)
    const before = order.length > width ? countConflicts(order.toSpliced(at, 1), width, spread, at, width - 1) : 0
    return countConflicts(order, width, spread, at, width) - before
  })
  if (tracks.length > 1) {
    // Within its own group of members (such as its zone), place the new member as far as possible from other nodes of
    // its host. If a host's new nodes are evenly spaced, the group's members shift least relative to the other groups
    // on the ring, so fewer copysets change.
    choices = cheapest(
      choices,
      (choice) =>
        -distanceToSameHost(
          choice.filter((each) => members.has(each)),
          member,
        ),
    )
    const present = new PairCounts(claim)
    const stride = Math.ceil((choices.length * copysetRing.length) / searchMax)
    choices = cheapest(
      choices.filter((_, i) => i % stride === 0),
      (choice) => {
        const pairs = new PairCounts()
        for (const { replicas, weight } of copysetsOf(interleaved(choice, tracks), tracks))
          pairs.add(replicas, weight * claim.length)
        return -Math.round(pairs.overlap(present))
      },
    )
  }
  const sameHost = copysetRing.filter((each) => onOneHost(each, member))
  const hostsAround = (order: CopysetRing, center: PlacementMember): string =>
    [-1, 1].map((step) => hostOf(around(order, order.indexOf(center) + step))).join()
  const usual = new Set(sameHost.map((other) => hostsAround(copysetRing, other)))
  choices = cheapest(choices, (choice) => Number(!usual.has(hostsAround(choice, member))))
  // Nodes of one host fail together. The further apart they are on the ring, the more members can take over their load.
  return cheapest(choices, (choice) => -distanceToSameHost(choice, member))[0]!
}

function cheapest<T>(choices: readonly T[], costOf: (choice: T) => number): T[] {
  const costs = choices.map(costOf)
  const minCost = Math.min(...costs)
  return choices.filter((_, i) => costs[i] === minCost)
}

const around = (copysetRing: CopysetRing, index: number): PlacementMember => copysetRing.at(index % copysetRing.length)!
const onOneHost = (a: PlacementMember, b: PlacementMember): boolean => a.host === b.host && a.zone === b.zone

function distanceToSameHost(copysetRing: CopysetRing, member: PlacementMember): number {
  const at = copysetRing.indexOf(member)
  let steps = 1
  while (!onOneHost(around(copysetRing, at + steps), member) && !onOneHost(around(copysetRing, at - steps), member))
    steps++
  return steps
}

/**
 * Treats each run of `width` adjacent members on the ring as a copyset, and counts the replicas that exceed the
 * per-host or per-zone limit. Checks `count` consecutive runs, of which the first ends at index `from`.
 */
function countConflicts(
  order: CopysetRing,
  width: number,
  spread: SpreadLimits,
  from = 0,
  count = order.length,
): number {
  let found = 0
  for (let end = from; end < from + count; end++)
    for (let i = 1; i < width; i++) {
      const member = around(order, end - i)
      let onHost = 0
      let inZone = 0
      for (let k = 0; k < i; k++) {
        const other = around(order, end - k)
        if (onOneHost(member, other)) onHost++
        if (member.zone === other.zone) inZone++
      }
      if (onHost >= spread.perHost || inZone >= spread.perZone) found++
    }
  return found
}

/**
 * Reorders members that are too close on the ring for the per-host and per-zone limits. `balanceClaim` fixes any
 * remaining conflict.
 */
export function resolveConflicts(
  copysetRing: CopysetRing,
  tracks: readonly Track[],
  spread: SpreadLimits,
): CopysetRing {
  let result = copysetRing
  for (const { members, width } of tracks) {
    let order: CopysetRing = copysetRing.filter((member) => members.has(member))
    for (let next: CopysetRing | undefined = order; next !== undefined; next = withFewerConflicts(order, width, spread))
      order = next
    let nextIndex = 0
    result = result.map((member) => (members.has(member) ? order[nextIndex++]! : member))
  }
  return interleaved(result, tracks)
}

/**
 * Reduces the violations of the per-host and per-zone limits by moving or swapping one member over the shortest
 * possible ring distance. Returns `undefined` if no such change helps.
 */
function withFewerConflicts(order: CopysetRing, width: number, spread: SpreadLimits): CopysetRing | undefined {
  const suspects = [...order.keys()].filter((at) => countConflicts(order, width, spread, at, width) > 0)
  for (let distance = 1; distance <= order.length / 2; distance++)
    for (const at of suspects)
      for (const to of [(at + distance) % order.length, (at - distance + order.length) % order.length]) {
        const moves = [[at, to] as const, [to, at] as const]
        const near = (each: CopysetRing, index: number, count = width): number =>
          countConflicts(each, width, spread, index, count)
        const half = order.with(at, order[to]!)
        const swapped = half.with(to, order[at]!)
        if (near(half, at) + near(swapped, to) < near(order, at) + near(half, to)) return swapped
        if (order.length <= width) continue
        for (const [source, destination] of moves) {
          const rest = order.toSpliced(source, 1)
          const moved = rest.toSpliced(destination, 0, order[source]!)
          const added = near(rest, source, width - 1) + near(moved, destination)
          if (added < near(order, source) + near(rest, destination, width - 1)) return moved
        }
      }
  return undefined
}
