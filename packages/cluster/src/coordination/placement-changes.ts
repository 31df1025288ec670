import { claimPartitions } from '../placement/claim-policy.js'
import { nextPlacement } from '../placement/copyset-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { gates, protocolOf } from '../port/protocol.js'
import { holdersOf, isPlaced, type Topology } from '../port/topology.js'

/** A new member takes the place of an old one. */
export interface Succession {
  readonly from: MemberNumber
  readonly to: MemberNumber
}

/** The target and the circle for the present members and settings. `returning`: members that get their share again. */
export function placementOf(
  topology: Topology,
  returning: readonly MemberNumber[],
  succession?: Succession,
): Pick<Topology, 'target' | 'circle'> {
  const { members, partitions, settings } = topology
  const placed = members.filter(isPlaced)
  if (protocolOf(topology) < gates.copysets.protocol)
    return { target: claimPartitions(placed, partitions, settings.replicas, topology.target, returning) }
  const succeeded = (numbers: readonly MemberNumber[]): readonly MemberNumber[] =>
    succession !== undefined && numbers.includes(succession.from)
      ? numbers.with(numbers.indexOf(succession.from), succession.to)
      : numbers
  const before = succeeded(topology.circle ?? [])
  const states = new Map(members.map(({ number, state }) => [number, state]))
  const owners = new Set(topology.target.flat())
  const { circle, target } = nextPlacement(placed, settings.replicas, {
    circle: before,
    // `targetWithHeld` lists the copies that a return makes unnecessary last.
    target: topology.target.map((wanted) =>
      succeeded(
        returning.length > 0
          ? wanted.filter((owner) => states.get(owner) !== 'leaving').slice(0, settings.replicas)
          : wanted,
      ),
    ),
    held: topology.target.map((_, partition) => holdersOf(topology, partition)),
    joining: placed.filter(({ state }) => state === 'joining').map(({ number }) => number),
    retired: before.filter((number) => states.get(number) === 'leaving' && !owners.has(number)).length,
  })
  // A member that may return keeps its place, behind the same neighbour.
  const all = [...circle]
  for (const [i, number] of before.entries())
    if (states.get(number) === 'out' || states.get(number) === 'drained')
      all.splice(all.indexOf(before.slice(0, i).findLast((each) => all.includes(each)) ?? 0) + 1, 0, number)
  return { circle: all, target }
}
