import { expect, test } from 'vitest'
import { cpuUsPerOp, machinesFor, needsOfMachine } from './size-policy.js'

const small = { keys: 1000, opsPerSecond: 10, recordBytes: 100, pipeline: 16 }
const machine = { cores: 2, memoryBytes: 64e9 }

test('the number of machines is three, or what the processors or the memory need and one more', () => {
  expect(machinesFor(small, machine)).toBe(3)
  // 34 cores that are always busy, so 49 at 70 %.
  expect(machinesFor({ ...small, opsPerSecond: 1e6 }, machine)).toBe(26)
  // 360 GB.
  expect(machinesFor({ ...small, keys: 1e9 }, machine)).toBe(7)
  expect(machinesFor({ ...small, keys: 1e13 }, machine)).toBeUndefined()
})

test('no machine has more than one copy of the records', () => {
  const workload = { ...small, keys: 1e9 }
  expect(needsOfMachine(workload, 3).diskBytes).toBe(needsOfMachine(workload, 4).diskBytes)
})

test('a pipeline between two measured ones counts as the shorter', () => {
  expect([15, 63, 1000].map(cpuUsPerOp)).toEqual([1, 16, 64].map(cpuUsPerOp))
})
