import { viewOf } from '@caskade/engine'
import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { BlockCursor, paddedBytes, readEntryHeader, sealEntry } from './block-format.js'

const header = { partition: 0x0102, term: 0x03040506, number: 2 ** 32 + 9, time: 2 ** 53 - 2 }
/** Length, type, hidden, lag, partition, term, number, time, three bytes of writes, and padding. */
const entryHex = '1d000000 08 01 0300 0201 06050403 0900000001000000 feffffffffff1f00 eeeeee 00000000000000'.replaceAll(
  ' ',
  '',
)

function sealed(commit: number, hasHidden: boolean): Buffer {
  const bytes = Buffer.alloc(56, 0xee)
  sealEntry(viewOf(bytes), { ...header, start: 38, end: 41 }, commit, hasHidden)
  return bytes
}

function headerOf(bytes: Uint8Array, at: number): ReturnType<typeof readEntryHeader> {
  const reader = new ByteReader()
  reader.reset(bytes, at + 5)
  return readEntryHeader(reader)
}

test('an entry has the bytes of docs/internals/cluster/strong-formats.md, and leaves its neighbours alone', () => {
  expect(sealed(header.number - 4, true).toString('hex')).toBe(`${'ee'.repeat(8)}${entryHex}${'ee'.repeat(8)}`)
  expect([0, 1, 8, 9].map(paddedBytes)).toEqual([0, 8, 8, 16])
})

test.each([
  [0, true],
  [65_534, true],
  [65_535, false],
  [70_000, false],
])('a lag of %i entries tells the commit index: %s', (lag, isKnown) => {
  const commit = header.number - 1 - lag
  const changed = sealed(header.number - 9, false)
  const cursor = new BlockCursor().begin(changed, 8, 48)
  cursor.next()
  cursor.setLag(lag)
  const expected = { ...header, commit: isKnown ? commit : undefined }
  expect([headerOf(sealed(commit, false), 8), headerOf(changed, 8)]).toEqual([expected, expected])
})

test('a cursor visits each entry of a range, also when it is reused', () => {
  const bytes = Buffer.concat([sealed(0, true).subarray(0, 48), sealed(0, false).subarray(8)])
  const cursor = new BlockCursor().begin(Buffer.from(entryHex, 'hex'))
  cursor.next()
  const entries: object[] = []
  for (cursor.begin(bytes, 8, 88).check(); cursor.next();) {
    const { partition, term, number, time, hasHidden, from, start, end, to } = cursor
    entries.push({ partition, term, number, time, hasHidden, places: [from, start, end, to] })
  }
  expect(entries).toEqual([
    { ...header, hasHidden: true, places: [8, 38, 41, 48] },
    { ...header, hasHidden: false, places: [48, 78, 81, 88] },
  ])
})

test.each<[string, number, (entry: Buffer) => void, boolean]>([
  ['as it was sealed', 40, () => {}, true],
  ['without writes', 32, (entry) => entry.writeUInt32LE(26), true],
  ['without padding', 40, (entry) => entry.writeUInt32LE(36), true],
  ['shorter than its header', 32, (entry) => entry.writeUInt32LE(25), false],
  ['longer than the block', 40, (entry) => entry.writeUInt32LE(37), false],
  ['whose length overflows', 40, (entry) => entry.writeUInt32LE(2 ** 32 - 4), false],
  ['whose padding is cut off', 39, () => {}, false],
  ['whose length is cut off', 2, () => {}, false],
  ['of another type', 40, (entry) => entry.writeUInt8(1, 4), false],
  ['with a time of 2^53', 40, (entry) => entry.writeUInt32LE(0x20_0000, 26), false],
])('the check of a second entry %s', (_, length, change, isValid) => {
  const second = Buffer.from(entryHex, 'hex')
  change(second)
  const check = (): void =>
    new BlockCursor().begin(Buffer.concat([Buffer.from(entryHex, 'hex'), second.subarray(0, length)])).check()
  if (isValid) expect(check).not.toThrow()
  else expect(check).toThrow(new MalformedFrameError(40, 'a batch of journal entries has an invalid entry'))
})
