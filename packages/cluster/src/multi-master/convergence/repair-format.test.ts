import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import {
  decodePullRequest,
  decodePullResponse,
  decodeRepairReport,
  encodePullRequest,
  encodePullResponse,
  encodeRepairReport,
} from './repair-format.js'

const key = Uint8Array.of(0, 1, 0x6b)
const pull = {
  requestId: 77,
  partition: 517,
  replicaEpoch: 9,
  n: 3,
  level: 1,
  indexes: [15],
  hashes: [1, 2],
  bucket: 1,
  after: key,
}

const cases = [
  {
    message: pull,
    encode: encodePullRequest,
    decode: decodePullRequest,
    golden: '4d00000005020900000000000000030101000f00020001000000020000000100030000016b',
  },
  {
    message: {
      requestId: 77,
      status: 7,
      differing: [15],
      records: [{ key, record: Uint8Array.of(0xc1) }],
      hasMore: true,
    },
    encode: encodePullResponse,
    decode: decodePullResponse,
    golden: '4d0000000701000f000100030000016b01000000c101',
  },
  {
    message: { epoch: 9, wallMs: 3, fencedMs: 2, blocked: new Set([517]), pulledMs: new Map([[4, 1]]) },
    encode: encodeRepairReport,
    decode: decodeRepairReport,
    golden: '09000000000000000300000000000000020000000000000001000502010004000100000000000000',
  },
]

test('nodes that no hash tree has are refused', () => {
  for (const wrong of [{ level: 4 }, { indexes: [16] }])
    expect(() => decodePullRequest(encodePullRequest({ ...pull, ...wrong }))).toThrow(MalformedFrameError)
})

test.each(cases)('golden %#: $golden', ({ message, encode, decode, golden }) => {
  const bytes = (encode as (message: unknown) => Uint8Array)(message)
  expect(Buffer.from(bytes).toString('hex')).toBe(golden)
  expect(decode(new Uint8Array(bytes))).toEqual(message)
})

test('since protocol 10, a response may end with the indexes of its unpublished records', () => {
  const message = { requestId: 77, status: 7, differing: [], records: [], hasMore: false, unpublished: [258] }
  const bytes = encodePullResponse(message)
  expect(Buffer.from(bytes).toString('hex')).toBe('4d00000007000000000001000201')
  expect(decodePullResponse(new Uint8Array(bytes))).toEqual(message)
})

test('truncated and too long messages are refused', () => {
  for (const { encode, decode, message } of cases) {
    const bytes = new Uint8Array((encode as (message: unknown) => Uint8Array)(message))
    for (let size = 0; size < bytes.length; size++)
      expect(() => decode(bytes.subarray(0, size)), `${size} of ${bytes.length}`).toThrow(MalformedFrameError)
    expect(() => decode(Buffer.concat([bytes, Buffer.of(0)]))).toThrow(MalformedFrameError)
  }
})

test('random bytes are decoded, or refused with MalformedFrameError', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(...cases), fc.uint8Array({ maxLength: 100 }), ({ decode }, bytes) => {
      try {
        decode(bytes)
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedFrameError)
      }
    }),
  )
})
