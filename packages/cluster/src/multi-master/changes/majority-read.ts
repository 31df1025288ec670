import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import type { ClientRead } from '../replication/get-coordinator.js'
import { isReachable, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { conditionalQuorum, isQuorum } from '../replication/quorum.js'
import { maskOf } from '../replication/route.js'

const timeoutMs = 5000
/** The `SharedBudget` for the records that a replica's reads hold in memory, and that of a leader. */
export const readBytesMax = 16 << 20

/** The `SharedBudget` for the reads in flight of a replica, and that of a leader. The rest is left to clients. */
export const readsMaxOf = ({ config }: MultiMasterDeps): number => Math.max(1, config.requestsInFlightMax >> 3)

/** Returns a read whose result is on a majority when it ends, so that every later one finds it. */
export const majorityRead = (
  client: ClientRead['client'],
  id: number,
  bucket: Bucket,
  key: Uint8Array,
  now: Now,
): ClientRead => ({
  client,
  id,
  bucket,
  key,
  r: conditionalQuorum(bucket),
  session: undefined,
  isForUpdate: true,
  widensTo: undefined,
  isPlain: false,
  deadlineMs: now.monotonicMs + timeoutMs,
})

/** Whether enough replicas may answer a `majorityRead`. */
export function hasMajority(deps: MultiMasterDeps, partition: number, bucket: Bucket): boolean {
  const route = deps.routes.route(partition, bucket.n)
  const reachable = maskOf(route, (member) => isReachable(deps, member))
  return isQuorum(route.readSets, reachable, conditionalQuorum(bucket))
}
