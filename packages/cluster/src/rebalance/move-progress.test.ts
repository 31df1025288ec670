import { expect, test } from 'vitest'
import { moveOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import { copiesLeft, hasWantedOwners } from './move-progress.js'

test('the copies that are left are those of the target, less what all leaders report', () => {
  const topology = sketch({ rows: ['1:123 1:1234?', '1:123', '1:123', '1:123'], target: ['124', '145', '145', '124'] })
  const left = (...copied: Record<number, number>[]) =>
    Object.fromEntries(
      copiesLeft(
        topology,
        copied.map((each) => ({ copied: each, sentBytes: 0 })),
      ),
    )
  expect(left()).toEqual({ 4: 3, 5: 2 })
  expect(left({ 4: 1, 5: 1.5 }, { 4: 0.5, 5: 0.5 }, { 1: 1 })).toEqual({ 4: 1.5 })
})

test.each<[Sketch, boolean]>([
  [{ rows: ['1:123', '2:234'], claim: ['321', '234'] }, true],
  [{ rows: ['1:1'], claim: ['12'] }, true],
  [{ rows: ['1:123', '2:234'], claim: ['123', '235'] }, false],
  [{ rows: ['1:1234 1:123?'] }, false],
  [{ claim: ['124'], target: ['123'] }, false],
  [{ moves: [moveOf('123', 'readOld')] }, false],
])('rebalancing is complete in %j: %s', (topology, expected) => {
  expect(hasWantedOwners(sketch(topology))).toBe(expected)
})
