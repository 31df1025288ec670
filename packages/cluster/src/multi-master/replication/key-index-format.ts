import { bytesOf } from '@caskade/engine/internal'
import type { Bucket } from '../../port/topology.js'
import { keyEntryByte } from '../../store/replica-store.js'
import { flagsAt, readExpiresAt, readSiblingEnd, siblingsAt, tombstoneFlag } from '../record/record-format.js'
import type { EntryShape } from './index-entry-format.js'
import { keyBytesMax } from './stored-key.js'

// The built-in index that keeps a bucket's keys in order: docs/internals/cluster/multi-master-formats.md#key-index-format.

/** The indexes of users have positive numbers. */
export const keyIndexNumber = (bucket: number): number => -1 - bucket
export const isKeyIndex = ({ number }: { readonly number: number }): boolean => number < 0

export const keyEntryPrefix = (bucket: number): string => String.fromCharCode(keyEntryByte, bucket >>> 8, bucket & 0xff)

const prefixBytes = keyEntryPrefix(0).length
const noValues = ['']
const scratch = new Uint8Array(prefixBytes + keyBytesMax)

/** Returns the shape of an index without paths. The result of its `entryKey` is valid until the next call. */
export function keyIndexShape({ name, number }: Pick<Bucket, 'name' | 'number'>): EntryShape {
  const entryPrefix = keyEntryPrefix(number)
  const prefix = bytesOf(entryPrefix)
  return {
    name: `(keys of ${name})`,
    entryPrefix,
    keys: { gte: new Uint8Array(), lt: undefined },
    covers: () => true,
    entriesOf: () => noValues,
    entryKey(_values, key) {
      scratch.set(prefix)
      scratch.set(key, prefixBytes)
      return scratch.subarray(0, prefixBytes + key.length)
    },
  }
}

/** Returns the expiry of a record's key entry like `entriesOf`, or 0 if it has none. It does not allocate. */
export function keyEntryExpiry(record: Uint8Array | undefined): number {
  if (record === undefined) return 0
  let last = 0
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at))
    if ((record[at + flagsAt]! & tombstoneFlag) === 0)
      last = Math.max(last, readExpiresAt(record, at) || Number.POSITIVE_INFINITY)
  return last
}
