import { expect, test } from 'vitest'
import { recordOf } from '../../testing/test-records.js'
import { actorOf, memberNumberMax, mintingEpochMax } from '../causality/actor.js'
import { counterMax } from '../causality/vector-bytes.js'
import { checkMintable, checkRecord, isValidRecord, writeRecordHeader } from './record-format.js'

/** The history takes the bytes 5 to 30. The flags of the first sibling are at 52, followed by its expiry and id. */
const valid = recordOf('A1 B2 | A1=x@1~1#0.1 B2=y@2')

test.each<[string, Uint8Array]>([
  ['the first byte is not 0xc1', valid.with(0, 0xc2)],
  ['the first byte is not 0xc1', valid.subarray(0, 4)],
  ['no sibling', valid.with(4, 0)],
  ['the vector clock is truncated', valid.subarray(0, 30)],
  ['a sibling is truncated', valid.subarray(0, 31)],
  ['a sibling is truncated', valid.subarray(0, -1)],
  ['bytes after the last sibling', Uint8Array.of(...valid, 0)],
  ['a vector clock with an actor without a member', valid.with(7, 0)],
  ['a vector clock with actors out of order', recordOf('A1 A2 | A1=x@1')],
  ['a vector clock with a counter of 0', recordOf('A1 B0 | A1=x@1')],
  ['unknown flags 38', valid.with(52, 38)],
  ['an expiry of 0', valid.with(58, 0)],
  ['a request id of 0', valid.with(66, 0)],
  ['a tombstone with a value', valid.with(52, 7)],
  ['a dot outside the vector clock', recordOf('A1 B1 | A1=x@1 B2=y@2')],
  ['a dot outside the vector clock', recordOf('A1 | A0=x@1')],
  ['siblings out of order', recordOf('A2 B1 | B1=x@1 A2=y@2')],
  ['siblings out of order', recordOf('A2 | A2=x@1 A1=y@2')],
  ['siblings out of order', recordOf('A2 | A2=x@1 A2=y@2')],
])('a record is refused with the reason "%s"', (reason, bytes) => {
  const message = `${bytes.length} bytes are not a valid record: ${reason}`
  expect(() => checkRecord(bytes)).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION', message }))
  expect([valid, bytes].map(isValidRecord)).toEqual([true, false])
})

test.each<[string, (value: number) => unknown, number, string]>([
  ['counter', (counter) => checkMintable(counter, 1), counterMax, 'invalid causal context'],
  ['minted history', (entries) => checkMintable(1, entries), 1 << 14, 'invalid causal context'],
  ['merged history', (entries) => writeRecordHeader(new Uint8Array(5), entries, 1), 0xffff, 'too many entries (65536)'],
  ['member number', (member) => actorOf(member, 0), memberNumberMax, 'a member number must'],
  ['minting epoch', (epoch) => actorOf(1, epoch), mintingEpochMax, 'a minting epoch must'],
])('the greatest %s is accepted, and the next one is refused', (_, use, greatest, message) => {
  expect(() => use(greatest)).not.toThrow()
  expect(() => use(greatest + 1)).toThrow(message)
})
