// Program of a child process that has a deliberate bug. It runs seeds with collections until a violation matches, and prints the seed.
import { caskadeCluster } from './caskade-cluster.js'
import { plans } from './collection-plans.js'
import { simulationRun } from './simulation-run.js'

/** Any change of the nodes may change which seeds find a bug. */
const seedsMax = 30

const { seed: first, faults, violation, plan } = JSON.parse(process.argv[2]!)
for (let seed = first; seed < first + seedsMax; seed++) {
  const { violations } = await simulationRun(plans[plan as keyof typeof plans](seed, faults), {
    cluster: caskadeCluster,
  })
  if (!violations.some(({ checker, message }) => checker === 'invariants' || new RegExp(violation).test(message)))
    continue
  console.log(seed)
  break
}
