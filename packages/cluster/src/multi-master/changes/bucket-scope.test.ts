import { expect, test } from 'vitest'
import type { BucketPrefix } from '../../port/topology.js'
import { buckets, names, prefixOf } from '../../testing/change-rig.js'
import { bucketOf, sketch } from '../../testing/topology-sketch.js'
import { coversBucket } from './bucket-scope.js'

const named = bucketOf(3, 2, 2, { name: 'named', number: 3 })
const all = ['', 'a', 'an', 'anx', 'ax', 'b']

test.each<[string, number, BucketPrefix[], string[]]>([
  ['beside another', 1, [prefixOf('b', '2'), prefixOf('a', '1')], ['', 'a', 'an', 'anx', 'ax']],
  ['with a nested one', 1, [prefixOf('a', '1'), prefixOf('an', '2')], ['', 'a', 'ax']],
  ['nested in another', 2, [prefixOf('a', '1'), prefixOf('an', '2')], ['', 'a', 'an', 'anx']],
  ['with the empty prefix', 1, [prefixOf('', '1'), prefixOf('a', '')], ['', 'b']],
  ['while a nested one is created', 1, [prefixOf('an', '1'), prefixOf('anx', '', 'creating')], all.slice(0, 4)],
  ['while a nested one is deleted', 1, [prefixOf('an', '1'), prefixOf('anx', '', 'deleting')], all.slice(0, 4)],
  ['that is being created', 2, [prefixOf('b', '2', 'creating')], ['', 'b']],
  [
    'with too many nested ones to list',
    1,
    [prefixOf('', '1'), ...['a', ...names(200, 'c'.repeat(200))].map((each) => prefixOf(each, ''))],
    all,
  ],
  ['that is deleted', 2, [prefixOf('a', '1')], []],
  ['that is addressed by its name', 3, [prefixOf('a', '1')], all],
  ['that is unknown', 4, [], []],
])('a bucket %s is covered by the prefixes that can have its keys', (_, number, prefixes, expected) => {
  const topology = sketch({ buckets: [...buckets, named], prefixes })
  expect(all.filter((prefix) => coversBucket(topology, Buffer.from(prefix), number))).toEqual(expected)
})
