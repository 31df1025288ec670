import { type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import { targetWithHeld } from '../placement/replacement-policy.js'
import type { Claim } from '../port/claim.js'
import { type MemberNumber, type NodeId, sameMembers } from '../port/identity.js'
import { isReplicaOfAny, majorityOf } from '../port/partition-config.js'
import {
  type ClientPorts,
  holdsAllRecords,
  isPlaced,
  type Member,
  type MemberState,
  type Topology,
} from '../port/topology.js'
import { haveSameBucketReplicas } from './bucket-replicas.js'
import { isAltering } from './bucket-settings.js'
import { ChangeRefusal } from './change-outcome.js'
import type { NewNode } from './create-topology.js'
import { placementForFactor, placementOf, type Replacement } from './placement-changes.js'
import { topologyLimits } from './topology-limits.js'
import { pairOf } from './two-nodes.js'
import { chooseVoters, voterCandidates } from './voter-policy.js'

/**
 * Adds a node as a member with a new member number. If the topology already has the node's id with a different data
 * directory id (`life`), the node has lost its data. Its old membership then gets the state `leaving`, and the
 * partitions move off it.
 *
 * If `knownIncarnation` is given, it must equal the node's newest incarnation number in the topology. Without this
 * check, a delayed join request from before the data loss could replace the node's current membership.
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
      `the join request of node ${node.id} is out of date: ` +
        `it has incarnation ${knownIncarnation}, but the newest is ${newest}`,
    )
  const present = topology.members.filter(({ state }) => state !== 'removed')
  if (present.length >= topologyLimits.members)
    throw new ChangeRefusal('CASKADE_TOO_MANY', `a cluster can have at most ${topologyLimits.members} members`)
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
 * Starts moving all partitions off a member, which may be alive or dead. The member remains a replica of each partition
 * until that partition has moved.
 */
export function leave(topology: Topology, number: MemberNumber, as: 'leaving' | 'drained' = 'leaving'): Topology {
  if (['leaving', as].includes(memberOf(topology, number).state)) return topology
  const left = { ...topology, members: withState(topology.members, [number], as) }
  if (!left.members.some(({ state }) => state === 'up') && pairOf(topology) === undefined)
    throw new ChangeRefusal(
      'CASKADE_LAST_MEMBER',
      `member ${number} cannot leave, because it is the only one that is up: add another one first`,
    )
  return retarget(left)
}

/**
 * Assigns partitions again to a member that was drained, or whose partitions were re-replicated after a long outage
 * (state `out`).
 */
export function refill(topology: Topology, number: MemberNumber): Topology {
  const { state } = memberOf(topology, number)
  if (state === 'leaving') throw new ChangeRefusal('CASKADE_BAD_REQUEST', `member ${number} is being removed`)
  return state === 'drained' || state === 'out' ? restoreShares(topology, [number]) : topology
}

/**
 * Sets the members back to `joining`, and restores their share of the partitions. They keep the partitions that they
 * still hold.
 */
export function restoreShares(topology: Topology, numbers: readonly MemberNumber[]): Topology {
  const members = withState(topology.members, numbers, 'joining')
  const joining = members.filter(({ state }) => state === 'joining').map(({ number }) => number)
  return retarget({ ...topology, members, target: targetWithHeld(topology, numbers) }, joining)
}

/**
 * Adds one member and retires another in the same epoch, so that each partition moves only once: from the old member to
 * the new one, where placement allows it.
 */
export function replace(topology: Topology, number: MemberNumber, node: NewNode, life: string): Topology {
  if (topology.members.some((each) => each.id === node.id && each.life === life)) return topology
  memberOf(topology, number)
  return join({ ...topology, members: withState(topology.members, [number], 'leaving') }, node, life, undefined, number)
}

type Addresses = Pick<Member, 'address' | 'clientAddresses'>

/** Whether the member already has these addresses. Client addresses are compared only if they are given. */
export function hasAddresses(member: Member, { address, clientAddresses: wanted }: Addresses): boolean {
  const known = member.clientAddresses
  if (member.address !== address) return false
  if (wanted === undefined) return true
  return samePorts(known, wanted) && samePorts(known?.tls, wanted.tls)
}

const samePorts = (a: ClientPorts | undefined, b: ClientPorts | undefined) =>
  a?.resp === b?.resp && a?.http === b?.http && a?.clusterClient === b?.clusterClient

/** Records a member's addresses, when it first announces them or has restarted with different ones. */
export function readdress(topology: Topology, number: MemberNumber, addresses: Addresses): Topology {
  if (hasAddresses(memberOf(topology, number), addresses)) return topology
  const { address, clientAddresses } = addresses
  const changed = { address, ...(clientAddresses !== undefined && { clientAddresses }) }
  return {
    ...topology,
    members: topology.members.map((each) => (each.number === number ? { ...each, ...changed } : each)),
  }
}

/** Recomputes the desired replicas (`target`) of all partitions. Moves in progress continue. */
export function retarget(
  topology: Topology,
  returning: readonly MemberNumber[] = [],
  replacement?: Replacement,
): Topology {
  const placement = placementOf(topology, returning, replacement)
  return withTarget({ ...topology, ...placement }, placement.target)
}

/** Recomputes the desired replicas after a change of the replication factor. */
export function retargetForFactor(topology: Topology): Topology {
  const placement = placementForFactor(topology)
  return withTarget({ ...topology, ...placement }, placement.target)
}

/**
 * Sets the desired replicas. A partition gets them at once, without a move, if no bucket's replicas change. That is so
 * for all partitions if there are no multi-master buckets.
 */
export function withTarget(topology: Topology, target: Claim): Topology {
  const { rows, buckets, moves, epoch } = topology
  if (buckets.length === 0 ? rows.length === 0 || moves.length > 0 : isAltering(topology))
    return { ...topology, target }
  const moving = new Set(moves.map(({ partition }) => partition))
  const changesAtOnce = topology.claim.map(
    (replicas, i) =>
      !moving.has(i) && !sameMembers(replicas, target[i]!) && haveSameBucketReplicas(topology, replicas, target[i]!),
  )
  const claim = changesAtOnce.map((changes, i) => (changes ? target : topology.claim)[i]!)
  const changedAt = changesAtOnce.map((changes, i) => (changes ? epoch + 1 : (topology.changedAt?.[i] ?? 1)))
  return { ...topology, target, claim, changedAt }
}

/** Promotes joining members to `up` once they have the data of all partitions that are assigned to them. */
export function promoteJoining(topology: Topology): Topology {
  const isAwaitingData = (number: MemberNumber) =>
    topology.target.some((wanted, i) => wanted.includes(number) && !holdsAllRecords(topology, i, number))
  const ready = topology.members.filter(({ number, state }) => state === 'joining' && !isAwaitingData(number))
  const numbers = ready.map(({ number }) => number)
  return { ...topology, members: withState(topology.members, numbers, 'up') }
}

/**
 * Adds missing voters, replaces departing ones, and spreads the voters over hosts and zones. `isUrgent` means that the
 * departing voters are lost, and will never vote again.
 */
export function renewVoters(topology: Topology, isUrgent = false): Topology {
  const { members, voters: before } = topology
  const all = voterCandidates(topology)
  const eligible = all.filter(({ number }) => number !== pairOf(topology)?.copy)
  const voters = chooseVoters(isUrgent && eligible.length === 0 ? all : eligible, before, topology)
  // While any member is `out` (dead for too long), keep the current voters unless the new ones are better spread over
  // hosts and zones. This function does not know which members are alive, so it might choose dead ones. `markOut` had
  // that knowledge when it chose the current voters.
  const areEligible = before.length >= 3 && before.every((voter) => all.some(({ number }) => number === voter))
  if (areEligible && members.some(({ state }) => state === 'out') && !isBetterSpread(members, voters, before))
    return topology
  // Do not drop below three voters while one is being replaced, because three tolerate one failure. The departing voter
  // keeps voting until another member is eligible to take its place.
  const awaitsSuccessor = voters.length < 3 && before.length === 3 && members.filter(isPlaced).length >= 3
  // Keep the current voters if no member is eligible to vote, which happens when all members are being replaced.
  return voters.length === 0 || (awaitsSuccessor && !isUrgent) ? topology : { ...topology, voters }
}

/**
 * Whether the new `voters` keep a majority after the loss of any one zone (or any one machine), and the old voters
 * (`before`) do not.
 */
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

/** Marks leaving members as `removed` once they hold no partitions and do not vote. */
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
