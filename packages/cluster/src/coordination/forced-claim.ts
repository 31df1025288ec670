import type { MemberNumber } from '../port/identity.js'
import { keepsMajority } from '../port/partition-config.js'
import type { Bucket, Topology } from '../port/topology.js'
import { bucketsInUse, displayNameOf, lossOf, quorumsOf, servedBy } from './bucket-replicas.js'
import { isAltering, restartMoves } from './bucket-settings.js'

/* The multi-master part of `give-up`. See docs/internals/cluster/topology.md#giving-up-lost-nodes. */

type Replicas = readonly MemberNumber[]

/** What one multi-master bucket loses if members are given up. */
export interface BucketLoss {
  /** The bucket's key prefix, or its name if it has none. */
  readonly name: string
  /** The partitions in which the lost members may have had the only copies of acknowledged writes. */
  readonly mayLoseWrites: number[]
  /** The partitions in which all replicas of the bucket are lost. */
  readonly withoutCopy: number[]
}

/** Returns what each bucket loses without these members, also if that is nothing. Deleted buckets are omitted. */
export function bucketLosses(topology: Topology, lost: Replicas): BucketLoss[] {
  const sources = sourcesOf(topology, lost)
  return bucketsInUse(topology).map((bucket) => {
    const losses = sources.map((replicas) => lossOf(bucket, replicas, (member) => lost.includes(member)))
    const partitionsWith = (loss: string): number[] => [...losses.keys()].filter((i) => losses[i] === loss)
    return {
      name: displayNameOf(topology, bucket),
      mayLoseWrites: partitionsWith('writes'),
      withoutCopy: partitionsWith('all'),
    }
  })
}

/**
 * Returns the topology as if all moves that read from their new replicas had finished. Giving up first commits any
 * change that a survivor has accepted, which may be such a step.
 */
export function withMovesFinished(topology: Topology): Topology {
  const claim = [...topology.claim]
  for (const { partition, to, phase } of topology.moves) if (phase === 'readNew') claim[partition] = to
  return { ...topology, claim, moves: topology.moves.filter(({ phase }) => phase !== 'readNew') }
}

/**
 * Returns, for each partition, the replicas from which it continues. These are the current ones, unless they would lose
 * writes which the new replicas of a move have already fetched.
 */
function sourcesOf(topology: Topology, lost: Replicas): Replicas[] {
  const buckets = bucketsInUse(topology)
  const losesNothing = (replicas: Replicas): boolean =>
    buckets.every((bucket) => lossOf(bucket, replicas, (member) => lost.includes(member)) === 'none')
  const sources = [...topology.claim]
  for (const { partition, to, phase } of topology.moves)
    if (phase === 'readNew' && !losesNothing(sources[partition]!) && losesNothing(to)) sources[partition] = to
  return sources
}

/**
 * Removes the lost members from the multi-master partitions in which any bucket depends on them. An ordinary move could
 * not finish there, or the bucket would be unavailable until it has.
 */
export function forceClaim(topology: Topology, lost: Replicas): Topology {
  const isLost = (member: MemberNumber): boolean => lost.includes(member)
  const inUse = bucketsInUse(topology)
  const isIntact = (replicas: Replicas): boolean =>
    keepsMajority(replicas, lost) &&
    inUse.every((bucket) => {
      const { reads, writes } = servedBy(bucket, replicas, undefined, (member) => !isLost(member))
      return reads && writes && lossOf(bucket, replicas, isLost) === 'none'
    })
  const sources = sourcesOf(topology, lost)
  const broken = sources.filter((replicas) => !isIntact(replicas))
  // A bucket that is refilled reads from all its replicas, so no partition may then keep a lost one.
  const forcesAll = inUse.some((bucket) => refilled(bucket, broken, isLost) !== bucket)
  const isForced = (replicas: Replicas): boolean => (forcesAll ? replicas.some(isLost) : !isIntact(replicas))
  const forced = sources.filter(isForced)
  const buckets = topology.buckets.map((each) => (inUse.includes(each) ? refilled(each, forced, isLost) : each))
  const claim = sources.map((replicas, partition) => {
    if (!isForced(replicas)) return replicas
    const surviving = replicas.filter((member) => !isLost(member))
    return surviving.length > 0 ? surviving : topology.target[partition]!
  })
  const isKept = (partition: number): boolean => claim[partition] === topology.claim[partition]
  const moves = topology.moves.filter(({ partition, to }) => isKept(partition) && isIntact(to))
  const dropped = new Set(topology.moves.filter((move) => !moves.includes(move)).map(({ partition }) => partition))
  const changedAt = claim.map((_, partition) =>
    isKept(partition) && !dropped.has(partition) ? (topology.changedAt?.[partition] ?? 1) : topology.epoch + 1,
  )
  const next = { ...topology, buckets, claim, changedAt, moves }
  return isAltering(next) ? restartMoves(next) : next
}

/**
 * Returns the bucket's settings after the lost members are removed from the replica lists in `forced`.
 *
 * Later members of a list then become replicas of the bucket without having its records. That is the same situation as
 * when `n` is raised, so the bucket begins a change. Until all replicas have fetched the records, reads ask all of them,
 * only the complete ones coordinate writes, and repair does not take a missing record for a deleted one.
 */
function refilled(bucket: Bucket, forced: readonly Replicas[], isLost: (member: MemberNumber) => boolean): Bucket {
  const { n, change } = bucket
  const completeBefore = change?.ownersMin ?? n
  const survivorsIn = (replicas: Replicas, size: number): number =>
    replicas.slice(0, size).filter((member) => !isLost(member)).length
  const sizes = Array.from({ length: n - completeBefore + 1 }, (_, i) => completeBefore + i)
  const withEmptyReplicas = forced.filter(
    (replicas) =>
      survivorsIn(replicas, n) > 0 &&
      sizes.some((size) => survivorsIn(replicas, size) < Math.min(size, survivorsIn(replicas, replicas.length))),
  )
  if (withEmptyReplicas.length === 0) return bucket
  const ownersMin = Math.max(1, Math.min(...withEmptyReplicas.map((each) => survivorsIn(each, completeBefore))))
  return { ...bucket, r: n, change: { ...quorumsOf(change ?? bucket), ownersMin, copiesMin: 1 } }
}
