import type { ReplicaStore } from '../../store/replica-store.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import { sameBytes } from '../record/merge-records.js'
import { decodeRecord } from '../record/record-format.js'
import { keyPrefix } from '../replication/stored-key.js'
import type { PullQuery, PullResponse } from './repair-format.js'

const pageSizeMax = 128

/**
 * Finds local values that may be resurrected, by comparing the local records with those that another replica sent for
 * the same hash tree leaves. A value is suspect if its timestamp is at most `throughMs` and the other replica has not
 * seen it.
 *
 * Yields a list of the suspect keys after about every `pageSize` records read.
 *
 * @throws the store's errors
 */
export function* unmatchedKeys(
  store: ReplicaStore,
  partition: number,
  { indexes, bucket, after }: PullQuery,
  { records, hasMore }: PullResponse,
  throughMs: number,
  pageRecordsMax: number,
): Generator<Uint8Array[], void> {
  const pageSize = Math.min(pageSizeMax, pageRecordsMax)
  const last = hasMore ? records.at(-1)!.key : undefined
  const isBeyond = (key: Uint8Array): boolean => last !== undefined && Buffer.compare(key, last) > 0
  let keys: Uint8Array[] = []
  let [index, work] = [0, 0]
  for (const prefix of indexes.map((leaf) => keyPrefix(bucket, leaf)))
    for (let cursor: Uint8Array | undefined = after; cursor !== undefined && !isBeyond(cursor) && !isBeyond(prefix);) {
      const page = store.scan(partition, cursor, pageSize, prefix)
      for (const { key, record } of page) {
        while (index < records.length && Buffer.compare(records[index]!.key, key) < 0) index++
        const remote = index < records.length && sameBytes(records[index]!.key, key) ? records[index] : undefined
        if (!isBeyond(key) && hasUnseenValue(record, remote?.record, throughMs)) keys.push(key)
      }
      cursor = page.length < pageSize ? undefined : page.at(-1)!.key
      work += 1 + page.length
      if (work < pageSize) continue
      yield keys
      ;[keys, work] = [[], 0]
    }
  if (keys.length > 0) yield keys
}

function hasUnseenValue(local: Uint8Array, remote: Uint8Array | undefined, throughMs: number): boolean {
  if (remote !== undefined && sameBytes(local, remote)) return false
  const history = remote === undefined ? emptyVector : decodeRecord(remote).history
  return decodeRecord(local).siblings.some(
    ({ tombstone, stampMs, actor, counter }) => !tombstone && stampMs <= throughMs && !covers(history, actor, counter),
  )
}
