import { Buffer } from 'node:buffer'
import { restoreKey } from '@caskade/engine/internal'
import { RecordCursor } from './backup-record-format.js'

export interface KeyCounts {
  /** Number of keys that existed at the recovery point. */
  readonly records: number
  /** Number of these keys that have expired since. */
  readonly expiredRecords: number
}

/** The recovery point and the current time, in milliseconds since the epoch. */
export interface CountTimes {
  readonly pointMs: number
  readonly nowMs: number
}

const restoreKeyBytes = Buffer.from(restoreKey)

/** Counts the keys that a restore reports for a list of records. A multi-master key expires with its last sibling. */
export function countKeys(list: Uint8Array, { pointMs, nowMs }: CountTimes): KeyCounts {
  let [records, expiredRecords] = [0, 0]
  let siblingKey: Uint8Array | undefined
  /** When the current key expires. */
  const current = { endMs: Number.NEGATIVE_INFINITY }
  const countKey = (): void => {
    if (current.endMs > nowMs) records++
    else if (current.endMs > pointMs) [records, expiredRecords] = [records + 1, expiredRecords + 1]
    current.endMs = Number.NEGATIVE_INFINITY
  }
  for (const cursor = new RecordCursor(list); cursor.next();) {
    if (siblingKey === undefined || cursor.compareKey(siblingKey) !== 0) countKey()
    siblingKey = cursor.kind === 'sibling' ? cursor.key : undefined
    if (cursor.isCounted && cursor.compareKey(restoreKeyBytes) !== 0)
      current.endMs = Math.max(current.endMs, cursor.expiresAt || Number.POSITIVE_INFINITY)
  }
  countKey()
  return { records, expiredRecords }
}

export const addCounts = (a: KeyCounts, b: KeyCounts): KeyCounts => ({
  records: a.records + b.records,
  expiredRecords: a.expiredRecords + b.expiredRecords,
})

export const hasLiveKeys = ({ records, expiredRecords }: KeyCounts): boolean => records > expiredRecords
