import { expect, test } from 'vitest'
import { SmallCluster, text } from '../../testing/small-cluster.js'

/** Returns the root hash of a member's hash tree, building the tree if necessary. */
function summary(of: SmallCluster, member: number) {
  const { trees } = of.nodes[member]!.repair
  while (trees.of(0) === undefined) trees.build()
  return trees.of(0)!.of(3).hashesOf(0, [0])
}

test('after removals a tree equals the one that a restart builds', () => {
  const of = new SmallCluster({ config: { repairIntervalMs: 200, tombstoneGraceMs: 0 } })
  summary(of, 1)
  for (const key of ['stays', 'goes']) of.put(1, key, 'value')
  of.put(1, 'expires later', 'value', { expiresAt: of.wallMs + 60_000 })
  of.resultOf(of.request(1, { type: 'delete', key: text('goes') }))
  of.run(1500)
  expect(of.stored(1, 'goes')).toBeUndefined()
  const kept = summary(of, 1)
  of.crash(1)
  expect(summary(of, 1)).toEqual(kept)
  expect(of.nodes[1]!.repair.trees.of(0)!.collectable.takeDue(of.wallMs + 60_000)).toHaveLength(1)
})

test('writes during the scan count once, before and behind its cursor', () => {
  const of = new SmallCluster({ nodes: 1 })
  const writeAll = () => {
    for (let i = 0; i < 300; i++)
      of.nodes[1]!.request(
        { type: 'put', id: --id, bucket: 'b', key: text(`k${i}`), value: text('v'), deadlineMs: 9000 },
        of.now(),
      )
  }
  let id = 0
  writeAll()
  expect(of.nodes[1]!.repair.trees.of(0)).toBeUndefined()
  writeAll()
  const kept = summary(of, 1)
  of.start(1)
  expect(summary(of, 1)).toEqual(kept)
})
