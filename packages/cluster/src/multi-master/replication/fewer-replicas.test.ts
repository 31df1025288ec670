import { expect, test } from 'vitest'
import { alterBucket } from '../../coordination/bucket-settings.js'
import { applyMoveStep } from '../../coordination/move-changes.js'
import { SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'

/**
 * Begins to lower the replication factor from 3 to 1, and lets the replicas fetch each other's records. The returned
 * function finishes the change.
 */
function lowerN(cluster: SmallCluster): () => void {
  cluster.adopt({ ...alterBucket(cluster.topology, 'b', { n: 1, r: 1, w: 1 }), epoch: 2 })
  cluster.run(500)
  cluster.adopt({ ...applyMoveStep(cluster.topology, 'advance', [0]), epoch: 3 })
  return () => {
    cluster.adopt({ ...applyMoveStep(cluster.topology, 'finish', [0]), epoch: 4 })
    cluster.run(3000)
  }
}

test('while n is lowered, a write is not acknowledged if only owners that leave have it', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'other', 'makes the minting epoch durable')
  const finish = lowerN(cluster)
  cluster.stores[1]!.slow = true
  const id = cluster.request(1, { type: 'put', key: text('k'), value: text('v'), level: 'one' })
  cluster.run(10)
  expect(cluster.results.has(id)).toBe(false)
  cluster.stores[1]!.slow = false
  cluster.stores[1]!.sync()
  succeeded(cluster.resultOf(id))
  cluster.crash(1)
  finish()
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['v'])
})

test('while n is lowered, the last copies of a write are not handed to owners that leave', () => {
  const cluster = new SmallCluster({ nodes: 5 })
  cluster.put(1, 'other', 'makes the minting epoch durable', { level: 'all' })
  cluster.isolate(2, 3)
  cluster.stores[1]!.slow = true
  succeeded(cluster.put(1, 'k', 'v', { level: 'eventual' }))
  cluster.stores[1]!.slow = false
  cluster.crash(1)
  cluster.isolate(4, 5)
  const finish = lowerN(cluster)
  cluster.isolate()
  cluster.run(3000)
  finish()
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['v'])
})

test('while n is lowered, another bucket with the same n can still do without any one owner', () => {
  const cluster = new SmallCluster()
  lowerN(cluster)
  cluster.isolate(1)
  succeeded(cluster.put(2, 'k', 'v', { bucket: 's' }))
})
