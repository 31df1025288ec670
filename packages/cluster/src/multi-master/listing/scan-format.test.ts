import { expect, test } from 'vitest'
import { decodeHashes, decodeScannedRecords, encodeHashes, ScannedRecordsWriter } from './scan-format.js'

const records = [
  { partition: 258, key: Uint8Array.of(0, 1, 15, 255, 107), record: Uint8Array.of(0xc1, 7), hash: 2 ** 53 - 1 },
  { partition: 259, key: Uint8Array.of(0, 1, 0, 0, 108), record: new Uint8Array(), hash: 0 },
]
const base64Of = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex').toString('base64')

test('the records of a scan have the bytes of protocol 9', () => {
  const fixture = base64Of(
    '0201 0500 00010fff6b 02000000 c107 ffffffffffff1f00 0301 0500 000100006c 00000000 0000000000000000',
  )
  const writer = new ScannedRecordsWriter()
  for (const { partition, key, record, hash } of records) writer.add(partition, key, record, hash)
  expect(writer.toString()).toBe(fixture)
  expect(decodeScannedRecords(fixture)).toEqual(records)
  expect(() => decodeScannedRecords(fixture.slice(0, 20))).toThrow('bytes expected')
})

test('the hashes of a comparison have the bytes of protocol 9', () => {
  const fixture = base64Of('ffffffffffff1f00 0000000000000000')
  expect([encodeHashes(records), decodeHashes(fixture)]).toEqual([fixture, [2 ** 53 - 1, 0]])
})
