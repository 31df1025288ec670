import { haveSameBucketReplicas, usedReplicas } from '../coordination/bucket-replicas.js'
import { isAltering, isChangeStranded } from '../coordination/bucket-settings.js'
import { movesWanted } from '../coordination/move-changes.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import { isDeleted, isPlaced, type Move, type Topology } from '../port/topology.js'

/** What the member that coordinates replica moves knows locally, in addition to the topology. */
export interface MoveView {
  readonly isAlive: (member: MemberNumber) => boolean
  /** Whether the partition needs a copy on a member that has paused the copies to its disk. */
  readonly isPaused?: (partition: number) => boolean
  /** Returns the members that are ready for the next phase of this partition's replica move. */
  readonly ready: (partition: number) => ReadonlySet<MemberNumber>
}

/**
 * Chooses the next topology change for the replica moves of multi-master partitions. One change covers all partitions
 * that are ready for it, so that they share one epoch. Returns `undefined` if there is nothing to do, or nothing is
 * ready.
 *
 * - `start` begins moves while fewer than `movesMax` are in flight. Moves whose replicas are all alive are further
 *   limited to `movesMax / intervalFactor` (see `PlannedPace`). Partitions with the fewest live replicas start first.
 * - `advance` directs reads to the new replicas, once each has fetched all records from the old replicas.
 * - `finish` removes the old replicas, once all old and new replicas know of the `advance`. Otherwise old replicas
 *   could still serve a read by themselves, and miss writes that only the new replicas have.
 * - `abort` cancels a move if the partition's desired replicas have changed (see `isAborted`).
 *
 * Every replica of any bucket must be ready, except an old replica that is leaving and considered dead. Writes that only such a
 * replica had are lost. For a dead replica that is being replaced automatically, see `awaitsOutReplica`.
 */
export function nextMoveStep(topology: Topology, view: MoveView, intervalFactor = 1): TopologyChange | undefined {
  const { moves, target, settings } = topology
  const { isPaused = () => false } = view
  const stranded = isChangeStranded(topology) && topology.buckets.find(({ change }) => change !== undefined)
  if (stranded) return { type: 'alterBucket', name: stranded.name, options: {} }
  const areAlive = (replicas: readonly MemberNumber[]): boolean => usedReplicas(topology, replicas).every(view.isAlive)
  const aborted = moves.filter((move) => isAborted(topology, move, areAlive))
  if (aborted.length > 0) return step('abort', aborted)
  const finished = moves.filter((move) => move.phase === 'readNew' && isReady(topology, move, view))
  if (finished.length > 0) return { ...step('finish', finished), readyAt: topology.epoch }
  const advanced = moves.filter((move) => move.phase === 'readOld' && isReady(topology, move, view))
  if (advanced.length > 0) return { ...step('advance', advanced), readyAt: topology.epoch }
  const running = moves.filter(
    ({ partition, to }) => areAlive(to) && areAlive(topology.claim[partition]!) && !isPaused(partition),
  )
  const pacedFreeSlots = Math.ceil(settings.movesMax / intervalFactor) - running.length
  // Start no moves while a bucket's quorums are being changed, because that change completes only when no move is left.
  const freeSlots = isAltering(topology) ? 0 : settings.movesMax - moves.length
  const liveCounts = topology.claim.map((replicas) => replicas.filter(view.isAlive).length)
  const wanted = movesWanted(topology)
    .filter((partition) => areAlive(target[partition]!) && !awaitsOutReplica(topology, partition, view.isAlive))
    .filter((partition) => !isPaused(partition))
    .sort((a, b) => liveCounts[a]! - liveCounts[b]!)
  // Paused moves give way to waiting ones, which may even free the space that the paused ones need.
  const paused = moves.filter(({ partition, phase }) => phase === 'readOld' && isPaused(partition))
  if (wanted.length > 0 && paused.length > 0 && freeSlots <= 0 && !isAltering(topology)) return step('abort', paused)
  const started = wanted.slice(0, Math.max(0, Math.min(freeSlots, pacedFreeSlots)))
  return started.length > 0 ? { type: 'moves', step: 'start', partitions: started } : undefined
}

