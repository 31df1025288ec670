import { expect, test } from 'vitest'
import { ModelJournalStorage } from '../../testing/model-journal.js'
import { ReservedTimes, reservedAhead } from './reserved-times.js'

const second = 1000 * 4096

test('times are reserved 10 seconds ahead, renewed after half of that, and count once the reservation is fsynced', () => {
  const storage = new ModelJournalStorage()
  const times = new ReservedTimes(storage)
  const reserve = (time: number) => [times.reserve(time), storage.reservedTime, times.isWaiting]
  expect(reservedAhead).toBe(10 * second)
  expect(reserve(second)).toEqual([1, 11 * second, true])
  expect(reserve(11 * second)).toEqual([1, 11 * second, true])
  storage.sync()
  expect(reserve(6 * second)).toEqual([0, 11 * second, false])
  expect(reserve(6 * second + 1)).toEqual([0, 16 * second + 1, true])
  expect(reserve(11 * second)).toEqual([0, 16 * second + 1, true])
  expect(reserve(11 * second + 1)).toEqual([2, 16 * second + 1, true])
  expect(reserve(16 * second + 2)).toEqual([3, 26 * second + 2, true])
})
