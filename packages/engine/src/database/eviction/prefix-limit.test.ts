import { expect, test } from 'vitest'
import { databasePrefixes } from '../../keys/database-key-format.js'
import { LimitedKeys, prefixLimits } from './prefix-limit.js'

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
