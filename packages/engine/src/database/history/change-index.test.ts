import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { HistoryChange } from '../../interface/store-history.js'
import { indexesUnder } from './change-index.js'
import { ChangeSelection } from './change-selection.js'

const change = (key: string, order: number, last = true, type = 'put') =>
  ({ type, key: Buffer.from(key), value: Buffer.of(), tag: 0, time: 1, order, last }) as unknown as HistoryChange
const ask = (changes: HistoryChange[], prefix: string) =>
  Array.from({ length: 18 }, () => indexesUnder(changes, Buffer.from(prefix)))

test('a list is indexed from its 17th reader on, unless it has changes without a single key', () => {
  const changes = ['ab', 'b', 'a', '', 'aa'].map((key, i) => change(key, i))
  expect(ask(changes, '')).toEqual(Array(18).fill(undefined))
  expect(ask(changes, 'a').slice(15)).toEqual([undefined, Uint32Array.of(0, 2, 4), Uint32Array.of(0, 2, 4)])
  for (const type of ['deleteRange', 'reset'])
    expect(ask([...changes, change('', 5, true, type)], 'a')).toEqual(Array(18).fill(undefined))
})

test('a selection with the index equals one that scans', async () => {
  const key = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 3 })
  const span = fc.array(fc.tuple(key, fc.boolean()), { maxLength: 14 })
  await fc.assert(
    fc.property(fc.tuple(span, span), key, fc.nat(4), fc.nat(12), (lists, prefix, first, limit) => {
      const [scanning, indexed] = [false, true].map((isIndexed) => {
        const selection = new ChangeSelection({ prefix: Buffer.from(`a${prefix}`), limit }, { time: 0, order: 0 })
        const isConsumed = lists.every((list, at) => {
          const changes = list.map(([key, last], i) => change(key, 20 * at + i, last))
          const indexes = isIndexed ? ask(changes, `a${prefix}`).at(-1)! : undefined
          return selection.add({ changes, end: { time: 1, order: 20 * at + 19 } }, at === 0 ? first : 0, indexes)
        })
        return [isConsumed, selection.canEnd, selection.result()]
      })
      expect(indexed).toEqual(scanning)
    }),
    { numRuns: 500, seed: 1 },
  )
})
