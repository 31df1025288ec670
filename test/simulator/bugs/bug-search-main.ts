// Program of a child process that has a deliberate bug. It runs seeds until a violation matches, and prints the seed.
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { bucketIndexPlan, keyOrderPlan } from '../plans/bucket-index-plans.js'
import { changesPlan } from '../plans/change-plans.js'
import { clockPlan } from '../plans/clock-plans.js'
import { plans as collectionPlans } from '../plans/collection-plans.js'
import { conditionPlan } from '../plans/condition-plans.js'
import { expiryPlan } from '../plans/expiry-plans.js'
import { nestingPlan } from '../plans/nesting-plans.js'
import { orderPlan } from '../plans/order-plans.js'
import { powerPlan } from '../plans/power-plans.js'
import { simulationRun } from '../simulation-run.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 30
const plans = {
  ...collectionPlans,
  bucketIndexPlan,
  changesPlan,
  clockPlan,
  conditionPlan,
  expiryPlan,
  keyOrderPlan,
  nestingPlan,
  orderPlan,
  powerPlan,
}

const { seed: first, seeds, faults, violation, plan, protocol } = JSON.parse(process.argv[2]!)
for (const seed of seeds ?? Array.from({ length: seedsMax }, (_, i) => first + i)) {
  const { violations } = await simulationRun(
    { protocol, ...plans[plan as keyof typeof plans](seed, faults) },
    { cluster: caskadeCluster },
  )
  if (!violations.some(({ checker, message }) => checker === 'invariants' || new RegExp(violation).test(message)))
    continue
  console.log(seed)
  break
}
