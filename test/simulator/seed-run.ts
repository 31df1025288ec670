import type { Violation } from '@caskade/cluster/internal/checking'
import { EngineBlockCheck } from '@caskade/cluster/testing'
import { caskadeCluster } from './clusters/caskade-cluster.js'
import type { MakeCluster } from './clusters/cluster-under-test.js'
import { naiveCluster } from './clusters/naive-cluster.js'
import { faultKinds } from './faults/all-faults.js'
import { hasHotKey, withHotKey } from './loads/hot-key-load.js'
import { withAlteredBuckets } from './plans/altering-policy.js'
import { bucketIndexPlan, keyOrderPlan } from './plans/bucket-index-plans.js'
import { changesPlan } from './plans/change-plans.js'
import { clockPlan } from './plans/clock-plans.js'
import { clockStepPlan } from './plans/clock-step-plans.js'
import { hasCollections, withCollections } from './plans/collection-plans.js'
import { conditionPlan } from './plans/condition-plans.js'
import { withLogDamage } from './plans/damage-plans.js'
import { checksEventualWrites, eventualPlan } from './plans/eventual-plans.js'
import { expiryPlan } from './plans/expiry-plans.js'
import { grayPlan } from './plans/gray-plans.js'
import { hasIndexes, withIndexes } from './plans/index-plans.js'
import { nestingPlan } from './plans/nesting-plans.js'
import { orderPlan } from './plans/order-plans.js'
import { withPaths } from './plans/path-plans.js'
import type { Plan } from './plans/plan.js'
import { powerPlan } from './plans/power-plans.js'
import { changesQuorums, quorumPlan } from './plans/quorum-plans.js'
import { withRecopy } from './plans/recopy-plans.js'
import { oldCopyPlan, withOldCopy, withWrongClocks } from './plans/rollback-plans.js'
import { withShapes } from './plans/shape-policy.js'
import { bucketMechanismsPlan, strongMechanismsPlan, withSituations } from './plans/situation-plans.js'
import { hasSmallQuorums, withSmallQuorums } from './plans/small-quorum-policy.js'
import { drawNodes, drawPlan, hasStrong } from './plans/swarm-policy.js'
import { statusPlan, withZones } from './plans/zone-plans.js'
import { type RunResult, simulationRun } from './simulation-run.js'
import { engineDisk } from './world/engine-disk.js'
import { type MakeDisk, modelDisk } from './world/world.js'

const ownPlans = {
  conditions: conditionPlan,
  nesting: nestingPlan,
  changes: changesPlan,
  clocks: clockPlan,
  steps: clockStepPlan,
  power: powerPlan,
  expiry: expiryPlan,
  order: orderPlan,
  'bucket-indexes': bucketIndexPlan,
  'key-order': keyOrderPlan,
}
export const ownPlanNames = Object.keys(ownPlans) as (keyof typeof ownPlans)[]

/** The options of a run besides its seed. They are plain data, because they are passed to worker threads. */
export interface SeedRunOptions {
  /** Undefined: see `drawNodes`. */
  readonly nodes: number | undefined
  readonly cluster: 'caskade' | 'naive'
  /** The kinds of faults that may occur. Undefined: all. */
  readonly faults: readonly string[] | undefined
  /** The kind of disk that the nodes use. */
  readonly fidelity: Fidelity
  /** Every seed gets a plan of this kind, which chooses its own nodes and faults. */
  readonly ownPlan?: keyof typeof ownPlans | undefined
}

/**
 * - `model`: `ModelReplicaStore`, which is a map in memory.
 * - `engine`: an LSM store on simulated files. The blocks of strong partitions also go through `EngineBlockCheck`.
 */
export type Fidelity = 'model' | 'engine'

/** The result of one seed. */
export interface SeedSummary {
  readonly seed: number
  readonly features: readonly string[]
  readonly violations: readonly Violation[]
  readonly counts: Readonly<Record<string, number>>
  readonly situations: RunResult['situations']
  readonly traceHash: string
}

const clusters: Record<SeedRunOptions['cluster'], MakeCluster> = {
  caskade: caskadeCluster,
  naive: naiveCluster,
}

/** The faults that each kind of disk does not support. */
const withoutFaults: Record<Fidelity, readonly string[]> = {
  model: [],
  engine: ['disk-full'],
}
const makeDisks: Record<Fidelity, MakeDisk> = {
  model: modelDisk,
  engine: engineDisk,
}

export const isFidelity = (name: string): name is Fidelity => Object.hasOwn(makeDisks, name)

