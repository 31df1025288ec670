import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { SeededRandom } from '../testing/seeded-random.js'
import { buildLayers, KeyLayers } from './key-layers.js'

/** Returns a search function over `keys`, which are strings with one character per byte. */
function searchIn(keys: readonly string[]): (key: string) => { less: number; tied: number } {
  let at = 0
  const ends = Uint32Array.from(keys, (key) => (at += key.length))
  const starts = ends.map((end, i) => end - keys[i]!.length)
  const layers = new KeyLayers(
    structuredClone(buildLayers({ bytes: Buffer.from(keys.join(''), 'latin1'), starts, ends })),
  )
  return (key) => ({ less: layers.find(Buffer.from(`?${key}?`, 'latin1'), 1, 1 + key.length), tied: layers.tied })
}

test('all keys before the result are less, and all after the tied ones greater', () => {
  const parts = ['\0', '\0\0\0\0\0\0', '\xff', 'a', 'b', 'sixsix', 'a prefix of many bytes', 'x'.repeat(300)]
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed)
    const used = random.shuffled(parts).slice(0, 2 + random.below(7))
    const newKey = () => Array.from({ length: random.below(12) }, () => random.pick(used)).join('')
    const keys = Array.from({ length: random.below(random.pick([4, 40, 600])) }, newKey).sort()
    const search = searchIn(keys)
    for (const key of [
      newKey(),
      ...keys.flatMap((key) => [key, key.slice(0, random.below(key.length + 1)), newKey()]),
    ]) {
      const { less, tied } = search(key)
      assert(less === 0 || keys[less - 1]! < key, `seed ${seed}`)
      assert(less + tied === keys.length || keys[less + tied]! > key, `seed ${seed}`)
    }
  }
})

test('of keys in groups with long prefixes, at most two are left to compare', () => {
  const groups = ['\0hidden space 1, index 00000001:', '\0hidden space 1, index 00000002:', 'order:']
  const keys = groups.flatMap((group) => Array.from({ length: 2000 }, (_, i) => `${group}${i % 50}, then the key ${i}`))
  const search = searchIn(keys.sort())
  expect(Math.max(...keys.map((key) => search(key).tied))).toBeLessThanOrEqual(2)
})
