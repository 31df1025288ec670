import { describe, expect, test } from 'vitest'
import type { Member, Topology } from '../../port/topology.js'
import { marksPartition } from '../../store/replica-store.js'
import { buckets, ChangeRig, historySince, ledBy } from '../../testing/change-rig.js'
import { moveOf } from '../../testing/topology-sketch.js'
import { decodeMarkingState, stateKey } from './mark-format.js'

const off = { catalog: { revision: 2, value: { id: '' } } }
const storedMarks = ({ store }: ChangeRig) => store.scan(marksPartition, undefined, 100).length

test.each<[string, Partial<Topology>]>([
  ['the history is off', off],
  ['there is no bucket', { buckets: [] }],
])('while %s, the feed does nothing', (_, fields) => {
  const rig = new ChangeRig(fields)
  const lines = [...rig.write('a=1@5'), ...rig.receive(2, 'request', 'a=1'), ...rig.switchTo({})]
  expect([lines, storedMarks(rig), rig.feed.wakeAtMs, rig.ages]).toEqual([[], 0, Number.POSITIVE_INFINITY, {}])
  expect([rig.feed.hasMarks('1', () => true), rig.feed.published]).toEqual([false, 0])
})

describe('publication begins', () => {
  test.each<[string, Partial<Topology>, Partial<Topology>, string[], number | undefined]>([
    ['as the history is switched on', off, { catalog: historySince(0) }, [], undefined],
    ['with a scan if the history has begun', off, { catalog: historySince(80_000) }, [], 75_000],
    ['with a scan from the fence if that is earlier', off, { catalog: historySince(99_000) }, [], 90_000],
    ['with a scan of all if the history is older than the skew', off, { catalog: historySince(1000) }, [], 1],
    ['with the first bucket', { buckets: [] }, { buckets }, [], undefined],
  ])('%s', (_, before, after, lines, scanAfterMs) => {
    const rig = new ChangeRig(before)
    rig.watermarks.raiseFence(90_000)
    expect(rig.switchTo(after)).toEqual(lines)
    expect(decodeMarkingState(rig.store.get(marksPartition, stateKey)!).scanAfterMs).toBe(scanAfterMs)
  })

  test('without a reset at a restart', () => {
    expect(new ChangeRig({ catalog: historySince(80_000) }).turn()).toEqual([])
  })
})

describe('switching the history off', () => {
  test('deletes the marks, ends the reads without an effect, and keeps the count of published states', () => {
    const rig = new ChangeRig(ledBy(1))
    rig.write('a=1')
    rig.found('a=1')
    rig.commit()
    expect(rig.write('b=1@5')).toEqual(['read b'])
    rig.switchTo(off)
    expect([rig.found('b!'), rig.write('a=2'), storedMarks(rig), rig.feed.published]).toEqual([[], [], 0, 1])
    rig.switchTo({ catalog: historySince(0) })
    rig.write('a=3')
    rig.found('a=3')
    rig.commit()
    expect(rig.feed.published).toBe(2)
  })

  test('deletes the marks at the next start if the disk was full', () => {
    const rig = new ChangeRig()
    rig.write('a=1')
    rig.store.full = true
    rig.switchTo(off)
    rig.store.restart()
    expect(storedMarks(rig)).toBe(2)
    rig.start()
    const { ticket } = rig.store
    rig.start()
    expect([storedMarks(rig), rig.store.ticket]).toEqual([0, ticket])
  })
})

describe('a topology that replaces replicas', () => {
  const moved = [moveOf('145', 'readNew')]
  test.each<[string, number[], Member['state'], number[], Partial<Topology>, number, string[]]>([
    ['of which one is given up', [2], 'removed', [1, 4, 3], {}, 1, ['reset:2']],
    ['of which two are given up', [2, 3], 'leaving', [1, 4, 5], {}, 1, ['reset:1 reset:2']],
    ['that only the larger bucket has', [3], 'removed', [1, 2, 4], {}, 1, []],
    ['that stay members', [2, 3], 'up', [1, 4, 5], {}, 1, []],
    ['in no partition yet', [2, 3], 'leaving', [1, 2, 3], {}, 1, []],
    ['at the end of a move', [2, 3], 'leaving', [1, 4, 5], { moves: moved }, 1, []],
    ['during the copying', [2, 3], 'leaving', [1, 4, 5], { moves: [moveOf('145', 'readOld')] }, 1, ['reset:1 reset:2']],
    ['by others than those of the move', [2, 3], 'leaving', [1, 5, 4], { moves: moved }, 1, ['reset:1 reset:2']],
    [
      'while another partition moves',
      [2, 3],
      'leaving',
      [1, 4, 5],
      { moves: [moveOf('145', 'readNew', 1)] },
      1,
      ['reset:1 reset:2'],
    ],
    ['after epochs that the node has missed', [2, 3], 'removed', [1, 4, 5], {}, 2, []],
  ])('%s resets the buckets that lose their majority', (_, gone, state, replicas, before, epochs, resets) => {
    const rig = new ChangeRig({ ...ledBy(4), ...before })
    const { members, epoch } = rig.deps.routes.topology
    const lines = rig.switchTo({
      epoch: epoch + epochs,
      members: members.map((each) => (gone.includes(each.number) ? { ...each, state } : each)),
      claim: [replicas, [1, 2, 3]],
    })
    expect(lines).toEqual(resets.map((each) => `to 4: request ${each}`))
  })
})

test('an age is at least 1 ms, and does not shrink if the clock is read too early', () => {
  const rig = new ChangeRig()
  rig.marks.reset()
  expect(rig.ages).toEqual({ all: 1 })
  rig.turn()
  rig.run(70)
  rig.turn()
  expect([5, rig.wallMs + 0.5].map((wallMs) => rig.feed.agesAt(wallMs)[0]![1])).toEqual([70, 71])
})
