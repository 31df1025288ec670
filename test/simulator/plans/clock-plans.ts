import type { Bucket } from '@caskade/cluster/internal/checking'
import type { PlannedFault } from '../faults/fault.js'
import { wrongClock } from '../faults/gray.js'
import { randomStream } from '../world/random-stream.js'
import { frequentRepair } from './damage-plans.js'
import type { Plan } from './plan.js'
import { outageAt } from './recopy-plans.js'
import { drawPlan } from './swarm-policy.js'

const stopsAtMs = 4000
/** The time at which the node with the wrong clock starts again. */
export const restartsAtMs = 7000
const healAtMs = 40_000
const hourMs = 3_600_000

/**
 * Three or five nodes with the history on. One restarts with a clock that is ahead or behind, and reaches nobody. By
 * the seed modulo 4:
 *
 * - 0: all others were stopped, and start together.
 * - 1: they start one after the other, and the last stays down until the faults end.
 * - 2: they keep running behind a network partition.
 * - 3: as 0, but the clock is corrected while its node is still alone.
 */
export function clockPlan(seed: number): Plan {
  const random = randomStream(seed, 'clock plan')
  const kind = seed % 4
  const nodes = random.pick([3, 5])
  const [wrongNode, ...others] = random.shuffled([...Array(nodes).keys()]) as [number, ...number[]]
  const byMs = random.pick([1, 1, -1]) * random.pick([hourMs, 24 * hourMs])
  const how = random.pick(['stop', 'crash'] as const)
  const aloneUntilMs = restartsAtMs + random.pick([2000, 7000])
  const startOf = (i: number): number =>
    kind !== 1 ? aloneUntilMs : i < nodes >> 1 ? aloneUntilMs + 12_000 * i : healAtMs
  const correctedAtMs = kind === 3 ? aloneUntilMs - 700 : healAtMs
  const faults: PlannedFault[] = [
    outageAt(stopsAtMs, restartsAtMs - stopsAtMs, { nodes: [wrongNode], how }),
    ...(kind === 2
      ? [outageAt(stopsAtMs, aloneUntilMs - stopsAtMs, { nodes: [wrongNode], how: 'cut' })]
      : others.map((node, i) => outageAt(stopsAtMs, startOf(i) - stopsAtMs, { nodes: [node], how }))),
    {
      kind: wrongClock.name,
      atMs: stopsAtMs + 1,
      durationMs: correctedAtMs - stopsAtMs,
      details: { node: wrongNode, byMs, restarts: false },
    },
  ]
  const buckets = (['lww', 'siblings'] as const).flatMap((rule): Bucket[] => [
    { name: rule, rule, n: 3, r: 2, w: 2 },
    { name: `small-${rule}`, rule, n: 3, r: 1, w: random.pick([1, 1, 3]) },
  ])
  const drawn = drawPlan({ seed, nodes, strong: true, faults: [] })
  return {
    ...drawn,
    replicas: 3,
    latencyMs: [0.2, 5],
    syncMs: [1, 8],
    clockErrorsMs: [],
    clockDrift: 0,
    buckets,
    operations: [],
    strong: { owners: 3, config: { durability: 'machine' } },
    changes: { switchesAtMs: [], config: {} },
    clocks: { wrongNode, byMs, aloneUntilMs, majorityAtMs: startOf((nodes >> 1) - 1) },
    faults,
    hasHealth: true,
    ...(random.chance(0.5) && { repair: frequentRepair }),
    healAtMs,
    features: [
      `${nodes} nodes`,
      `clock off by ${byMs} ms`,
      ['together', 'in turn', 'cut off', 'corrected'][kind]!,
      how,
    ],
  }
}
