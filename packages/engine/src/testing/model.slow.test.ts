import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { CaskadeError } from '../errors/errors.js'
import { runPostedJob } from '../job-run.js'
import { WorkerPool } from '../jobs/worker-pool.js'
import { SegmentWriter } from '../log/segment-writer.js'
import { openOn } from '../open.js'
import type { PutRun } from '../store-parts/put-run.js'
import { inKeyOrder } from './in-key-order.js'
import { memoryDirectory } from './memory-directory.js'
import { type Operation, operation, perform, readEverything, type StoreRun } from './operations.js'
import { rounds } from './rounds.js'
import { bitcask, lsm, modelRun, newRun, type Subject, subjectRun } from './subjects.js'

/** To replay a failure: `CASKADE_SEED=… vitest run …`. */
const seed = process.env.CASKADE_SEED === undefined ? {} : { seed: Number(process.env.CASKADE_SEED) }

const retryMs = 1

/** The resource limits of a run: little disk space, few file descriptors, or many open snapshots. */
const shortages = fc.record({
  diskBytes: fc.oneof(fc.constant(Infinity), fc.integer({ min: 150_000, max: 500_000 })),
  /** Number of free file descriptors during the first 10 of every 40 operations. The other operations have no limit. */
  freeFiles: fc.oneof(fc.constant(Infinity), fc.nat(4)),
  manySnapshots: fc.boolean(),
})

/** Whether the operation is allowed to fail with this error, in which case it must have changed nothing. */
function isRefusal(operation: Operation, error: unknown): boolean {
  const { code } = error as CaskadeError
  if (code === 'CASKADE_EXHAUSTED') return operation.type !== 'reopen'
  const isDeletion = operation.type === 'delete-range' && !operation.fails
  return code === 'CASKADE_DISK_FULL' && !isDeletion && !['delete', 'clear', 'reopen'].includes(operation.type)
}

/** Performs an operation on both the store and the model, or on neither if the store rejects it. */
async function compareOne(operation: Operation, model: StoreRun, subject: StoreRun): Promise<void> {
  let result: unknown
  try {
    result = await perform(operation, subject)
  } catch (error) {
    if (!isRefusal(operation, error)) throw error
    await setTimeout(retryMs + 1)
    return
  }
  expect(result).toEqual(await perform(operation, model))
}

async function compare(
  operations: readonly Operation[],
  model: StoreRun,
  subject: StoreRun,
  prepare = async (_index: number, _operation: Operation) => {},
): Promise<void> {
  for (const [i, each] of operations.entries()) {
    try {
      await prepare(i, each)
      await compareOne(each, model, subject)
    } catch (error) {
      throw new Error(`operation ${i}, ${each.type}: ${(error as Error).message}`, { cause: error })
    }
  }
  expect(await readEverything(subject.store)).toEqual(await readEverything(model.store))
  await subject.store.close()
}

const sized = { isSegmentSizeSet: false, segmentGarbageMin: 8 << 10 }
/** Stores whose segments follow their live data. */
const sizedStores = [lsm({ ...sized, memtableBytes: 64 << 10 }), bitcask({ ...sized, dataFileBytes: 64 << 10 })]

test.each(sizedStores)('random operations have the same results with pauses between them: $name', async (subject) => {
  await fc.assert(
    fc.property(fc.array(operation, { minLength: 200, maxLength: 300, size: 'max' }), async (operations) => {
      const { run, disk } = await subjectRun(subject)
      await compare(operations, modelRun(subject), run, async (i) => {
        if (i % 10 < 2) disk.passSecond()
      })
      expect(disk.openFiles, 'files left open').toBe(0)
    }),
    { numRuns: rounds(40, 3), ...seed },
  )
})

