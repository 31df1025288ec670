import { expect, test } from 'vitest'
import { statesKey } from '../multi-master/replication/index-entry-format.js'
import { defaultNodeConfig } from '../port/node-config.js'
import { lww } from '../port/resolution.js'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'
import type { ModelReplicaStore } from '../testing/model-replica-store.js'

/** The records and index entries of a store. */
const contentsOf = (store: ModelReplicaStore): unknown[] =>
  store.partitions().flatMap((each) => store.peekAll(each).filter(({ key }) => Buffer.compare(key, statesKey) !== 0))

const nodeConfig = { ...defaultNodeConfig, repairIntervalMs: 400, tombstoneGraceMs: 100, generationIntervalMs: 300 }
const hourMs = 3_600_000
const createBucket = (name: string, n = 3, quorum = 2) =>
  ({
    type: 'createBucket',
    name,
    options: { n, r: quorum, w: quorum, resolution: { rule: 'siblings', siblingsMax: 9 } },
  }) as const

function clusterOf(nodes: number, { strong = false, n = 3, quorum = 2 } = {}): CoordinatedCluster {
  const cluster = new CoordinatedCluster(nodes, { partitions: 2, strong, nodeConfig })
  cluster.run(200)
  expect(cluster.change(1, createBucket('b', n, quorum)).status).toBe('ok')
  cluster.run(200)
  return cluster
}

const eventsOf = (cluster: CoordinatedCluster, pattern: RegExp) =>
  cluster.events.filter((event) => pattern.test(event)).map((event) => event.split(' ', 2).join(' '))

function restart(cluster: CoordinatedCluster, ...nodes: number[]): void {
  for (const node of nodes) cluster.crash(node)
  for (const node of nodes) cluster.start(node)
}

test.each([
  ['keep running', []],
  ['have restarted', [2, 3]],
])('an old copy whose peers %s answers with the latest values, and keeps what only it has', (_, restarted) => {
  const cluster = clusterOf(3, { strong: true })
  const { context } = cluster.put(1, 'k', 'one', { level: 'all' })
  cluster.link = (from, to) => from !== 1 && to !== 1
  cluster.put(1, 'own', 'only here', { level: 'eventual', w: 1 })
  const restore = cluster.snapshot(1)
  cluster.link = () => true
  cluster.put(2, 'k', 'two', { level: 'all', context })
  cluster.run(700)
  restore()
  restart(cluster, 1, ...restarted)
  expect(cluster.get(1, 'k', { level: 'one' })).toEqual(['two'])
  cluster.run(3000)
  expect([cluster.get(3, 'own', { level: 'one' }), cluster.node(1).halted]).toEqual([['only here'], undefined])
  expect(cluster.node(1).strong!.overview().withFewerCopies).toBe(0)
  restart(cluster, 1)
  cluster.run(1000)
  expect(eventsOf(cluster, /old-copy|may-be-lost/)).toEqual(['1 old-copy-detected'])
  expect(cluster.store(1).getMeta('old-copy')).toBeUndefined()
})

test('an old copy that is the only replica keeps its records, and reports a loss', () => {
  const cluster = clusterOf(3, { n: 1, quorum: 1 })
  const keys = ['a', 'b', 'c', 'd']
  for (const key of keys) cluster.put(1, key, 'one')
  const holder = cluster.node(1).topology!.claim[0]![0]!
  const restore = cluster.snapshot(holder)
  restart(cluster, holder)
  cluster.run(300)
  restore()
  restart(cluster, holder)
  cluster.run(1000)
  expect(keys.map((key) => cluster.get(2, key))).toEqual(keys.map(() => ['one']))
  expect(cluster.events).toContainEqual(expect.stringMatching(/may-be-lost.*old copy, and no other node has/))
})

test('an old copy fetches the partitions that it was given after the copy', () => {
  const cluster = clusterOf(4)
  const gained = [1, 2, 3, 4].find((member) => !cluster.node(1).topology!.claim[0]!.includes(member))!
  const drained = cluster.node(1).topology!.claim[0]![2]!
  const keys = ['a', 'b', 'c', 'd']
  for (const key of keys) cluster.put(1, key, 'one')
  const restore = cluster.snapshot(gained)
  cluster.change(1, { type: 'drain', member: drained })
  cluster.run(3000)
  restore()
  restart(cluster, gained)
  cluster.run(50)
  expect(keys.map((key) => cluster.get(gained, key, { level: 'one' }))).toEqual(keys.map(() => ['one']))
})

test('an old copy that has started its strong partitions alone stops, and recovers at its next start', () => {
  const cluster = clusterOf(3, { strong: true })
  const restore = cluster.snapshot(1)
  cluster.run(700)
  restore()
  restart(cluster, 1)
  cluster.link = (from, to) => from !== 1 && to !== 1
  cluster.run(4900)
  expect(cluster.node(1).strong).toBeUndefined()
  cluster.run(300)
  cluster.link = () => true
  cluster.run(3000, () => cluster.node(1).halted !== undefined)
  expect(cluster.node(1).halted).toBe('old-copy')
  cluster.store(1).sync()
  restart(cluster, 1)
  cluster.run(3000)
  expect([cluster.node(1).halted, cluster.node(2).strong!.overview().withFewerCopies]).toEqual([undefined, 0])
  expect(cluster.journal(1).wasDamaged).toBe(true)
})

