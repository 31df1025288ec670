import { Buffer } from 'node:buffer'
import { expect, test } from 'vitest'
import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import { type ClockSlot, clockFileBytes, newestSlot, readSlot, writeSlot } from './clock-format.js'

const slot: ClockSlot = {
  timeMs: 4096,
  serial: 3,
  boot: { id: 7, uptimeMs: 2 },
  isHeld: false,
  steps: [{ atMs: 1024, offsetMs: 2048 }],
}

test('a slot has the documented bytes, and any changed byte makes it count as blank', () => {
  const bytes = Buffer.alloc(clockFileBytes)
  expect(writeSlot(bytes, slot)).toBe(512)
  expect(bytes.toString('hex', 512, 568)).toBe(
    '43534b44434c4b0a' +
      '02000000' +
      '000000000000b040' +
      '03000000' +
      '07000000' +
      '0000000000000040' +
      '0000' +
      '0100' +
      '0000000000009040' +
      '000000000000a040',
  )
  expect([readSlot(bytes, 0), readSlot(bytes, 1)]).toEqual([undefined, slot])
  for (let at = 512; at < 572; at++) expect(readSlot(bytes.with(at, bytes[at]! ^ 0x80), 1)).toBeUndefined()
})

test.each([3, 4, 2 ** 32 - 1])('the slot after number %i wins, also with an earlier time', (serial) => {
  const bytes = new Uint8Array(clockFileBytes)
  const next = { timeMs: 1, serial: (serial + 1) >>> 0, boot: undefined, isHeld: true, steps: [] }
  writeSlot(bytes, { ...slot, serial })
  writeSlot(bytes, next)
  expect(newestSlot(bytes)).toEqual(next)
})

test.each([0, 1])('in a file of version 1 the later time wins, and is held: slot %i', (later) => {
  const bytes = Buffer.alloc(48)
  for (const index of [0, 1]) {
    const start = 24 * index
    bytes.write('CSKDCLK\n\x01', start)
    bytes.writeDoubleLE(index === later ? 9 : 8, start + 12)
    bytes.writeUInt32LE(crc32(bytes, viewOf(bytes), start, start + 20, 0), start + 20)
  }
  expect(newestSlot(bytes)).toEqual({ timeMs: 9, serial: 0, boot: undefined, isHeld: true, steps: [] })
})
