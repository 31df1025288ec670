import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compareBytes } from '../../bytes/bytes.js'
import { rounds } from '../../testing/rounds.js'
import { noRangeTombstones } from '../range/range-tombstones.js'
import { checkCompaction } from './compaction-invariants.js'
import {
  chooseCompaction,
  chooseCovered,
  chooseExpired,
  chooseManualCompaction,
  compactionDebt,
  nextExpiry,
} from './compaction-policy.js'
import type { PolicyOptions, PolicyTable } from './policy-tables.js'

const options: PolicyOptions = { level0Tables: 4, baseBytes: 100, growth: 10 }
let numbers = 0

/** Creates a table that covers the single-byte keys `[from, to]`. */
const table = (from: number, to: number, fileBytes = 10, tombstones = 0): PolicyTable => ({
  number: ++numbers,
  fileBytes,
  entries: 10,
  tombstones,
  smallestSequence: 1,
  largestSequence: 9,
  smallestKey: Uint8Array.of(from),
  largestKey: Uint8Array.of(to),
})
const levelsOf = (levels: Record<number, PolicyTable[]>) => Array.from({ length: 7 }, (_, level) => levels[level] ?? [])
const idle = new Set<number>()
const choose = (levels: Record<number, PolicyTable[]>) => chooseCompaction(levelsOf(levels), idle, options)

describe('a large store', () => {
  const numbersOf = (...tables: PolicyTable[]) => tables.map(({ number }) => number)
  const young = Array.from({ length: 4 }, () => table(0, 99))
  /**
   * A last level of ten tables with ten keys each. With these sizes, each slice (independently compacted key range)
   * consists of two tables.
   */
  const last = Array.from({ length: 10 }, (_, i) => table(10 * i, 10 * i + 9, 25))
  const splitKeysAt = (...keys: number[]) => keys.map((key) => Uint8Array.of(key))
  const stacked = (...sizes: number[]) => Object.fromEntries(sizes.map((size, i) => [i + 1, [table(0, 19, size)]]))

  test('makes a new run of level 0 alone, and cuts it between the slices', () => {
    const run = { inputs: numbersOf(...young), outputLevel: 1, isBottommost: false, isTrivialMove: false }
    expect(choose({ 0: young, 6: last })).toEqual({ ...run, splitKeys: splitKeysAt(20, 40, 60, 80) })
    expect(choose({ 0: young, 5: [table(15, 35)], 6: last })).toEqual({
      ...run,
      splitKeys: splitKeysAt(10, 40, 60, 80),
    })
  })

  test('moves a new run down while a level is free', () => {
    const run = [table(0, 19), table(20, 39)]
    expect(choose({ 1: run, 6: last })).toMatchObject({
      inputs: numbersOf(...run),
      outputLevel: 2,
      isTrivialMove: true,
    })
  })

  test.each([
    [[1, 1, 1, 1, 1], 5],
    [[1, 1, 1, 1, 5], 4],
    [[0.5, 0.5, 2, 3, 3], 2],
    [[1, 1, 3, 3, 3], 6],
  ])('without a free level merges runs of sizes %j down to level %i', (sizes, outputLevel) => {
    const choice = choose({ ...stacked(...sizes), 6: last })
    expect(choice).toMatchObject({ outputLevel, isBottommost: outputLevel === 6, isTrivialMove: false })
    expect(choice!.inputs).toHaveLength(outputLevel === 6 ? 7 : outputLevel)
  })

  test('merges only its fullest slice when the runs are too large', () => {
    const [newer, older, other] = [table(40, 59, 8), table(45, 50, 8), table(0, 19, 10)]
    expect(choose({ 5: [other, older], 6: last })).toBeUndefined()
    const inputs = numbersOf(newer, older, last[4]!, last[5]!)
    expect(choose({ 4: [newer], 5: [other, older], 6: last })).toEqual({
      inputs,
      outputLevel: 6,
      isBottommost: true,
      isTrivialMove: false,
    })
  })

  test('of an earlier release is cut into slices table by table, not merged in one job', () => {
    const wide = [table(0, 44, 20), table(45, 99, 20)]
    const choice = {
      inputs: numbersOf(wide[0]!),
      outputLevel: 5,
      isTrivialMove: false,
      splitKeys: splitKeysAt(20, 40, 60, 80),
    }
    expect(choose({ 5: wide, 6: last })).toMatchObject(choice)
    expect(choose({ 0: [...young, ...young], 5: wide, 6: last })).toMatchObject({ outputLevel: 1 })
  })

  test('on a full disk takes level 0 first, and then one table at a time', () => {
    const runs = stacked(9, 9, 9, 9, 9)
    const onFullDisk = (level0: PolicyTable[]) =>
      chooseCompaction(levelsOf({ ...runs, 0: level0, 6: last }), idle, { ...options, isTableByTable: true })!.inputs
    expect(onFullDisk(young)).toEqual(numbersOf(...young, ...runs[1]!))
    expect(onFullDisk([])).toEqual(numbersOf(...runs[5]!, last[0]!, last[1]!))
  })

  test('goes on above a damaged table, and does not rewrite the other slices for it', () => {
    const around = (damaged: PolicyTable, levels: Record<number, PolicyTable[]>) =>
      chooseCompaction(levelsOf({ ...levels, 6: last }), new Set([damaged.number]), options)
    const runs = stacked(9, 9, 9, 9, 9)
    expect(around(last[0]!, runs)).toMatchObject({ outputLevel: 5, isBottommost: false })
    expect(around(runs[2]![0]!, { ...runs, 0: young })).toMatchObject({ inputs: numbersOf(...young, ...runs[1]!) })
    expect(around(last[0]!, { 5: [table(0, 19, 45), table(20, 39, 1)] })).toBeUndefined()
  })
})

