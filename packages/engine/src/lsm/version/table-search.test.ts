import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../testing/index.js'
import { TableSearch } from './table-search.js'

test.each([0, 5, 125, 300])('finds the tables whose range has the key, with a shared prefix of %i bytes', (shared) => {
  const random = new SeededRandom(shared + 1)
  const ending = () => Array.from({ length: random.between(1, 10) }, () => random.pick([0, 0, 1, 255]))
  const newKey = () => Buffer.from([...Array(random.chance(0.9) ? shared : 0).fill(7), ...ending()])
  for (let round = 0; round < 12; round++) {
    const levels = Array.from({ length: 7 }, (_, level) => {
      const sorted = Array.from({ length: level === 0 ? 4 : random.pick([0, 2, 200]) }, newKey).sort(Buffer.compare)
      const keys = sorted.filter((key, i) => i === 0 || !key.equals(sorted[i - 1]!))
      return Array.from({ length: keys.length >> 1 }, (_, i) => {
        const meta = { level, smallestKey: keys[2 * i]!, largestKey: keys[2 * i + random.between(0, 2)]! }
        return { meta, reader: meta }
      })
    })
    const all = levels.flat().map(({ meta }) => meta)
    const search = new TableSearch(levels)
    for (let i = 0; i < 100; i++) {
      const key = random.pick([newKey(), random.pick(all).smallestKey, random.pick(all).largestKey])
      const covers = (table: (typeof all)[0]) =>
        table.smallestKey.compare(key) <= 0 && key.compare(table.largestKey) <= 0
      const found = search.candidates(Buffer.from([9, ...key, 9]), 1, 1 + key.length)
      assert.deepEqual(found.filter(covers), all.filter(covers))
      assert.ok(found.length <= levels[0]!.length + 6)
    }
  }
})

test('no lookup visits all tables of a large version, and later ones visit none', () => {
  const visited = new Set<number>()
  const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(6, '0')}`)
  const tables = Array.from({ length: 5000 }, (_, i) => ({
    reader: i,
    get meta() {
      visited.add(i)
      return { smallestKey: keyOf(10 * i), largestKey: keyOf(10 * i + 9) }
    },
  }))
  const search = new TableSearch([[], tables])
  const counts = Array.from({ length: 50 }, (_, i) => {
    expect(search.candidates(keyOf(1000 * i + 5), 0, 9)).toEqual([100 * i])
    const { size } = visited
    visited.clear()
    return size
  })
  expect(Math.max(...counts)).toBeLessThan(200)
  expect(counts.at(-1)).toBe(0)
})
