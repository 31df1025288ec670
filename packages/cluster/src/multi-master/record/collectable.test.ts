import { expect, test } from 'vitest'
import { recordOf } from '../../testing/test-records.js'
import { collectableAtMs, isCollectable, isDeletion, isStampedUpTo } from './collectable.js'

const optional = (record: string | undefined) => (record === undefined ? undefined : recordOf(record))

test.each([
  ['A1 | A1-@5', 5, 5],
  ['A1 | A1-@5~9', 5, 5],
  ['A1 | A1=x@5~9', 9, 5],
  ['A1 | A1=x@5~3', 5, 5],
  ['A1 B1 | A1-@7 B1-@5', 7, 7],
  ['A1 B1 | A1-@5 B1-@7', 7, 7],
  ['A1 B1 | A1=x@5~9 B1-@7', 9, 7],
  ['A1 B1 | A1-@7 B1=x@5~9', 9, 7],
  ['A1 | A1=x@5', Number.POSITIVE_INFINITY, 5],
  ['A1 B1 | A1-@7 B1=x@5', Number.POSITIVE_INFINITY, 7],
  ['A1 B1 | A1=x@5 B1-@7', Number.POSITIVE_INFINITY, 7],
])('%s is collectable from %d on, and stamped up to %d', (text, atMs, stampMs) => {
  const record = recordOf(text)
  expect(collectableAtMs(record)).toBe(atMs)
  const times = [3, 4, 5, 6, 7, 8, 9, 10]
  expect(times.filter((ms) => isCollectable(record, ms))).toEqual(times.filter((ms) => ms >= atMs))
  expect(times.filter((ms) => isStampedUpTo(record, ms))).toEqual(times.filter((ms) => ms >= stampMs))
})

test.each([
  ['A1 | A1=x@5~9', 8, false],
  ['A1 | A1=x@5~9', 9, true],
  ['A1 | A1-@9', 1, true],
  ['A1 B1 | A1-@9 B1=y@5~9', 8, false],
])('with a repaired time in the future, %s is collectable at the time %d: %s', (record, wallMs, expected) => {
  expect(isCollectable(recordOf(record), 100, wallMs)).toBe(expected)
})

test.each([
  ['A1 | A1-@1', undefined, true],
  ['A1 | A1=x@1', undefined, false],
  ['A1 | A1=x@1', 'A1 | A1=x@1', true],
  ['A1 B1 | A1-@2 B1=y@1', undefined, true],
  ['A1 B1 | A1=x@2 B1-@1', undefined, false],
  ['A1 B1 | A1=x@2 B1-@1', 'A1 | A1=x@2', true],
  ['A1 B1 | A1-@2 B1=y@1', 'A1 | A1-@2', false],
  ['A2 | A1=y@1^5', 'A1 | A1=x@1', false],
  ['A3 | A1=z@1^6', 'A2 | A1=y@1^5', false],
  ['A3 | A1-@1^6', 'A2 | A1=y@1^5', true],
  ['A2 B1 | A1=y@1^5', 'A2 | A1=y@1^5', true],
  ['A2 B1 | A1=y@9^15', 'A1 B1 | B1=x@2', false],
  ['A2 | A1=y@1^5', 'A2 B1 | B1=x@6', true],
])('%s after %s counts as a deletion: %s', (record, before, expected) => {
  expect(isDeletion(recordOf(record), optional(before))).toBe(expected)
})
