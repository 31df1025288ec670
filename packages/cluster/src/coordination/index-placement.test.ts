import { expect, test } from 'vitest'
import { storesOfIndex } from '../port/bucket-prefixes.js'
import { gates } from '../port/protocol.js'
import type { BucketPrefix, Topology } from '../port/topology.js'
import { setCatalog } from './catalog-change.js'

const bucket = (prefix: string, multiMaster: string, state: BucketPrefix['state'] = 'active'): BucketPrefix => ({
  prefix,
  multiMaster,
  state,
  ttlMs: 0,
  since: 1,
})
const prefixes = [
  bucket('a:', '1'),
  bucket('a:s:', ''),
  bucket('a:s:t:', ''),
  bucket('b:', '2', 'deleting'),
  bucket('c:', '3', 'creating'),
]

test.each([
  ['', ['', '1', '2']],
  ['a', ['', '1']],
  ['a:', ['1', '']],
  ['a:x', ['1']],
  ['a:s:', ['']],
  ['b:', ['2']],
  ['c:', ['']],
])('the stores of an index on %j', (prefix, stores) => {
  expect(storesOfIndex({ prefixes }, prefix)).toEqual(stores)
})

test('with indexes that span stores, both sides of an unfinished change maintain one', () => {
  const topology = { prefixes, protocol: gates.spanningIndexes.protocol }
  expect(['a:x', 'b:', 'c:'].map((prefix) => storesOfIndex(topology, prefix))).toEqual([['1'], ['2', ''], ['', '3']])
})

test('before their gate, the catalog takes a new index only while its keys have one store that is not changing', () => {
  const catalogOf = (prefix: string) => ({ indexes: [{ name: 'i', prefix, paths: ['v'], number: 1 }] })
  const topology = { protocol: gates.spanningIndexes.protocol - 1, prefixes } as unknown as Topology
  const add = (prefix: string, to = topology) =>
    setCatalog(to, { type: 'setCatalog', revision: to.catalog?.revision ?? 0, value: catalogOf(prefix) as never })
  for (const prefix of ['a:', 'b:x', 'c:']) expect(() => add(prefix), prefix).toThrow('has just changed')
  // An index that the catalog has already does not keep it from changing.
  expect(add('b:x', add('a:x')).catalog!.revision).toBe(2)
  expect(add('a:', { ...topology, protocol: gates.spanningIndexes.protocol }).catalog!.revision).toBe(1)
})