test("the model finds the deliberate bug that a run's put does not link to its key's previous record", async () => {
  const check = () =>
    fc.assert(
      fc.property(fc.array(operation, { minLength: 200, maxLength: 200 }), async (operations) =>
        compare(operations, modelRun(lsm()), (await subjectRun(lsm({ memtableBytes: 1 << 20 }))).run),
      ),
      { numRuns: 5, seed: 1, endOnFailure: true },
    )
  await check()
  const writer = SegmentWriter.prototype as unknown as {
    appendPut(run: PutRun, i: number, sequence: number, previous: number): number
  }
  const { appendPut } = writer
  const bug = vi.spyOn(writer, 'appendPut').mockImplementation(function (this: SegmentWriter, run, i, sequence) {
    return appendPut.call(this, run, i, sequence, 0)
  })
  onTestFinished(() => bug.mockRestore())
  await expect(check()).rejects.toThrow('Property failed')
})

const scarce = [true, false].flatMap((mapped) => [lsm({ retryMs }, mapped), bitcask({ retryMs }, mapped)])

test.each(scarce)(
  'random operations have the same results as in the model, also with little disk space or few descriptors: $name',
  async (subject) => {
    await fc.assert(
      fc.property(
        fc.array(operation, { maxLength: 300, size: 'max' }),
        shortages,
        async (operations, { diskBytes, freeFiles, manySnapshots }) => {
          const { run, disk } = await subjectRun(subject)
          const model = modelRun(subject)
          disk.totalBytes = diskBytes
          await run.reopen()
          await compare(operations, model, run, async (i, { type }) => {
            disk.openFilesMax = i % 40 < 10 && type !== 'reopen' ? disk.openFiles + freeFiles : Infinity
            // Simulate another program that temporarily takes all free space.
            if (diskBytes < Infinity && i % 40 === 20) disk.totalBytes = disk.usedBytes
            if (i % 40 === 30) disk.totalBytes = diskBytes
            if (manySnapshots) await compareOne({ type: 'snapshot', at: 0 }, model, run)
          })
          expect(disk.openFiles, 'files left open').toBe(0)
        },
      ),
      { numRuns: rounds(60, 3), ...seed },
    )
  },
)

test('random operations on four stores that share one thread have the same results as in the model', async () => {
  const pool = new WorkerPool(new URL('../job-worker.js', import.meta.url), runPostedJob, 1000, {
    writers: 1,
    background: 1,
  })
  const subjects = (['auto', 'off'] as const).flatMap((mmap) => [
    { deletesByKey: false, options: { mmap, memtableBytes: 64 << 10 } },
    { deletesByKey: true, options: { mmap, store: 'bitcask', dataFileBytes: 64 << 10 } as const },
  ])
  await fc.assert(
    fc.property(fc.array(operation, { minLength: 200, maxLength: 300, size: 'max' }), async (operations) => {
      const parent = mkdtempSync(join(memoryDirectory(), 'caskade-threads-'))
      try {
        await Promise.all(
          subjects.map(async ({ deletesByKey, options }, i) => {
            const run = await newRun(async (clock) => {
              const store = await openOn(pool, join(parent, String(i)), { ...options, clock })
              return deletesByKey ? inKeyOrder(store) : store
            })
            await compare(operations, modelRun({ deletesByKey }), run)
          }),
        )
      } finally {
        rmSync(parent, { recursive: true })
      }
    }),
    { numRuns: rounds(10, 1), ...seed },
  )
})

// A block cache with room for only eight blocks, which evicts constantly.
const smallCache = { cacheBytes: 4096, tables: { blockBytes: 300, bloomBitsPerKey: 10, compression: 'lz4' } } as const

