import { expect, test } from 'vitest'
import { idOf, SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'
import { RepairWatermarks } from './repair-watermarks.js'

const requestId = { high: 7, low: 9 }

test('a put is acknowledged when w owners have it durably, and not earlier', () => {
  const cluster = new SmallCluster({ slowStores: true })
  const id = cluster.request(1, { type: 'put', key: text('k'), value: text('v') })
  cluster.run(10)
  expect(cluster.results.get(id)).toBeUndefined()
  // The coordinator's own durable write counts as one acknowledgement.
  cluster.stores[1]!.becomeDurable()
  cluster.run(10)
  expect(cluster.results.get(id)).toBeUndefined()
  cluster.stores[3]!.becomeDurable()
  cluster.run(2)
  expect(cluster.results.get(id)).toMatchObject({ status: 'ok' })
})

test('a write that may have happened is UNCERTAIN, and its retry does not repeat it', () => {
  const cluster = new SmallCluster()
  cluster.link = (from, to) => !(from !== 1 && to === 1)
  const write = { bucket: 's', requestId, deadlineMs: cluster.nowMs + 100 }
  expect(cluster.put(1, 'k', 'v', write)).toMatchObject({ status: 'error', code: 'CASKADE_UNCERTAIN' })
  cluster.link = () => true
  const again = { bucket: 's', requestId }
  const { version } = succeeded(cluster.get(1, 'k', { bucket: 's' }))
  expect(cluster.put(1, 'k', 'v', again)).toMatchObject({ status: 'ok', version })
  cluster.isolate(1)
  expect(cluster.put(2, 'k', 'v', again)).toMatchObject({ status: 'ok', version })
  expect(valuesOf(cluster.get(3, 'k', { bucket: 's' }))).toEqual(['v'])
})

test('with too few owners alive a write fails as UNAVAILABLE and changes nothing', () => {
  const cluster = new SmallCluster()
  cluster.verdicts.set(2, 'dead').set(3, 'dead')
  expect(cluster.put(1, 'k', 'v')).toMatchObject({ status: 'error', code: 'CASKADE_UNAVAILABLE' })
  expect(cluster.stored(1, 'k')).toBeUndefined()
  expect(cluster.put(1, 'k', 'v', { level: 'one' })).toMatchObject({ status: 'ok' })
})

test('another owner mints if the disk of the first is full; if all are full, the client gets DISK_FULL', () => {
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
  cluster.stores[1]!.full = true
  expect(cluster.put(1, 'k', 'v')).toMatchObject({ status: 'ok' })
  expect(cluster.stored(1, 'k')).toBeUndefined()
  cluster.stores[2]!.full = true
  cluster.stores[3]!.full = true
  expect(cluster.put(4, 'other', 'v')).toMatchObject({ status: 'error', code: 'CASKADE_DISK_FULL' })
  for (const member of [1, 2, 3]) cluster.stores[member]!.full = false
  expect(cluster.put(4, 'other', 'v')).toMatchObject({ status: 'ok' })
})

test('a strict write does not count hints', () => {
  const cluster = new SmallCluster({ nodes: 5, replicas: [1, 2, 3] })
  cluster.link = (from, to) => ![2, 3].includes(from) && ![2, 3].includes(to)
  const result = cluster.put(1, 'k', 'v')
  expect(result.status === 'error' && result.code).toBe('CASKADE_UNCERTAIN')
})

test('eventual: fallbacks keep hints for dead owners, and deliver them later', () => {
  const cluster = new SmallCluster({ nodes: 5, replicas: [1, 2, 3] })
  cluster.verdicts.set(2, 'dead').set(3, 'dead')
  cluster.link = (from, to) => ![2, 3].includes(from) && ![2, 3].includes(to)
  expect(cluster.put(1, 'k', 'v', { level: 'eventual' })).toMatchObject({ status: 'ok' })
  expect(cluster.nodes[4]!.hints.targets.size + cluster.nodes[5]!.hints.targets.size).toBe(2)
  cluster.link = () => true
  cluster.verdicts.clear()
  cluster.run(3000)
  expect(cluster.stored(2, 'k')).toEqual(cluster.stored(1, 'k'))
  expect(cluster.stored(3, 'k')).toEqual(cluster.stored(1, 'k'))
  for (const node of cluster.nodes) expect(node?.hints.bytes ?? 0).toBe(0)
})

test('conditions are checked against the record of the minting owner', () => {
  const cluster = new SmallCluster()
  const ifAbsent = { condition: { ifAbsent: true } }
  const { version } = succeeded(cluster.put(1, 'k', 'a', ifAbsent))
  expect(cluster.put(2, 'k', 'b', ifAbsent)).toMatchObject({ code: 'CASKADE_CONDITION' })
  expect(cluster.put(2, 'k', 'c', { condition: { ifVersion: version } })).toMatchObject({ status: 'ok' })
  expect(cluster.put(2, 'k', 'd', { condition: { ifVersion: version } })).toMatchObject({ code: 'CASKADE_CONDITION' })
  cluster.resultOf(cluster.request(3, { type: 'delete', key: text('k') }))
  expect(cluster.put(1, 'k', 'e', ifAbsent)).toMatchObject({ status: 'ok' })
})

test('siblings: concurrent writes are both kept, and a write replaces what its context covers', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'a', { bucket: 's' })
  cluster.put(2, 'k', 'b', { bucket: 's' })
  const read = cluster.get(3, 'k', { bucket: 's' })
  expect(valuesOf(read).toSorted()).toEqual(['a', 'b'])
  const context = read.status === 'ok' ? read.context : undefined
  cluster.put(3, 'k', 'ab', { bucket: 's', context })
  expect(valuesOf(cluster.get(1, 'k', { bucket: 's' }))).toEqual(['ab'])
})

