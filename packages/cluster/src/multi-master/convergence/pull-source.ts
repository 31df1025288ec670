import type { KeyedRecord, ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { ChangeMarks } from '../replication/local-replica.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { type ReplyStatus, replyStatus } from '../replication/reply-status.js'
import { keyPrefix } from '../replication/stored-key.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PullRequest, PullResponse } from './repair-format.js'

/** Size limit of a pull response. The record that reaches the limit is the last one included. */
const responseBytesMax = 128 << 10
const pageSize = 64

/**
 * Serves an anti-entropy request from another replica, without keeping state between requests. While this node is
 * recovering the partition from corruption, it still responds, but with the status `damaged`.
 */
export function handlePull(deps: MultiMasterDeps, trees: PartitionTrees, pull: PullRequest): PullResponse {
  const { routes, store, self, local } = deps
  const { requestId, partition, replicaEpoch, n, level, indexes, hashes } = pull
  const status = statusOf(deps, pull)
  let response: PullResponse = { requestId, status, differing: [], records: [], hasMore: false }
  const route = partition < routes.topology.partitions ? routes.route(partition, n) : undefined
  if (route?.replicaEpoch !== replicaEpoch || !route.members.includes(self))
    return { ...response, status: replyStatus.stale }
  const retryLater = { ...response, status: replyStatus.overloaded }
  if (hashes.length > 0) {
    const differing = trees.of(partition)?.of(n).differing(level, indexes, hashes)
    return differing === undefined ? retryLater : { ...response, differing }
  }
  if (!trees.prepareScan()) return retryLater
  const error = storeErrorOf(() => {
    response = { ...response, ...recordsFor(pull, store, deps.config.pageRecordsMax) }
  })
  if (error === undefined) return withMarks(response, partition, local.marks)
  trees.damaged(partition)
  return retryLater
}

function statusOf(deps: MultiMasterDeps, { partition, n }: PullRequest): ReplyStatus {
  if (deps.local.watermarks.incomplete.has(partition)) return replyStatus.damaged
  const isForgetful = deps.routes.topology.buckets.some((each) => each.n === n && isUnverified(deps, partition, each))
  return isForgetful ? replyStatus.unverified : replyStatus.ok
}

function withMarks(response: PullResponse, partition: number, marks: ChangeMarks | undefined): PullResponse {
  if (marks === undefined) return response
  const unpublished = response.records.flatMap(({ key, record }, i) =>
    marks.isUnpublished(partition, key, record) ? i : [],
  )
  return { ...response, unpublished }
}

/**
 * Reads the requested records, up to the response size limit. Each bucket and each of its hash tree leaves is a
 * contiguous key range, so no other records are read.
 */
function recordsFor(
  { partition, level, indexes, bucket, after }: PullRequest,
  store: ReplicaStore,
  recordsMax: number,
) {
  const records: KeyedRecord[] = []
  let bytes = 0
  for (const index of indexes) {
    const prefix = keyPrefix(bucket, level === 0 ? undefined : index)
    for (let isFull = true; isFull;) {
      const page = store.scan(partition, records.at(-1)?.key ?? after, pageSize, prefix)
      for (const each of page) {
        records.push(each)
        bytes += each.key.length + each.record.length
        if (bytes >= responseBytesMax || records.length >= recordsMax) return { records, hasMore: true }
      }
      isFull = page.length === pageSize
    }
  }
  return { records, hasMore: false }
}
