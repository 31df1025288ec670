import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Snapshot, Store } from '../interface/store.js'
import { MemoryStore } from '../memory-store.js'
import { openInline } from './inline-store.js'
import { plain } from './operations.js'
import { PowerCutStorage } from './power-cut-storage.js'

type Step =
  | { type: 'put' | 'ingest' | 'snapshot'; key: number }
  | { type: 'delete'; key: number; count: number }
  | { type: 'scan'; key: number; reverse: boolean; limit: number; inSnapshot: boolean }
  | { type: 'batch'; steps: Step[]; fails: boolean }

const key = fc.nat(20)
const inBatch: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ type: fc.constant('put' as const), key }),
  fc.record({ type: fc.constant('delete' as const), key, count: fc.constantFrom(1, 9) }),
  fc.record({
    type: fc.constant('scan' as const),
    key,
    reverse: fc.boolean(),
    limit: fc.constantFrom(1, 2, 30),
    inSnapshot: fc.boolean(),
  }),
)
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: inBatch },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant('batch' as const),
      steps: fc.array(inBatch, { maxLength: 6 }),
      fails: fc.boolean(),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ type: fc.constantFrom('snapshot' as const, 'snapshot' as const, 'ingest' as const), key }),
  },
)

interface Run {
  store: Store
  snapshot: Snapshot
}

const bytes = (i: number) => Uint8Array.of(i + 1)

function perform(step: Step, run: Run): unknown {
  const { store, snapshot } = run
  switch (step.type) {
    case 'put':
      return store.putSync(bytes(step.key), bytes(0))
    case 'ingest':
      return store.ingest([{ key: bytes(step.key), value: bytes(0) }])
    case 'snapshot':
      snapshot.close()
      run.snapshot = store.snapshot()
      return undefined
    case 'delete':
      for (let i = 0; i < step.count; i++) store.deleteSync(bytes(step.key + i))
      return undefined
    case 'scan': {
      const { reverse, limit } = step
      const bound = reverse ? { lte: bytes(step.key) } : { gte: bytes(step.key) }
      return [...store.scan({ ...bound, reverse, limit, ...(step.inSnapshot && { snapshot }) })].map(plain)
    }
    case 'batch':
      return performBatch(step, run)
  }
}

function performBatch({ steps, fails }: Step & { type: 'batch' }, run: Run): unknown[] {
  const seen: unknown[] = []
  try {
    run.store.atomic(() => {
      for (const step of steps) seen.push(perform(step, run))
      if (fails) throw new RangeError('taken back')
    })
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
  }
  return seen
}

test('scans that jump over deleted keys find what the model finds', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 60, size: 'max' }), async (steps) => {
      const [model, subject] = [
        new MemoryStore(),
        await openInline(new PowerCutStorage({ mapped: true }), { emptyKeysMin: 1 }),
      ].map((store): Run => ({ store, snapshot: store.snapshot() })) as [Run, Run]
      const expected: unknown[] = []
      const found: unknown[] = []
      for (const step of steps) {
        expected.push(await perform(step, model))
        found.push(await perform(step, subject))
      }
      expect(found).toEqual(expected)
      await subject.store.close()
    }),
    { numRuns: 60 },
  )
})
