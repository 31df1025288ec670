import { expect, test } from 'vitest'
import { createTopology } from '../coordination/create-topology.js'
import type { Bucket, Topology } from '../port/topology.js'
import { defaultBucket, idOf } from '../testing/small-cluster.js'
import { bucketsHitByPowerLoss } from './power-loss-policy.js'

const nodes = [1, 2, 3, 4].map((member) => ({ id: idOf(member), host: `host${member}`, zone: '', address: '' }))
const claim = [[1, 2, 3], [3, 4, 1], [2, 3, 4], [1]]
const partitionsHitByPowerLoss = (topology: Topology, self: number, lost: Set<number>) =>
  [...claim.keys()].filter((partition) => bucketsHitByPowerLoss(topology, partition, self, lost).length > 0)

test('a power loss of one node concerns only the buckets whose write quorum it is', () => {
  const single = { ...defaultBucket, name: 'single', number: 9, w: 1 }
  const topology = { ...createTopology({ nodes, partitions: 4 }), claim, buckets: [defaultBucket, single] }
  expect(bucketsHitByPowerLoss(topology, 0, 1, new Set([1]))).toEqual([single])
})

test.each<[Partial<Bucket>, number[], number[]]>([
  [{}, [1], [3]],
  [{}, [1, 2], [0, 3]],
  [{}, [1, 2, 3], [0, 1, 3]],
  [{ w: 3 }, [1, 2, 3], [0, 3]],
  [{ n: 1, r: 1, w: 1 }, [1, 3], [0, 3]],
  [{ w: 3, change: { n: 3, r: 1, w: 3, ownersMin: 3, copiesMin: 1 } }, [1], [0, 1, 3]],
])(
  'in a bucket with %j, a power loss of the members %j may lose writes in the partitions %j',
  (fields, members, hit) => {
    const topology = { ...createTopology({ nodes, partitions: 4 }), claim, buckets: [{ ...defaultBucket, ...fields }] }
    expect(partitionsHitByPowerLoss(topology, 1, new Set(members))).toEqual(hit)
  },
)

test('a deleted bucket loses nothing', () => {
  const topology = {
    ...createTopology({ nodes, partitions: 4, strong: true }),
    claim,
    buckets: [{ ...defaultBucket, name: '1' }],
  }
  expect(partitionsHitByPowerLoss(topology, 1, new Set([1, 2, 3]))).toEqual([])
})