test('a malformed context, an unknown bucket and an impossible w are refused', () => {
  const cluster = new SmallCluster()
  const bad = { status: 'error', code: 'CASKADE_BAD_REQUEST' }
  expect(cluster.put(1, 'k', 'v', { context: text('made up') })).toMatchObject(bad)
  expect(cluster.put(1, 'k', 'v', { bucket: 'none' })).toMatchObject(bad)
  expect(cluster.put(1, 'k', 'v', { w: 4 })).toMatchObject(bad)
  expect(cluster.put(1, '', 'v')).toMatchObject(bad)
})

test('the number of open requests is bounded', () => {
  const cluster = new SmallCluster({ config: { requestsInFlightMax: 4 } })
  cluster.link = () => false
  const ids = Array.from({ length: 6 }, (_, i) =>
    cluster.request(1, { type: 'put', key: text(`k${i}`), value: text('v') }),
  )
  const results = ids.map((id) => cluster.resultOf(id))
  const codes = results.map((result) => result.status === 'error' && result.code)
  expect(codes.filter((code) => code === 'CASKADE_OVERLOADED').length).toBe(2)
  expect(codes.filter((code) => code === 'CASKADE_UNCERTAIN').length).toBe(4)
})

test('after a crash the dots of lost writes are not reused', () => {
  const cluster = new SmallCluster({ slowStores: true })
  cluster.put(1, 'warm', 'up', { deadlineMs: cluster.nowMs + 5 })
  for (const store of cluster.stores) store?.becomeDurable()
  cluster.run(3)
  // Member 1 coordinates this write but never syncs it, so it loses the write in the crash below. Members 2 and 3 keep
  // it.
  cluster.request(1, { type: 'put', bucket: 's', key: text('k'), value: text('lost here') })
  for (const member of [2, 3]) cluster.stores[member]!.slow = false
  cluster.run(5)
  expect(cluster.stored(2, 'k', 1)).toBeDefined()
  cluster.crash(1)
  for (const store of cluster.stores) if (store !== undefined) store.slow = false
  cluster.put(1, 'k', 'new', { bucket: 's' })
  cluster.run(100)
  const values = valuesOf(cluster.get(2, 'k', { bucket: 's', r: 3 }))
  expect(values.toSorted()).toEqual(['lost here', 'new'])
})

test('a record is not sent before its minting epoch is durable', () => {
  const cluster = new SmallCluster({ slowStores: true })
  cluster.request(1, { type: 'put', key: text('k'), value: text('v') })
  cluster.run(5)
  expect(cluster.stored(2, 'k')).toBeUndefined()
  cluster.stores[1]!.becomeDurable()
  cluster.run(5)
  expect(cluster.stored(2, 'k')).toBeDefined()
})

test('messages are ignored if the sender is not the member that the frame names', () => {
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
  const id = cluster.request(1, { type: 'put', key: text('k'), value: text('v') })
  // Deliver member 1's messages as if they had arrived from node 4. Their headers still name member 1 as the sender, so
  // they must be ignored.
  for (const { to, frame } of cluster.sent.splice(0)) cluster.nodes[to]!.receive(idOf(4), frame, cluster.now())
  cluster.run(5)
  expect(cluster.stored(2, 'k')).toBeUndefined()
  expect(cluster.resultOf(id)).toMatchObject({ status: 'ok' })
})

test('an owner acknowledges a write from before its fence once it has received it as a hint', () => {
  const cluster = new SmallCluster()
  new RepairWatermarks(cluster.stores[3]!, 1).raiseFence(cluster.wallMs + 50)
  cluster.start(3)
  expect(cluster.put(1, 'k', 'v', { level: 'all' })).toMatchObject({ status: 'ok' })
  expect(cluster.stored(3, 'k')).toEqual(cluster.stored(1, 'k'))
})

test('a write that the store refuses leaves the hash tree as it was', () => {
  const cluster = new SmallCluster()
  cluster.put(1, 'k', 'v', { level: 'all' })
  const root = () => cluster.nodes[3]!.repair.trees.of(0)!.of(3).hashesOf(0, [0])
  const before = root()
  cluster.stores[3]!.full = true
  for (const key of ['k', 'new']) succeeded(cluster.put(1, key, 'w'))
  expect(root()).toEqual(before)
})
