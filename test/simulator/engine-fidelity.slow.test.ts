import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { planOf, runPlan, type SeedRunOptions } from './seed-run.js'

const options: SeedRunOptions = { nodes: 5, cluster: 'caskade', faults: undefined, fidelity: 'engine' }
const run = (seed: number) => runPlan(planOf(seed, options), options)

// A short version of `npm run sim -- --fidelity engine`.
test('five nodes over the engine have no violation under faults', { timeout: 600_000 }, async () => {
  for (let seed = 1; seed <= rounds(6, 2); seed++)
    expect((await run(seed)).violations, `npm run -s sim -- --fidelity engine --nodes 5 --seed ${seed}`).toEqual([])
})

test('the same seed gives the same run over the engine too', { timeout: 600_000 }, async () => {
  for (const seed of [1]) {
    const { traceHash, history } = await run(seed)
    const again = await run(seed)
    expect(again.traceHash).toBe(traceHash)
    expect(again.history).toEqual(history)
  }
})

test('owners replace damaged tables from each other', { timeout: 600_000 }, async () => {
  const rotting: SeedRunOptions = { ...options, faults: ['bit-rot', 'crash'] }
  for (const seed of [51, 61]) {
    const { violations, counts } = await runPlan(planOf(seed, rotting), rotting)
    expect(violations).toEqual([])
    expect(counts['event.partition-refetched'], `no repair with seed ${seed}: choose another`).toBeGreaterThan(0)
  }
})
