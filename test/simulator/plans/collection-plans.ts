import type { Plan } from './plan.js'
import { drawPlan } from './swarm-policy.js'

/** The plan must have strong partitions. The checks of the history and of indexes do not know collections. */
export const withCollections = (plan: Plan): Plan => ({
  ...plan,
  strong: { ...plan.strong!, history: false, indexes: false, collections: true },
  features: [...plan.features, 'collections'],
})

/** A third of the runs with strong partitions. */
export const hasCollections = ({ strong }: Plan): boolean => strong !== undefined && !strong.history && !strong.indexes

const onlyCollections: Partial<Plan> = { buckets: [], operations: [], latencyMs: [1, 30], syncMs: [1, 20] }

/** A run of four nodes with collections, which has all of these faults. */
export function collectionPlan(seed: number, faults: readonly string[]): Plan {
  const plan = drawPlan({ seed, nodes: 4, strong: true, faults, faultChance: 1 })
  const strong = { ...plan.strong!, config: { ...plan.strong!.config, messageBytes: 1 << 20 } }
  return withCollections({ ...plan, ...onlyCollections, strong })
}

/**
 * A run of three nodes in which a fault of this kind takes the lead from the first. Afterwards it
 * leads again, with the cache of its earlier term. Journals keep nothing, so it has got snapshots by then.
 */
export function returningLeaderPlan(seed: number, [kind]: readonly string[]): Plan {
  const plan = drawPlan({ seed, nodes: 3, strong: true, faults: [] })
  const config = {
    ...plan.strong!.config,
    messageBytes: 1 << 20,
    keptBytes: 0,
    checkpointBytes: 20,
    scannedPerTurn: 1000,
  }
  const details = { node: 0, side: [0], places: [0.5], isRepaired: false }
  const faults = [{ kind: kind!, atMs: 2000, durationMs: 5000, details }]
  const strong = { ...plan.strong!, owners: 3, config, hasOnlyCached: true }
  return withCollections({ ...plan, ...onlyCollections, replicas: 3, strong, faults, healAtMs: 18_000 })
}

/** How a test names them to another process. */
export const plans = { collectionPlan, returningLeaderPlan }
