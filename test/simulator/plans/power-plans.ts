import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { PlannedFault } from '../faults/fault.js'
import { aftermathMs, type ForgottenWrites, forgottenWrites } from '../faults/power.js'
import { join } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import { conditionPlan, conditionsBeginMs } from './condition-plans.js'
import type { Plan, PlannedOperation } from './plan.js'
import { drawPlan } from './swarm-policy.js'

const [absentAtMs, cutAtMs] = [conditionsBeginMs + 500, conditionsBeginMs + 4500]
const restartAtMs = cutAtMs + 3500
const keys = 36

function drawFault(random: SeededRandom, replicas: number): PlannedFault {
  const first = random.below(replicas)
  const some = (from: number, count: number): number[] =>
    Array.from({ length: count }, (_, i) => (first + from + i) % replicas)
  const minority = replicas >> 1
  const details: ForgottenWrites = {
    absent: some(0, minority),
    victims: some(minority, random.between(1, minority + 1)),
    others: random.pick(['slow', 'slow', 'dead']),
    restartsAgain: random.chance(0.3),
  }
  return { kind: forgottenWrites.name, atMs: absentAtMs, durationMs: cutAtMs - absentAtMs, details }
}

/** Each key is written shortly before the power cut, and is next used just after the victims have started again. */
function drawOperations(random: SeededRandom, buckets: readonly Bucket[], nodes: number): PlannedOperation[] {
  return Array.from({ length: keys }, (_, key) => {
    const bucket = buckets[key % buckets.length]!
    const write = (thinkMs: number) =>
      ({
        kind: random.pick(['put', 'put', 'delete'] as const),
        thinkMs,
        replacesAll: bucket.rule === 'siblings' && random.chance(0.5),
      }) as const
    const read = (thinkMs: number) => ({ kind: 'get', thinkMs, replacesAll: false }) as const
    const beforeMs = random.between(100, 900)
    const later = restartAtMs - cutAtMs + beforeMs + random.below(1000)
    // The clients begin after half a second.
    const steps = [
      write(0),
      write(cutAtMs - beforeMs - 500),
      random.pick([read, read, write])(later),
      read(0),
      read(3000),
    ]
    return steps.map((step) => ({ ...step, bucket, client: key, keys: [`key${key}`] }))
  })
    .flat()
    .map((step, number) => ({
      ...step,
      number,
      level: 'quorum',
      withContext: !step.replacesAll,
      ifAbsent: false,
      expiresInMs: 0,
      coordinator: random.below(nodes),
      timeoutMs: 3000,
      attempts: 1,
      padding: 0,
    }))
}

/**
 * A minority loses power while another one is in maintenance. Odd seeds have conditional writes. The others have plain
 * requests and listings, and some a node that joins. All quorums overlap, and W is at least a majority.
 */
export function powerPlan(seed: number): Plan {
  const random = randomStream(seed, 'power plan')
  const replicas = random.pick([3, 3, 5])
  const majority = (replicas >> 1) + 1
  const buckets = (['lww', 'siblings', 'lww'] as const).map((rule, i): Bucket => {
    return {
      name: `${rule}${i}`,
      rule,
      n: replicas,
      r: i === 2 ? random.between(majority, replicas) : majority,
      w: majority,
    }
  })
  const fault = drawFault(random, replicas)
  const nodes = replicas + random.below(2)
  const isConditional = seed % 2 === 1
  const joins = !isConditional && random.chance(0.3)
  const base = isConditional ? conditionPlan(4 * seed) : drawPlan({ seed, nodes, strong: false, faults: [] })
  const faults = joins ? [fault, { kind: join.name, atMs: restartAtMs - 1000, durationMs: 1, details: {} }] : [fault]
  const { repair: _, ...plan } = base
  return {
    ...plan,
    nodes,
    replicas,
    latencyMs: [1, 8],
    syncMs: [0.1, 2],
    clockErrorsMs: [],
    ...(isConditional
      ? {
          strong: { ...base.strong!, owners: replicas },
          conditions: {
            ...base.conditions!,
            buckets,
            pauseMs: 300,
            burstsAtMs: [cutAtMs - 400, restartAtMs + 300, restartAtMs + 3500],
          },
        }
      : { buckets, operations: drawOperations(random, buckets, nodes), hasListings: random.chance(0.5) }),
    faults,
    healAtMs: cutAtMs + aftermathMs + 1000,
    features: [`replicas ${replicas}`, isConditional ? 'conditions' : 'plain', JSON.stringify(fault.details)],
  }
}
