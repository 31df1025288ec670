import type { Bucket } from '@caskade/cluster/internal/checking'
import { randomStream } from '../world/random-stream.js'
import { frequentRepair } from './damage-plans.js'
import type { ClockStepPlan, Plan } from './plan.js'
import { drawPlan } from './swarm-policy.js'

/** The time between two steps. */
export const stepEveryMs = 30_000
const firstStepMs = 8000
const stepCount = 4
const hourMs = 3_600_000
const yearMs = 365 * 24 * hourMs

/**
 * One to five nodes with the history on, whose clocks are stepped repeatedly by seconds to years. A step affects all
 * clocks, most or a few, while the nodes run, are stopped or have lost power. Every second step corrects all clocks.
 */
export function clockStepPlan(seed: number): Plan {
  const random = randomStream(seed, 'clock step plan')
  const nodes = random.pick([1, 3, 3, 3, 5])
  const majority = (nodes >> 1) + 1
  const clockSteps = Array.from({ length: stepCount }, (_, i): ClockStepPlan => {
    const isCorrection = i % 2 === 1 && random.chance(0.8)
    const count = isCorrection ? nodes : random.pick([nodes, nodes, majority, Math.max(1, majority - 1)])
    return {
      atMs: firstStepMs + i * stepEveryMs,
      errorMs: isCorrection ? 0 : random.pick([-1, 1]) * random.pick([5000, 120_000, hourMs, 3 * yearMs]),
      nodes: random.shuffled([...Array(nodes).keys()]).slice(0, count),
      how: random.pick(['running', 'running', 'stop', 'crash'] as const),
    }
  })
  return {
    ...drawPlan({ seed, nodes, strong: true, faults: [] }),
    replicas: Math.min(3, nodes),
    latencyMs: [0.2, 5],
    syncMs: [1, 8],
    clockErrorsMs: Array.from({ length: nodes }, () => random.between(-100, 100)),
    clockDrift: random.pick([0, 0.001]),
    buckets: (['lww', 'siblings'] as const).map((rule): Bucket => {
      const n = Math.min(3, nodes)
      return { name: rule, rule, n, r: (n >> 1) + 1, w: (n >> 1) + 1 }
    }),
    operations: [],
    strong: { owners: Math.min(3, nodes), config: { durability: 'machine' } },
    changes: { switchesAtMs: [], config: {} },
    clockSteps,
    faults: [],
    hasHealth: true,
    ...(random.chance(0.5) && { repair: frequentRepair }),
    healAtMs: firstStepMs + stepCount * stepEveryMs,
    features: [
      `${nodes} nodes`,
      ...clockSteps.map(({ errorMs, nodes, how }) => `${nodes.length} by ${errorMs} ${how}`),
    ],
  }
}