test('the debt is level 0 when it is due, and what the runs have too much', () => {
  const debt = (levels: Record<number, PolicyTable[]>) => compactionDebt(levelsOf(levels), options)
  expect(debt({})).toBe(0)
  expect(debt({ 0: [table(0, 9), table(0, 9), table(0, 9)], 6: [table(0, 9, 50)] })).toBe(0)
  expect(debt({ 0: Array.from({ length: 4 }, () => table(0, 9)), 6: [table(0, 9, 50)] })).toBe(40)
  expect(debt({ 4: [table(0, 9, 7)], 5: [table(0, 9, 150)], 6: [table(0, 9, 1000)] })).toBe(7 + 50)
})

describe('deleted ranges', () => {
  const deleting = (each: PolicyTable, from: number, to: number | undefined): PolicyTable => ({
    ...each,
    rangeSpan: { lower: Uint8Array.of(from), upper: to === undefined ? undefined : Uint8Array.of(to) },
  })

  test('belong to the range that a table covers, without their upper bound', () => {
    const top = deleting(table(5, 5), 3, 7)
    const below = [table(0, 2), table(3, 3), table(6, 6), table(7, 9)]
    const choice = choose({ 5: [top], 6: below })
    expect(choice).toMatchObject({
      inputs: [top, below[1]!, below[2]!].map(({ number }) => number),
      isBottommost: true,
    })
    const open = deleting(table(5, 5), 3, undefined)
    expect(choose({ 5: [open], 6: below })?.inputs).toHaveLength(4)
  })

  test('are compacted down to the bottom and dropped there, even if no level is full', () => {
    const dead = deleting(table(1, 2), 1, 9)
    expect(choose({ 5: [dead], 6: [table(3, 4)] })).toMatchObject({
      outputLevel: 6,
      isBottommost: true,
      isTrivialMove: false,
    })
    expect(choose({ 6: [dead] })).toMatchObject({ inputs: [dead.number], outputLevel: 6, isBottommost: true })
    expect(choose({ 5: [deleting(table(1, 2), 1, 9)], 6: [] })).toMatchObject({ isTrivialMove: false })
  })

  test('in the last level are dropped once no older snapshot is open, like tombstones and older versions', () => {
    const tables = [deleting(table(1, 2), 1, 9), table(1, 2, 10, 9), { ...table(1, 2), olderVersions: 6 }]
    for (const dead of tables) {
      expect(chooseCompaction(levelsOf({ 6: [dead] }), idle, options, 8)).toBeUndefined()
      expect(chooseCompaction(levelsOf({ 6: [dead] }), idle, options, 9)).toMatchObject({ inputs: [dead.number] })
    }
  })

  test('make tables obsolete that they cover completely', () => {
    const rangeTombstones = noRangeTombstones.with(Uint8Array.of(2), Uint8Array.of(6), 10, [])
    const covered = [table(2, 5), deleting(table(3, 4), 2, 6)]
    const others = [table(1, 5), table(2, 6), deleting(table(3, 4), 2, 7), { ...table(3, 4), largestSequence: 10 }]
    const levels = levelsOf({ 0: [others[0]!, covered[0]!, others[1]!], 6: [covered[1]!, others[2]!, others[3]!] })
    expect(chooseCovered(levels, rangeTombstones, [])).toEqual(covered.map(({ number }) => number))
    expect(chooseCovered(levels, rangeTombstones, [4])).toEqual([])
    expect(chooseCovered(levels, noRangeTombstones, [])).toEqual([])
  })
})

