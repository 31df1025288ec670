import { expect, test } from 'vitest'
import { RecordView } from '../../log/record.js'
import { RowCache, rowCacheBytes } from './row-cache.js'

/** 32 sets, and so windows of 32 probes. */
const rowsBytes = 4096

function add(cache: RowCache, hash: number, value = 'value') {
  const fields = {
    keyBytes: Buffer.from('_key'),
    keyStart: 1,
    keyEnd: 4,
    tag: 3,
    sequence: 2 ** 40,
    expiresAt: 7,
    stamp: 9,
  }
  const row = cache.reserve(hash, Object.assign(new RecordView(), fields), value.length)
  if (row === 0) return 0
  cache.bytes.set(Buffer.from(value), cache.valueStartOf(row))
  cache.commit(hash, row)
  return row
}

test('a key is admitted at its second read, and its row has all fields of the record', () => {
  const cache = new RowCache(rowsBytes)
  expect([add(cache, 5), cache.probe(5), cache.probe(5)]).toEqual([0, 0, -1])
  const row = add(cache, 5)
  expect([cache.probe(5), add(cache, 5), cache.usedBytes]).toEqual([row, 0, 40])
  const record = Object.assign(new RecordView(), { kind: 1 })
  cache.read(row, record)
  expect(record).toMatchObject({ kind: 0, tag: 3, sequence: 2 ** 40, expiresAt: 7, stamp: 9 })
  expect(Buffer.from(record.keyBytes.subarray(record.keyStart, record.keyEnd)).toString()).toBe('key')
  expect(Buffer.from(record.ownedValue()).toString()).toBe('value')
  expect(rowCacheBytes(rowsBytes)).toBe(rowsBytes + cache.slots.byteLength)
})

test('keys that were read once replace each other in a set, but never a row', () => {
  const cache = new RowCache(rowsBytes)
  const [a, b, c, d] = [1, 33, 65, 97]
  expect([a, b, c, a, c, b].map((hash) => cache.probe(hash))).toEqual([0, 0, 0, -1, -1, 0])
  const second = add(cache, b)
  expect([c, c, a, a].map((hash) => cache.probe(hash))).toEqual([0, -1, 0, -1])
  const first = add(cache, a)
  expect([d, d, a, b].map((hash) => cache.probe(hash))).toEqual([0, 0, first, second])
  expect([first > 0, second > 0]).toEqual([true, true])
})

test('a full cache admits nothing, and starts again with the next batch', () => {
  const cache = new RowCache(rowsBytes)
  cache.beginBatch(5)
  const rows = [1, 2, 3, 4, 5].map((hash) => cache.probe(hash) + add(cache, hash, 'v'.repeat(973)))
  expect(rows).toEqual([64, 1072, 2080, 3088, 0])
  expect([cache.beginBatch(1), cache.probe(1), cache.usedBytes]).toEqual([true, 0, 0])
})

test.each([
  [5, 128],
  [6, 0],
])('after a window with %i hits in 32 probes, the cache rests for %i reads', (hits, rest) => {
  const cache = new RowCache(rowsBytes)
  for (let window = 0; window < 2; window++) {
    cache.endBatch(31, hits)
    expect(cache.beginBatch(1)).toBe(true)
    cache.endBatch(1, 0)
    let reads = 0
    while (!cache.beginBatch(8)) reads += 8
    expect(reads).toBe(rest)
  }
})
