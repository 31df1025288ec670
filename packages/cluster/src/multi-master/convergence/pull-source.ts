import type { KeyedRecord, ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { replyStatus } from '../replication/reply-status.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { keyPrefix } from '../replication/stored-key.js'
import type { PartitionTrees } from './partition-trees.js'
import type { PulledMessage, PullMessage } from './repair-format.js'

/** An answer ends with the record that reaches this size. */
const answerBytesMax = 128 << 10
const pageSize = 64

/** The answer to an owner that pulls. The source keeps no state between requests. During a refetch its status is `damaged`. */
export function answerPull(parts: SharedParts, trees: PartitionTrees, pull: PullMessage): PulledMessage {
  const { routes, store, self, local } = parts
  const { ask, partition, since, n, level, indexes, hashes } = pull
  const status = local.stamps.incomplete.has(partition) ? replyStatus.damaged : replyStatus.ok
  let answer: PulledMessage = { ask, status, differing: [], records: [], hasMore: false }
  const route = partition < routes.topology.partitions ? routes.route(partition, n) : undefined
  if (route?.since !== since || !route.members.includes(self)) return { ...answer, status: replyStatus.stale }
  const later = { ...answer, status: replyStatus.overloaded }
  if (hashes.length > 0) {
    const differing = trees.of(partition)?.of(n).differing(level, indexes, hashes)
    return differing === undefined ? later : { ...answer, differing }
  }
  if (!trees.prepareScan()) return later
  const error = storeErrorOf(() => {
    answer = { ...answer, ...recordsFor(pull, store) }
  })
  if (error === undefined) return answer
  trees.damaged(partition)
  return later
}

/** A bucket is a range of keys, and so is each of its leaves. No other records are read. */
function recordsFor({ partition, level, indexes, bucket, after }: PullMessage, store: ReplicaStore) {
  const records: KeyedRecord[] = []
  let bytes = 0
  for (const index of indexes) {
    const prefix = keyPrefix(bucket, level === 0 ? undefined : index)
    for (let isFull = true; isFull; ) {
      const page = store.scan(partition, records.at(-1)?.key ?? after, pageSize, prefix)
      for (const each of page) {
        records.push(each)
        bytes += each.key.length + each.record.length
        if (bytes >= answerBytesMax) return { records, hasMore: true }
      }
      isFull = page.length === pageSize
    }
  }
  return { records, hasMore: false }
}
