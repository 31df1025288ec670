import { expect, test } from 'vitest'
import { SeededRandom } from '../../testing/index.js'
import { buildHashIndex, HashIndex, hashIndexBytes } from './hash-index.js'

function build(records: (readonly [hash: number, block: number, offset: number])[], blockCount = 0) {
  return buildHashIndex({
    count: records.length,
    hashes: Int32Array.from(records, ([hash]) => hash),
    blocks: Uint32Array.from(records, ([, block]) => block),
    offsets: Uint32Array.from(records, ([, , offset]) => offset),
    blockBases: Float64Array.from({ length: 2 * blockCount }, (_, i) => (i % 2 ? 2 ** 40 + (i >> 1) : 5000 * (i >> 1))),
  })
}

function matches(index: HashIndex, hash: number) {
  const found = []
  for (let cell = index.probe(hash, index.firstCell(hash)); cell >= 0; cell = index.probe(hash, cell + 1))
    found.push([index.recordAt(cell), index.baseSequenceAt(cell) - 2 ** 40])
  return found
}

test('every record is found by its hash, with few others, in the stated memory', () => {
  const random = new SeededRandom(1)
  const records = Array.from(
    { length: 20_000 },
    (_, i) => [random.between(0, 2 ** 32 - 1) | 0, Math.floor(i / 40), 10 + 100 * (i % 40)] as const,
  )
  const index = new HashIndex(build(records, 500)!)
  const found = records.map(([hash]) => matches(index, hash))
  const isMissing = ([, block, offset]: (typeof records)[number], i: number) =>
    !found[i]!.some(([at, base]) => at === 5000 * block + offset && base === block)
  expect(records.filter(isMissing)).toEqual([])
  expect(found.flat().length).toBeLessThan(1.01 * records.length)
  expect([index.byteLength, hashIndexBytes(20_000, 500)]).toEqual([114_672, 114_672])
})

test('a search wraps around at the last cell, and skips other tags', () => {
  const index = new HashIndex(
    build(
      [
        [-1, 0, 10],
        [-2, 0, 20],
        [-1, 1, 30],
      ],
      2,
    )!,
  )
  expect(matches(index, -1)).toEqual([
    [10, 0],
    [5030, 1],
  ])
  expect([matches(index, -2), matches(index, -3)]).toEqual([[[20, 0]], []])
})

test('a table gets no index if its positions leave fewer than two bits of a cell', () => {
  expect(build([[1, 2 ** 15 - 1, 2 ** 15 - 1]])).toMatchObject({ offsetBits: 15, blockBits: 15 })
  expect(build([[1, 2 ** 15, 2 ** 15 - 1]])).toBeUndefined()
})
