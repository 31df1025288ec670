import { expect, test } from 'vitest'
import { defaultNodeConfig } from '../../port/node-config.js'
import { idOf, SmallCluster, succeeded, text, valuesOf } from '../../testing/small-cluster.js'

// Members 1 to 3 are the replicas, and member 1 is the preferred coordinator of writes.
const put = { type: 'put', key: text('k'), value: text('v') } as const
/** A write through another replica, which reads first, and hedges that read after it has asked the silent one. */
const bypassMs = 8
const contactedMinter = (cluster: SmallCluster) => {
  cluster.run(5)
  cluster.request(4, put)
  return cluster.sent.filter(({ from }) => from === 4).at(-1)!.to
}

test.each([1, 5000])('a node that is not an owner returns the answer of the minter (%i bytes)', (bytes) => {
  const cluster = new SmallCluster({ nodes: 4 })
  const { version, context, timestampMs } = succeeded(cluster.put(4, 'k', 'v'.repeat(bytes)))
  expect(cluster.stored(4, 'k')).toBeUndefined()
  expect(cluster.get(4, 'k')).toMatchObject({ version, context, timestampMs })
})

test('the leader of the strong partition mints', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.adopt({ ...cluster.topology, epoch: 2, rows: [[{ term: 1, leader: 3, owners: [1, 2, 3], settled: true }]] })
  expect(contactedMinter(cluster)).toBe(3)
})

test('a fallback never mints: without any owner an eventual write is UNAVAILABLE', () => {
  const cluster = new SmallCluster({ nodes: 6 })
  cluster.isolate(1, 2, 3)
  expect(cluster.put(4, 'k', 'v', { level: 'eventual' })).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  expect(cluster.nodes[4]!.hints.bytes).toBe(0)
})

test('a write that the minter may have is UNCERTAIN when the connection ends, and the next one goes elsewhere', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = (from, to) => from !== 1 && to !== 1
  const id = cluster.request(4, put)
  cluster.nodes[4]!.disconnected(idOf(1), true, cluster.now())
  expect(cluster.results.get(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  const beganAtMs = cluster.nowMs
  succeeded(cluster.put(4, 'k', 'w'))
  expect(cluster.nowMs - beganAtMs).toBe(bypassMs)
})

test('a write that has never reached the minter goes to the next owner at once', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = (from, to) => from !== 1 && to !== 1
  const id = cluster.request(4, put)
  cluster.nodes[4]!.disconnected(idOf(1), false, cluster.now())
  cluster.run(bypassMs + 1)
  expect(cluster.results.get(id)).toMatchObject({ status: 'ok' })
})

test('a write that is still in the outbox when a connection fails is minted once', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.nodes[4]!.request({ ...put, id: 99, bucket: 's', deadlineMs: 9999 }, cluster.now())
  cluster.nodes[4]!.disconnected(idOf(1), false, cluster.now())
  expect(cluster.resultOf(99)).toMatchObject({ status: 'ok' })
  expect(valuesOf(cluster.get(4, 'k', { bucket: 's', level: 'all' }))).toEqual(['v'])
})

test('a minter that has stopped replying is avoided until it replies to a ping', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = (from, to) => from !== 1 && to !== 1
  const id = cluster.request(4, put)
  cluster.run(defaultNodeConfig.resendIntervalMs)
  const beganAtMs = cluster.nowMs
  succeeded(cluster.put(4, 'other', 'w'))
  expect(cluster.nowMs - beganAtMs).toBe(bypassMs)
  expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  expect(cluster.stored(2, 'k')).toBeUndefined()
  cluster.isolate()
  cluster.run(defaultNodeConfig.resendIntervalMs)
  expect(contactedMinter(cluster)).toBe(1)
})

test('a write waits while its node has an old topology', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.adopt({ ...cluster.topology, epoch: 2, changedAt: [2] }, [1, 2, 3])
  const id = cluster.request(4, put)
  cluster.run(100)
  expect(cluster.results.has(id)).toBe(false)
  cluster.adopt(cluster.topology, [4])
  expect(cluster.resultOf(id)).toMatchObject({ status: 'ok' })
})

test.each([1, 4])('replies to the previous write through member %i do not count for the next one', (member) => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.request(member, { ...put, deadlineMs: cluster.nowMs + 10 })
  while (!cluster.sent.some(({ to }) => to === member)) cluster.run(1)
  const late = cluster.sent.splice(0)
  cluster.link = () => false
  cluster.run(20)
  const id = cluster.request(member, put)
  cluster.sent.push(...late)
  expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
})

test.each([
  [0, 'old'],
  [defaultNodeConfig.clockSkewMaxMs, 'new'],
])('an UNCERTAIN write that arrives %i ms after its deadline leaves the value %s', (lateMs, value) => {
  const cluster = new SmallCluster({ nodes: 4 })
  const id = cluster.request(4, { ...put, value: text('old') })
  const late = cluster.sent.splice(0)
  expect(cluster.resultOf(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  cluster.put(2, 'k', 'new')
  cluster.wallMs += lateMs
  cluster.sent.push(...late)
  cluster.run(10)
  expect(valuesOf(cluster.get(3, 'k', { level: 'all' }))).toEqual([value])
})

test('a node that has lost its disk does not take itself for the owner that it was', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  const members = cluster.topology.members.map((each) =>
    each.number === 1 ? { ...each, id: idOf(4), state: 'leaving' as const } : each,
  )
  cluster.adopt({ ...cluster.topology, epoch: 2, members })
  cluster.start(4)
  expect(contactedMinter(cluster)).toBe(2)
})

test.each(['b', 's'])('a write of bucket %s waits for a silent minter only until it is unreachable', (bucket) => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = (from, to) => from !== 1 && to !== 1
  const id = cluster.request(4, { ...put, bucket, deadlineMs: cluster.nowMs + 5000 })
  cluster.verdicts.set(1, 'suspect')
  cluster.run(2000)
  expect(cluster.results.has(id)).toBe(false)
  cluster.unreachable.add(1)
  cluster.run(100)
  expect(cluster.results.get(id)).toMatchObject({ code: 'CASKADE_UNCERTAIN' })
  succeeded(cluster.put(4, 'k', 'w', { bucket }))
  expect(valuesOf(cluster.get(4, 'k', { bucket }))).toEqual(['w'])
})

test('a write waits for a minter with a slow disk', () => {
  const cluster = new SmallCluster({ nodes: 4, slowStores: true })
  const id = cluster.request(4, { ...put, deadlineMs: cluster.nowMs + 5000 })
  cluster.run(4000)
  for (const store of cluster.stores.slice(1)) {
    store.slow = false
    store.becomeDurable()
  }
  expect(cluster.resultOf(id)).toMatchObject({ status: 'ok' })
})

test('a write is not sent to unreachable owners, so it is UNAVAILABLE and not UNCERTAIN', () => {
  const cluster = new SmallCluster({ nodes: 4 })
  cluster.link = () => false
  for (const member of [1, 2, 3]) {
    cluster.verdicts.set(member, 'suspect')
    cluster.unreachable.add(member)
  }
  expect(cluster.put(4, 'k', 'v')).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
})
