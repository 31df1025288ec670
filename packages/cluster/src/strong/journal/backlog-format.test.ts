import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { readChunk, writeChunk, writeChunkPrefix } from './backlog-format.js'

const entries = [
  { term: 2, time: 70, writes: Buffer.of(1, 1, 0, 97) },
  { term: 3, time: 75, writes: Buffer.of() },
]
const chunk = { partition: 7, before: { number: 299, term: 2 }, last: { number: 301, term: 3 }, entries }
// Existing data files must stay readable, so never change this fixture.
const fixture = '0107ab0202ad02030202460401010061030500'

function read(hex: string) {
  const reader = new ByteReader()
  reader.reset(Buffer.from(hex, 'hex'))
  return readChunk(reader)
}

test('a chunk has the bytes of format version 1, and a newer one is refused', () => {
  const writer = new ByteWriter()
  writeChunk(writer, chunk)
  expect(Buffer.from(writer.copy()).toString('hex')).toBe(fixture)
  const found = read(fixture)
  expect({ ...found, entries: found.entries.map((each) => ({ ...each, writes: Buffer.from(each.writes) })) }).toEqual(
    chunk,
  )
  expect(() => read(`03${fixture.slice(2)}`)).toThrow('format version 3')
})

test('a chunk of format version 2 has the same entries, as journal records of either type', () => {
  const prefix = '0207a8020201ad0203'
  const pieces = [
    '0c000000' + '0107ab0202000246' + '01010061',
    '1a000000' + '0800ffff070003000000' + '2d01000000000000' + '4b00000000000000',
  ]
  const writer = new ByteWriter()
  writeChunkPrefix(writer, { partition: 7, before: { number: 296, term: 2 }, terms: [{ number: 301, term: 3 }] })
  expect(Buffer.from(writer.copy()).toString('hex')).toBe(prefix)
  const found = read(`${prefix}0300000002000000${pieces.join('')}`)
  expect({ ...found, entries: found.entries.map((each) => ({ ...each, writes: Buffer.from(each.writes) })) }).toEqual(
    chunk,
  )
})
