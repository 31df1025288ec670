import { describe, expect, test } from 'vitest'
import { stateOf } from '../testing/recorded-disk.js'
import type { ManifestState, SequenceJump } from './manifest-state.js'
import {
  chooseSequenceJump,
  recordSequenceJump,
  type SequenceJumpInputs,
  sequenceBefore,
  skippedSequences,
} from './sequence-jump-policy.js'

// The expected numbers follow docs/internals/engine/durability.md#versions.

const epochMs = Date.UTC(2026, 0)
const nowMs = epochMs + 1000
const byTime = 512_000
const margin = 2 ** 24
const timeMax = 2 ** 48 - 2 ** 45
const inputs: SequenceJumpInputs = { sequence: 10, isNew: false, hasCrashed: false, nowMs, random: 3 * margin + 7 }
const leap = (fields: Partial<SequenceJump>): { leap: SequenceJump } => ({
  leap: { from: 0, to: 0, atMs: nowMs - 1, skipped: 0, ...fields },
})

describe('chooseSequenceJump', () => {
  test('skips nothing in a new store', () => {
    const jump = chooseSequenceJump({}, { ...inputs, isNew: true, hasCrashed: true })
    expect(jump).toEqual({ from: 0, to: 0, atMs: nowMs, skipped: 0 })
  })

  test.each<[string, Pick<ManifestState, 'leap' | 'mayBeBehind'>, Partial<SequenceJumpInputs>, number]>([
    ['a clean close', leap({}), {}, byTime],
    ['a store that has never jumped', { mayBeBehind: false }, { nowMs: nowMs + 0.9 }, byTime],
    ['a sequence ahead of the clock', {}, { sequence: byTime + 5 }, byTime + 5],
    ['an unused jump ahead of the clock', leap({ to: byTime + 5 }), {}, byTime + 5],
    ['a clock far ahead', {}, { nowMs: Date.UTC(2100, 0) }, timeMax],
    ['a clock before 2026', {}, { nowMs: epochMs - 1 }, 10],
    ['a crash', {}, { hasCrashed: true, sequence: byTime - 1 }, byTime + margin],
    ['a checkpoint or repair', { mayBeBehind: true }, {}, byTime + margin],
    ['a clock that has not advanced', leap({ atMs: nowMs }), {}, byTime + margin + 7],
    ['a crash with a sequence as high as the clock', {}, { hasCrashed: true, sequence: byTime }, byTime + margin + 7],
    ['a crash with a clock far ahead', {}, { hasCrashed: true, nowMs: Date.UTC(2100, 0) }, timeMax + margin + 7],
  ])('after %s', (_, state, more, to) => {
    const all = { ...inputs, ...more }
    expect(chooseSequenceJump(state, all)).toEqual({ from: all.sequence, to, atMs: all.nowMs, skipped: 0 })
  })

  test('carries over the numbers that earlier jumps have skipped', () => {
    const jump = chooseSequenceJump(leap({ from: 2, to: 9, skipped: 100 }), inputs)
    expect(jump).toEqual({ from: 10, to: byTime, atMs: nowMs, skipped: 107 })
  })
})

test('a jump counts as skipped only once a write has followed it', () => {
  const jump = leap({ from: 20, to: 50, skipped: 4 }).leap
  expect([20, 50, 51].map((sequence) => skippedSequences(jump, sequence))).toEqual([4, 4, 34])
  expect(skippedSequences(undefined, 51)).toBe(0)
})

test.each<[string, SequenceJump['earlier'], Partial<SequenceJump>, number, SequenceJump['earlier']]>([
  ['no empty range', undefined, { from: 5, to: 5 }, 0, undefined],
  ['no range without a later write', undefined, { from: 5, to: 10 }, 0, undefined],
  ['a range that a write has followed', undefined, { from: 5, to: 9 }, 0, [[5, 9]]],
  ['only the latest range if there is no segment', [[1, 2]], { from: 5, to: 9 }, 0, [[5, 9]]],
  [
    'one more range for each log segment and retained segment',
    [
      [1, 2],
      [3, 4],
      [5, 6],
    ],
    { from: 7, to: 8 },
    1,
    [
      [3, 4],
      [5, 6],
      [7, 8],
    ],
  ],
])('recordSequenceJump keeps %s', (_, before, last, segments, earlier) => {
  const segment = { salt: 1, end: 1, bytes: 1, smallestSequence: 1, largestSequence: 1 }
  const state = stateOf({
    ...leap({ ...last, ...(before && { earlier: before }) }),
    mayBeBehind: true,
    ...(segments > 0 && { addSegments: [{ number: 2, salt: 1 }], addKept: [{ number: 1, ...segment }] }),
  })
  const jump = recordSequenceJump(state, inputs)
  const skipped = expect.any(Number)
  expect(jump).toStrictEqual({ from: 10, to: byTime + margin, atMs: nowMs, skipped, ...(earlier && { earlier }) })
  expect([state.leap, state.mayBeBehind]).toEqual([jump, undefined])
})

test('the first jump of a store has no earlier ranges', () => {
  expect(recordSequenceJump(stateOf({}), inputs)).toStrictEqual({ from: 10, to: byTime, atMs: nowMs, skipped: 0 })
})

test('sequenceBefore steps over the range that an open has skipped', () => {
  const jump = leap({
    from: 20,
    to: 50,
    earlier: [
      [3, 9],
      [15, 50],
    ],
  }).leap
  expect([3, 10, 11, 51, 52].map((sequence) => sequenceBefore(jump, sequence))).toEqual([2, 3, 10, 20, 51])
  expect([sequenceBefore(undefined, 51), sequenceBefore(leap({ from: 20, to: 50 }).leap, 51)]).toEqual([50, 20])
})