test('the first of two nodes stops on an old copy at each start, because the second has newer records', () => {
  const cluster = new CoordinatedCluster(2, { partitions: 2, strong: true, nodeConfig })
  cluster.run(200)
  const restore = cluster.snapshot(1)
  cluster.run(700)
  restore()
  const halts = [0, 1].map(() => {
    restart(cluster, 1)
    cluster.run(400)
    return cluster.node(1).halted
  })
  expect(halts).toEqual(['old-first', 'old-first'])
  cluster.crash(2)
  restart(cluster, 1)
  cluster.run(5200)
  expect([cluster.node(1).halted, cluster.node(1).strong === undefined]).toEqual([undefined, false])
})

test('an old copy abstains while a voter is missing, but for at most 30 seconds', () => {
  const cluster = clusterOf(3)
  const restore = cluster.snapshot(1)
  cluster.run(700)
  restore()
  cluster.crash(3)
  restart(cluster, 1)
  cluster.run(500)
  const change = { type: 'createBucket', name: 'c', options: { n: 1, r: 1, w: 1, resolution: lww } } as const
  expect(cluster.change(2, change)).toMatchObject({ code: 'CASKADE_UNAVAILABLE' })
  cluster.pause(25_000)
  expect(cluster.change(2, change).status).toBe('ok')
})

test('a copy stops if the original runs at another address, and changes nothing', () => {
  const cluster = clusterOf(3)
  const restore = cluster.snapshot(1)
  restart(cluster, 1)
  cluster.run(700)
  restore()
  cluster.crash(1)
  cluster.start(1, { address: 'elsewhere' })
  cluster.run(400)
  expect([cluster.node(1).halted, eventsOf(cluster, /old-copy/)]).toEqual(['supplanted', []])
})

test.each([
  ['a fence in the future', hourMs, 0],
  ['a clock that is behind', 0, -hourMs],
])(
  'with %s, a write that an isolated old copy stamps below the repaired time of its peers is kept',
  (_, before, after) => {
    const cluster = clusterOf(3)
    const restore = cluster.snapshot(1)
    for (const node of [1, 2, 3]) cluster.clockErrorsMs.set(node, before)
    cluster.run(1500)
    cluster.clockErrorsMs.clear()
    cluster.clockErrorsMs.set(1, after)
    restore()
    restart(cluster, 1)
    cluster.link = (from, to) => from !== 1 && to !== 1
    const { timestampMs } = cluster.put(1, 'k', 'kept', { level: 'eventual', w: 1 })
    expect(timestampMs).toBeLessThan(Math.min(...cluster.node(2).node!.local.watermarks.repairedMs))
    restart(cluster, 1)
    cluster.link = () => true
    cluster.run(4000)
    expect([1, 2, 3].map((node) => cluster.get(node, 'k', { level: 'one' }))).toEqual([['kept'], ['kept'], ['kept']])
    expect(eventsOf(cluster, /withdrawn/).sort()).toEqual(['2 repaired-time-withdrawn', '3 repaired-time-withdrawn'])
  },
)

function isolate(cluster: CoordinatedCluster, ...nodes: number[]): void {
  cluster.link = (from, to) => nodes.includes(from) === nodes.includes(to)
}

/** Runs the cluster with all clocks ahead, which leaves the repaired times in the future. */
function runAhead(cluster: CoordinatedCluster): void {
  for (const node of [1, 2, 3, 4]) cluster.clockErrorsMs.set(node, hourMs)
  cluster.run(1500)
  cluster.clockErrorsMs.clear()
}

test.each([
  ['', false, false],
  [', also if it restarts first', true, false],
  [', also below a repaired time in the future', true, true],
])(
  'an isolated old copy hands over the writes that it took for a partition that had moved away%s',
  (_, restarts, isAhead) => {
    const cluster = clusterOf(4)
    const former = cluster.node(1).topology!.claim[0]![0]!
    const other = (former % 4) + 1
    const restore = cluster.snapshot(former)
    cluster.change(other, { type: 'drain', member: former })
    cluster.run(3000)
    if (isAhead) runAhead(cluster)
    restore()
    restart(cluster, former)
    isolate(cluster, former)
    cluster.put(former, '{b}', 'kept', { level: 'eventual', w: 1 })
    if (restarts) restart(cluster, former)
    isolate(cluster)
    cluster.run(3000)
    expect([cluster.get(other, '{b}', { level: 'all' }), contentsOf(cluster.store(former))]).toEqual([['kept'], []])
  },
)

