import { Buffer } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { expect, test } from 'vitest'
import { type BackupRecord, decodeRecords, encodeRecords, splitRecords } from './backup-record-format.js'
import { multiMasterRecordTest } from './bucket-layout.js'

const recordAt = (key: string, more: Partial<BackupRecord> = {}): BackupRecord => ({
  kind: 'put',
  key: Buffer.from(key),
  value: Buffer.from('v'),
  tag: 0,
  expiresAt: 0,
  stamp: 0,
  time: 0,
  ...more,
})

test('siblings, and live strong values under a multi-master prefix, are restored as multi-master records', () => {
  const buckets = [
    { prefix: 'm:', kind: 'multi-master' },
    { prefix: 'm:s:', kind: 'strong' },
  ] as const
  const list = encodeRecords([
    recordAt('a'),
    recordAt('m:expired', { expiresAt: 100 }),
    recordAt('m:expiring', { expiresAt: 101 }),
    recordAt('m:hash', { tag: valueTag.hash }),
    recordAt('m:lasting'),
    recordAt('m:s:1'),
    recordAt('m:sibling', { kind: 'sibling', expiresAt: 1 }),
  ])
  const keys = splitRecords(list, multiMasterRecordTest(buckets, 100)).map((each) =>
    Array.from(decodeRecords(each), ({ key }) => Buffer.from(key).toString()),
  )
  expect(keys).toEqual([
    ['m:expiring', 'm:lasting', 'm:sibling'],
    ['a', 'm:expired', 'm:hash', 'm:s:1'],
  ])
})
