import { type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import { targetWithHeld } from '../placement/replacement-policy.js'
import type { Claim } from '../port/claim.js'
import { type MemberNumber, type NodeId, sameMembers } from '../port/identity.js'
import { isReplicaOfAny, majorityOf } from '../port/partition-config.js'
import { gates, protocolOf } from '../port/protocol.js'
import {
  type ClientAddresses,
  type ClientPorts,
  holdsAllRecords,
  isPlaced,
  type Member,
  type MemberState,
  type Topology,
} from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'
import type { NewNode } from './create-topology.js'
import { placementOf, type Replacement } from './placement-changes.js'
import { topologyLimits } from './topology-limits.js'
import { pairOf } from './two-nodes.js'
import { chooseVoters, voterCandidates } from './voter-policy.js'

/**
 * Adds a member with a new member number. If the node id is known with another `life`, the node has lost its data. Then
 * the old member is set to `leaving`, and its partitions move, because the new member does not have their data.
 *
 * `knownIncarnation` is a compare-and-set on the incarnation. It refuses a delayed request from a life of the node that has ended
 * since; otherwise it would replace the node's present member.
 */
export function join(
  topology: Topology,
  node: NewNode,
  life: string,
  knownIncarnation?: number,
  replaces?: MemberNumber,
): Topology {
  const known = topology.members.filter(({ id }) => id === node.id)
  if (known.some((each) => each.life === life)) return topology
  const newest = newestIncarnation(topology, node.id)
  if (knownIncarnation !== undefined && knownIncarnation !== newest)
    throw new ChangeRefusal(
      'CASKADE_OTHER_LIFE',
      `the newest incarnation of node ${node.id} is ${newest}, not ${knownIncarnation}`,
    )
  const present = topology.members.filter(({ state }) => state !== 'removed')
  if (present.length >= topologyLimits.members)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster has at most ${topologyLimits.members} members`)
  const member: Member = {
    ...node,
    number: topology.nextMember,
    incarnation: newest + 1,
    life,
    state: 'joining',
  }
  const replaced = known.filter(({ state }) => state !== 'removed').map(({ number }) => number)
  const members = [...withState(topology.members, replaced, 'leaving'), member]
  const from = replaces ?? replaced.at(-1)
  const replacement = from === undefined ? undefined : { from, to: member.number }
  return retarget({ ...topology, nextMember: topology.nextMember + 1, members }, [], replacement)
}

/** The newest incarnation of a node in the topology; 0 if there is none. */
export function newestIncarnation({ members }: Topology, id: NodeId): number {
  return members.reduce((newest, each) => (each.id === id ? Math.max(newest, each.incarnation) : newest), 0)
}

/**
 * Moves the member's partitions to others, whether it is alive or dead. Until they have moved, it counts as their
 * owner.
 */
export function leave(topology: Topology, number: MemberNumber, as: 'leaving' | 'drained' = 'leaving'): Topology {
  if (['leaving', as].includes(memberOf(topology, number).state)) return topology
  const left = { ...topology, members: withState(topology.members, [number], as) }
  if (!left.members.some(({ state }) => state === 'up') && pairOf(topology) === undefined)
    throw new ChangeRefusal('CASKADE_LAST_MEMBER', `member ${number} is the only one that is up: add another one first`)
  return retarget(left)
}

/** A member that is drained or out gets its share of the partitions again. */
export function refill(topology: Topology, number: MemberNumber): Topology {
  const { state } = memberOf(topology, number)
  if (state === 'leaving') throw new ChangeRefusal('CASKADE_BAD_REQUEST', `member ${number} is being removed`)
  return state === 'drained' || state === 'out' ? restoreShares(topology, [number]) : topology
}

/** They keep the partitions that they still have. */
export function restoreShares(topology: Topology, numbers: readonly MemberNumber[]): Topology {
  const members = withState(topology.members, numbers, 'joining')
  const joining = members.filter(({ state }) => state === 'joining').map(({ number }) => number)
  return retarget({ ...topology, members, target: targetWithHeld(topology, numbers) }, joining)
}

/**
 * One member joins and another leaves in one epoch, so that each partition moves once: from the old member to the new
 * one, where placement allows it.
 */
export function replace(topology: Topology, number: MemberNumber, node: NewNode, life: string): Topology {
  if (topology.members.some((each) => each.id === node.id && each.life === life)) return topology
  memberOf(topology, number)
  return join({ ...topology, members: withState(topology.members, [number], 'leaving') }, node, life, undefined, number)
}

type Addresses = Pick<Member, 'address' | 'clientAddresses'>

/** Absent `clientAddresses` are not compared. */
export function hasAddresses(member: Member, { address, clientAddresses: wanted }: Addresses): boolean {
  const known = member.clientAddresses
  if (member.address !== address) return false
  if (wanted === undefined) return true
  return samePorts(known, wanted) && samePorts(known?.tls, wanted.tls)
}

const samePorts = (a: ClientPorts | undefined, b: ClientPorts | undefined) =>
  a?.resp === b?.resp && a?.http === b?.http && a?.clusterClient === b?.clusterClient

/** What the topology can hold of them: protocol 5 has no TLS addresses. */
export function storableAddresses(topology: Topology, { tls, ...plain }: ClientAddresses): ClientAddresses {
  return tls === undefined || protocolOf(topology) < gates.tlsAddresses.protocol ? plain : { ...plain, tls }
}

/** A node tells its addresses for the first time, or has restarted with others. */
export function readdress(topology: Topology, number: MemberNumber, addresses: Addresses): Topology {
  if (hasAddresses(memberOf(topology, number), addresses)) return topology
  const { address, clientAddresses } = addresses
  const changed = { address, ...(clientAddresses !== undefined && { clientAddresses }) }
  return {
    ...topology,
    members: topology.members.map((each) => (each.number === number ? { ...each, ...changed } : each)),
  }
}

/** Computes anew which members should own which partitions. Moves that are under way continue. */
export function retarget(
  topology: Topology,
  returning: readonly MemberNumber[] = [],
  replacement?: Replacement,
): Topology {
  const placement = placementOf(topology, returning, replacement)
  return withTarget({ ...topology, ...placement }, placement.target)
}

export function withTarget(topology: Topology, target: Claim): Topology {
  const { claim, rows, buckets, moves, epoch } = topology
  if (rows.length === 0 || buckets.length > 0 || moves.length > 0) return { ...topology, target }
  // There are no records of multi-master buckets, so the claim needs no moves.
  const changedAt = target.map((replicas, i) =>
    sameMembers(replicas, claim[i]!) ? (topology.changedAt?.[i] ?? 1) : epoch + 1,
  )
  return { ...topology, target, claim: target, changedAt }
}

/** Joining members that own all they should become `up`. */
export function promoteJoining(topology: Topology): Topology {
  const isAwaitingData = (number: MemberNumber) =>
    topology.target.some((wanted, i) => wanted.includes(number) && !holdsAllRecords(topology, i, number))
  const ready = topology.members.filter(({ number, state }) => state === 'joining' && !isAwaitingData(number))
  const numbers = ready.map(({ number }) => number)
  return { ...topology, members: withState(topology.members, numbers, 'up') }
}

/**
 * Fills up the voters, replaces those that leave, and spreads them over hosts and zones.
 * `isUrgent`: those that leave will never vote again.
 */
export function renewVoters(topology: Topology, isUrgent = false): Topology {
  const { members, voters: before } = topology
  const all = voterCandidates(topology)
  const eligible = all.filter(({ number }) => number !== pairOf(topology)?.copy)
  const voters = chooseVoters(isUrgent && eligible.length === 0 ? all : eligible, before, topology)
  // `markOut` has chosen them, and knew who is alive.
  const areEligible = before.length >= 3 && before.every((voter) => all.some(({ number }) => number === voter))
  if (areEligible && members.some(({ state }) => state === 'out') && !isBetterSpread(members, voters, before))
    return topology
  // Of three voters one may end. So one that is replaced goes on voting until its successor can.
  const awaitsSuccessor = voters.length < 3 && before.length === 3 && members.filter(isPlaced).length >= 3
  // No member is up if all of them are being replaced. Then the old voters stay too.
  return voters.length === 0 || (awaitsSuccessor && !isUrgent) ? topology : { ...topology, voters }
}

/** Whether a majority of `voters` survives the loss of any zone or machine, and one of `before` does not. */
function isBetterSpread(
  members: readonly Member[],
  voters: readonly MemberNumber[],
  before: readonly MemberNumber[],
): boolean {
  const [now, then] = [voters, before].map((numbers) =>
    toleranceOf(
      members.filter(({ number }) => numbers.includes(number)),
      majorityOf(numbers),
    ),
  ) as [Tolerance, Tolerance]
  return (now.zones > 0 && then.zones === 0) || (now.machines > 0 && then.machines === 0)
}

/** Leaving members that own nothing and do not vote become `removed`. */
export function removeDeparted(topology: Topology): Topology {
  const { voters, rows, claim, moves } = topology
  const isNeeded = (number: MemberNumber) =>
    voters.includes(number) ||
    isReplicaOfAny(rows, number) ||
    claim.some((replicas) => replicas.includes(number)) ||
    moves.some(({ to }) => to.includes(number))
  const done = topology.members.filter(({ number, state }) => state === 'leaving' && !isNeeded(number))
  const numbers = done.map(({ number }) => number)
  return { ...topology, members: pruneRemoved(withState(topology.members, numbers, 'removed')) }
}

export function memberOf(topology: Topology, number: MemberNumber): Member {
  const member = topology.members.find((each) => each.number === number)
  if (member === undefined || member.state === 'removed')
    throw new ChangeRefusal('CASKADE_NO_SUCH_MEMBER', `there is no member ${number} in epoch ${topology.epoch}`)
  return member
}

const withState = (members: readonly Member[], numbers: readonly MemberNumber[], state: MemberState) =>
  members.map((each) => (numbers.includes(each.number) ? { ...each, state } : each))

function pruneRemoved(members: readonly Member[]): readonly Member[] {
  let excess = members.filter(({ state }) => state === 'removed').length - topologyLimits.removed
  return excess <= 0 ? members : members.filter(({ state }) => state !== 'removed' || excess-- <= 0)
}
