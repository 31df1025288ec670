import { expect, test } from 'vitest'
import { chooseSegmentsToDrop } from './lsm-changes.js'

test('the newest segments are kept, as many as fit', () => {
  const retained = [3, 4, 6, 9].map((number) => ({ number, bytes: 10 }))
  expect(chooseSegmentsToDrop(retained, 40)).toEqual([])
  expect(chooseSegmentsToDrop(retained, 39)).toEqual([3])
  expect(chooseSegmentsToDrop(retained, 20)).toEqual([3, 4])
  expect(chooseSegmentsToDrop(retained, 9)).toEqual([3, 4, 6, 9])
  expect(chooseSegmentsToDrop([], 0)).toEqual([])
})
