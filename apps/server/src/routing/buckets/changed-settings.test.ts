import type { Bucket } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import type { KeyBucket } from '../../keyspace/bucket-table.js'
import type { BucketSettings } from './bucket-schema.js'
import { changedSettings, describeBucket, replicationOf, restorableSettings } from './settings-rules.js'

const change = { n: 5, r: 3, w: 3, ownersMin: 3, copiesMin: 3, from: { n: 3, r: 1, w: 3 } }
const bucketWith = (quorums: Partial<Bucket>): KeyBucket =>
  ({ prefix: 'a:', state: 'active', ttlMs: 0, replication: { resolution: { rule: 'lww' }, ...quorums } }) as KeyBucket

test.each<[Partial<Bucket>, BucketSettings, string]>([
  [{ n: 3, r: 2, w: 2 }, { n: 5 }, '5 3 3'],
  [{ n: 5, r: 3, w: 3 }, { n: 3 }, '3 2 2'],
  [{ n: 3, r: 2, w: 2 }, { n: 1 }, '1 1 1'],
  [{ n: 1, r: 1, w: 1 }, { n: 4 }, '4 3 3'],
  [{ n: 3, r: 2, w: 2 }, { n: 5, r: 1 }, '5 1 5'],
  [{ n: 3, r: 2, w: 3 }, { n: 4 }, '4 3 3'],
  [{ n: 2, r: 1, w: 2 }, { n: 3 }, '3 1 3'],
  [{ n: 3, r: 2, w: 2 }, { n: 3, r: 3 }, '3 3 2'],
  [{ n: 5, r: 5, w: 5, change }, { n: 3 }, '3 1 3'],
  [{ n: 5, r: 5, w: 5, change }, { n: 3, r: 2 }, '3 2 2'],
  [{ n: 5, r: 5, w: 5, change }, { ttlSeconds: 1 }, '5 3 3'],
  [{ n: 3, r: 1, w: 3 }, { n: 5 }, 'n=5 r=1 w=3'],
  [{ n: 3, r: 2, w: 2 }, { w: 1 }, 'the quorums would become n=3 r=2 w=1, where r + w is not more than n'],
  [{ n: 3, r: 2, w: 2 }, { n: 3, r: 1 }, 'the quorums would become n=3 r=1 w=2, where r + w is not more than n'],
  [{ n: 3, r: 2, w: 2 }, { r: 1, w: 1 }, '3 1 1'],
  [{ n: 3, r: 1, w: 1 }, { ttlSeconds: 1 }, '3 1 1'],
  [{ n: 3, r: 1, w: 1 }, { w: 2 }, '3 1 2'],
  [{ n: 3, r: 1, w: 2 }, { n: 5 }, '5 1 2'],
  [{ n: 5, r: 1, w: 4 }, { n: 3 }, '3 1 3'],
  [{ n: 5, r: 3, w: 3, change: { ...change, from: { n: 3, r: 1, w: 1 } } }, { n: 3 }, '3 1 1'],
])('the bucket %j after the request %j has the quorums %s', (quorums, requested, expected) => {
  const result = () => replicationOf(changedSettings(bucketWith(quorums), requested), 5)!
  if (expected.includes('=')) expect(result).toThrow(expected)
  else expect(`${result().n} ${result().r} ${result().w}`).toBe(expected)
})

test('a bucket whose quorums do not overlap says what it gives up, which is no setting', () => {
  const warningOf = (r: number, w: number) => describeBucket(bucketWith({ n: 3, r, w })).warning
  expect(warningOf(1, 1)).toMatch(/reads may miss acknowledged writes.*lost with one disk/)
  expect(warningOf(1, 2)).toContain('reads may miss acknowledged writes')
  expect(warningOf(1, 2)).not.toContain('disk')
  expect(warningOf(3, 1)).toBeUndefined()
  expect(changedSettings(bucketWith({ n: 3, r: 1, w: 1 }), {})).not.toHaveProperty('warning')
})

test.each<[BucketSettings, BucketSettings]>([
  [
    { n: 3, r: 1, w: 1 },
    { n: 3, r: 1, w: 1 },
  ],
  [
    { n: 5, r: 1, w: 1 },
    { n: 3, r: 1, w: 1 },
  ],
  [
    { n: 5, r: 1, w: 4 },
    { n: 3, r: 1, w: 3 },
  ],
  [{ n: 5, r: 1, w: 5 }, { n: 3 }],
])('three replicas restore the bucket %j as %j', (settings, expected) => {
  expect(restorableSettings(settings, 3)).toEqual(expected)
})
