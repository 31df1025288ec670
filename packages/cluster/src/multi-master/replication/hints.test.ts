import { expect, test } from 'vitest'
import { SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'

/** Builds a cluster in which member 3 is unreachable and has missed 20 writes. */
function away(options: ConstructorParameters<typeof SmallCluster>[0] = {}): SmallCluster {
  const cluster = new SmallCluster(options)
  cluster.verdicts.set(3, 'dead')
  cluster.link = (from, to) => from !== 3 && to !== 3
  for (let i = 0; i < 20; i++) expect(cluster.put(1, `k${i}`, 'v')).toMatchObject({ status: 'ok' })
  return cluster
}

function back(cluster: SmallCluster): void {
  cluster.verdicts.clear()
  cluster.link = () => true
}

const missing = (cluster: SmallCluster) =>
  Array.from({ length: 20 }, (_, i) => cluster.stored(3, `k${i}`)).filter((record) => record === undefined).length

test('writes that an owner missed are kept as hints and sent when it is back', () => {
  const cluster = away()
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  const { actor } = cluster.nodes[1]!.epoch
  back(cluster)
  cluster.run(1000)
  expect(missing(cluster)).toBe(0)
  expect(cluster.nodes[1]!.hints.bytes).toBe(0)
  // The node must keep its actor id. A new id is needed only after losing records, to avoid reusing their dots, and
  // removing delivered hints loses none.
  expect(cluster.nodes[1]!.epoch.actor).toBe(actor)
})

test('hints are read only after the store has sorted its newest writes', () => {
  const cluster = away()
  cluster.stores[1]!.sortStepsLeft = 5
  back(cluster)
  cluster.run(1000)
  expect([missing(cluster), cluster.stores[1]!.blockingScans]).toEqual([0, 0])
})

test('hints survive a restart, and a hint is sent again if its acknowledgement is lost', () => {
  const cluster = away()
  cluster.stores[1]!.sync()
  cluster.crash(1)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  back(cluster)
  cluster.link = (from, to) => !(from === 3 && to === 1)
  cluster.run(500)
  expect(missing(cluster)).toBe(0)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(20)
  back(cluster)
  cluster.run(4000)
  expect(cluster.nodes[1]!.hints.bytes).toBe(0)
})

test('hints that a damaged log has lost no longer count, and one that it has brought back is delivered', () => {
  const cluster = away()
  const [store, { hints, repair }] = [cluster.stores[1]!, cluster.nodes[1]!]
  const stored = store.scanMeta('hint/', undefined, 100)
  for (const { name } of stored) store.removeMeta(name)
  repair.refetchAll()
  expect([hints.bytes, hints.targets.size, hints.partitions.size]).toEqual([0, 0, 0])

  const { name, bytes } = stored[0]!
  store.putMeta(name, bytes)
  repair.refetchAll()
  expect([hints.bytes, ...hints.targets]).toEqual([name.length + bytes.length, [3, 1]])
  back(cluster)
  cluster.run(4000)
  expect([hints.bytes, store.scanMeta('hint/', undefined, 100)]).toEqual([0, []])
})

test('a hint waits until a crash can no longer make this node give its dot to another write', () => {
  const cluster = new SmallCluster({ slowStores: true })
  cluster.verdicts.set(3, 'dead')
  cluster.request(1, { type: 'put', key: text('k'), value: text('old') })
  cluster.run(10)
  cluster.verdicts.clear()
  cluster.run(2000)
  expect(cluster.stored(3, 'k')).toBeUndefined()
  cluster.stores[1]!.becomeDurable()
  cluster.run(2000)
  expect(cluster.stored(3, 'k')).toBeDefined()
})

test('hints are sent with a limit on bytes per second', () => {
  const cluster = away({ config: { hintReplayBytesPerSecond: 1000 } })
  back(cluster)
  cluster.run(1000)
  expect(missing(cluster)).toBeGreaterThan(5)
  cluster.run(4000)
  expect(missing(cluster)).toBe(0)
})

test('hints are limited by bytes', () => {
  const full = away({ config: { hintBytesMax: 1000 } })
  expect(full.nodes[1]!.hints.bytes).toBeLessThanOrEqual(1000)
  expect(full.nodes[1]!.hints.targets.get(3)).toBeLessThan(20)
})

test('a hint that changes while it is handed over stays, and is sent again', () => {
  const cluster = away()
  back(cluster)
  while (missing(cluster) > 0) cluster.run(1)
  const acknowledgements = cluster.sent.splice(0)
  cluster.isolate(3)
  cluster.put(1, 'k0', 'newer')
  cluster.sent.push(...acknowledgements)
  cluster.run(5)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(1)
  back(cluster)
  cluster.run(500)
  expect(valuesOf(cluster.get(3, 'k0', { level: 'one' }))).toEqual(['newer'])
})

test('a restarted node counts the bytes of its hints', () => {
  const cluster = away()
  for (let i = 0; i < 300; i++) cluster.put(1, `k${i}`, 'a longer value')
  const { bytes, targets, partitions } = cluster.nodes[1]!.hints
  cluster.crash(1)
  expect(cluster.nodes[1]!.hints).toMatchObject({ bytes, targets, partitions })
})

test('answered writes that make room in a full table leave their hints', () => {
  const cluster = new SmallCluster({ config: { requestsInFlightMax: 8 } })
  cluster.link = (_, to) => to !== 3
  for (let i = 0; i < 40; i++) succeeded(cluster.put(1, `k${i}`, 'v'))
  cluster.run(500)
  expect(cluster.nodes[1]!.hints.targets.get(3)).toBe(40)
})

test('a fallback acknowledges a hint only when a crash can no longer lose it', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.isolate(2, 3)
  cluster.stores[4]!.slow = true
  const id = cluster.request(1, { type: 'put', key: text('k'), value: text('v'), level: 'eventual' })
  cluster.run(20)
  expect(cluster.nodes[4]!.hints.bytes).toBeGreaterThan(0)
  cluster.crash(4)
  expect(cluster.nodes[4]!.hints.bytes).toBe(0)
  expect(cluster.results.has(id)).toBe(false)
  succeeded(cluster.put(1, 'other', 'v', { level: 'eventual' }))
  cluster.crash(4)
  expect(cluster.nodes[4]!.hints.bytes).toBeGreaterThan(0)
})

test.each([4, 5])('the last copy of a write, in a hint for a former owner, reaches the new owner %i', (replica) => {
  const cluster = new SmallCluster({ nodes: 5 })
  cluster.isolate(2, 3, 5)
  succeeded(cluster.put(1, 'k', 'v', { level: 'eventual' }))
  cluster.isolate(1)
  const moves = [{ partition: 0, to: [replica], phase: 'readOld' } as const]
  cluster.adopt({ ...cluster.topology, epoch: 2, moves, changedAt: [2] })
  cluster.run(500)
  // Member 4 must not deliver its hint during the partition move. Until the move finishes or is aborted, either the old
  // or the new replicas may still drop their records.
  expect(cluster.nodes[4]!.hints.bytes).toBeGreaterThan(0)
  cluster.adopt({ ...cluster.topology, epoch: 3, claim: [[replica]], target: [[replica]], moves: [], changedAt: [3] })
  cluster.run(500)
  expect(cluster.stored(replica, 'k')).toBeDefined()
  expect(cluster.nodes[4]!.hints.bytes).toBe(0)
})