describe('expired records', () => {
  const hour = 3_600_000
  const expiring = (each: PolicyTable, halfExpiry: number, latestExpiry?: number): PolicyTable => ({
    ...each,
    halfExpiry,
    ...(latestExpiry && { latestExpiry }),
  })
  const chooseAt = (now: number, levels: Record<number, PolicyTable[]>, oldestSnapshot = Infinity) =>
    chooseCompaction(levelsOf(levels), idle, options, oldestSnapshot, now)

  test('make a table due for a rewrite in its level when they are half of it', () => {
    const some = expiring(table(0, 4), hour)
    expect(chooseAt(hour - 1, { 6: [some] })).toBeUndefined()
    const choice = { inputs: [some.number], isBottommost: true, isTrivialMove: false }
    expect(chooseAt(hour, { 6: [some] })).toEqual({ ...choice, outputLevel: 6 })
    expect(chooseAt(hour, { 5: [some], 6: [table(5, 9, 1000)] })).toEqual({ ...choice, outputLevel: 5 })
  })

  test('are left where they are while an older snapshot is open, or older records lie below', () => {
    const some = expiring(table(0, 4), hour)
    expect(chooseAt(hour, { 6: [some] }, 8)).toBeUndefined()
    expect(chooseAt(hour, { 6: [some] }, 9)).toBeDefined()
    expect(chooseAt(hour, { 5: [some], 6: [table(3, 9, 1000)] })).toBeUndefined()
  })

  test('are not rewritten when the whole table can be dropped soon', () => {
    const all = expiring(table(0, 4), hour, hour + 60_000)
    expect(chooseAt(hour, { 6: [all] })).toBeUndefined()
    expect(chooseExpired(levelsOf({ 6: [all] }), hour + 59_999)).toEqual([])
    expect(chooseExpired(levelsOf({ 6: [all] }), hour + 60_000)).toEqual([all.number])
    expect(chooseAt(hour, { 6: [expiring(table(0, 4), hour, 2 * hour)] })).toBeDefined()
  })

  test('are a reason to drop a table only if no older records lie below it', () => {
    const gone = (from: number, to: number) => expiring(table(from, to), 1, 2)
    const [newest, oldest, covering, free, last] = [gone(0, 9), gone(0, 1), gone(2, 4), gone(6, 7), gone(0, 1)]
    const levels = levelsOf({ 0: [newest, oldest], 5: [covering, free], 6: [last, table(3, 5)] })
    expect(chooseExpired(levels, 2).sort()).toEqual([oldest, free, last].map(({ number }) => number))
    expect(chooseExpired(levels, 1)).toEqual([])
  })

  test('tell when to look again', () => {
    const levels = levelsOf({ 0: [table(0, 9)], 5: [expiring(table(0, 1), 5, 7)], 6: [expiring(table(0, 1), 6)] })
    expect([4, 5, 6, 7].map((now) => nextExpiry(levels, now))).toEqual([5, 6, 7, Infinity])
  })
})

