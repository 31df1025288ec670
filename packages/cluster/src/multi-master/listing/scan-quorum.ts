import type { Bucket } from '../../port/topology.js'
import { isReachable, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import {
  conditionalQuorum,
  intersectsReadQuorums,
  isMonotonic,
  isQuorum,
  mayMissWrites,
  responsesNeeded,
  unheardReplicas,
} from '../replication/quorum.js'
import { maskOf, type Route } from '../replication/route.js'

/** The replicas of one partition that have answered a scan. Bit i of each mask stands for `route.members[i]`. */
export interface ScanProgress {
  readonly route: Route
  responded: number
  /** Those of `responded` that may have forgotten an acknowledged write. */
  unverified: number
  /** Those that answered that they cannot read the partition. */
  refused: number
}

export const reachableIn = (deps: MultiMasterDeps, route: Route): number =>
  maskOf(route, (member) => isReachable(deps, member))

/**
 * Whether enough replicas have responded to a listing or an index query. A slow one is never left out if it may have a
 * write's only copy. With `atMajority`, at least a majority must respond, whatever the bucket's `r`.
 */
export function isScanComplete(
  deps: MultiMasterDeps,
  bucket: Bucket,
  progress: ScanProgress,
  atMajority = false,
): boolean {
  const { route, responded, unverified, refused } = progress
  if (atMajority && !isQuorum(route.readSets, responded, conditionalQuorum(bucket))) return false
  if (!hasReadQuorum(bucket, progress)) return false
  if (unverified === 0 && !mayMissWrites(bucket)) return true
  const unheardBy = (r: number): number => unheardReplicas(route.readSets, bucket, r, responded, unverified)
  if (unverified !== 0 && atMajority && unheardBy(conditionalQuorum(bucket)) !== 0) return false
  return (unheardBy(bucket.n) & reachableIn(deps, route) & ~refused) === 0
}

/** If the read quorum is monotonic, the responding replicas must also overlap every possible later read quorum. */
function hasReadQuorum(bucket: Bucket, { route, responded }: ScanProgress): boolean {
  const r = Math.min(bucket.r, bucket.n)
  return (
    isQuorum(route.readSets, responded, responsesNeeded(bucket, r, route.n)) &&
    (!isMonotonic(bucket, r) || intersectsReadQuorums(route.writeSets, responded, r))
  )
}
