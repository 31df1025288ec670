import { expect, test } from 'vitest'
import { decodeLoadgenState, encodeLoadgenState } from './loadgen-state-format.js'

const state = {
  valueBytes: 100,
  recordCount: 2,
  keyPrefix: 'user',
  acknowledged: Uint32Array.of(1, 0, 7),
  issued: Uint32Array.of(1, 2, 4_000_000_000),
}
/** A golden state file of version 1. Any change of the format needs a new version. */
const golden = 'Q1NLTE9BREcBAAAAZAAAAAIAAAADAAAABAAAAHVzZXIBAAAAAAAAAAcAAAABAAAAAgAAAAAoa+6Qu6Xi'

test('writing and reading give the bytes of version 1', () => {
  expect(encodeLoadgenState(state).toString('base64')).toBe(golden)
  expect(decodeLoadgenState(Buffer.from(golden, 'base64'))).toEqual(state)
})

test('damaged files are refused with the reason', () => {
  const bytes = Buffer.from(golden, 'base64')
  expect(() => decodeLoadgenState(Buffer.from('hello, this is something else entirely'))).toThrow(
    'not a load generator state file',
  )
  expect(() => decodeLoadgenState(bytes.subarray(0, -1))).toThrow(/bytes instead of/)
  bytes[30]! ^= 1
  expect(() => decodeLoadgenState(bytes)).toThrow('checksum mismatch')
  bytes.writeUInt32LE(2, 8)
  expect(() => decodeLoadgenState(bytes)).toThrow('version 2, but this program reads version 1')
})
