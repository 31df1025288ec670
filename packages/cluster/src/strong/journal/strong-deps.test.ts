import { expect, test } from 'vitest'
import { defaultStrongConfig, journalSizesFor } from './strong-deps.js'

const mebibyte = 2 ** 20

test.each([
  [100_000, 64],
  [4096, 64],
  [2048, 32],
  [1024, 16],
  [100, 16],
])('a disk of %i MiB keeps %i MiB of the journal', (disk, kept) => {
  expect(journalSizesFor(disk * mebibyte)).toEqual({
    keptBytes: kept * mebibyte,
    checkpointBytes: kept * mebibyte,
    earlyTrim: { bytesMin: 4 * mebibyte, liveShare: 0.7 / 32 },
  })
})

test('the garbage ratio scales the journal, and an unlimited one fixes its sizes', () => {
  expect([2, Infinity].map((ratio) => journalSizesFor(Infinity, ratio).earlyTrim?.liveShare)).toEqual([
    1 / 16,
    undefined,
  ])
})

test('the defaults are those of docs/internals/cluster/strong.md', () => {
  expect(defaultStrongConfig).toMatchObject({
    durability: 'process',
    leaseMs: 500,
    retryMs: 50,
    messageBytes: mebibyte,
    passBytesPerSecond: 16 * mebibyte,
  })
})
