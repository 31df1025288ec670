import { type BorrowedEntry, MemoryStore } from '@caskade/engine'
import { openInline, PowerCutStorage } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import type { StrongStore } from './journal-storage.js'
import { type PassReader, RangeDeleter, StorePass } from './store-pass.js'

class Reader implements PassReader {
  readonly partition: number
  readonly isReady = true
  readonly keys: string[] = []
  hasEnded = false

  constructor(partition: number) {
    this.partition = partition
  }

  visit({ keyBytes, keyStart, keyEnd }: BorrowedEntry): void {
    this.keys.push(Buffer.from(keyBytes.subarray(keyStart, keyEnd)).toString())
  }

  end(): void {
    this.hasEnded = true
  }
}

test('one pass over the store serves all partitions, with so many records and bytes in a turn', () => {
  const records = new MemoryStore()
  for (let i = 0; i < 30; i++) records.putSync(Buffer.from(`${10 + i}`), Buffer.alloc(i < 20 ? 1 : 100))
  let visited = 0
  const partitionOf = (source: Uint8Array, start: number) => {
    visited++
    return source[start + 1]! % 3
  }
  const pass = new StorePass({ records, partitionOf } as unknown as StrongStore, Number.POSITIVE_INFINITY)
  const readers = [0, 1, 2, 2].map((partition) => new Reader(partition))
  for (const reader of readers) pass.join(reader)
  const turns: number[] = []
  while (pass.wakeAtMs === 0) {
    const before = visited
    pass.work(7, 200, 0)
    turns.push(visited - before)
  }
  expect(visited).toBe(30)
  expect(turns).toEqual([7, 7, 7, 2, 2, 2, 2, 1])
  expect(readers.every(({ hasEnded }) => hasEnded)).toBe(true)
  expect(readers.slice(0, 3).flatMap(({ keys }) => keys)).toHaveLength(30)
  expect(readers[3]!.keys).toEqual(readers[2]!.keys)
})

test('many deleted keys take several turns, and no record between them is left out', async () => {
  await using records = await openInline(new PowerCutStorage({ mapped: true }), { memtableBytes: 8 << 20 })
  const keys = Array.from({ length: 20_000 }, (_, i) => `${100_000 + i}`)
  const retainedKeys = keys.filter((_, i) => i % 3000 < 2)
  for (const key of keys) records.deleteSync(Buffer.from(key))
  for (const key of retainedKeys) records.putSync(Buffer.from(key), Buffer.alloc(1))
  while (!records.prepareScan());
  const pass = new StorePass({ records, partitionOf: () => 0 } as unknown as StrongStore, Number.POSITIVE_INFINITY)
  const reader = new Reader(0)
  pass.join(reader)
  let turns = 0
  for (; !reader.hasEnded; turns++) pass.work(1000, 1e6, turns)
  expect(reader.keys).toEqual(retainedKeys)
  expect(turns).toBeGreaterThan(5)
})

/**
 * Returns a `StorePass` that scans 100 records of partition 0, each of which is charged as 100 bytes against its rate
 * limit.
 */
function passOverHundred(bytesPerSecond: number): StorePass {
  const records = new MemoryStore()
  for (let i = 0; i < 100; i++) records.putSync(Buffer.from(`${100 + i}`), Buffer.alloc(65))
  return new StorePass({ records, partitionOf: () => 0 } as unknown as StrongStore, bytesPerSecond)
}

test('a reader that comes later shares the rest of the pass, and then gets only what it has missed', () => {
  const pass = passOverHundred(Number.POSITIVE_INFINITY)
  const [early, late] = [new Reader(0), new Reader(0)]
  pass.join(early)
  pass.work(10, 1e6, 0)
  pass.join(late)
  while (!late.hasEnded) pass.work(10, 1e6, 0)
  expect(late.keys.toSorted()).toEqual(early.keys)
  expect([early.keys.length, pass.visited]).toEqual([100, 110])
})

