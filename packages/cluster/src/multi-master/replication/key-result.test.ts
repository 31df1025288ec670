import { expect, test } from 'vitest'
import type { KeyResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { keyOf, type StatusName } from '../../testing/replica-rig.js'
import { siblingsBucket } from '../../testing/small-cluster.js'
import { recordOf } from '../../testing/test-records.js'
import { contextOf } from '../record/context-format.js'
import { recordVersion } from '../record/read-record.js'
import { resultOfRead, resultOfWrite, writeError } from './key-result.js'
import { replyStatus } from './reply-status.js'

const key = keyOf('k')
const merges = new Map([['join', (values: readonly Uint8Array[]) => Buffer.from(`(${values.join('+')})`)]])
const merging = (name: string): Bucket => ({ ...siblingsBucket, resolution: { rule: 'merge', name, siblingsMax: 4 } })
const buckets = { siblings: siblingsBucket, join: merging('join'), unknown: merging('unknown') }

function textOf(result: KeyResult): string {
  if (result.status !== 'ok') return result.status
  const values = result.values.map(({ value, timestampMs, expiresAt }) => `${value}@${timestampMs}~${expiresAt}`)
  return [result.timestampMs, ...values].join(' ')
}

test.each<[keyof typeof buckets, string, read: string, written: string]>([
  ['siblings', 'A1=x@1~20', '1 x@1~20', '1'],
  ['siblings', 'A1-@1', 'notFound', '1'],
  ['siblings', 'A1=x@1 B1=y@2~20', '2 y@2~20 x@1~0', '2 y@2~20 x@1~0'],
  ['siblings', 'A1=x@1 B1-@2', '1 x@1~0', '1 x@1~0'],
  ['siblings', 'A1=x@3~10 B1-@2', 'notFound', '3'],
  ['join', 'A1=x@1 B1-@2', '1 x@1~0', '1 x@1~0'],
  ['join', 'A1=x@1 B1=y@2~20', '2 (y+x)@2~0', '2 (y+x)@2~0'],
  ['join', 'A1=x@1~30 B1=y@2~20', '2 (y+x)@2~30', '2 (y+x)@2~30'],
  ['unknown', 'A1=x@1 B1=y@2', '2 y@2~0 x@1~0', '2 y@2~0 x@1~0'],
])('with %s at the time 10, %s is read as "%s", and its write is answered with "%s"', (name, siblings, ...expected) => {
  const record = recordOf(`A1 B1 | ${siblings}`)
  const results = [resultOfRead, resultOfWrite].map((of) => of({ key, bucket: buckets[name] }, record, merges, 10))
  expect(results.map(textOf)).toEqual(expected)
  for (const result of results)
    expect(result).toMatchObject({ version: recordVersion(record, 10), context: contextOf(key, record) })
})

test('a key without a record is not found, and has an empty context', () => {
  const result = resultOfRead({ key, bucket: siblingsBucket }, undefined, merges, 10)
  expect(result).toEqual({ status: 'notFound', version: 0, context: new Uint8Array() })
})

test.each<[StatusName, string, RegExp]>([
  ['uncertain', 'UNCERTAIN', /^too few replicas of partition 7 confirmed.*may or may not have been applied/],
  ['condition', 'CONDITION', /^the condition.*nothing was written: read the key/],
  ['badContext', 'BAD_REQUEST', /^the context.*nothing was written: read the key/],
  ['tooLarge', 'BAD_REQUEST', /at most 67108864 bytes together; nothing was written: write less/],
  ['tooManySiblings', 'TOO_MANY_SIBLINGS', /siblings.*nothing was written: read them/],
  ['diskFull', 'DISK_FULL', /partition 7 have no disk space; nothing was written: free/],
  ['readOnly', 'READ_ONLY', /partition 7 are read-only.*nothing was written: restart/],
  ['exhausted', 'EXHAUSTED', /partition 7 are out of file descriptors.*nothing was written: retry later/],
  ['overloaded', 'OVERLOADED', /^too many requests.*nothing was written: retry/],
  ['unavailable', 'UNAVAILABLE', /partition 7 can be reached; nothing was written: retry/],
  ['damaged', 'UNAVAILABLE', /nothing was written/],
  ['stale', 'UNAVAILABLE', /nothing was written/],
])('a write with the status %s fails with %s', (status, code, message) => {
  const expected = { status: 'error', code: `CASKADE_${code}`, message: expect.stringMatching(message) }
  expect(writeError(replyStatus[status], 7)).toEqual(expected)
})
