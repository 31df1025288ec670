import { expect, test } from 'vitest'
import { hashKey } from '../../bytes/key-hash.js'
import { RecordView } from '../../log/record.js'
import { SeededRandom } from '../../testing/index.js'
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

test.each([1, 2, 3])('a full cache keeps the rows that are read, and never shows a wrong one (seed %i)', (seed) => {
  const random = new SeededRandom(seed)
  const cache = new RowCache(1 << 16)
  const record = new RecordView()
  const versions = new Map<string, number>()
  /** Returns whether the key had a row. */
  const read = (name: string): boolean => {
    const key = Buffer.from(name)
    const hash = hashKey(key, 0, key.length) | 0
    const value = Buffer.from(`${name}.${versions.get(name)}`.repeat(1 + (hash & 15)))
    if (cache.find(hash, key, 0, key.length, record)) {
      expect(Buffer.from(record.ownedValue())).toEqual(value)
      return true
    }
    const fields = { keyBytes: key, keyStart: 0, keyEnd: key.length, valueBytes: value, valueStart: 0 }
    if (cache.probe(hash) < 0) cache.add(hash, Object.assign(record, fields, { valueEnd: value.length }))
    return false
  }
  let [hotHits, coldAdmissions] = [0, 0]
  for (let step = 0; step < 4000; step++) {
    hotHits += Number(read(`hot${step % 40}`))
    coldAdmissions += Number([1, 2, 3].map(() => read(`cold${step}`))[2])
    const changed = Buffer.from(`changing${random.below(20)}`)
    read(`${changed}`)
    if (!random.chance(0.2)) continue
    versions.set(`${changed}`, step)
    cache.forget(hashKey(changed, 0, changed.length) | 0)
  }
  expect(hotHits).toBeGreaterThan(3800)
  expect(coldAdmissions).toBeGreaterThan(2500)
  expect(cache.usedBytes).toBeGreaterThan(0.85 * 2 ** 16)
  expect(cache.usedBytes).toBeLessThan(2 ** 16)
})

test('a row that does not fit is not admitted', () => {
  const cache = new RowCache(rowsBytes)
  const sizes = [1022, 1021, 1021, 1021, 702, 701]
  const rows = sizes.map((size, hash) => cache.probe(hash + 1) + add(cache, hash + 1, 'v'.repeat(size)))
  expect(rows).toEqual([0, 64, 1120, 2176, 0, 3232])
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
