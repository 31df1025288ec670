import type { Topology } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'
import { slotMapOf } from './slot-map.js'

test('the first living node stands in for a leader that is dead or has no addresses yet', () => {
  const clientAddresses = { resp: 'a:1', http: 'a:2', clusterClient: 'a:3' }
  const members = [1, 2, 3, 4].map((number) => ({ number, ...(number < 3 && { clientAddresses }) }))
  const rows = [1, 2, 3, 4].map((leader) => [{ leader }])
  const { nodes } = slotMapOf({ epoch: 9, members, rows } as unknown as Topology, 3, clientAddresses, [2, 4])
  expect(nodes.map(({ slots }) => slots.join(' '))).toEqual(['', '0,8191 12288,16383', '8192,12287'])
})
