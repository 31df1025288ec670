import { expect, test } from 'vitest'
import { written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import {
  bucketResetKey,
  cellOf,
  decodeBucketReset,
  decodeGroup,
  decodeMarkingState,
  decodeSlot,
  encodeGroup,
  encodeMarkingState,
  groupKey,
  keyOfSpilled,
  markType,
  readConfirmations,
  readMarkedRecords,
  resetKey,
  slotKey,
  slotOfKey,
  spilledKey,
  writeConfirmation,
  writeMarkedRecord,
  writeSlot,
} from './mark-format.js'

const bytes = (hex: string) => Uint8Array.from(Buffer.from(hex.replaceAll(' ', ''), 'hex'))
const same = (found: Uint8Array, hex: string) => expect(Uint8Array.from(found)).toEqual(bytes(hex))
const key = bytes('0001 0abc 6b')
const marked = { partition: 0x205, key, high: -2, low: 3, bytes: 70_000 }
const request = '0502 0500 00010abc6b feffffff 03000000 70110100'

test('the messages have the bytes of protocol 10', () => {
  expect(markType).toEqual({ query: 122, request: 123, published: 124, unmarked: 125 })
  same(
    written((writer) => writeMarkedRecord(writer, marked)),
    request,
  )
  expect(readMarkedRecords(bytes(request + request), 1024)).toEqual([marked, marked])

  const confirmation = 'bc5a feffffff 03000000'
  same(
    written((writer) => writeConfirmation(writer, cellOf(0x205, key), -2, 3)),
    confirmation,
  )
  const confirmed: number[][] = []
  readConfirmations(bytes(confirmation), (...entry) => confirmed.push(entry))
  expect(confirmed).toEqual([[0x5abc, -2, 3]])
})

test.each([
  ['a partition that does not exist', request, 0x205],
  ['a key without a head', '0000 0100 6b feffffff 03000000 70110100', 1024],
  ['a truncated entry', request.slice(0, -2), 1024],
])('a request with %s is refused', (_, hex, partitions) => {
  expect(() => readMarkedRecords(bytes(hex), partitions)).toThrow(MalformedFrameError)
})

test('stored marks have the bytes of docs/internals/cluster/multi-master-formats.md', () => {
  for (const [state, hex] of [
    [{ trustedAfterMs: 5, scanAfterMs: undefined }, '0500000000000000'],
    [{ trustedAfterMs: 5, scanAfterMs: 2 ** 40 }, '0500000000000000 0000000000010000'],
  ] as const) {
    same(encodeMarkingState(state), hex)
    expect(decodeMarkingState(bytes(hex))).toEqual(state)
  }

  const [mark, slot] = [{ partition: 0x205, sinceMs: 9, key }, '0502 0900000000000000 00010abc6b']
  same(slotKey(0x010203), '01 010203')
  expect(slotOfKey(bytes('01 010203'))).toBe(0x010203)
  same(
    written((writer) => writeSlot(writer, mark)),
    slot,
  )
  expect(decodeSlot(bytes(slot))).toEqual(mark)

  same(groupKey(0x205, 0x102), '02 0205 0102')
  same(encodeGroup(9), '0900000000000000')
  expect(decodeGroup(groupKey(0x205, 0x102), encodeGroup(9))).toEqual({ partition: 0x205, bucket: 0x102, sinceMs: 9 })
  same(spilledKey(0x205, key), '03 0205 00010abc6b')
  expect(keyOfSpilled(spilledKey(0x205, key))).toEqual(key)
})

test('the keys of resets have the bytes of docs/internals/cluster/multi-master-formats.md', () => {
  same(resetKey, 'ffff0000')
  same(bucketResetKey(0x102, undefined), 'ffff0000 0102')
  same(bucketResetKey(0x102, bytes('00 0100 6b')), 'ffff0000 0102 00 0100 6b')
  expect(['ffff0000', 'ffff0000 01', 'ffff0000 0102', 'ffff0000 0102 6b'].map(bytes).map(decodeBucketReset)).toEqual([
    undefined,
    undefined,
    { bucket: 0x102, scope: bytes('') },
    { bucket: 0x102, scope: bytes('6b') },
  ])
})
