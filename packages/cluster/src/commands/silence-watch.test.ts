import { expect, test } from 'vitest'
import { CoordinatedCluster } from '../testing/coordinated-cluster.js'

function settledCluster(nodes: number) {
  const cluster = new CoordinatedCluster(nodes, { partitions: 16, strong: true })
  cluster.run(3000)
  return { cluster, rows: () => cluster.node(3).topology!.rows.map((rows) => rows.at(-1)!) }
}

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

test('two nodes that reach all but each other keep their partitions', () => {
  const { cluster, rows } = settledCluster(3)
  const before = rows()
  cluster.link = (from, to) => from === 3 || to === 3
  cluster.run(10_000)
  expect(rows()).toEqual(before)
})
