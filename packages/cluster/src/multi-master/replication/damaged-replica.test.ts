import { expect, test } from 'vitest'
import { SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'
import { storedKey } from './stored-key.js'

const key = storedKey(0, text('k'))

test.each([1, 2])('a read of all owners through member %i repairs the damaged record of member 2', (reader) => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v')
  cluster.run(10)
  expect(cluster.stores[2]!.corrupt(0, key)).toBe(true)
  const read = cluster.resultOf(cluster.request(reader, { type: 'get', key: text('k'), level: 'all' }))
  expect(valuesOf(read)).toEqual(['v'])
  expect(cluster.stores[2]!.get(0, key)).toEqual(cluster.stores[1]!.get(0, key))
})

test('a damaged key of the only owner is unavailable, not absent', () => {
  const cluster = new SmallCluster({ replicas: [2] })
  cluster.put(2, 'k', 'v')
  expect(cluster.stores[2]!.corrupt(0, key)).toBe(true)
  const read = cluster.resultOf(cluster.request(1, { type: 'get', key: text('k'), level: 'all' }))
  expect(read).toMatchObject({ status: 'error', code: 'CASKADE_UNAVAILABLE' })
})