export function planOf(seed: number, options: SeedRunOptions): Plan {
  const plan = basePlan(seed, options)
  return options.cluster === 'caskade' ? withPaths(plan) : plan
}

function basePlan(seed: number, options: SeedRunOptions): Plan {
  const { nodes, faults, fidelity, cluster } = options
  const withQuorums = (plan: Plan): Plan =>
    cluster === 'caskade' && hasSmallQuorums(seed) ? withSmallQuorums(plan) : plan
  if (options.ownPlan === 'conditions') return withQuorums(ownPlans.conditions(seed))
  if (options.ownPlan !== undefined) return ownPlans[options.ownPlan](seed)
  const isFree = nodes === undefined && faults === undefined && fidelity === 'model'
  if (isFree && isGray(seed)) return grayPlan(seed)
  if (isFree && checksStatus(seed)) return statusPlan(seed)
  if (isFree && cluster === 'caskade' && seed % 20 === 5) return bucketMechanismsPlan(seed)
  if (isFree && cluster === 'caskade' && seed % 20 === 6) return strongMechanismsPlan(seed)
  if (isFree && cluster === 'caskade' && changesQuorums(seed)) return withQuorums(quorumPlan(seed))
  if (isFree && cluster === 'caskade' && checksEventualWrites(seed)) return eventualPlan(seed)
  if (isFree && cluster === 'caskade' && seed % 20 === 17) return oldCopyPlan(seed)
  if (isFree && cluster === 'caskade' && seed % 21 === 20) return nestingPlan(seed)
  // A fifth run without health checks, so that nothing corrects a clock.
  const plan = { ...withQuorums(swarmPlan(seed, options)), hasHealth: cluster === 'caskade' && seed % 5 !== 0 }
  return faults === undefined && cluster === 'caskade' ? withSituations(plan) : plan
}

/** These seeds have strong partitions and gray failures, in place of the other faults. */
export const isGray = (seed: number): boolean => hasStrong(seed) && seed % 7 === 3

/** In these seeds an operator causes the failures that `status` says are tolerated. */
export const checksStatus = (seed: number): boolean => hasStrong(seed) && seed % 7 === 5

function swarmPlan(seed: number, { nodes, faults, fidelity }: SeedRunOptions): Plan {
  const possible = (faults ?? [...faultKinds.keys()]).filter((name) => !withoutFaults[fidelity].includes(name))
  const drawn = withShapes(drawPlan({ seed, nodes: nodes ?? drawNodes(seed), faults: possible }), faults === undefined)
  const heated = hasHotKey(drawn) ? withHotKey(drawn) : drawn
  const indexed = hasIndexes(heated) ? withIndexes(heated) : heated
  const plan = hasCollections(indexed) ? withCollections(indexed) : indexed
  if (faults !== undefined) return plan
  const altered = seed % 8 === 0 ? withAlteredBuckets(plan) : plan
  const zoned = seed % 3 === 1 && plan.nodes >= 3 ? withZones(altered) : altered
  // Other damage may hit a second disk, or a disk that is replaced.
  const mayLoseLog = fidelity === 'model' && !plan.faults.some(({ kind }) => kind === 'bit-rot' || kind === 'disk-lost')
  const damaged = seed % 4 === 2 && mayLoseLog && plan.buckets.length > 0 ? withLogDamage(zoned) : zoned
  const isOfBuckets = plan.strong === undefined
  const skewed = isOfBuckets && seed % 6 === 5 ? withWrongClocks(damaged) : damaged
  const rolledBack = isOfBuckets && seed % 4 === 3 && mayLoseLog ? withOldCopy(skewed) : skewed
  return seed % 9 === 0 ? withRecopy(rolledBack) : rolledBack
}

export async function runPlan(
  plan: Plan,
  { cluster, fidelity }: SeedRunOptions,
  log?: (line: string) => void,
): Promise<RunResult> {
  const makeDisk = makeDisks[fidelity]
  const blockCheck = fidelity === 'engine' ? await EngineBlockCheck.open() : undefined
  return simulationRun(plan, {
    cluster: clusters[cluster],
    makeDisk,
    blockCheck,
    ...(log === undefined ? {} : { log }),
  })
}

export async function runSeed(seed: number, options: SeedRunOptions): Promise<SeedSummary> {
  const { plan, violations, counts, situations, traceHash } = await runPlan(planOf(seed, options), options)
  return { seed, features: plan.features, violations, counts, situations, traceHash }
}
