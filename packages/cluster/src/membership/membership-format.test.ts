import { expect, test } from 'vitest'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import type { GossipUpdate } from './gossip-update.js'
import { decodeMembership, encodeMembership, updateBytes } from './membership-format.js'

const update: GossipUpdate = {
  id: '00000000000000a1',
  verdict: 'suspect',
  incarnation: 2,
  boot: 3,
  run: 0x01020304,
  refutation: 5,
  accuser: '00000000000000b2',
  address: 'h:7',
}
const message = { sequence: 258, target: '00000000000000c3', updates: [update] }
const golden = [
  '02010000', // probe sequence number
  '00000000000000c3', // id of the node to ping
  '0100', // number of updates
  '00000000000000a1 01 02000000 03000000 04030201 05000000 00000000000000b2 0300683a37',
]
  .join('')
  .replaceAll(' ', '')

test('golden: a message with one rumour', () => {
  expect(Buffer.from(encodeMembership(message)).toString('hex')).toBe(golden)
  expect(decodeMembership(Buffer.from(golden, 'hex'))).toEqual(message)
  expect(encodeMembership(message)).toHaveLength(14 + updateBytes(update))
})

test('truncated and too long messages and unknown verdicts are refused', () => {
  const bytes = Buffer.from(golden, 'hex')
  for (let end = 0; end < bytes.length; end++)
    expect(() => decodeMembership(bytes.subarray(0, end))).toThrow(MalformedFrameError)
  expect(() => decodeMembership(Buffer.concat([bytes, Buffer.alloc(1)]))).toThrow(MalformedFrameError)
  const verdict = Buffer.from(bytes)
  verdict[22] = 9
  expect(() => decodeMembership(verdict)).toThrow(MalformedFrameError)
  const many = Buffer.from(bytes)
  many.writeUInt16LE(65535, 12)
  expect(() => decodeMembership(many)).toThrow(/rumours, got 65535/)
})
