import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { IdMap, idMask } from './id-map.js'

test.each([0, idMask - 5000])('behaves like a Map, from the id %d', (first) => {
  const random = new SeededRandom(1)
  const below = (count: number) => Math.floor(random.next() * count)
  const map = new IdMap<number>()
  const model = new Map<number, number>()
  const ids: number[] = []
  for (let i = 0, id = first; i < 30_000; i++) {
    id = (id + (i % 9000 === 8999 ? 4090 + below(12) : 1 + (below(20) === 0 ? 1 : 0))) & idMask
    map.add(id, i)
    model.set(id, i)
    ids.push(id)
    // Most requests end soon, some much later, and some are deleted twice.
    for (const age of [below(4), below(4), below(50), below(10_000)]) {
      const other = ids[Math.max(0, i - age)]!
      if (map.get(other) !== model.get(other)) expect(map.get(other)).toBe(model.get(other))
      map.delete(other)
      model.delete(other)
    }
    if (i % 1000 === 0) expect([map.size, ...map.values()]).toEqual([model.size, ...model.values()])
  }
})

test('an id that differs only beyond its 30 bits or by the size of the ring is unknown', () => {
  const map = new IdMap<string>()
  map.add(5, 'a')
  expect([5, 5 + 2 ** 30, 5 + 2 ** 31, 5 + 4096, 4, -1].map((id) => map.get(id)).join()).toBe('a,,,,,')
})

test('ids may come in any order', () => {
  const map = new IdMap<number>()
  const ids = [9, 7, 12, 8, 10, -3, 2 ** 40, 0.5, 9000, 11]
  for (const id of ids) map.add(id, id)
  expect(ids.map((id) => map.get(id))).toEqual(ids)
  for (const id of ids) map.delete(id)
  expect([map.size, ...map.values()]).toEqual([0])
})

test('iteration skips entries that are deleted or added meanwhile', () => {
  const map = new IdMap<number>()
  for (const id of [1, 2, 5000, 5001, 5002]) map.add(id, id)
  const seen: number[] = []
  for (const id of map.values()) {
    seen.push(id)
    map.delete(id + 1)
    map.add(20_000 + id, 0)
  }
  expect(seen).toEqual([1, 5000, 5002])
})
