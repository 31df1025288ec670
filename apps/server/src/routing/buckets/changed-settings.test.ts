import type { Bucket } from '@caskade/cluster/testing'
import { expect, test } from 'vitest'
import type { KeyBucket } from '../../keyspace/bucket-table.js'
import type { BucketSettings } from './bucket-schema.js'
import { changedSettings, replicationOf } from './bucket-settings.js'

const change = { n: 5, r: 3, w: 3, ownersMin: 3, copiesMin: 3, from: { n: 3, r: 1, w: 3 } }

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
])('the bucket %j after the request %j has the quorums %s', (quorums, requested, expected) => {
  const bucket = { prefix: 'a:', state: 'active', ttlMs: 0, replication: { resolution: { rule: 'lww' }, ...quorums } }
  const result = () => replicationOf(changedSettings(bucket as KeyBucket, requested), 5)!
  if (expected.includes('=')) expect(result).toThrow(expected)
  else expect(`${result().n} ${result().r} ${result().w}`).toBe(expected)
})