test('a write that two isolated old copies stamp below the repaired time of the third is kept if its minter is lost', () => {
  const cluster = clusterOf(3)
  const restores = [1, 2].map((node) => cluster.snapshot(node))
  runAhead(cluster)
  for (const restore of restores) restore()
  restart(cluster, 1, 2)
  isolate(cluster, 1, 2)
  cluster.put(1, 'k', 'kept', { level: 'eventual', w: 2 })
  cluster.crash(1)
  isolate(cluster)
  cluster.run(15_000)
  expect([2, 3].map((node) => cluster.get(node, 'k', { level: 'one' }))).toEqual([['kept'], ['kept']])
})

/** Writes a value that a copy of node 1 has, then deletes it and waits until its tombstone is purged. */
function purgeAfterSnapshot(cluster: CoordinatedCluster): () => void {
  const { context } = cluster.put(1, 'k', 'deleted', { level: 'eventual', w: 1 })
  const restore = cluster.snapshot(1)
  isolate(cluster)
  cluster.run(1500)
  cluster.send(1, { type: 'delete', key: Buffer.from('k'), context })
  cluster.run(3000)
  expect(contentsOf(cluster.store(2))).toEqual([])
  return restore
}

test('a copy from a time in which its node was cut off brings no deleted value back', () => {
  const cluster = clusterOf(3)
  restart(cluster, 1)
  isolate(cluster, 1)
  purgeAfterSnapshot(cluster)()
  restart(cluster, 1)
  cluster.run(3000)
  expect(cluster.get(1, 'k', { level: 'all' })).toEqual([])
})

test.each(['b', 'small'])(
  'an old copy that returns while the bucket %s gets more replicas brings no deleted value back',
  (name) => {
    const cluster = clusterOf(3, { n: name === 'b' ? 2 : 3 })
    cluster.change(1, createBucket('small', 1, 1))
    const { claim } = cluster.node(1).topology!
    const keys = ['a', 'b', 'c', 'd']
    const old = claim[0]![0]!
    const contexts = keys.map((key) => cluster.put(1, key, 'deleted', { level: 'all' }).context)
    const restore = cluster.snapshot(old)
    for (const [i, key] of keys.entries())
      cluster.send(1, { type: 'delete', key: Buffer.from(key), context: contexts[i]! })
    cluster.run(3000)
    cluster.crash(old)
    restore()
    expect(cluster.change((old % 3) + 1, { type: 'alterBucket', name, options: { n: 3, r: 2, w: 2 } }).status).toBe(
      'ok',
    )
    cluster.start(old)
    cluster.run(5000)
    expect(keys.flatMap((key) => cluster.get(1, key, { level: 'all' }))).toEqual([])
  },
)

test('an isolated old copy with a slow clock reports that its later self may have folded its epoch', () => {
  const cluster = clusterOf(3)
  const restore = cluster.snapshot(1)
  runAhead(cluster)
  cluster.clockErrorsMs.set(1, hourMs)
  cluster.put(1, 'k', 'later', { level: 'eventual' })
  cluster.run(700)
  cluster.clockErrorsMs.clear()
  restore()
  restart(cluster, 1)
  isolate(cluster, 1)
  cluster.put(1, 'k', 'isolated', { level: 'eventual', w: 1 })
  isolate(cluster)
  cluster.run(3000)
  expect(cluster.events.find((event) => event.includes('may-be-lost'))).toMatch(/cut off and its clock was behind/)
})

test('after all clocks were ahead, new members mint above the fence, tombstones are purged, and values do not expire early', () => {
  const cluster = clusterOf(1)
  cluster.clockErrorsMs.set(1, hourMs)
  cluster.run(1000)
  cluster.clockErrorsMs.clear()
  restart(cluster, 1)
  for (const node of [2, 3]) cluster.start(node)
  cluster.run(5000)
  const expiresAt = cluster.now.wallMs + 4000
  const stamps = [2, 3].map((node) => cluster.put(node, `k${node}`, 'v', { level: 'eventual', expiresAt }).timestampMs)
  expect(Math.min(...stamps)).toBeGreaterThan(cluster.now.wallMs + hourMs - 10_000)
  cluster.send(2, { type: 'delete', key: Buffer.from('k2'), context: cluster.put(2, 'k2', 'w', { expiresAt }).context })
  cluster.run(2500)
  const collected = () => [1, 2, 3].map((node) => cluster.node(node).node!.repair.collection.collected)
  expect([collected(), cluster.get(1, 'k3', { level: 'one' })]).toEqual([[1, 1, 1], ['v']])
  cluster.run(3000)
  expect([collected(), eventsOf(cluster, /withdrawn|removed/)]).toEqual([[2, 2, 2], []])
  expect(cluster.node(3).node!.repair.fenceClock.at(cluster.nowMs) - cluster.now.wallMs).toBeGreaterThan(
    hourMs - 20_000,
  )
})

test('if most voters are old copies, they vote as soon as all voters have replied', () => {
  const cluster = clusterOf(3)
  const restores = [1, 2].map((node) => cluster.snapshot(node))
  cluster.run(700)
  for (const restore of restores) restore()
  restart(cluster, 1, 2)
  cluster.run(500)
  expect(eventsOf(cluster, /old-copy/).sort()).toEqual(['1 old-copy-detected', '2 old-copy-detected'])
  expect(cluster.change(3, createBucket('c')).status).toBe('ok')
})
