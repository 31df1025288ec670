import { expect, test } from 'vitest'
import { lww } from '../port/resolution.js'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'
import { text } from '../testing/small-cluster.js'

const keys = [...'abcdefgh']

function clusterWith(w: number): CoordinatedCluster {
  const cluster = new CoordinatedCluster(3)
  cluster.change(1, { type: 'createBucket', name: 'b', options: { n: 3, r: 2, w, resolution: lww } })
  cluster.run(3000)
  return cluster
}

/** Node 3 has missed a write of each key, and node 1 has forgotten it. Both are down, and node 2 has the only copy. */
function afterPowerCut(): CoordinatedCluster {
  const cluster = clusterWith(2)
  for (const key of keys) cluster.put(1, key, 'old')
  cluster.run(100)
  cluster.crash(3)
  cluster.run(3000)
  cluster.store(1).deferFsyncs()
  for (const key of keys) cluster.put(1, key, 'new')
  cluster.store(1).losePower()
  cluster.crash(1)
  expect(cluster.store(1).forgottenWrites).toBe(keys.length)
  return cluster
}

const repairOf = (cluster: CoordinatedCluster, number = 1) => cluster.node(number).node!.repair
const read = (cluster: CoordinatedCluster, more = {}) => keys.flatMap((key) => cluster.get(1, key, more))
const all = (value: string) => keys.map(() => value)
const reasons = (cluster: CoordinatedCluster) =>
  new Set(cluster.events.flatMap((event) => /writes-may-be-lost.*"reason":"(.*?)"/.exec(event)?.[1] ?? []))

test('a node fetches the writes that it has forgotten, without any read and without a report', () => {
  const cluster = afterPowerCut()
  for (const number of [1, 3]) cluster.start(number)
  expect([1, 2, 3].map((number) => repairOf(cluster, number).verification.partitions)).toEqual([4, 0, 0])
  cluster.run(1000)
  expect([repairOf(cluster).verification.partitions, reasons(cluster).size]).toEqual([0, 0])
  cluster.link = () => false
  expect(read(cluster, { level: 'one' })).toEqual(all('new'))
})

test('while the only copy is on a dead node, plain reads go on, and those of conditional writes wait', () => {
  const cluster = afterPowerCut()
  cluster.crash(2)
  for (const number of [1, 3]) cluster.start(number)
  cluster.run(15_000)
  const forUpdate = (number: number) => cluster.send(number, { type: 'get', key: text('a'), isForUpdate: true }).status
  expect([read(cluster), forUpdate(1), forUpdate(3)]).toEqual([all('old'), 'error', 'error'])
  expect([repairOf(cluster).partitionsWithLosses, repairOf(cluster).blockedReason]).toEqual([
    4,
    expect.stringContaining('only node 2 may have some of them'),
  ])
  cluster.start(2)
  cluster.run(5000)
  expect([read(cluster, { isForUpdate: true }), repairOf(cluster).partitionsWithLosses]).toEqual([all('new'), 0])
  expect(repairOf(cluster).blockedReason).toBeUndefined()
})

test('a partition stays with its old replicas while one of them is unverified', () => {
  const cluster = afterPowerCut()
  cluster.crash(2)
  for (const number of [1, 3, 4]) cluster.start(number)
  cluster.run(15_000)
  cluster.change(1, { type: 'markOut', members: [2], dead: [2], atMs: 1 })
  cluster.run(15_000)
  const { claim, members } = cluster.node(1).topology!
  expect([members[1]!.state, claim.map((replicas) => replicas.includes(2))]).toEqual(['out', Array(4).fill(true)])
  cluster.start(2)
  cluster.run(15_000)
  expect(read(cluster)).toEqual(all('new'))
})

test('after a power cut of all nodes, they verify each other and report a possible loss', () => {
  const cluster = clusterWith(2)
  for (const number of [1, 2, 3]) {
    cluster.crash(number)
    cluster.store(number).forgotWrites = true
  }
  for (const number of [1, 2, 3]) cluster.start(number)
  cluster.run(3000)
  expect([1, 2, 3].map((number) => repairOf(cluster, number).verification.partitions)).toEqual([0, 0, 0])
  expect([...reasons(cluster)]).toEqual(['a write quorum of the multi-master replicas has lost power'])
})

test.each([
  [1, true, 4],
  [1, false, 0],
  [1, undefined, 0],
  [2, true, 0],
])('with W = %i and forgotWrites %s, a restart reports a loss in %i partitions', (w, forgotWrites, partitions) => {
  const cluster = clusterWith(w)
  cluster.crash(1)
  cluster.store(1).forgotWrites = forgotWrites
  cluster.start(1)
  expect([repairOf(cluster).partitionsWithLosses, repairOf(cluster).verification.partitions]).toEqual([
    partitions,
    forgotWrites === false ? 0 : 4,
  ])
})
