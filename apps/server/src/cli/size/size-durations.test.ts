import { expect, test } from 'vitest'
import { durationsOf } from './size-durations.js'
import { measured } from './size-figures.js'

const workload = { keys: 1e9, opsPerSecond: 0, recordBytes: 100, pipeline: 16, replicas: 3 }

test('more machines shorten a restore until the command is the slowest part', () => {
  expect(durationsOf(workload, 3, 1).restoreSeconds).toBeCloseTo((1000 * measured.restoreNodesUs) / 3, -1)
  expect(durationsOf(workload, 100, 1).restoreSeconds).toBeCloseTo(1000 * measured.restoreCommandUs, -1)
})

test('the nodes restore each replica', () => {
  expect(durationsOf({ ...workload, replicas: 5 }, 5, 1).restoreSeconds).toBe(
    durationsOf(workload, 3, 1).restoreSeconds,
  )
})

test('a replacement follows the records of one machine, and is never faster than its network', () => {
  expect(durationsOf(workload, 10, 1).replaceSeconds / durationsOf(workload, 20, 1).replaceSeconds).toBeCloseTo(2, 1)
  expect(durationsOf(workload, 3, 300).replaceSeconds).toBe(100)
})

test('a machine pulls multi-master records no faster than the limit of repair allows', () => {
  const large = { ...workload, recordBytes: 10_000, keys: 1e6, kind: 'multi-master' } as const
  expect(durationsOf(large, 3, 1).replaceSeconds).toBeGreaterThanOrEqual(1e10 / 2 ** 24)
  expect(durationsOf(large, 3, 1).restoreSeconds).not.toBe(
    durationsOf({ ...large, kind: 'strong' }, 3, 1).restoreSeconds,
  )
})
