import { expect, test } from 'vitest'
import { OffsetList } from './offset-list.js'

test('a list has the same places as an array while it grows, is cut and shrinks', () => {
  const [list, array] = [new OffsetList(), [] as number[]]
  let offset = 2 ** 50
  for (const [added, cut, dropped] of [
    [0, 0, -2],
    [100, 0, 40],
    [500, 30, 0],
    [1, 0, 525],
    [20, 3, 99],
    [9, 1, 1],
  ] as const) {
    for (let i = 0; i < added; i++) {
      list.push(++offset)
      array.push(offset)
    }
    list.length -= cut
    array.length -= cut
    list.dropFirst(dropped)
    array.splice(0, dropped)
    expect(Array.from({ length: list.length + 2 }, (_, i) => list.at(i - 1))).toEqual([undefined, ...array, undefined])
  }
})
