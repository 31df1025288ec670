import assert from 'node:assert/strict'
import { type Entry, valueTag } from '@caskade/engine'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { BucketEntry } from '../../routing/multi-master/multi-master.js'
import { responseBytesMax } from '../../routing/request/response-limits.js'
import { itemsJson, pageJson, pageLines, recordJson, writtenJson } from './record-json.js'

/* These tests build the expected responses as plain objects, and compare with the bytes from `JSON.stringify`. */

const text = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.string({ unit: fc.constantFrom(...'aaaa !#[]"\\\n\r\x00\x7f\x1fé\ufffd'), maxLength: 9 }),
)
/**
 * How often to repeat the generated text. The longest values exceed `JsonWriter`'s `sliceBytes`, so they are written in
 * pieces, and a few of them together overflow its output buffer.
 */
const times = fc.constantFrom(...Array<number>(20).fill(1), 7, 200, 9000)
const repeated = fc.tuple(text, times).map(([each, count]) => each.repeat(count))
const bytes = fc.oneof(
  repeated.map((each) => Buffer.from(each)),
  fc.tuple(fc.uint8Array(), times).map(([each, count]) => Buffer.concat(Array(count).fill(each))),
  fc.uint8Array(),
)
const stored = fc.oneof(
  fc.record({ value: bytes, tag: fc.constantFrom(valueTag.raw, valueTag.text, valueTag.binary) }),
  fc.record({ value: repeated.map((each) => Buffer.from(JSON.stringify([each]))), tag: fc.constant(valueTag.json) }),
)
const number = fc.oneof(
  fc.nat(2),
  fc.maxSafeNat(),
  fc.nat(2).map((less) => 90_071_992e8 - less),
  fc.tuple(fc.nat(15), fc.nat(1)).map(([digits, less]) => 10 ** digits - less),
)
const single: fc.Arbitrary<Entry> = fc
  .tuple(stored, fc.record({ key: bytes, version: number, writtenAt: number, expiresAt: number }))
  .map(([value, rest]) => ({ ...value, ...rest, sequence: 0 }))
const record: fc.Arbitrary<BucketEntry> = fc
  .tuple(
    single,
    fc.record(
      { context: fc.uint8Array(), siblings: fc.array(single, { minLength: 1, maxLength: 3 }) },
      { requiredKeys: [] },
    ),
  )
  .map(([entry, more]) => ({ ...entry, ...more }))
const pages = await fc.sample(fc.array(record, { maxLength: 12 }), { numRuns: 80, seed: 1 })

function textOf(bytes: Uint8Array): string | undefined {
  const decoded = Buffer.from(bytes).toString()
  return Buffer.from(decoded).equals(bytes) ? decoded : undefined
}
const keyOf = (key: Uint8Array) => textOf(key) ?? { base64: Buffer.from(key).toString('base64') }
function valueIn({ value, tag }: Entry): object {
  if (tag === valueTag.json) return { value: JSON.parse(textOf(value)!) }
  if (tag !== valueTag.binary && textOf(value) !== undefined) return { value: textOf(value) }
  return { value: Buffer.from(value).toString('base64'), encoding: 'base64' }
}
const timesOf = (entry: Entry) => ({ timestamp: entry.writtenAt || undefined, expiresAt: entry.expiresAt || undefined })
const siblingsOf = ({ context, siblings }: BucketEntry) => ({
  context: context && Buffer.from(context).toString('base64url'),
  siblings: siblings?.map((each) => ({ ...valueIn(each), ...timesOf(each) })),
})
const recordOf = (entry: BucketEntry) => ({
  key: keyOf(entry.key),
  ...valueIn(entry),
  version: entry.version,
  ...timesOf(entry),
  ...siblingsOf(entry),
})
const assertJson = (response: string | Buffer, expected: object) =>
  assert.ok(Buffer.from(response).equals(Buffer.from(JSON.stringify(expected))), String(response).slice(0, 1000))

test('the answers for one key have the bytes of JSON.stringify', () => {
  for (const entry of pages.flat()) {
    const { version, writtenAt: timestamp, context, siblings } = entry
    assertJson(recordJson(entry), recordOf(entry))
    const written = { success: true, version, timestamp, ...siblingsOf(entry) }
    assertJson(writtenJson({ version, timestamp, context, siblings }), written)
  }
})

test('so have batches and listings, which stay unchanged when later answers are written', () => {
  const responses = pages.flatMap((page): [string | Buffer, object][] => {
    const keys = page.map(({ key }) => key)
    const found = page.map((entry, i) => (i % 3 === 1 ? undefined : entry))
    const items = found.map((entry, i) =>
      entry === undefined ? { found: false, key: keyOf(keys[i]!) } : { found: true, ...recordOf(entry) },
    )
    const heads = page.map((entry) => ({ key: keyOf(entry.key), version: entry.version, ...timesOf(entry) }))
    return [
      [itemsJson('{', keys, found), { items }],
      [itemsJson('{"success":true,', keys, found, { version: 1 }), { success: true, items, version: 1 }],
      [pageJson(page, true, { cursor: undefined }), { items: page.map(recordOf) }],
      [pageJson(page, false, { cursor: 'é' }), { items: heads, cursor: 'é' }],
    ]
  })
  for (const [response, expected] of responses) assertJson(response, expected)
  expect(responses.filter(([response]) => response.length > 256 << 10).length).toBeGreaterThan(3)
})

test('each line of an export parses to its record', () => {
  const lineValueOf = (entry: Entry) => ({ ...valueIn(entry), expiresAt: entry.expiresAt || undefined })
  for (const page of pages) {
    const lines = pageLines(page, true).toString().split('\n').slice(0, -1)
    assertJson(
      JSON.stringify(lines.map((line) => JSON.parse(line))),
      page.map((each) => ({ key: keyOf(each.key), ...lineValueOf(each), siblings: each.siblings?.map(lineValueOf) })),
    )
  }
})

const entryWith = (value: Buffer, tag: number): Entry => ({
  key: Buffer.from('k'),
  value,
  tag,
  version: 1,
  sequence: 1,
  writtenAt: 0,
  expiresAt: 0,
})

test.each([1, 100_000])('JSON with %i line breaks is unchanged in an answer, and on one line in an export', (count) => {
  const entry = entryWith(Buffer.from(`[${'\r\n'.repeat(count)}]`), valueTag.json)
  expect(String(recordJson(entry))).toBe(`{"key":"k","value":${entry.value},"version":1}`)
  expect(String(pageLines([entry], true))).toBe(`{"key": "k", "value": [${'  '.repeat(count)}]}\n`)
})

test('JSON that a program has stored is unchanged even if it is not UTF-8', () => {
  const response = recordJson(entryWith(Buffer.from('"\xff"', 'latin1'), valueTag.json))
  expect(Buffer.from(response).toString('latin1')).toBe('{"key":"k","value":"\xff","version":1}')
})

test('an answer that is refused as too long leaves nothing in the next one', () => {
  const entries = Array<Entry>(64).fill(entryWith(Buffer.alloc(responseBytesMax / 64, '1'), valueTag.json))
  const keys = entries.map(({ key }) => key)
  expect(() => itemsJson('{', keys, entries)).toThrow('ask for fewer keys')
  expect(itemsJson('{', [], []).toString()).toBe('{"items":[]}')
})
