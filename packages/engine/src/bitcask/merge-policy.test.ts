import { describe, expect, test } from 'vitest'
import { openInlineBitcask } from '../testing/inline-bitcask.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import {
  chooseMerge,
  chooseOwedMerge,
  defaultMergePolicy,
  firstFitting,
  type MergeCandidate,
  mergeDelayPerMiB,
  sizedMergePolicy,
} from './merge-policy.js'

const options = { ...defaultMergePolicy, smallBytes: 100, copyBytesMax: 4000 }
let number = 0
const file = (bytes: number, deadBytes: number, largestSequence = 100): MergeCandidate => ({
  number: ++number,
  bytes,
  deadBytes,
  largestSequence,
})
const numbers = (files: MergeCandidate[]) => files.map((each) => each.number)

describe('chooseMerge', () => {
  test('chooses nothing without files, or while little is dead', () => {
    expect(chooseMerge([], options)).toEqual([])
    expect(chooseMerge([file(1000, 0), file(1000, 340), file(1000, 590)], options)).toEqual([])
  })

  test('chooses a file that is mostly dead, even if the others are not', () => {
    const dead = file(1000, 600)
    expect(chooseMerge([file(1000, 0), dead, file(1000, 100)], options)).toEqual([dead.number])
  })

  test('when too much of all files is dead, chooses those with many dead bytes, and leaves those with few', () => {
    const files = [file(1000, 140), file(1000, 590), file(1000, 400)]
    expect(chooseMerge(files, options)).toEqual([files[1]!.number, files[2]!.number])
  })

  test('of two files with equal dead bytes, chooses the older one', () => {
    const newer = file(1000, 500, 100)
    const older = file(1000, 500, 10)
    expect(chooseMerge([newer, older], { ...options, copyBytesMax: 500 })).toEqual([older.number])
  })

  test('merges small files once there are enough, if copyBytesMax allows at least two', () => {
    const small = Array.from({ length: 8 }, () => file(90, 0))
    expect(chooseMerge(small.slice(1), options)).toEqual([])
    expect(chooseMerge(small, options)).toEqual(numbers(small))
    expect(chooseMerge(small, { ...options, copyBytesMax: 200 })).toEqual(numbers(small.slice(0, 2)))
    expect(chooseMerge(small, { ...options, copyBytesMax: 1 })).toEqual([])
  })

  test('prefers files whose live bytes copyBytesMax allows', () => {
    const [large, small] = [file(1000, 700), file(200, 130)]
    expect(chooseMerge([large, small], { ...options, copyBytesMax: 100 })).toEqual([small.number])
    expect(chooseMerge([large], { ...options, copyBytesMax: 100 })).toEqual([large.number])
  })

  test('never chooses a file without dead bytes', () => {
    const all = { ...options, deadRatioMax: 0, totalDeadRatioMax: 0, deadRatioMin: 0 }
    expect(chooseMerge([file(1000, 0)], all)).toEqual([])
    const partly = file(1000, 1)
    expect(chooseMerge([file(1000, 0), partly], all)).toEqual([partly.number])
  })
})

test('upTo returns at least one file, and otherwise no more live bytes than the bound', () => {
  const files = [file(1000, 0), file(1000, 900), file(1000, 0)]
  expect(firstFitting(files, 1)).toEqual(numbers(files.slice(0, 1)))
  expect(firstFitting(files, 1100)).toEqual(numbers(files.slice(0, 2)))
  expect(firstFitting(files, 1e9)).toEqual(numbers(files))
})

describe('mergeDelayPerMiB', () => {
  const dataFileBytes = 100
  const delay = (bytes: number, live: number) => mergeDelayPerMiB({ bytes, live, dataFileBytes })

  test('is 0 while merges keep up, and in a store of a few files', () => {
    expect(delay(0, 0)).toBe(0)
    expect(delay(5 * dataFileBytes, 10)).toBe(0)
    expect(delay(12_800, 10_000)).toBe(0)
  })

  test('grows with the dead bytes, up to a maximum', () => {
    const delays = [16_000, 18_000, 20_000, 25_000, 100_000].map((bytes) => delay(bytes, 10_000))
    expect(delays).toEqual(delays.toSorted((a, b) => a - b))
    expect(delays[0]).toBeGreaterThan(0)
    expect(delays.at(-1)).toBe(40)
  })
})

describe('chooseOwedMerge', () => {
  const sizes = { ...options, smallBytes: 16 << 20, copyBytesMax: 512 << 20 }
  const owed = (files: MergeCandidate[], copiedBytes = 0) => chooseOwedMerge(files, sizes, copiedBytes)

  test('merges the smallest of five small files, and leaves a much larger one', () => {
    const tiny = Array.from({ length: 4 }, () => file(1000, 0))
    expect(owed(tiny)).toEqual([])
    expect(owed([file(10 << 20, 0), ...tiny])).toEqual(numbers(tiny))
  })

  test('merges dead files while half of the store is dead, until the open has copied enough', () => {
    const dead = file(100 << 20, 90 << 20)
    expect(owed([dead, file(100 << 20, 0)])).toEqual([])
    expect(owed([dead, file(50 << 20, 0)])).toEqual([dead.number])
    expect(owed([dead, file(50 << 20, 0)], sizes.copyBytesMax)).toEqual([])
  })
})

test('dead records in the files that are retained for changes do not throttle writers', async () => {
  const options = { dataFileBytes: 64 << 10, changesBytes: 8 << 20 }
  await using store = await openInlineBitcask(new PowerCutStorage({ mapped: true }), options)
  for (let i = 0; i < 100; i++) {
    store.putSync(Buffer.from('key'), new Uint8Array(30_000))
    await store.flush()
    expect(store.backpressure()).toBeUndefined()
  }
})

test.each([
  { liveBytes: 5, fileGarbage: 4, garbageRatio: 0.7, expected: [2, 8, 0.35, 0.15] },
  { liveBytes: 320, fileGarbage: 20, garbageRatio: 0.35, expected: [10, 80, 0.212, 0.075] },
  { liveBytes: 4000, fileGarbage: 128, garbageRatio: 3, expected: [16, 512, 0.698, 0.15] },
])('the policy follows $liveBytes live bytes and a ratio of $garbageRatio', ({ expected, ...sizes }) => {
  const full = { ...defaultMergePolicy, smallBytes: 16, copyBytesMax: 512 }
  const sized = sizedMergePolicy(full, { ...sizes, idleFileGarbage: sizes.fileGarbage })
  expect([sized.smallBytes, sized.copyBytesMax, sized.totalDeadRatioMax, sized.deadRatioMin]).toEqual(
    expected.map((each) => expect.closeTo(each, 3)),
  )
})
