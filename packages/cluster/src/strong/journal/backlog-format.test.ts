import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { readChunk, writeChunk } from './backlog-format.js'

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
  expect(() => read(`02${fixture.slice(2)}`)).toThrow('format version 2')
})
