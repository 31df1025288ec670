// The readers must give the same result however a file is split into chunks.
import assert from 'node:assert'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { parse } from 'csv-parse/sync'
import { stringify } from 'csv-stringify/sync'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RowReader } from './csv-rows.js'
import { openText } from './input-text.js'
import { itemSplitter, withoutWhitespace } from './json-items.js'

const chunksOf = (bytes: Buffer, size: number) =>
  Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size))
const size = fc.integer({ min: 1, max: 20 })
const text = fc.string({ unit: fc.constantFrom(...'a é😀",\\{}[]\r\n'), maxLength: 6 })

test('the items of JSON, with their lines', async () => {
  const document = fc.dictionary(text, fc.oneof(text, fc.array(fc.dictionary(text, text), { maxLength: 2 })), {
    maxKeys: 3,
  })
  await fc.assert(
    fc.property(
      fc.array(document, { maxLength: 4 }),
      fc.constantFrom(undefined, 0, 2),
      size,
      (documents, indent, cut) => {
        const compact = documents.map((each) => JSON.stringify(each))
        const file = indent === undefined ? compact.join('\r\n') : JSON.stringify(documents, null, indent)
        const splitter = itemSplitter(file, 1e6)
        const items = [
          ...chunksOf(Buffer.from(file), cut).flatMap((chunk) => [...splitter.push(chunk)]),
          ...splitter.finish(),
        ]
        assert.deepEqual(
          items.map((item) => ('bytes' in item ? String(withoutWhitespace(item.bytes)) : item)),
          compact,
        )
        for (const { line, column } of items) assert.equal([...file.split('\n')[line - 1]!][Number(column) - 1], '{')
      },
    ),
  )
})

test('the rows of CSV, with their lines, also after broken ones', async () => {
  const row = fc.option(fc.tuple(text, text), { freq: 3 })
  await fc.assert(
    fc.property(fc.array(row, { maxLength: 6 }), fc.constantFrom('\n', '\r\n', '\r'), size, (rows, end, cut) => {
      let file = ''
      const expected = rows.map((cells) => {
        const line = file.split(/\r\n|\n|\r/).length
        file += (cells === null ? 'a,b"c' : stringify([cells], { eof: false, quoted: true })) + end
        return [line, cells]
      })
      const reader = new RowReader({ delimiter: ',', isSpaced: false }, 1, 1e6)
      const found = []
      for (const chunk of chunksOf(Buffer.from(file), cut)) found.push(...reader.read(chunk))
      found.push(...reader.read(Buffer.alloc(0), true))
      assert.deepEqual(
        found.map((each) => [each.line, 'cells' in each ? each.cells : null]),
        expected,
      )
    }),
  )
})

test('any text has the rows that csv-parse finds, up to the same broken cell', async () => {
  const anyText = fc.string({ unit: fc.constantFrom(...'aé \t\u00a0\ufeff",,;\r\n', '""', ',"', '",'), maxLength: 14 })
  const isFilled = (row: string[] | number) => String(row) !== ''
  await fc.assert(
    fc.property(anyText, fc.constantFrom(',', ';', '\t'), fc.boolean(), size, (file, delimiter, isSpaced, cut) => {
      const expected: (string[] | number)[] = []
      try {
        const options = { delimiter, ltrim: isSpaced, record_delimiter: ['\r\n', '\n', '\r'], relax_column_count: true }
        parse(file, { ...options, on_record: (cells) => void expected.push(cells) })
      } catch (error) {
        expected.push((error as { index: number }).index)
      }
      const reader = new RowReader({ delimiter, isSpaced }, 1, 1e6)
      const found = [...chunksOf(Buffer.from(file), cut), Buffer.alloc(0)]
        .flatMap((chunk) => [...reader.read(chunk, chunk.length === 0)])
        .map((row) => ('cells' in row ? row.cells : row.cell))
      const end = found.findIndex((row) => typeof row === 'number') + 1 || found.length
      assert.deepEqual(found.slice(0, end).filter(isFilled), expected.filter(isFilled))
    }),
    { numRuns: 5000 },
  )
})

test('the rows after a quote that is never closed are read, with their lines', () => {
  for (const bytesMax of [10, 1000]) {
    const reader = new RowReader({ delimiter: ',', isSpaced: false }, 1, bytesMax)
    expect([...reader.read(Buffer.from('a,"b\r\nc,""\r\nd,e\r\n')), ...reader.read(Buffer.from('f'), true)]).toEqual([
      { line: 1, cell: 1, cause: expect.stringContaining('quote') },
      { line: 2, cells: ['c', ''] },
      { line: 3, cells: ['d', 'e'] },
      { line: 4, cells: ['f'] },
    ])
  }
})

test('UTF-16', async () => {
  const expected = 'a😀'.repeat(30_000)
  for (const cut of [1001, 1002, 1003]) {
    const { chunks } = await openText('-', Readable.from(chunksOf(Buffer.from(`\ufeff${expected}`, 'utf16le'), cut)))
    expect(String(await buffer(chunks)) === expected).toBe(true)
  }
})

test.each([
  ['\udc00b\n\n', 'inside'],
  ['\ud800', 'at the end'],
])('half a character of UTF-16 is refused with its line: %j, %s', async (end) => {
  const bytes = Buffer.from(`\ufeff${'aé€😀\r\n'.repeat(10_000)}ab${end}`, 'utf16le')
  for (const cut of [1001, 1002, 1003]) {
    const { chunks } = await openText('-', Readable.from(chunksOf(bytes, cut)))
    await expect(buffer(chunks)).rejects.toThrow('standard input: line 10001: half a character of UTF-16')
  }
})

test('a record without an end is refused, so that memory stays bounded', () => {
  for (const start of ['{"key": "', '[{"key": "'])
    expect([...itemSplitter(start, 1000).push(Buffer.from(start + 'x'.repeat(1000)))]).toMatchObject([
      { line: 1, isFatal: true, cause: expect.stringContaining('longer than 1000 B') },
    ])
  const rows = new RowReader({ delimiter: ',', isSpaced: false }, 1, 1000).read(Buffer.from(`"${'x'.repeat(2000)}`))
  expect([...rows]).toMatchObject([{ line: 1, cause: expect.stringContaining('longer than 1000 B') }])
})