describe('a choice', () => {
  test('is not made while no level is above its limit', () => {
    expect(choose({})).toBeUndefined()
    expect(choose({ 0: [table(0, 9), table(0, 9), table(0, 9)], 6: [table(0, 9, 100)] })).toBeUndefined()
  })

  test('takes all of level 0, and what it overlaps, into the last level, where tombstones are dropped', () => {
    const young = [table(0, 4), table(2, 5), table(1, 3), table(4, 5)]
    const old = [table(0, 2), table(3, 5), table(6, 9)]
    expect(choose({ 0: young, 6: old })).toEqual({
      inputs: [...young, ...old.slice(0, 2)].map(({ number }) => number),
      outputLevel: 6,
      isBottommost: true,
      isTrivialMove: false,
    })
  })

  test('takes the oldest of very many tables, to bound what is on disk twice', () => {
    const tables = Array.from({ length: 20 }, () => table(0, 9))
    const choice = choose({ 0: tables, 6: [table(0, 9)] })
    expect(choice!.inputs.slice(0, -1)).toEqual(tables.slice(4).map(({ number }) => number))
  })

  test('never moves level 0 past data in a level between', () => {
    const young = Array.from({ length: 4 }, () => table(0, 9))
    const between = table(0, 9, 5)
    const choice = choose({ 0: young, 2: [between], 6: [table(0, 9, 90)] })
    // Level 0 must not bypass the level 2 table `between`. That table either moves down first, or is compacted together
    // with level 0.
    expect(choice!.outputLevel).toBeLessThanOrEqual(3)
    expect(choice!.inputs).toContain(between.number)
  })

  test('only moves a table that overlaps nothing below, unless it has tombstones to drop', () => {
    const big = table(0, 9, 20_000)
    expect(choose({ 5: [table(20, 30, 2500)], 6: [big] })).toMatchObject({ outputLevel: 6, isTrivialMove: true })
    expect(choose({ 5: [table(20, 30, 2500, 1)], 6: [big] })).toMatchObject({
      outputLevel: 6,
      isTrivialMove: false,
      isBottommost: true,
    })
  })

  test('takes the table that overlaps the fewest bytes in the next level', () => {
    const cheap = table(50, 59, 80)
    const costly = table(0, 9, 80)
    const choice = choose({ 5: [costly, cheap], 6: [table(0, 4, 500), table(5, 9, 500)] })
    expect(choice!.inputs).toEqual([cheap.number])
  })

  test('takes a table that is mostly tombstones, at any level', () => {
    const dead = table(0, 4, 10, 6)
    expect(choose({ 6: [dead, table(5, 9)] })).toEqual({
      inputs: [dead.number],
      outputLevel: 6,
      isBottommost: true,
      isTrivialMove: false,
    })
  })
})

test('compactRange takes what overlaps at every level, and nothing else', () => {
  const levels = levelsOf({
    0: [table(3, 4)],
    5: [table(0, 3), table(7, 8)],
    6: [table(2, 2), table(4, 5), table(8, 9)],
  })
  const choice = chooseManualCompaction(
    levels,
    ({ smallestKey, largestKey }) => smallestKey[0]! <= 3 && largestKey[0]! >= 3,
  )!
  const inputs = levels.flat().filter(({ number }) => choice.inputs.includes(number))
  expect(inputs.map(({ smallestKey }) => smallestKey[0])).toEqual([3, 0, 2, 4])
  expect(choice).toMatchObject({ outputLevel: 6, isBottommost: true })
  expect(chooseManualCompaction(levels, () => false)).toBeUndefined()
})

