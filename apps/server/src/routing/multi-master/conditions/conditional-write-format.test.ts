import { expect, test } from 'vitest'
import {
  decodePipeline,
  decodeRequest,
  decodeReservation,
  decodeResponse,
  encodeFailedResponse,
  encodePipeline,
  encodeRequest,
  encodeReservation,
  encodeResponse,
} from './conditional-write-format.js'

// The hex strings are the fixtures of protocols 10 and 11, and must not change.

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const bytes = (text: string) => new TextEncoder().encode(text)
const fixture = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')

test.each([
  [{ modifies: true, w: 0 }, '02 05 ac02 00 01 01006b 00000000 0100000063'],
  [
    { modifies: false, w: 3, context: bytes('x'), siblings: [{ expiresAt: 9, value: bytes('v') }] },
    '02 05 ac02 03 00 01006b 0100000078 0100000063 09 0100000076',
  ],
])('a request with %j', (fields, encoded) => {
  const request = { write: { key: bytes('k'), command: bytes('c'), ...fields }, remainingMs: 5, endsAtMs: 300 }
  expect(hex(encodeRequest(request))).toBe(hex(fixture(encoded)))
  expect(decodeRequest(fixture(encoded))).toEqual(request)
})

test('a pipeline', () => {
  const commands = [
    { command: bytes('a'), modifies: false },
    { command: bytes('bc'), modifies: true },
  ]
  const encoded = fixture('1a 00 0100000061 01 020000006263')
  const { command, modifies } = encodePipeline(commands)
  expect([hex(command), modifies, encodePipeline([commands[0]!]).modifies]).toEqual([hex(encoded), true, false])
  expect(decodePipeline(encoded)).toEqual(commands)
})

const values = [{ timestampMs: 3, expiresAt: 4, value: bytes('v') }]

test.each([
  [undefined, ''],
  [{ reply: bytes('r'), written: undefined }, '00 0100000072'],
  [
    { reply: bytes('r'), written: { status: 'ok' as const, version: 1, timestampMs: 2, context: bytes('x'), values } },
    '01 0100000072 01 02 0100000078 03 04 0100000076',
  ],
])('the response %j', (result, encoded) => {
  expect(hex(encodeResponse(result))).toBe(hex(fixture(encoded)))
  expect(decodeResponse(fixture(encoded))).toEqual(result)
})

test('a failure keeps its code and message', () => {
  const failure = { code: 'CASKADE_UNCERTAIN', message: 'größer' } as const
  expect(() => decodeResponse(encodeFailedResponse(failure))).toThrow(expect.objectContaining(failure))
})

test('a reservation', () => {
  const reservation = { term: 3, step: 2, ceilingMs: 2 ** 42 }
  expect(hex(encodeReservation(reservation))).toBe('19030280808080808001')
  expect(decodeReservation(fixture('19030280808080808001'))).toEqual(reservation)
})