/**
 * Whether to cancel a move because the partition's desired replicas have changed. A move whose reads already go to
 * other replicas is finished instead, if it can be. After an abort, new replicas that have not yet heard of it could
 * serve a read that misses a write to the old ones.
 */
function isAborted(
  topology: Topology,
  { partition, to, phase }: Move,
  areAlive: (replicas: readonly MemberNumber[]) => boolean,
): boolean {
  if (sameMembers(to, topology.target[partition]!)) return false
  const old = topology.claim[partition]!
  return phase === 'readOld' || haveSameBucketReplicas(topology, old, to) || !areAlive(to) || !areAlive(old)
}

function step(
  kind: 'abort' | 'advance' | 'finish',
  moves: readonly Move[],
): Extract<TopologyChange, { type: 'moves' }> {
  return { type: 'moves', step: kind, partitions: moves.map(({ partition }) => partition) }
}

function isReady(topology: Topology, { partition, to, phase }: Move, { isAlive, ready }: MoveView): boolean {
  const readyMembers = ready(partition)
  if (!usedReplicas(topology, to).every((member) => readyMembers.has(member))) return false
  if (awaitsOutReplica(topology, partition, isAlive)) return false
  if (phase === 'readOld') return true
  const lost = lostMembersOf(topology, isAlive)
  return usedReplicas(topology, topology.claim[partition]!).every(
    (member) => readyMembers.has(member) || lost.has(member),
  )
}

/** Whether any multi-master move is in flight or has yet to start. */
export const hasMoves = (topology: Topology) =>
  topology.moves.length > 0 || movesWanted(topology).length > 0 || isAltering(topology)

/**
 * Returns the members that moves do not wait for: those that are giving up their partitions and are considered dead.
 */
export function lostMembersOf({ members }: Topology, isAlive: MoveView['isAlive']): Set<MemberNumber> {
  return new Set(members.filter((member) => !isPlaced(member) && !isAlive(member.number)).map(({ number }) => number))
}

/** Returns the buckets without whose majority a move goes on, as when a sole replica has lost its disk. */
export function bucketsLosingMajority(topology: Topology, partition: number, isAlive: MoveView['isAlive']): number[] {
  const lost = lostMembersOf(topology, isAlive)
  const buckets = topology.buckets.filter((bucket) => {
    const replicas = topology.claim[partition]!.slice(0, bucket.n)
    return 2 * replicas.filter((member) => lost.has(member)).length > replicas.length && !isDeleted(topology, bucket)
  })
  return buckets.map(({ number }) => number)
}

/**
 * Whether a replica move must wait for a dead replica that the cluster is replacing automatically (state `out`). No
 * operator has confirmed that the replica is lost, so it may still be running behind a network partition.
 *
 * The move waits if the unreachable replicas form a quorum of any bucket. They could then hold the only copy of a
 * write, or keep serving reads.
 */
export function awaitsOutReplica(topology: Topology, partition: number, isAlive: MoveView['isAlive']): boolean {
  const isOut = (member: MemberNumber) => topology.members.find(({ number }) => number === member)!.state === 'out'
  return topology.buckets.some((bucket) => {
    // While the bucket's quorum sizes are being changed, the unreachable replicas may not know of the change, and may
    // still use the old sizes. If those are unknown, assume the smallest that are possible.
    const { change } = bucket
    const { n, r, w } = change?.from ?? bucket
    const missing = topology.claim[partition]!.slice(0, n).filter((replica) => !isAlive(replica))
    const quorum =
      change && !change.from ? Math.min(change.copiesMin, change.ownersMin - change.copiesMin + 1) : Math.min(r, w)
    return missing.length >= quorum && missing.some(isOut) && !isDeleted(topology, bucket)
  })
}

/**
 * Returns the member that coordinates replica moves, by proposing their topology changes. It is the first live member,
 * preferably in state `up`. It is harmless if two members do so simultaneously.
 */
export function driverOf({ members }: Topology, isAlive: MoveView['isAlive']): MemberNumber | undefined {
  const living = members.filter(({ number, state }) => state !== 'removed' && isAlive(number))
  return (living.find(({ state }) => state === 'up') ?? living[0])?.number
}
