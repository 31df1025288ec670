import type { historyBugs } from '@caskade/cluster/testing'
import type { Plan } from './plan.js'
import { drawPlan } from './swarm-policy.js'

/** A short run of three nodes with history, which has all of these faults. */
export function historyPlan(seed: number, faults: readonly string[]): Plan {
  const plan = drawPlan({ seed, nodes: 3, strong: true, faults, faultChance: 1 })
  return {
    ...plan,
    buckets: [],
    operations: [],
    latencyMs: [1, 30],
    syncMs: [1, 20],
    clockErrorsMs: [2000, 0, -2000],
    strong: { ...plan.strong!, history: true },
  }
}

/** The search begins with `seed`, which has found the bug before. */
export const historyBugCases: Record<keyof typeof historyBugs, { seed: number; faults: readonly string[] }> = {
  'time is closed beyond an entry that is not committed': { seed: 12, faults: ['loss'] },
  'a page ends where the last answer ends': { seed: 1, faults: [] },
  'the home does not wait for the times of the locks': { seed: 3, faults: [] },
  'the history lacks the writes to other partitions': { seed: 1, faults: [] },
  'unlock has history of its own': { seed: 1, faults: [] },
  'unlock gives the records its own time': { seed: 1, faults: [] },
  'a leader does not tell where its history begins': { seed: 13, faults: [] },
  'a loss is no reset': { seed: 3, faults: ['power-cut'] },
}
