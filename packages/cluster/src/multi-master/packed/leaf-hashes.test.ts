import { expect, test, vi } from 'vitest'
import { defaultBucket, SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'
import { HashTree } from '../convergence/hash-tree.js'
import { leafOfKey, storedKey } from '../replication/stored-key.js'

const leafOf = (key: string) => leafOfKey(storedKey(0, text(key)))
const neighbour = Array.from({ length: 50_000 }, (_, i) => `n${i}`).find((key) => leafOf(key) === leafOf('k'))!

/** A cluster whose hash trees are ready, with the key `k`. Its first round of anti-entropy is far away. */
function started() {
  const cluster = new SmallCluster({ config: { repairIntervalMs: 1e12, hintBytesMax: 0 } })
  cluster.put(1, 'k', 'a')
  cluster.put(1, 'k', 'b')
  cluster.run(5)
  cluster.put(1, 'k', 'c')
  cluster.run(5)
  const spies = [2, 3].map((member) => vi.spyOn(cluster.stores[member]!, 'borrow'))
  const lookupsOf = (action: () => unknown) => {
    for (const spy of spies) spy.mockClear()
    action()
    cluster.run(5)
    return spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)
  }
  return { cluster, lookupsOf }
}

function expectExactTrees(cluster: SmallCluster) {
  for (const member of [1, 2, 3]) {
    const rebuilt = new HashTree()
    for (const { key, record } of cluster.stores[member]!.scan(0, undefined, 100)) rebuilt.toggle(key, record)
    const tree = cluster.nodes[member]!.repair.trees.of(0)!.of(defaultBucket.n)
    expect([tree.hashesOf(0, [0]), tree.hashesOf(3, [leafOf('k')])]).toEqual([
      rebuilt.hashesOf(0, [0]),
      rebuilt.hashesOf(3, [leafOf('k')]),
    ])
  }
}

test('replicas with the same leaf confirm reads and store writes without a lookup', () => {
  const { cluster, lookupsOf } = started()
  const lookups = lookupsOf(() => {
    expect(valuesOf(cluster.get(1, 'k'))).toEqual(['c'])
    expect(cluster.get(1, 'other').status).toBe('notFound')
    cluster.put(1, 'k', 'd')
    cluster.put(1, neighbour, 'e')
    cluster.resultOf(cluster.request(1, { type: 'delete', key: text(neighbour) }))
  })
  expect(lookups).toBe(0)
  for (const key of ['k', neighbour])
    for (const member of [2, 3]) expect(cluster.stored(member, key)).toEqual(cluster.stored(1, key))
  expectExactTrees(cluster)
})

test('a record on disk is not loaded for them', () => {
  const { cluster } = started()
  for (const member of [2, 3]) cluster.stores[member]!.loadLater = () => {}
  expect([cluster.put(1, 'k', 'd').status, valuesOf(cluster.get(1, 'k'))]).toEqual(['ok', ['d']])
})

test('another key that differs in the leaf makes them look the record up, on the packed path', () => {
  const { cluster, lookupsOf } = started()
  cluster.isolate(1)
  cluster.put(2, neighbour, 'x')
  cluster.isolate()
  const { general } = cluster.nodes[1]!.paths
  expect(lookupsOf(() => expect(valuesOf(cluster.get(1, 'k'))).toEqual(['c']))).toBe(1)
  expect(lookupsOf(() => cluster.put(1, 'k', 'd'))).toBe(2)
  expect(cluster.nodes[1]!.paths.general).toBe(general)
  expectExactTrees(cluster)
})

test('a write that the sender lacks is found by its reads, and replaced by its second write', () => {
  const { cluster } = started()
  const writeElsewhere = (value: string) => {
    cluster.isolate(1)
    cluster.clockErrorsMs.set(2, (cluster.clockErrorsMs.get(2) ?? 0) + 1000)
    cluster.put(2, 'k', value)
    cluster.isolate()
  }
  writeElsewhere('x')
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['x'])
  writeElsewhere('y')
  expect([cluster.put(1, 'k', 'z'), cluster.put(1, 'k', 'z')]).toMatchObject([
    { code: 'CASKADE_UNCERTAIN' },
    { status: 'ok' },
  ])
  expect(valuesOf(cluster.get(3, 'k'))).toEqual(['z'])
  expectExactTrees(cluster)
})

test('a blind write counts for reads and writes only once it is durable', () => {
  const { cluster } = started()
  for (const member of [2, 3]) cluster.stores[member]!.slow = true
  const write = cluster.request(1, { type: 'put', key: text('k'), value: text('d') })
  cluster.run(3)
  const read = cluster.request(1, { type: 'get', key: text('k') })
  cluster.run(20)
  expect([cluster.results.has(write), cluster.results.has(read)]).toEqual([false, false])
  cluster.stores[3]!.becomeDurable()
  cluster.run(2)
  expect([cluster.results.get(write)?.status, valuesOf(cluster.results.get(read))]).toEqual(['ok', ['d']])
})

test('a blind write that fails leaves the tree as it was', () => {
  const { cluster } = started()
  vi.spyOn(cluster.stores[2]!, 'put').mockImplementationOnce(() => {
    throw Object.assign(new Error('no descriptors'), { code: 'CASKADE_EXHAUSTED' })
  })
  expect(cluster.put(1, 'k', 'd', { level: 'all' })).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  expect(cluster.stored(2, 'k')).not.toEqual(cluster.stored(1, 'k'))
  expectExactTrees(cluster)
})

test.each([
  ['rebuilt', (cluster: SmallCluster) => cluster.nodes[2]!.repair.trees.rebuild(0)],
  [
    'dropped for a new bucket',
    (cluster: SmallCluster) => {
      const { epoch, buckets } = cluster.topology
      cluster.adopt(
        { ...cluster.topology, epoch: epoch + 1, buckets: [...buckets, { ...defaultBucket, name: 'c', number: 2 }] },
        [2],
      )
    },
  ],
])('the leaves of a tree that was %s are not trusted', (_, replaceTree) => {
  const { cluster } = started()
  cluster.stores[2]!.remove(0, storedKey(0, text('k')))
  replaceTree(cluster)
  cluster.isolate(3)
  expect(valuesOf(cluster.get(1, 'k'))).toEqual(['c'])
  expect(cluster.stored(2, 'k')).toEqual(cluster.stored(1, 'k'))
})

test('a replica that is refetching the partition does not trust its tree', () => {
  const { cluster } = started()
  for (const member of [2, 3]) cluster.nodes[member]!.local.watermarks.incomplete.add(0)
  const id = cluster.request(1, { type: 'get', key: text('k') })
  cluster.run(2)
  expect(cluster.results.has(id)).toBe(false)
})
