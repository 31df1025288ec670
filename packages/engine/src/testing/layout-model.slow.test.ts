import { expect, test } from 'vitest'
import { openInline } from './inline-store.js'
import { layoutKeys, layoutOperations } from './layout-operations.js'
import { type Operation, perform, plain, type StoreRun } from './operations.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'
import { modelRun, newRun } from './subjects.js'

const keys = layoutKeys.map((key) => Buffer.from(key))
const contents = ({ store }: StoreRun) =>
  [
    ...Array.from(store.scan(), (entry) => plain(entry).join()),
    ...keys.map((key, i) => `${layoutKeys[i]} is read at ${store.getEntry(key)?.sequence}`),
  ].join('\n')

/** Delays a background job by some event loop turns, so that other operations interleave with it. */
const afterTurns = (turns: number, run: () => void) =>
  void (turns === 0 ? queueMicrotask(run) : setImmediate(afterTurns, turns - 1, run))

test.each([
  { level0Tables: 2, baseBytes: 12 << 10, growth: 1 },
  { level0Tables: 4, baseBytes: 12 << 10, growth: 2 },
  { level0Tables: 7, baseBytes: 6 << 10, growth: 1 },
  { level0Tables: 7, baseBytes: 1 << 20, growth: 4 },
])('bounded compactions and ingests keep the contents of the model in a store with many tables: %o', async (policy) => {
  const reached = { compactionsOverRuns: 0, ingestsOverLevel0: 0 }
  for (let seed = 1; seed <= rounds(12, 2); seed++) {
    const random = new SeededRandom(seed * 100 + policy.level0Tables)
    const disk = new PowerCutStorage({ mapped: seed % 2 === 0 })
    const tables = { blockBytes: 512, bloomBitsPerKey: 10, compression: 'lz4' } as const
    const later = (run: () => void) => afterTurns(random.pick([0, 0, 2, 20]), run)
    const run = await newRun((clock) => openInline(disk, { clock, policy, tables, tableBytes: 3 << 10 }, later))
    const model = modelRun({ deletesByKey: false })
    const count = ({ type }: Operation) => {
      const { details } = run.store.stats()
      const runs = [1, 2, 3, 4, 5].filter((level) => details[`lsm.level${level}.tables`]! > 0)
      if (type === 'compact-part' && runs.length > 1) reached.compactionsOverRuns++
      if (type === 'ingest' && details['lsm.level0.tables']! > 2) reached.ingestsOverLevel0++
    }
    for (const [i, operation] of [...layoutOperations(random, 200)].entries()) {
      const label = `seed ${seed}, operation ${i}, ${operation.type}`
      const isWrite = operation.type === 'put' || operation.type === 'delete'
      if (!isWrite) count(operation)
      expect(await perform(operation, run), label).toEqual(await perform(operation, model))
      if (!isWrite) expect(contents(run), label).toBe(contents(model))
    }
    await run.store.close()
    expect(disk.openFiles, 'files left open').toBe(0)
  }
  if (policy.baseBytes < 1 << 20) expect(reached.compactionsOverRuns).toBeGreaterThan(5)
  if (policy.level0Tables > 2) expect(reached.ingestsOverLevel0).toBeGreaterThan(5)
})
