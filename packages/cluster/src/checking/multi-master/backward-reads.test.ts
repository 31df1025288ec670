import { expect, test } from 'vitest'
import { HistoryBuilder } from '../../testing/history-builder.js'
import { backwardReads } from './backward-reads.js'

const found = (builder: HistoryBuilder, rest = {}) =>
  backwardReads(builder.history(rest)).violations.map(({ operations }) => operations)
const uncertain = () => new HistoryBuilder('siblings').put('a', { outcome: 'uncertain' })

test('a read shows a value that the previous read has shown', () => {
  expect(found(uncertain().get(['a']).get(['a']))).toEqual([])
  expect(found(uncertain().get(['a']).get([]))).toEqual([[2, 3]])
  expect(found(uncertain().get([]).get(['a']))).toEqual([])
})

test('or a value that has replaced it', () => {
  const replaced = uncertain()
    .get(['a'])
    .put('b', { seen: ['a'] })
  expect(found(replaced.get(['b']))).toEqual([])
})

test('does not apply to overlapping reads, to reads of one owner, or after the loss of a disk', () => {
  expect(found(uncertain().get(['a']).get([], { beganAtMs: 2400 }))).toEqual([])
  expect(found(uncertain().get(['a'], { level: 'one' }).get([]))).toEqual([])
  expect(found(uncertain().get(['a']).get([], { level: 'one' }))).toEqual([])
  expect(found(uncertain().get(['a']).get([]), { lostDisks: 1 })).toEqual([])
})

test('does not apply if the second read asks fewer owners', () => {
  expect(found(uncertain().get(['a'], { level: 'all' }).get([]))).toEqual([])
  expect(found(uncertain().get(['a']).get([], { level: 'all' }))).toEqual([[2, 3]])
})

test('a write that may have two stamps is judged by the stamp that was shown', () => {
  const shown = (contested: boolean, thenMs: number, endedAtMs = 1500) =>
    found(
      new HistoryBuilder('lww')
        .put('a', { timestampMs: 30, contested, endedAtMs })
        .put('b', { timestampMs: thenMs })
        .get(['a'], { timestampMs: 10 })
        .get(['b'], { timestampMs: thenMs }),
    )
  expect(shown(true, 20)).toEqual([])
  expect(shown(true, 5)).toEqual([[3, 4]])
  expect(shown(false, 20, 9000)).toEqual([])
  expect(shown(false, 20)).toEqual([[3, 4]])
})
