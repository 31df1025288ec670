import type { ReplicaStore } from '../../store/replica-store.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import { sameBytes } from '../record/merge-records.js'
import { decodeRecord } from '../record/record-format.js'
import { keyPrefix } from '../replication/stored-key.js'
import type { PulledMessage, PullQuestion } from './repair-format.js'

const pageSize = 128

/**
 * Compares the own records with those that another owner has sent for the same leaves. Each step reads about one page,
 * and yields the keys with a value that is stamped up to `throughMs` and that the other owner has not seen.
 *
 * @throws the store's errors
 */
export function* unmatchedKeys(
  store: ReplicaStore,
  partition: number,
  { indexes, bucket, after }: PullQuestion,
  { records, hasMore }: PulledMessage,
  throughMs: number,
): Generator<Uint8Array[], void> {
  const last = hasMore ? records.at(-1)!.key : undefined
  const isBeyond = (key: Uint8Array): boolean => last !== undefined && Buffer.compare(key, last) > 0
  let keys: Uint8Array[] = []
  let [place, work] = [0, 0]
  for (const prefix of indexes.map((leaf) => keyPrefix(bucket, leaf)))
    for (let cursor: Uint8Array | undefined = after; cursor !== undefined && !isBeyond(cursor) && !isBeyond(prefix); ) {
      const page = store.scan(partition, cursor, pageSize, prefix)
      for (const { key, record } of page) {
        while (place < records.length && Buffer.compare(records[place]!.key, key) < 0) place++
        const theirs = place < records.length && sameBytes(records[place]!.key, key) ? records[place] : undefined
        if (!isBeyond(key) && hasUnseenValue(record, theirs?.record, throughMs)) keys.push(key)
      }
      cursor = page.length < pageSize ? undefined : page.at(-1)!.key
      work += 1 + page.length
      if (work < pageSize) continue
      yield keys
      ;[keys, work] = [[], 0]
    }
  if (keys.length > 0) yield keys
}

function hasUnseenValue(own: Uint8Array, theirs: Uint8Array | undefined, throughMs: number): boolean {
  if (theirs !== undefined && sameBytes(own, theirs)) return false
  const history = theirs === undefined ? emptyVector : decodeRecord(theirs).history
  return decodeRecord(own).siblings.some(
    ({ tombstone, stampMs, actor, counter }) => !tombstone && stampMs <= throughMs && !covers(history, actor, counter),
  )
}
