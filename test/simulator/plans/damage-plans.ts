import type { Bucket } from '@caskade/cluster/internal/checking'
import { bitRot, logDamaged } from '../faults/disk.js'
import type { PlannedFault } from '../faults/fault.js'
import { join } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan, PlannedOperation } from './plan.js'
import { outageAt } from './recopy-plans.js'

const keys = 24
export const frequentRepair = { repairIntervalMs: 1000, tombstoneGraceMs: 200 }
const buckets: Bucket[] = (['lww', 'siblings'] as const).map((rule) => ({ name: rule, rule, n: 3, r: 2, w: 2 }))

export type Step = Pick<PlannedOperation, 'kind' | 'level' | 'thinkMs'>

/** Each key has a client of its own, which takes these steps. */
export function withSteps(plan: Plan, stepsOf: (key: number) => readonly Step[]): Plan {
  const operations = Array.from({ length: keys }, (_, key) => stepsOf(key).map((step) => ({ ...step, key })))
    .flat()
    .map(
      ({ key, ...step }, number): PlannedOperation => ({
        ...step,
        number,
        client: key,
        bucket: buckets[key % 2]!,
        keys: [`key${key}`],
        withContext: true,
        ifAbsent: false,
        expiresInMs: 0,
        coordinator: number % plan.nodes,
        timeoutMs: 1000,
        attempts: 1,
        padding: 0,
      }),
    )
  const timing = { latencyMs: [0.2, 3], syncMs: [0.1, 0.5], clockErrorsMs: [] } as const
  return { ...plan, ...timing, buckets, operations, repair: frequentRepair }
}

/**
 * Values reach the tables of node 0, most are deleted, and their tombstones are collected. Some keys get a new value. Then
 * the log of node 0 loses these writes. In some plans, another node is dead by then, has the same damage, or joins.
 */
export function uncovering(plan: Plan, other?: 'dead' | 'damaged' | 'joins'): Plan {
  const random = randomStream(plan.seed, 'uncovering')
  const damagedAtMs = random.between(4500, 8000)
  const damage = (node: number): PlannedFault => ({
    kind: logDamaged.name,
    atMs: 1500,
    durationMs: damagedAtMs - 1500,
    details: { node, share: random.pick([0.5, 1]), seed: plan.seed + node },
  })
  const faults = {
    alone: [],
    dead: [outageAt(damagedAtMs - 300, 20_000, { nodes: [1], how: 'crash' })],
    damaged: [damage(1)],
    joins: [{ kind: join.name, atMs: damagedAtMs - random.below(500), durationMs: 1, details: {} }],
  }[other ?? 'alone']
  const read: Step = { kind: 'get', level: 'quorum', thinkMs: 700 }
  const steps = (key: number): Step[] => [
    { kind: 'put', level: 'all', thinkMs: 0 },
    ...(key % 6 < 5 ? [{ kind: 'delete', level: 'all', thinkMs: 1500 } as const] : []),
    ...(key % 6 < 2 ? [{ kind: 'put', level: 'quorum', thinkMs: 4000 } as const] : []),
    ...Array.from({ length: 30 }, () => read),
  ]
  return { ...withSteps(plan, steps), faults: [damage(0), ...faults], healAtMs: 26_000, recopyAfterMs: 2000 }
}

/** Node 1 is lost for good, and re-replication meets damaged records on node 0. */
export function rottingBesideLostNode(plan: Plan): Plan {
  const rotsAtMs = randomStream(plan.seed, 'rot').between(2500, 6000)
  const faults = [
    outageAt(2500, 30_000, { nodes: [1], how: 'lost' }),
    { kind: bitRot.name, atMs: rotsAtMs, durationMs: 1, details: { node: 0, second: undefined, records: 20 } },
  ]
  const steps = (): Step[] => [
    { kind: 'put', level: 'all', thinkMs: 0 },
    ...Array.from({ length: 8 }, (): Step => ({ kind: 'get', level: 'all', thinkMs: 1000 })),
  ]
  return { ...withSteps(plan, steps), faults, healAtMs: 20_000, recopyAfterMs: 2000 }
}

/** While a node is cut off, it alone acknowledges writes. It keeps no hints, so only repair rounds spread them. */
export function writingIsolated(plan: Plan): Plan {
  const faults = [{ kind: 'partition-full', atMs: 1450, durationMs: 400, details: { side: [0] } }]
  const shaped = withSteps(plan, () => [{ kind: 'put', level: 'eventual', thinkMs: 1000 }])
  const buckets = shaped.buckets.map((bucket) => ({ ...bucket, r: 3, w: 1 }))
  return {
    ...shaped,
    buckets,
    operations: shaped.operations.map((each) => ({ ...each, coordinator: 0, bucket: buckets[each.client % 2]! })),
    faults,
    healAtMs: 6000,
    repair: { repairIntervalMs: 8000, tombstoneGraceMs: 0, hintBytesMax: 0 },
  }
}

/** Adds damage in the log of the node that the plan's other faults may damage. */
export function withLogDamage(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'log damage')
  const node = randomStream(plan.seed, 'victim').between(0, plan.nodes)
  const atMs = random.between(300, plan.healAtMs >> 1)
  const details = logDamaged.draw(random, { nodes: plan.nodes, victim: node, second: undefined, intensity: 1 })
  const fault = { kind: logDamaged.name, atMs, durationMs: random.between(1, plan.healAtMs - atMs), details }
  const features = [...plan.features, logDamaged.name]
  return { ...plan, faults: [...plan.faults, fault], repair: frequentRepair, features }
}
