import { expect, test } from 'vitest'
import { encodeRecord } from '../multi-master/record/record-format.js'
import { bucketRecordListener } from './bucket-record-listener.js'

const deleted = -1
const recordOf = (expiries: number[]) =>
  encodeRecord({
    history: [1, expiries.length],
    siblings: expiries.map((expiresAt, i) => ({
      actor: 1,
      counter: i + 1,
      stampMs: 100 + i,
      stampLogical: 0,
      tombstone: expiresAt === deleted,
      expiresAt: Math.max(expiresAt, 0),
      requestHigh: 0,
      requestLow: 0,
      value: new Uint8Array(),
    })),
  })

test.each([
  [[20_000], 20_000],
  [[0], 0],
  [[deleted], 0],
  [[30_000, 20_000], 30_000],
  [[deleted, 20_000], 20_000],
  [[20_000, 0], 0],
  [[5001], 5001],
  [[5000], 0],
])('at 10,000 ms, a record with the expiries %j is reported with %i', (expiries, expiresAt) => {
  const calls: unknown[] = []
  const listener = bucketRecordListener(
    (source, start, end, ...times) => calls.push([String(source.subarray(start, end)), ...times]),
    () => 10_000,
  )
  listener!(Buffer.from('..headkey..'), 2, 9, recordOf(expiries))
  expect(calls).toEqual([['key', expiresAt, 99 + expiries.length]])
})
