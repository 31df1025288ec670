import { expect, test } from 'vitest'
import { HistoryBuilder } from '../../testing/history-builder.js'
import { versions } from './versions.js'
import { writeOrder } from './write-order.js'

test.each([
  ['one after the other', {}, 1],
  ['at the same time', { beganAtMs: 1200 }, 0],
  ['the second is uncertain', { outcome: 'uncertain' }, 0],
  ['their quorums do not overlap', { level: 'one' }, 0],
] as const)('the first of two writes stays, with the later timestamp: %s', (_, second, violations) => {
  const writes = () => new HistoryBuilder('lww').put('1', { timestampMs: 9 }).put('2', { timestampMs: 5, ...second })
  expect(writeOrder(writes().finally(['1']).history()).violations).toHaveLength(violations)
  expect(writeOrder(writes().finally(['2']).history()).violations).toEqual([])
})

test('different values must not have the same version', () => {
  const reads = new HistoryBuilder('lww')
    .get(['a'], { version: 7 })
    .get(['a'], { version: 7 })
    .get(['b'], { version: 8 })
  expect(versions(reads.get(['c']).get(['d']).history()).violations).toEqual([])
  expect(versions(reads.get(['b'], { version: 7 }).history()).violations).toHaveLength(1)
})
