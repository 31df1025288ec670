import type { ChangeOutcome } from '../coordination/change-outcome.js'
import { createTopology, firstLife } from '../coordination/create-topology.js'
import { heldReplicas, neededCopies } from '../coordination/needed-copies.js'
import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { type NodePair, pairOf } from '../coordination/two-nodes.js'
import { loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf } from '../port/partition-config.js'
import { heldOnlyBy, type Settings, type Topology } from '../port/topology.js'
import { departureRefusal, factorRefusal, quorumsRefusal } from './change-refusals.js'

/** The result of a dry run of membership changes: the replicas that would move. */
export interface ChangePlan {
  readonly status: 'possible'
  /** For each member, the number of partitions that it holds now, has yet to receive, and holds afterwards. */
  readonly members: { number: MemberNumber; before: number; gets: number; after: number }[]
  /** Number of copies of multi-master records for members that already hold the partition. */
  readonly bucketCopies: number
  /** Number of replicas of each partition after the changes. */
  readonly copies: number
  readonly pair: NodePair | undefined
  /** The topology after the changes. */
  readonly next: Topology
}

export interface NodeLocation {
  readonly host: string
  readonly zone: string
}

const hex = (number: number) => number.toString(16).padStart(16, '0')

/** Dry-runs the topology changes in order, and returns the replicas that would move, or the first refusal. */
export function planChanges(
  topology: Topology,
  changes: readonly TopologyChange[],
  dead: readonly MemberNumber[],
): ChangePlan | Extract<ChangeOutcome, { status: 'refused' }> {
  let next = topology
  const departing: MemberNumber[] = []
  for (const [i, change] of changes.entries()) {
    const isDeparture = ['leave', 'remove', 'drain', 'replace'].includes(change.type)
    const lost = dead.find((member) => isDeparture && 'member' in change && member === change.member)
    if (lost !== undefined && heldOnlyBy(topology, lost).length > 0) {
      const message = `node ${lost} is dead and has the only copy of its partitions: start it, or see "caskade node give-up"`
      return { status: 'refused', code: 'CASKADE_LAST_MEMBER', message }
    }
    if (lost !== undefined) departing.push(lost)
    const outcome = changeTopology(next, change, hex(i + 1))
    if (outcome.status === 'refused') return outcome
    if (outcome.status === 'unchanged') continue
    next = outcome.topology
    // Refuse a change that leaves no live majority of voters. The old voters would accept the change, but no further
    // change is possible until the new voters have accepted it too.
    const missing = next.voters.filter((voter) => dead.includes(voter))
    if (next.voters.length - missing.length < majorityOf(next.voters)) {
      const message = `the cluster would depend on node ${missing[0]}, which is dead: start, replace or remove it first`
      return { status: 'refused', code: 'CASKADE_LAST_MEMBER', message }
    }
  }
  const message =
    departureRefusal(next, departing, dead) ??
    factorRefusal(topology, next, dead) ??
    quorumsRefusal(topology, next, dead)
  if (message !== undefined) return { status: 'refused', code: 'CASKADE_BAD_REQUEST', message }
  const held = heldReplicas(topology)
  const needed = neededCopies(next, held)
  const [before, gets, after] = [loadsOf(held), loadsOf(needed.partitions), loadsOf(next.target)]
  const members = [...new Set([...before.keys(), ...after.keys()])]
    .sort((a, b) => a - b)
    .map((number) => ({
      number,
      before: before.get(number) ?? 0,
      gets: gets.get(number) ?? 0,
      after: after.get(number) ?? 0,
    }))
  const bucketCopies = needed.buckets.flat().length
  return { status: 'possible', members, bucketCopies, copies: next.target[0]!.length, pair: pairOf(next), next }
}

/**
 * Returns join changes with placeholder node ids, for `planChanges`. If `replaces` is given, the first node replaces
 * that member.
 */
export const joinsOf = (locations: readonly NodeLocation[], replaces?: MemberNumber): TopologyChange[] =>
  locations.map((location, i) => {
    const joining = { node: { ...location, id: hex(2 ** 48 + i), address: '' }, life: firstLife }
    return i === 0 && replaces !== undefined
      ? { type: 'replace', member: replaces, ...joining }
      : { type: 'join', ...joining }
  })

/** Returns the one-member topology that a standalone node gets when another node joins it, for `planChanges`. */
export const loneTopology = (location: NodeLocation, partitions: number, settings?: Settings): Topology =>
  createTopology({
    nodes: [{ ...location, id: hex(0), address: '' }],
    partitions,
    strong: true,
    ...(settings && { settings }),
  })