test('the pass reads and hands out no more bytes per second than it may', () => {
  const pass = passOverHundred(2000)
  pass.join(new Reader(0))
  for (let nowMs = 0; nowMs < 3000; nowMs++) pass.work(10, 1e6, nowMs)
  expect([pass.visited, pass.wakeAtMs]).toEqual([30, 3000])
})

test.for([
  { unsorted: 3, writtenPerTurn: 0, stepsMax: 1 },
  { unsorted: 2000, writtenPerTurn: 0, stepsMax: 6 },
  { unsorted: 10, writtenPerTurn: 4, stepsMax: 8 },
])('the pass sorts $unsorted steps in short turns while writes add $writtenPerTurn to each', (store) => {
  const records = new MemoryStore()
  records.putSync(Buffer.from('key'), Buffer.from('value'))
  let { unsorted } = store
  records.prepareScan = () => --unsorted === 0
  const pass = new StorePass({ records, partitionOf: () => 0 } as unknown as StrongStore, Number.POSITIVE_INFINITY)
  pass.join(new Reader(0))
  for (let nowMs = 0; nowMs < 5000 && pass.visited === 0; nowMs += 5) {
    unsorted += store.writtenPerTurn
    const before = unsorted
    pass.work(10, 1e6, nowMs)
    expect(before - unsorted).toBeLessThanOrEqual(store.stepsMax)
  }
  expect([pass.visited, unsorted]).toEqual([1, 0])
})

test('the pass waits for a reader that is full, until that is ready or leaves', () => {
  const pass = passOverHundred(Number.POSITIVE_INFINITY)
  const full = {
    partition: 0,
    isReady: true,
    visit: (): void => {
      full.isReady = false
    },
    end: () => {},
  }
  const visitedAfterSteps = () => {
    for (let i = 0; i < 3; i++) pass.work(10, 1e6, 0)
    return pass.visited
  }
  pass.join(full)
  pass.join(new Reader(0))
  expect(visitedAfterSteps()).toBe(10)
  full.isReady = true
  expect(visitedAfterSteps()).toBe(20)
  pass.leave(full)
  expect(visitedAfterSteps()).toBe(50)
})

test('a later pass waits for the sorting again', () => {
  const records = new MemoryStore()
  const pass = new StorePass({ records, partitionOf: () => 0 } as unknown as StrongStore, Number.POSITIVE_INFINITY)
  const [first, later] = [new Reader(0), new Reader(0)]
  pass.join(first)
  pass.work(10, 1e6, 0)
  records.prepareScan = () => false
  pass.join(later)
  pass.work(10, 1e6, 5000)
  expect([first.hasEnded, later.hasEnded]).toEqual([true, false])
})

test('a slow pass takes longer steps while it has to keep ahead of writes', () => {
  // The full rate limit allows 20 records per `work` call, and a sixteenth of that rate allows 5.
  const pass = passOverHundred(1_000_000)
  pass.share = 1 / 16
  pass.join(new Reader(0))
  pass.work(100, 1e6, 0)
  const slow = pass.visited
  pass.recordWritten(1000)
  pass.work(100, 1e6, 100)
  expect(pass.visited - slow).toBeGreaterThan(3 * slow)
})

test('erasers that are gathered share one round, and do not hold up other readers', () => {
  const pass = passOverHundred(Number.POSITIVE_INFINITY)
  const work = () => {
    for (let i = 0; i < 50; i++) pass.work(10, 1e6, 0)
  }
  let ended = 0
  const addDeleter = (partition: number) => pass.join(new RangeDeleter(partition, {} as StrongStore, () => ended++))
  pass.batchesRangeDeleters = true
  for (const partition of [1, 2, 3]) {
    addDeleter(partition)
    work()
  }
  expect([ended, pass.visited]).toEqual([0, 0])
  pass.batchesRangeDeleters = false
  work()
  expect([ended, pass.visited]).toEqual([3, 100])
  pass.batchesRangeDeleters = true
  addDeleter(4)
  pass.join(new Reader(0))
  work()
  expect([ended, pass.visited]).toEqual([4, 200])
})
