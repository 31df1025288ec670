import type { FaultKind, PlannedFault } from '../faults/fault.js'
import { allClocksWrong, oldCopy, type Rollback, unnoticedOldCopy } from '../faults/rollback.js'
import { join } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import { frequentRepair, type Step, withSteps } from './damage-plans.js'
import type { Plan } from './plan.js'
import { outageAt } from './recopy-plans.js'
import { drawPlan } from './swarm-policy.js'

const hourMs = 3_600_000
const repair = { ...frequentRepair, generationIntervalMs: 500 }

const planned = ({ name }: FaultKind, atMs: number, durationMs: number, details: unknown): PlannedFault => ({
  kind: name,
  atMs,
  durationMs,
  details,
})

const withFaults = (plan: Plan, faults: readonly PlannedFault[]): Plan => ({
  ...plan,
  repair,
  faults: [...plan.faults, ...faults].sort((a, b) => a.atMs - b.atMs),
  features: [...plan.features, ...new Set(faults.map(({ kind }) => kind))],
})

/** Adds a time in which all clocks are wrong. Afterwards a node joins. */
export function withWrongClocks(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'wrong clocks')
  const durationMs = random.between(1500, 3000)
  const details = { byMs: random.pick([hourMs, hourMs, 24 * 365 * hourMs, -hourMs]), restarts: random.chance(0.5) }
  return withFaults(plan, [planned(allClocksWrong, 600, durationMs, details), planned(join, 700 + durationMs, 1, {})])
}

/** Adds a rollback of the node that the plan's other faults may damage. */
export function withOldCopy(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'old copy')
  const atMs = random.between(600, plan.healAtMs >> 1)
  const details: Rollback = {
    nodes: [randomStream(plan.seed, 'victim').between(0, plan.nodes)],
    isCold: random.chance(0.5),
    othersDownMs: random.pick([undefined, undefined, 0, 1500]),
  }
  return withFaults(plan, [planned(unnoticedOldCopy, atMs, random.between(1500, plan.healAtMs - atMs), details)])
}

const repeated = (count: number, ...steps: Step[]): Step[] => Array.from({ length: count }, () => steps).flat()
const read: Step = { kind: 'get', level: 'quorum', thinkMs: 150 }

/** All clocks are ahead and are corrected. Then two nodes join, keys are written, and one of the new nodes is lost. */
export function growingAfterWrongClocks(plan: Plan): Plan {
  const put: Step = { kind: 'put', level: 'quorum', thinkMs: 1000 }
  const steps = (key: number): Step[] => [
    ...repeated(8 + (key % 4), put),
    ...(key % 3 === 0 ? [{ kind: 'delete', level: 'quorum', thinkMs: 100 } as const] : []),
    ...repeated(10, { ...read, thinkMs: 700 }),
  ]
  const faults = [
    planned(allClocksWrong, 600, 3000, { byMs: hourMs, restarts: true }),
    planned(join, 4000, 1, {}),
    planned(join, 4100, 1, {}),
    outageAt(13_000, 30_000, { nodes: [plan.nodes], how: 'lost' }),
  ]
  return withFaults({ ...withSteps(plan, steps), faults: [], healAtMs: 22_000, recopyAfterMs: 2000 }, faults)
}

/**
 * The nodes' disks are copied. Keys are overwritten and deleted, and the tombstones are collected. Then the copies come
 * back, while clients read and write.
 */
export function rollingBack(plan: Plan, rollback: Rollback, kind = oldCopy): Plan {
  const steps = (key: number): Step[] => [
    { kind: 'put', level: 'all', thinkMs: 0 },
    { kind: key % 4 < 2 ? 'delete' : 'put', level: 'all', thinkMs: 2000 },
    { ...read, thinkMs: 5000 + 10 * key },
    ...repeated(10, read, read, ...(key % 4 === 3 ? [{ kind: 'put', level: 'quorum', thinkMs: 10 } as const] : [])),
  ]
  const faults = [planned(kind, 1500, 6500, rollback)]
  return withFaults({ ...withSteps(plan, steps), faults: [], healAtMs: 13_000 }, faults)
}

/** One node comes back on an old disk, in a cluster that may have strong partitions. */
export function oldCopyPlan(seed: number): Plan {
  const random = randomStream(seed, 'old copy plan')
  const drawn = drawPlan({ seed, nodes: random.pick([3, 3, 5]), strong: random.chance(0.5), faults: [] })
  const strong = drawn.strong && { ...drawn.strong, owners: 3 }
  const plan = { ...drawn, replicas: 3, strong, hasHealth: true }
  const rollback = { nodes: [0], isCold: random.chance(0.5), othersDownMs: random.pick([undefined, 0, 2000]) }
  return rollingBack(plan, rollback, rollback.othersDownMs === 2000 ? unnoticedOldCopy : oldCopy)
}
