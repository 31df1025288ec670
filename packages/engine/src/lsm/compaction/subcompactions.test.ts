import { expect, test } from 'vitest'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { splitCompaction } from './subcompactions.js'

const key = (name: string) => new Uint8Array(Buffer.from(name))
const table = (number: number, level: number, smallest: string, largest: string, fileBytes = 10) =>
  ({ number, level, fileBytes, smallestKey: key(smallest), largestKey: key(largest) }) as TableMeta
const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()

const above = [table(1, 0, 'a', 'z'), table(2, 0, 'c', 'd')]
const below = [table(5, 6, 'g', 'i'), table(3, 6, 'b', 'c'), table(4, 6, 'd', 'f'), table(6, 6, 'k', 'm')]

test('a compaction with enough space is one piece', () => {
  const [subcompaction, ...others] = splitCompaction([...above, ...below], 6, 60)
  expect(others).toEqual([])
  expect(subcompaction).toMatchObject({ from: undefined, to: undefined })
  expect(subcompaction!.obsolete).toHaveLength(6)
})

test('pieces follow each other, and tables from above are obsolete after the last', () => {
  const subcompactions = splitCompaction([...above, ...below], 6, 31)
  expect(subcompactions.map(({ from, to }) => [text(from), text(to)])).toEqual([
    [undefined, 'g'],
    ['g', undefined],
  ])
  expect(subcompactions.map(({ inputs }) => inputs.map(({ number }) => number))).toEqual([
    [1, 2, 3, 4],
    [1, 2, 5, 6],
  ])
  expect(subcompactions.map(({ obsolete }) => obsolete.map(({ number }) => number))).toEqual([
    [3, 4],
    [1, 2, 5, 6],
  ])
})

test('however little space there is, a piece replaces one table', () => {
  const subcompactions = splitCompaction([...above, ...below], 6, 0)
  expect(subcompactions.map(({ obsolete }) => obsolete.length)).toEqual([1, 1, 1, 3])
})
