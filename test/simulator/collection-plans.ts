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

/** A run of four nodes with collections, which has all of these faults. */
export function collectionPlan(seed: number, faults: readonly string[]): Plan {
  const plan = drawPlan({ seed, nodes: 4, strong: true, faults, faultChance: 1 })
  const strong = { ...plan.strong!, config: { ...plan.strong!.config, messageBytes: 1 << 20 } }
  return withCollections({ ...plan, strong, buckets: [], operations: [], latencyMs: [1, 30], syncMs: [1, 20] })
}
