import { conditionPlan } from './condition-plans.js'
import type { Plan } from './plan.js'

/** A plan of conditional writes, beside which buckets are created and deleted around and inside each other. */
export function nestingPlan(seed: number): Plan {
  const plan = conditionPlan(seed)
  const conditions = { ...plan.conditions!, pauseMs: 500 }
  return { ...plan, conditions, hasNesting: true, features: [...plan.features, 'nested buckets'] }
}
