import { expect, test } from 'vitest'
import { HistoryBuilder } from '../../testing/history-builder.js'
import { check } from './all-checkers.js'

/** `k` has the siblings a and b, `gone` was deleted, and `late` is written while the listing runs. */
const history = new HistoryBuilder('siblings')
  .put('a')
  .put('b')
  .put('c', { key: 'gone' })
  .delete({ key: 'gone', seen: ['c'] })
  .put('e', { key: 'expired', expiresAtMs: 5600 })
  .put('d', { key: 'late' })
  .history()

test.each([
  [['k=a,b'], []],
  [['late=d', 'k=b,a'], []],
  [
    [],
    [
      [1, 9],
      [2, 9],
    ],
  ],
  [['k=a'], [[2, 9]]],
  [['k=a,b', 'gone=c'], [[3, 4, 9]]],
  [['k=a,b', 'expired=e'], [[5, 9]]],
  [['k=a,b', 'other=x'], [[9]]],
  [['k=a,b', 'k=a,b'], [[9]]],
])('the listing %j has violations that involve the operations %j', (listed, involved) => {
  const entries = listed
    .map((text) => text.split('='))
    .map(([key, values]) => ({ key: key!, values: values!.split(','), timestampMs: undefined }))
  const listing = { id: 9, bucket: history.operations[0]!.bucket, beganAtMs: 6000, endedAtMs: 7000, entries }
  const other = { ...listing, id: 10, bucket: { ...listing.bucket, name: 'empty' }, entries: [] }
  const { violations, counts } = check({ ...history, listings: [other, listing] })
  expect(violations).toMatchObject(involved.map((operations) => ({ checker: 'listings', operations })))
  expect(counts.listings).toBe(2)
})

test('with small quorums, a listing may miss a write only if a replica was unreachable', () => {
  const bucket = { ...history.operations[0]!.bucket, r: 1, w: 1 }
  const operations = [{ ...history.operations[0]!, bucket, w: 1 }]
  const violationsOf = (hadAllReplicas: boolean) => {
    const listings = [{ id: 9, bucket, beganAtMs: 6000, endedAtMs: 7000, entries: [], hadAllReplicas }]
    return check({ ...history, operations, listings }).violations.length
  }
  expect([violationsOf(true), violationsOf(false)]).toEqual([1, 0])
})
