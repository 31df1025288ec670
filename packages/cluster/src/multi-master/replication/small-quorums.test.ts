import { describe, expect, test } from 'vitest'
import type { Bucket } from '../../port/topology.js'
import { defaultBucket, SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'

const clusterWith = (quorums: Partial<Bucket> = {}, nodes = 3): SmallCluster =>
  new SmallCluster({ nodes, buckets: [{ ...defaultBucket, ...quorums }] })

/** Returns how long `run` takes in simulated time. */
function durationOf(cluster: SmallCluster, run: () => unknown): number {
  const beganMs = cluster.nowMs
  run()
  return cluster.nowMs - beganMs
}

test('with n = 5 and r = w = 2, two replicas serve writes and reads', () => {
  const buckets = [{ ...defaultBucket, n: 5, r: 2, w: 2 }]
  const cluster = new SmallCluster({ nodes: 5, replicas: [1, 2, 3, 4, 5], buckets })
  cluster.link = (from, to) => from <= 2 && to <= 2
  succeeded(cluster.put(1, 'k', 'v'))
  expect(valuesOf(cluster.get(2, 'k'))).toEqual(['v'])
  expect(cluster.get(2, 'k', { r: 3 })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})

describe('with r = w = 1', () => {
  /** Only member 3 has the key. */
  function withOneCopy(): SmallCluster {
    const cluster = new SmallCluster({ buckets: [{ ...defaultBucket, r: 1, w: 1 }], config: { hintBytesMax: 0 } })
    cluster.link = () => false
    succeeded(cluster.put(3, 'k', 'v'))
    cluster.run(300)
    cluster.link = () => true
    cluster.run(300)
    return cluster
  }

  test('a replica that has just been cut off writes and reads at once', () => {
    const cluster = clusterWith({ r: 1, w: 1 })
    cluster.link = () => false
    expect(durationOf(cluster, () => succeeded(cluster.put(2, 'k', 'v')))).toBe(0)
    expect(durationOf(cluster, () => expect(valuesOf(cluster.get(2, 'k'))).toEqual(['v']))).toBe(0)
  })

  test('a condition is still checked by the usual minter', () => {
    const cluster = withOneCopy()
    const { version } = succeeded(cluster.get(3, 'k'))
    expect(cluster.put(3, 'k', 'w', { condition: { ifVersion: version } })).toMatchObject({ code: 'CASKADE_CONDITION' })
  })

  test.each(['responsive', 'reachable'])(
    'a read that widens to %s replicas finds the only copy, and repairs',
    (widensTo) => {
      const cluster = withOneCopy()
      expect([cluster.get(1, 'k'), cluster.get(1, 'k', { widensTo }), cluster.get(1, 'k')].map(valuesOf)).toEqual([
        [],
        ['v'],
        ['v'],
      ])
    },
  )

  test('only the first read waits for replicas that are not responsive', () => {
    const cluster = withOneCopy()
    cluster.link = () => false
    const read = () => expect(cluster.get(1, 'k', { widensTo: 'responsive' }).status).toBe('notFound')
    expect([durationOf(cluster, read), durationOf(cluster, read)]).toEqual([200, 0])
  })

  test('a read waits for a slow replica until it is unreachable', () => {
    const cluster = withOneCopy()
    cluster.link = (from) => from !== 3
    expect(cluster.get(1, 'k', { widensTo: 'reachable' })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
    cluster.unreachable.add(3)
    expect(cluster.get(1, 'k', { widensTo: 'reachable' }).status).toBe('notFound')
  })

  test('a read waits for a replica that has another topology', () => {
    const cluster = withOneCopy()
    const next = { ...cluster.topology, epoch: 2, changedAt: [2] }
    cluster.adopt(next, [1, 2])
    const id = cluster.request(1, { type: 'get', key: text('k'), widensTo: 'reachable' })
    cluster.run(10)
    cluster.adopt(next, [3])
    expect(valuesOf(cluster.resultOf(id))).toEqual(['v'])
  })
})

test('overlapping quorums widen no read', () => {
  const cluster = clusterWith({ r: 1, w: 3 })
  cluster.link = () => false
  expect(durationOf(cluster, () => cluster.get(1, 'k', { widensTo: 'reachable' }))).toBe(0)
})

describe('an eventual write', () => {
  const eventual = { level: 'eventual' }

  test.each([
    [3, 200],
    [30, 400],
  ])('on one of %i nodes that has just been cut off succeeds after %i ms, and the next at once', (nodes, ms) => {
    const cluster = clusterWith({}, nodes)
    cluster.link = () => false
    const write = () => succeeded(cluster.put(2, 'k', 'v', eventual))
    expect([durationOf(cluster, write), durationOf(cluster, write)]).toEqual([ms, 0])
    cluster.run(300)
    cluster.link = () => true
    cluster.run(3000)
    expect([1, 3].map((member) => cluster.stored(member, 'k'))).toEqual(Array(2).fill(cluster.stored(2, 'k')))
  })

  test.each([4, 17, 30])('finds member %i, if that is the only other one that answers', (other) => {
    const cluster = clusterWith({}, 30)
    cluster.link = (from, to) => [from, to].every((member) => member === 2 || member === other)
    succeeded(cluster.put(2, 'k', 'v', eventual))
    expect(cluster.stores[other]!.scanMeta('hint/', undefined, 9)).toHaveLength(1)
  })

  test('does not wait for replicas that have died after answering another request', () => {
    const cluster = clusterWith({ w: 3 })
    cluster.link = () => false
    const id = cluster.request(1, { type: 'put', key: text('k'), value: text('v'), level: 'eventual' })
    cluster.run(10)
    cluster.link = () => true
    succeeded(cluster.put(1, 'other', 'v'))
    cluster.link = () => false
    succeeded(cluster.resultOf(id))
  })

  test('succeeds at once if all other disks are full, also through a node that is no replica', () => {
    const cluster = clusterWith({}, 5)
    for (const member of [2, 3, 4, 5]) cluster.stores[member]!.full = true
    expect(durationOf(cluster, () => succeeded(cluster.put(5, 'k', 'v', eventual)))).toBeLessThan(10)
  })

  test('in a move needs one of the old and one of the new replicas, like the level one', () => {
    const cluster = clusterWith({}, 6)
    cluster.adopt({
      ...cluster.topology,
      epoch: 2,
      changedAt: [2],
      moves: [{ partition: 0, to: [4, 5, 6], phase: 'readOld' }],
    })
    cluster.isolate(2, 3, 4, 5)
    succeeded(cluster.put(1, 'k', 'v', eventual))
    expect(cluster.stored(6, 'k')).toBeDefined()
    cluster.isolate(2, 3, 4, 5, 6)
    expect(cluster.put(1, 'k', 'v', eventual)).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  })
})
