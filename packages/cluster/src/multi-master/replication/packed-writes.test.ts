import { expect, test } from 'vitest'
import { BlockRig } from '../../testing/block-rig.js'
import { idOf, type SmallClusterOptions } from '../../testing/small-cluster.js'

/** Two writes have been sent in one run, at the time 1000. */
function started(options?: SmallClusterOptions, more?: object): BlockRig {
  const rig = new BlockRig(options)
  rig.start('put', 'a', more).start('put', 'b', more).turn()
  return rig
}

/** The numbers of writes in runs, and on the general path. */
const sizes = ({ node: { minter } }: BlockRig) => [minter.packed.size, minter.table.pending.size]
const hintCounts = ({ node }: BlockRig) => [2, 3].map((member) => node.hints.page(member, undefined, 9).length)

test('writes stay in their run until all replicas have answered, and leave no timer', () => {
  const rig = started()
  expect([sizes(rig), rig.node.minter.wakeAtMs]).toEqual([[2, 0], 1200])
  expect([rig.reply(2).answers(), sizes(rig)]).toEqual([
    ['1 ok', '2 ok'],
    [2, 0],
  ])
  expect([rig.reply(3).answers(), sizes(rig), rig.turn()]).toEqual([[], [0, 0], []])
  expect(rig.node.minter.wakeAtMs).toBe(Number.POSITIVE_INFINITY)
})

test('an overdue write is resent only to the replica that has not acknowledged it', () => {
  const rig = started({}, { level: 'all' }).reply(2)
  expect([rig.at(1200).turn(), sizes(rig)]).toEqual([
    ['3 replicate a', '3 replicate b'],
    [0, 2],
  ])
  expect([rig.reply(3).answers(), sizes(rig)]).toEqual([
    ['1 ok', '2 ok'],
    [0, 0],
  ])
})

test('a silent replica gets hints 200 ms after the clients have their answers, which are not repeated', () => {
  const rig = started()
  expect(rig.at(1150).reply(2).answers()).toHaveLength(2)
  rig.at(1349).turn()
  expect(hintCounts(rig)).toEqual([0, 0])
  rig.at(1350).turn()
  expect([hintCounts(rig), rig.answers(), sizes(rig)]).toEqual([[0, 2], [], [0, 0]])
})

test('each run has its own timer', () => {
  const rig = started()
  rig.at(1100).start('put', 'c').turn()
  rig.at(1200).turn()
  expect([sizes(rig), rig.node.minter.packed.wakeAtMs]).toEqual([[1, 2], 1300])
})

test('a write fails at its own deadline, and the others of its run go on', () => {
  const rig = new BlockRig().start('put', 'a').start('put', 'b', { deadlineMs: 1050 })
  rig.turn()
  rig.at(1049).turn()
  expect(rig.answers()).toEqual([])
  rig.at(1050).turn()
  expect([rig.answers(), rig.reply(2).answers()]).toEqual([['2 CASKADE_UNCERTAIN'], ['1 ok']])
})

test('after a pause past the deadline, each write gets one outcome, although both replies are waiting', () => {
  const rig = started().at(2000).reply(2).reply(3)
  rig.turn()
  expect([rig.answers(), sizes(rig)]).toEqual([
    ['1 CASKADE_UNCERTAIN', '2 CASKADE_UNCERTAIN'],
    [0, 0],
  ])
})

test('an adopted write still waits for the local sync, and counts it once', () => {
  const rig = started().reply(2).reply(3)
  rig.answers()
  rig.store.slow = true
  rig.start('put', 'c').turn()
  expect(
    rig
      .reply(3, [[0, 'diskFull']])
      .reply(2)
      .answers(),
  ).toEqual([])
  rig.store.becomeDurable()
  rig.turn()
  expect(rig.answers()).toEqual(['3 ok'])
})

test('a disconnect hands the writes to the general path, which resends them at once', () => {
  const rig = started({}, { level: 'all' }).reply(2)
  rig.node.disconnected(idOf(3), true, rig.cluster.now())
  expect([sizes(rig), rig.turn()]).toEqual([
    [0, 2],
    ['3 replicate a', '3 replicate b'],
  ])
})

test('while a replica is suspected, a write is on the general path from the start, and keeps its place in the block', () => {
  const rig = new BlockRig().start('put', 'a')
  rig.cluster.verdicts.set(3, 'suspect')
  expect(rig.start('put', 'a').turn()).toContain('2 write a a')
  expect([sizes(rig), rig.reply(2).answers()]).toEqual([
    [1, 1],
    ['1 ok', '2 ok v v'],
  ])
})

test('writes in runs count towards the limit of requests in flight, and answered ones make room', () => {
  const rig = started({ config: { requestsInFlightMax: 2 } })
  expect(rig.start('put', 'c').answers()).toEqual(['3 CASKADE_OVERLOADED'])
  expect(rig.reply(2).start('put', 'd').answers()).toEqual(['1 ok', '2 ok'])
  expect(hintCounts(rig)).toEqual([0, 1])
})
