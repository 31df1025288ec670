import { isAltering } from '../coordination/bucket-changes.js'
import { movesWanted } from '../coordination/move-changes.js'
import { isDeleted } from '../coordination/prefix-changes.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import type { Move, Topology } from '../port/topology.js'
import { isPlaced } from '../port/topology.js'

/** What the driver knows in addition to the topology. */
export interface MoveView {
  /** Whether the node with this member number is considered alive. */
  readonly isAlive: (member: MemberNumber) => boolean
  /** The members that are ready for the next step of this partition's move. */
  readonly ready: (partition: number) => ReadonlySet<MemberNumber>
}

/**
 * Chooses the next step of the moves. A step applies to all partitions that are ready for it, so that they share one
 * epoch. Returns `undefined` if there is nothing to do, or nothing is ready.
 *
 * - abort: the target of the partition has changed.
 * - finish, which removes the old owners: all owners, old and new, have the topology in which reads go to the new
 *   owners. Otherwise old owners could still answer a read alone, without the writes that only new owners have.
 * - advance, which directs reads to the new owners: each of them has fetched everything from the old owners.
 * - start: fewer moves than allowed are under way. At most `movesMax / stretch` of them may have only living owners: see `PlannedPace`.
 *   Partitions with the fewest living owners go first.
 *
 * Every owner must be ready, except an old one that is leaving and considered dead. Writes that only such an owner had
 * are lost with it. For an owner that is out, see `awaitsOutReplica`.
 */
export function nextMoveStep(topology: Topology, view: MoveView, intervalFactor = 1): TopologyChange | undefined {
  const { moves, target, settings } = topology
  const aborted = moves.filter(({ partition, to }) => !sameMembers(to, target[partition]!))
  if (aborted.length > 0) return step('abort', aborted)
  const finished = moves.filter((move) => move.phase === 'readNew' && isReady(topology, move, view))
  if (finished.length > 0) return { ...step('finish', finished), readyAt: topology.epoch }
  const advanced = moves.filter((move) => move.phase === 'readOld' && isReady(topology, move, view))
  if (advanced.length > 0) return { ...step('advance', advanced), readyAt: topology.epoch }
  const running = moves.filter(({ partition, to }) => [...to, ...topology.claim[partition]!].every(view.isAlive))
  const pacedFreeSlots = Math.ceil(settings.movesMax / intervalFactor) - running.length
  // The change of a bucket ends when no move is left.
  const freeSlots = isAltering(topology) ? 0 : settings.movesMax - moves.length
  const liveCounts = topology.claim.map((replicas) => replicas.filter(view.isAlive).length)
  const wanted = movesWanted(topology)
    .filter(
      (partition) => target[partition]!.every(view.isAlive) && !awaitsOutReplica(topology, partition, view.isAlive),
    )
    .sort((a, b) => liveCounts[a]! - liveCounts[b]!)
    .slice(0, Math.max(0, Math.min(freeSlots, pacedFreeSlots)))
  return wanted.length > 0 ? { type: 'moves', step: 'start', partitions: wanted } : undefined
}

function step(
  kind: 'abort' | 'advance' | 'finish',
  moves: readonly Move[],
): Extract<TopologyChange, { type: 'moves' }> {
  return { type: 'moves', step: kind, partitions: moves.map(({ partition }) => partition) }
}

function isReady(topology: Topology, { partition, to, phase }: Move, { isAlive, ready }: MoveView): boolean {
  const readyMembers = ready(partition)
  if (!to.every((member) => readyMembers.has(member)) || awaitsOutReplica(topology, partition, isAlive)) return false
  if (phase === 'readOld') return true
  const lost = lostMembersOf(topology, isAlive)
  return topology.claim[partition]!.every((member) => readyMembers.has(member) || lost.has(member))
}

/** Whether moves are under way or wanted. */
export const hasMoves = (topology: Topology) => topology.moves.length > 0 || movesWanted(topology).length > 0

/** The members that moves do not wait for: they give their partitions away, and are considered dead. */
export function lostMembersOf({ members }: Topology, isAlive: MoveView['isAlive']): Set<MemberNumber> {
  return new Set(members.filter((member) => !isPlaced(member) && !isAlive(member.number)).map(({ number }) => number))
}

/**
 * Whether a move must wait for a dead owner that is out. Nobody has confirmed that it is lost: it may only be cut off. So the
 * missing owners must not be a quorum of any bucket. Otherwise they could have the only copy of a write, or go on answering reads.
 */
export function awaitsOutReplica(topology: Topology, partition: number, isAlive: MoveView['isAlive']): boolean {
  const isOut = (member: MemberNumber) => topology.members.find(({ number }) => number === member)!.state === 'out'
  return topology.buckets.some((bucket) => {
    const { n, r, w, change } = bucket
    const missing = topology.claim[partition]!.slice(0, n).filter((replica) => !isAlive(replica))
    // They may not have heard that the bucket is being altered.
    const quorum = change ? Math.min(change.copiesMin, change.ownersMin - change.copiesMin + 1) : Math.min(r, w)
    return missing.length >= quorum && missing.some(isOut) && !isDeleted(topology, bucket)
  })
}

/**
 * The member that proposes the steps: the first that is considered alive, one that is up if possible. Two drivers at the
 * same time do no harm.
 */
export function driverOf({ members }: Topology, isAlive: MoveView['isAlive']): MemberNumber | undefined {
  const living = members.filter(({ number, state }) => state !== 'removed' && isAlive(number))
  return (living.find(({ state }) => state === 'up') ?? living[0])?.number
}