test('for any tree: newer records stay above older ones, nothing lies below the bottom, and compaction ends', async () => {
  const disjoint = fc.array(
    fc.record({
      width: fc.nat(20),
      gap: fc.nat(10),
      size: fc.integer({ min: 1, max: 300 }),
      dead: fc.nat(10),
      halfExpiry: fc.constantFrom(1, 2),
    }),
    { maxLength: 8 },
  )
  await fc.assert(
    fc.property(disjoint, fc.array(disjoint, { minLength: 6, maxLength: 6 }), (level0, sorted) => {
      const run = (made: typeof level0) => {
        let at = 0
        const tables: PolicyTable[] = []
        for (const { width, gap, size, dead, halfExpiry } of made) {
          const from = at + gap
          at = from + width + 1
          if (at <= 250) tables.push({ ...table(from, at - 1, size, dead), halfExpiry })
        }
        return tables
      }
      let levels = [level0.map(({ width, gap, size, dead }) => table(gap, gap + width, size, dead)), ...sorted.map(run)]
      for (let step = 0; ; step++) {
        expect(step).toBeLessThan(500)
        const choice = chooseCompaction(
          levels,
          idle,
          { ...options, isTableByTable: level0.length % 3 === 0 },
          Infinity,
          1,
        )
        if (choice === undefined) return void expect(compactionDebt(levels, options)).toBe(0)
        checkCompaction(levels, choice)
        const inputs = new Set(choice.inputs)
        const inputLevels = levels.map((tables) => tables.filter(({ number }) => inputs.has(number)))
        const left = levels.map((tables) => tables.filter(({ number }) => !inputs.has(number)))
        const overlap = (a: PolicyTable, b: PolicyTable) =>
          compareBytes(a.smallestKey, b.largestKey) <= 0 && compareBytes(b.smallestKey, a.largestKey) <= 0
        const deepest = inputLevels.findLastIndex((tables) => tables.length > 0)
        expect(choice.outputLevel).toBeGreaterThanOrEqual(deepest)
        const all = inputLevels.flat()
        // No input may move down past, or next to, an overlapping table that is not part of the compaction, because
        // that table holds older records.
        for (const [level, tables] of inputLevels.entries()) {
          for (const input of tables) {
            for (let below = Math.max(level, 1); below <= choice.outputLevel; below++)
              if (below > level) for (const other of left[below]!) expect(overlap(input, other)).toBe(false)
          }
        }
        if (choice.isBottommost)
          for (const below of left.slice(choice.outputLevel + 1))
            for (const other of below) for (const input of all) expect(overlap(input, other)).toBe(false)
        // Simulate the compaction: create one table per interval between split keys. A bottommost output has no
        // tombstones or expired records.
        const keys = all.flatMap(({ smallestKey, largestKey }) => [smallestKey[0]!, largestKey[0]!])
        const [first, end] = [Math.min(...keys), Math.max(...keys) + 1]
        const starts = [
          first,
          ...(choice.splitKeys ?? []).map(([key]) => key!).filter((key) => key > first && key < end),
        ]
        const part = (field: 'fileBytes' | 'entries' | 'tombstones') =>
          all.reduce((sum, each) => sum + each[field], 0) / starts.length
        const merged = starts.map((start, i) => ({
          ...table(start, (starts[i + 1] ?? end) - 1, part('fileBytes'), choice.isBottommost ? 0 : part('tombstones')),
          entries: part('entries'),
        }))
        levels = left
        for (const output of choice.isTrivialMove ? all : merged) {
          for (const other of levels[choice.outputLevel]!) expect(overlap(output, other)).toBe(false)
          levels[choice.outputLevel]!.push(output)
        }
        levels[choice.outputLevel]!.sort((a, b) => compareBytes(a.smallestKey, b.smallestKey))
      }
    }),
    { numRuns: rounds(200, 40) },
  )
})
