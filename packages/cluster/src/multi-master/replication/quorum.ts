/**
 * Quorum arithmetic, kept separate from messaging and timers, like `raft/quorum` in etcd.
 *
 * The nodes of a request are numbered by their index in `Route.members`, and a set of nodes is a bit mask. While a
 * partition moves, there are two replica sets, and a quorum must be reached in each.
 */

import type { RestoredRecord } from '../../port/client-request.js'
import { areSmall, type Bucket, type Quorums } from '../../port/topology.js'

/** Maximum number of replicas in one request, counting both sets during a move. */
export const membersMax = 30

export function countBits(mask: number): number {
  let bits = mask - ((mask >>> 1) & 0x55555555)
  bits = (bits & 0x33333333) + ((bits >>> 2) & 0x33333333)
  return (((bits + (bits >>> 4)) & 0x0f0f0f0f) * 0x01010101) >>> 24
}

/**
 * Whether at least `needed` members of every set have responded. If a set is smaller than `needed`, all its members
 * must respond.
 */
export function isQuorum(sets: readonly number[], responded: number, needed: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    const missing = set & ~responded
    if (missing !== 0 && countBits(set) - countBits(missing) < needed) return false
  }
  return true
}

/** Whether the quorum can still be reached if the nodes in `failed` never respond. */
export function canReachQuorum(sets: readonly number[], failed: number, needed: number): boolean {
  return isQuorum(sets, ~failed, needed)
}

/**
 * Whether a read of `r` replicas waits until every later such read would find its result. A read of one replica does
 * not, nor a read of a minority in a bucket that has given up overlapping quorums for availability.
 */
export const isMonotonic = (bucket: Quorums, r: number): boolean => r > 1 && (2 * r > bucket.n || !areSmall(bucket))

/**
 * Returns how many of `n` replicas a read must query. The result of a monotonic read must be on n - r + 1 of them. If
 * that number exceeds r, querying that many at the start avoids a read repair.
 */
export const responsesNeeded = (bucket: Quorums, r: number = bucket.r, n: number = bucket.n): number =>
  isMonotonic(bucket, r) ? Math.max(r, n - r + 1) : r

export function majority(n: number): number {
  return (n >>> 1) + 1
}

/**
 * Returns the fewest replicas that take part in the read and in the write of a conditional write: a majority. While `n`
 * changes, that many of them include a majority of the first `ownersMin`, which are the replicas before or afterwards.
 */
export function conditionalQuorum({ n, change }: Pick<Bucket, 'n' | 'change'>): number {
  const kept = change?.ownersMin ?? n
  return n - kept + majority(kept)
}

/**
 * Returns how many replicas include one with each acknowledged quorum write, also of those from before an unfinished
 * change. It exceeds the bucket's `r` only if its quorums do not overlap, or did not before the change.
 */
export const overlappingQuorum = ({ n, w, change }: Bucket): number => n - Math.min(w, change?.copiesMin ?? w) + 1

/** Returns the fewest replicas that have a write which a quorum or a majority has acknowledged. */
export const fewestCopies = ({ n, w, change }: Bucket): number =>
  Math.min(w, change?.copiesMin ?? w, majority(change?.ownersMin ?? n))

/**
 * Returns the replicas of the read set that a read of `r` must still hear from, because those of `responded` that are
 * `unverified` may have forgotten a write (docs/internals/cluster/repair.md#after-a-power-cut).
 */
export function unheardReplicas(
  readSets: readonly number[],
  bucket: Bucket,
  r: number,
  responded: number,
  unverified: number,
): number {
  const needed = Math.min(r, bucket.n - fewestCopies(bucket) + 1)
  return isQuorum(readSets, responded & ~unverified, needed) ? 0 : readSets[0]! & ~responded
}

/** Whether a quorum read may miss an acknowledged quorum write. */
export const mayMissWrites = (bucket: Bucket): boolean => overlappingQuorum(bucket) > bucket.r

/**
 * Whether a write at the bucket's `w` may use `replacesAll` instead of reading first. Its replicas must include one
 * with each acknowledged write.
 */
export const canReplaceAll = (bucket: Bucket): boolean => overlappingQuorum(bucket) <= bucket.w

/** Whether `replacesAll` may be combined with this restored record. Replicas report any record with several siblings. */
export const mayReplaceAllWith = (restored: RestoredRecord | undefined): boolean =>
  restored === undefined || (restored.replaces && restored.values.length === 1)

/**
 * Whether every read quorum of `r` replicas includes one of the `holders`, because fewer than `r` replicas in each set
 * lack the record.
 */
export function intersectsReadQuorums(sets: readonly number[], holders: number, r: number): boolean {
  for (let i = 0; i < sets.length; i++) {
    const set = sets[i]!
    if (countBits(set & ~holders) >= Math.min(r, countBits(set))) return false
  }
  return true
}