const lsms: Subject[] = [
  lsm(),
  lsm({}, false),
  lsm({ durability: 'sync' }),
  lsm({ durability: 'sync' }, false),
  lsm({ durability: 'interval', syncIntervalMs: 1 }),
  lsm({ memtableBytes: 4096 + 512 }),
  lsm({ memtableBytes: 8 << 10 }),
  lsm({ memtableBytes: 8 << 10 }, false),
  lsm({ memtableBytes: 1 << 20 }),
  lsm({ cacheBytes: 0 }),
  lsm({ cacheBytes: 1000 }),
  lsm({ cacheBytes: 0 }, false),
  lsm({ cacheBytes: 10_000 }, false),
  lsm(smallCache),
  lsm(smallCache, false),
  lsm({ changesBytes: 8 << 10 }),
  lsm({ changesBytes: 1 << 20 }, false),
  lsm({ mappedBytes: 0 }),
  lsm({ mappedBytes: 3000, cacheBytes: 1000 }),
  lsm({ tables: { blockBytes: 64, bloomBitsPerKey: 10, compression: 'lz4' } }),
  lsm({ tables: { blockBytes: 64, bloomBitsPerKey: 10, compression: 'none' } }),
  lsm({ tables: { blockBytes: 64 << 10, bloomBitsPerKey: 0, compression: 'none' } }),
  lsm({ tables: { blockBytes: 300, bloomBitsPerKey: 0, compression: 'lz4' } }, false),
  lsm({ tables: { blockBytes: 4096, bloomBitsPerKey: 1, compression: 'lz4' } }),
  lsm({ tables: { blockBytes: 4096, bloomBitsPerKey: 20, compression: 'none' } }),
  lsm({ tableBytes: 1 }),
  lsm({ tableBytes: 1 << 30 }),
  lsm({ policy: { level0Tables: 1, baseBytes: 1, growth: 2 } }),
  lsm({ policy: { level0Tables: 1, baseBytes: 4 << 10, growth: 2 }, tableBytes: 2000 }),
  lsm({ policy: { level0Tables: 100, baseBytes: 1 << 30, growth: 10 } }),
  lsm({ policy: { level0Tables: 3, baseBytes: 1 << 30, growth: 10 } }),
]

const never = { deadRatioMax: 2, totalDeadRatioMax: 2, deadRatioMin: 2, smallFiles: Infinity }
// A policy that merges as often as possible. The ratios stay above 0, or else a file without dead bytes would be merged
// forever.
const always = { deadRatioMax: 0.01, totalDeadRatioMax: 0.01, deadRatioMin: 0.01, smallFiles: 2 }

const bitcasks: Subject[] = [
  bitcask(),
  bitcask({}, false),
  bitcask({ durability: 'sync' }),
  bitcask({ durability: 'sync' }, false),
  bitcask({ durability: 'interval', syncIntervalMs: 1 }),
  bitcask({ dataFileBytes: 4096 + 512 }),
  bitcask({ dataFileBytes: 4096 + 512 }, false),
  bitcask({ dataFileBytes: 8 << 10 }),
  bitcask({ dataFileBytes: 1 << 20 }),
  bitcask({ dataFileBytes: 1 << 20 }, false),
  bitcask({ changesBytes: 1 << 30 }),
  bitcask({ changesBytes: 20_000, dataFileBytes: 8 << 10 }),
  bitcask({ policy: never }),
  bitcask({ policy: never, dataFileBytes: 4096 + 512 }, false),
  bitcask({ policy: always }),
  bitcask({ policy: always }, false),
  bitcask({ policy: always, dataFileBytes: 4096 + 512 }),
  bitcask({ policy: { ...always, copyBytesMax: 1 }, dataFileBytes: 4096 + 512 }),
  bitcask({ policy: { smallFiles: 2 } }),
  bitcask({ policy: { deadRatioMax: 0.1 } }),
  bitcask({ policy: { totalDeadRatioMax: 0.05, deadRatioMin: 0 } }),
]

test.each([
  { name: 'lsm', subjects: lsms },
  { name: 'bitcask', subjects: bitcasks },
])('random operations have the same results with all options of $name', async ({ subjects }) => {
  expect(subjects.length).toBeGreaterThanOrEqual(20)
  await fc.assert(
    fc.property(
      fc.array(operation, { minLength: 100, maxLength: rounds(300, 150), size: 'max' }),
      async (operations) => {
        for (const subject of subjects) {
          const { run, disk } = await subjectRun(subject)
          try {
            await compare(operations, modelRun(subject), run)
            expect(disk.openFiles, 'files left open').toBe(0)
          } catch (error) {
            throw new Error(`${subject.name}: ${(error as Error).message}`, { cause: error })
          }
        }
      },
    ),
    { numRuns: rounds(2, 1), ...seed },
  )
})
