import { responsesNeeded } from '../multi-master/replication/quorum.js'
import type { MemberNumber } from '../port/identity.js'
import {
  type Bucket,
  completeReplicasOf,
  isDeleted,
  type Move,
  presentMembers,
  type Quorums,
  type Topology,
} from '../port/topology.js'

/*
 * What dead or lost members mean for one multi-master bucket. A bucket uses only the first `n` replicas of a partition,
 * and has its own quorums, so majorities of the partition's replicas say nothing about it.
 */

type Replicas = readonly MemberNumber[]
type MemberTest = (member: MemberNumber) => boolean

/** Returns the buckets that may have values. A deleted bucket holds only tombstones. */
export const bucketsInUse = (topology: Topology): Bucket[] =>
  topology.buckets.filter((bucket) => !isDeleted(topology, bucket))

/** Returns the name under which operators know the bucket: its key prefix, if it has one. */
export const displayNameOf = ({ prefixes }: Topology, { name }: Bucket): string =>
  prefixes?.find(({ multiMaster }) => multiMaster === name)?.prefix ?? name

/** Names buckets by their display names: `the bucket "a"`, `the buckets "a", "b"`, `the default bucket and the bucket "a"`. */
export function bucketNames(names: readonly string[]): string {
  const quoted = names.filter((name) => name !== '').map((name) => JSON.stringify(name))
  const named = `the bucket${quoted.length === 1 ? '' : 's'} ${quoted.join(', ')}`
  if (!names.includes('')) return named
  return quoted.length === 0 ? 'the default bucket' : `the default bucket and ${named}`
}

export const quorumsOf = ({ n, r, w }: Quorums): Quorums => ({ n, r, w })

export const sameQuorums = (a: Quorums, b: Quorums): boolean => a.n === b.n && a.r === b.r && a.w === b.w

/** Returns those of a partition's replicas that any bucket uses. */
export const usedReplicas = ({ buckets }: Topology, replicas: Replicas): Replicas =>
  buckets.length === 0 ? replicas : replicas.slice(0, Math.max(...buckets.map(({ n }) => n)))

/** Whether every bucket has the same replicas under both lists, so that going from one to the other copies nothing. */
export const haveSameBucketReplicas = ({ buckets }: Topology, a: Replicas, b: Replicas): boolean =>
  buckets.every(({ n }) => {
    const [first, second] = [a.slice(0, n), b.slice(0, n)]
    return first.length === second.length && first.every((member) => second.includes(member))
  })

/** Whether enough replicas of a partition are alive for a quorum read and for a quorum write. Mirrors `Route`. */
export function servedBy(
  { n, r, w, change }: Bucket,
  replicas: Replicas,
  move: Move | undefined,
  isAlive: MemberTest,
): { readonly reads: boolean; readonly writes: boolean } {
  const has = (members: Replicas, size: number, needed: number): boolean =>
    members.slice(0, size).filter(isAlive).length >= Math.min(needed, members.length)
  return {
    reads: has(move?.phase === 'readNew' ? move.to : replicas, n, responsesNeeded({ n, r, w })),
    writes: [replicas, move?.to ?? replicas].every((each) => has(each, n, w) && has(each, change?.ownersMin ?? n, 1)),
  }
}

/** Returns the replicas on which the bucket's acknowledged writes are. Those that a change adds may still be empty. */
const holdersIn = ({ n, change }: Bucket, replicas: Replicas): Replicas => replicas.slice(0, change?.from?.n ?? n)

/**
 * What a bucket loses in one partition if members are lost for good.
 * - `none`: each quorum write is also on a remaining replica.
 * - `writes`: the lost replicas form a write quorum, so they may have had the only copies of some writes.
 * - `all`: no replica remains.
 */
export function lossOf(bucket: Bucket, replicas: Replicas, isLost: MemberTest): 'none' | 'writes' | 'all' {
  const holders = holdersIn(bucket, replicas)
  const missing = holders.filter(isLost).length
  if (missing === holders.length) return 'all'
  return missing >= (bucket.change?.copiesMin ?? bucket.w) ? 'writes' : 'none'
}

/**
 * Whether a partition cannot move without its lost replicas, because of what the bucket would lose. Only `give-up`
 * accepts that loss.
 */
export function needsGiveUp(topology: Topology, bucket: Bucket, replicas: Replicas, isLost: MemberTest): boolean {
  const loss = lossOf(bucket, replicas, isLost)
  if (loss === 'none') return false
  const { n, w, change } = bucket
  // Whoever chose a write quorum of 1 has accepted that a write is lost with its one replica. That does not apply if
  // it is unknown which replicas have the records.
  if (loss === 'writes')
    return (change?.copiesMin ?? w) > 1 || (change?.from === undefined && completeReplicasOf(bucket) < n)
  // There is nothing to wait for if the only replica has lost its data and rejoined as a new member.
  const [only, ...others] = holdersIn(bucket, replicas)
  return others.length > 0 || [...presentMembers(topology).values()].some(({ number }) => number === only)
}
