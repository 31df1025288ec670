import { expect, test } from 'vitest'
import { CoordinatedCluster } from '../../testing/coordinated-cluster.js'

function settledCluster(nodes: number) {
  const cluster = new CoordinatedCluster(nodes, { partitions: 16, strong: true })
  cluster.run(3000)
  return { cluster, rows: () => cluster.node(3).topology!.rows.map((rows) => rows.at(-1)!) }
}

const deadAtAny = (cluster: CoordinatedCluster) =>
  cluster.first.members.flatMap(({ number }) => cluster.node(number).strong!.dead)

test.for([
  [3, 1],
  [3, 2],
  [10, 1],
  [10, 7],
] as const)('of %i nodes, node %i is cut off: others lead within 3.5 simulated seconds', ([nodes, cut]) => {
  const { cluster, rows } = settledCluster(nodes)
  const waiting = () => rows().filter(({ leader, settled }) => leader === cut || !settled)
  expect(waiting()).not.toEqual([])
  cluster.link = (from, to) => from !== cut && to !== cut
  cluster.run(3500)
  expect(waiting()).toEqual([])
})

test.for([3, 5])('of %i nodes that were all cut off a moment ago, others lead just as soon', (nodes) => {
  const { cluster, rows } = settledCluster(nodes)
  for (const cut of [1, 2, 1, 2]) {
    // Cut all links. Every probe then fails, so each node's failure detector concludes that its own node is slow.
    cluster.link = () => false
    cluster.run(9000)
    cluster.link = () => true
    const waiting = () => rows().filter(({ leader, settled }) => leader === cut || !settled)
    // Wait until no node is considered dead, because nodes that consider each other dead must first rediscover each
    // other.
    const isWhole = () => waiting().length > 0 && deadAtAny(cluster).length === 0
    for (let ms = 0; ms < 3000 || (ms < 20_000 && !isWhole()); ms += 100) cluster.run(100)
    expect(waiting()).not.toEqual([])
    cluster.link = (from, to) => from !== cut && to !== cut
    cluster.run(4500)
    expect(waiting()).toEqual([])
  }
})

test('two nodes that reach all but each other keep their partitions', () => {
  const { cluster, rows } = settledCluster(3)
  const before = rows()
  cluster.link = (from, to) => from === 3 || to === 3
  cluster.run(10_000)
  expect(rows()).toEqual(before)
})

test.for([700, 1200, 4000])('nodes whose turns all take %i ms take no other for dead', (pauseMs) => {
  const { cluster } = settledCluster(3)
  // Delay frames, as if they were queued behind a large value that takes several turns to read.
  cluster.frameMs = 6
  for (let turn = 0; turn < 30; turn++) {
    cluster.pause(pauseMs)
    cluster.run(1)
    expect(deadAtAny(cluster)).toEqual([])
  }
})

test('nodes whose turns all take a second still find one that is cut off', () => {
  const { cluster } = settledCluster(3)
  cluster.link = (from, to) => from !== 1 && to !== 1
  for (let turn = 0; turn < 12; turn++) {
    cluster.pause(1000)
    cluster.run(1)
  }
  expect(cluster.node(3).strong!.dead).toEqual([1])
})
