import { Buffer } from 'node:buffer'
import { restoreKey } from '@caskade/engine/internal'
import { expect, test } from 'vitest'
import { type BackupRecord, encodeRecords } from './backup-record-format.js'
import { countKeys } from './key-counts.js'

const listOf = (kind: BackupRecord['kind'], ...records: [key: string, expiresAt: number][]): Uint8Array =>
  encodeRecords(
    records.map(([key, expiresAt]) => ({
      kind,
      key: Buffer.from(key),
      value: Buffer.from('v'),
      tag: 0,
      expiresAt,
      stamp: 0,
      time: 0,
    })),
  )
const times = { pointMs: 100, nowMs: 200 }

test('keys count if they existed at the recovery point, and as expired if they have ended since', () => {
  const list = listOf('put', ['a', 0], ['b', 100], ['c', 101], ['d', 200], ['e', 201])
  expect(countKeys(list, times)).toEqual({ records: 4, expiredRecords: 2 })
  // A recovery point ahead of the clock.
  expect(countKeys(list, { pointMs: 300, nowMs: 200 })).toEqual({ records: 2, expiredRecords: 0 })
})

test('a multi-master key counts once, and expires with its last sibling', () => {
  const list = listOf('sibling', ['a', 150], ['a', 0], ['a', 50], ['b', 50], ['b', 150], ['c', 50], ['c', 60])
  expect(countKeys(list, times)).toEqual({ records: 2, expiredRecords: 1 })
})

test('the marker of a restore does not count', () => {
  const none = { records: 0, expiredRecords: 0 }
  expect(countKeys(listOf('put', [Buffer.from(restoreKey).toString(), 0]), times)).toEqual(none)
})
