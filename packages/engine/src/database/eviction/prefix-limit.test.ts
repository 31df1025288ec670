import { expect, test } from 'vitest'
import { hashKey } from '../../bytes/key-hash.js'
import type { Store } from '../../interface/store.js'
import { databasePrefixes } from '../../keys/database-key-format.js'
import { RecentReads } from '../recent-reads.js'
import { type EvictionLimit, LimitedKeys, prefixLimits, trackReads } from './prefix-limit.js'

test('a limit leaves out the buckets and the limits inside it', () => {
  const limits = prefixLimits([
    { prefix: 'a', maxBytes: 5, nested: ['ab', 'ac'] },
    { prefix: 'ab', maxBytes: 7 },
    { prefix: 'ad', maxBytes: 0 },
  ])
  expect(limits).toEqual([
    { maxmemory: 5, policy: 'allkeys-lru', prefix: 'a', nested: ['ab', 'ac', 'ad'] },
    { maxmemory: 7, policy: 'allkeys-lru', prefix: 'ab', nested: [] },
  ])
})

test('the ranges have exactly the keys of the limit', () => {
  const keys = new LimitedKeys('b', ['bd', 'bbb', 'bb'])
  const textOf = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()
  expect(keys.ranges.map(({ gte, lt }) => `${textOf(gte)}-${textOf(lt)}`)).toEqual(['b-bb', 'bc-bd', 'be-c'])
  const names = ['a', 'b', 'ba', 'bb', 'bbb', 'bc', 'bd', 'bdd', 'be', 'c']
  expect(names.filter((name) => keys.has(Buffer.from(name)))).toEqual(['b', 'ba', 'bc', 'be'])
})

test('the empty prefix covers only database 0', () => {
  const keys = new LimitedKeys('')
  expect([0, 3].map((database) => keys.has(Uint8Array.of(...databasePrefixes[database]!, 1)))).toEqual([true, false])
  expect(keys.ranges).toEqual([{ gte: Buffer.alloc(0), lt: undefined }])
})

test('a nested prefix that begins where another ends is left out too', () => {
  const { ranges } = new LimitedKeys('b', ['bb', 'bc'])
  expect(Buffer.from(ranges.at(-1)!.gte).toString()).toBe('bd')
})

test('only the reads that a limit ranks by are tracked', () => {
  const store: Pick<Store, 'onRead'> = { onRead: undefined }
  const keys = ['a1', 'b1', 'c1'].map((name) => Buffer.from(name))
  const trackedWith = (...limits: EvictionLimit[]): string => {
    const reads = new RecentReads(store as Store, () => 1)
    trackReads(reads, limits)
    for (const key of keys) store.onRead?.(key, 0, key.length)
    return keys.filter((key) => reads.timeOf(hashKey(key, 0, key.length)) > 0).join()
  }
  const [a, b] = prefixLimits(['a', 'b'].map((prefix) => ({ prefix, maxBytes: 1 })))
  expect(trackedWith(a!, b!)).toBe('a1,b1')
  expect(trackedWith({ maxmemory: 1, policy: 'volatile-lru' }, a!)).toBe('a1,b1,c1')
  expect(trackedWith({ maxmemory: 1, policy: 'allkeys-random' }, a!)).toBe('a1')
  expect([trackedWith({ maxmemory: 1, policy: 'allkeys-random' }), store.onRead]).toEqual(['', undefined])
})
