import { expect, test } from 'vitest'
import { HistoryBuilder } from '../../testing/history-builder.js'
import { lostWrites } from './lost-writes.js'

const lost = (builder: HistoryBuilder, rest = {}) =>
  lostWrites(builder.history(rest)).violations.map(({ operations }) => operations)
const siblings = () => new HistoryBuilder('siblings')
const lww = () => new HistoryBuilder('lww')

test('siblings: values that are found are not lost', () => {
  expect(lost(siblings().put('a').put('b').finally(['a', 'b']))).toEqual([])
})

test('siblings: a write without a context does not explain a missing value', () => {
  expect(lost(siblings().put('a').put('b').finally(['b']))).toEqual([[1, 3]])
})

test('siblings: a write explains the missing value that it replaced, even if it is uncertain', () => {
  const replaced = siblings()
    .put('a')
    .put('b', { seen: ['a'], outcome: 'uncertain' })
    .put('c', { seen: ['b'] })
  expect(lost(replaced.finally(['c']))).toEqual([])
})

test('siblings: a missing or failed replacement does not explain a missing value', () => {
  expect(
    lost(
      siblings()
        .put('a')
        .put('b', { seen: ['a'], outcome: 'uncertain' })
        .finally([]),
    ),
  ).toEqual([[1, 3]])
  expect(
    lost(
      siblings()
        .put('a')
        .put('b', { seen: ['a'], outcome: 'failed' })
        .finally(['b']),
    ),
  ).toEqual([[1, 3]])
})

test('siblings: a deletion explains only missing values that it has seen', () => {
  expect(
    lost(
      siblings()
        .put('a')
        .delete({ seen: ['a'] })
        .finally([]),
    ),
  ).toEqual([])
  expect(
    lost(
      siblings()
        .put('a')
        .put('b')
        .delete({ seen: ['a'] })
        .finally([]),
    ),
  ).toEqual([[2, 4]])
})

test('writes that were not acknowledged may be missing', () => {
  expect(lost(siblings().put('a', { outcome: 'uncertain' }).put('b', { outcome: 'failed' }).finally([]))).toEqual([])
})

test('union: no element may be missing', () => {
  const union = () => new HistoryBuilder('union').put('a').put('b')
  expect(lost(union().finally(['a', 'b']))).toEqual([])
  expect(lost(union().finally(['b']))).toEqual([[1, 3]])
})

test('lww: a write with a later stamp explains a missing value', () => {
  const two = () => lww().put('a', { timestampMs: 5 }).put('b', { timestampMs: 6, beganAtMs: 1200 })
  expect(lost(two().finally(['b'], { timestampMs: 6 }))).toEqual([])
  expect(lost(two().finally(['a'], { timestampMs: 5 }))).toEqual([[2, 3]])
  expect(lost(two().finally([]))).toEqual([
    [1, 3],
    [2, 3],
  ])
  expect(lostWrites(two().finally(['b'], { timestampMs: 6 }).history()).counts).toEqual({ lwwDiscarded: 1 })
})

test('lww: a deletion with a later stamp explains that nothing is found', () => {
  const deleted = (at: number) => lww().put('a', { timestampMs: 5 }).delete({ timestampMs: at }).finally([])
  expect(lost(deleted(6))).toEqual([])
  expect(lost(deleted(4))).toEqual([[1, 3]])
  // A retried deletion may have been applied again with a later timestamp.
  const contested = lww().put('a', { timestampMs: 5 }).delete({ timestampMs: 4, contested: true })
  expect(lost(contested.finally([]))).toEqual([])
})

test('an expired value may be missing', () => {
  expect(lost(siblings().put('a', { expiresAtMs: 1900 }).finally([]))).toEqual([])
  expect(lost(siblings().put('a', { expiresAtMs: 9000 }).finally([]))).toEqual([[1, 2]])
  expect(lost(siblings().put('a', { expiresAtMs: 9000 }).finally([]), { clockErrorMaxMs: 8000 })).toEqual([])
})

test('a write may be missing if no more owners acknowledged it than lost data', () => {
  expect(lost(siblings().put('a', { level: 'one' }).finally([]), { damagedNodes: 1 })).toEqual([])
  expect(lost(siblings().put('a').finally([]), { damagedNodes: 1 })).toEqual([[1, 2]])
})
