import { expect, test } from 'vitest'
import { OffsetList } from './offset-list.js'
import { column, lineLength, PartitionTable } from './partition-table.js'

test('a table keeps its rows while it grows, and rows of unknown partitions equal no number', () => {
  const table = new PartitionTable()
  const rowOf = (partition: number): number[] => [
    ...table.numbers.subarray(partition * lineLength, (partition + 1) * lineLength),
  ]
  table.add(0)
  table.numbers[column.packedTerm] = 3
  expect([table.add(1), table.add(4)]).toEqual([lineLength, 4 * lineLength])
  expect([rowOf(1), rowOf(3), rowOf(4), rowOf(5)]).toEqual(
    [0, Number.NaN, 0, Number.NaN].map((value) => Array(lineLength).fill(value)),
  )
  expect([0, 1, 3, 99].map((partition) => table.isPacked(partition))).toEqual([true, false, false, false])
})

test('buffered offsets reach the lists of their partitions in order', () => {
  const table = new PartitionTable()
  for (const partition of [0, 1]) table.add(partition)
  for (let offset = 0; offset < 1000; offset++) table.addOffset(offset % 2, offset)
  const listOf = (list: OffsetList): unknown[] => Array.from({ length: list.length }, (_, i) => list.at(i))
  expect(listOf(table.offsetsOf(1))).toEqual(Array.from({ length: 500 }, (_, i) => 2 * i + 1))
  table.addOffset(0, 7)
  table.setOffsets(0, new OffsetList())
  table.addOffset(0, 8)
  expect(listOf(table.offsetsOf(0))).toEqual([8])
})
