import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import { faultKinds } from '../faults/all-faults.js'
import type { PlannedFault } from '../faults/fault.js'
import { allClocksWrong } from '../faults/rollback.js'
import { failureInWrite, type WriteFault } from '../faults/targeted.js'
import { bucketAltered } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import { frequentRepair } from './damage-plans.js'
import type { ConditionsPlan, Plan } from './plan.js'
import { drawPlan } from './swarm-policy.js'

/** Until then, keys get only their first plain writes. */
export const conditionsBeginMs = 3000
const healAtMs = 17_000
const hourMs = 3_600_000

/** These may destroy a write that a majority has acknowledged. */
const destructive = ['bit-rot', 'disk-lost', 'journal-damaged', 'store-damaged', 'tail-lost']

function drawBucket(random: SeededRandom, rule: 'lww' | 'siblings', index: number, replicas: number): Bucket {
  const n = random.pick([1, 2, 3, 3, 3, 5].filter((each) => each <= replicas))
  const majority = (n >> 1) + 1
  const w = random.pick([1, majority, majority, majority, n])
  return { name: `${rule}${index}`, rule, n, w, r: w === majority ? majority : n - w + 1 }
}

/**
 * Conditional writes in three buckets. By the seed modulo 4, a plan has:
 *
 * - 0: no faults, and keys in many partitions.
 * - 1: random faults, and in half of the plans changes of N.
 * - 2: failures of one partition's leader or minter in the middle of a burst of writes.
 * - 3: both kinds of fault.
 */
export function conditionPlan(seed: number): Plan {
  const random = randomStream(seed, 'condition plan')
  const [isRandom, isAimed] = [seed % 2 === 1, seed % 4 >= 2]
  const replicas = random.pick([3, 3, 5])
  const nodes = replicas + random.below(3)
  const kinds = isRandom ? [...faultKinds.keys()].filter((name) => !destructive.includes(name)) : []
  const drawn = drawPlan({ seed, nodes, strong: true, faults: kinds, faultChance: isAimed ? 0.1 : 0.25 })
  const faults: PlannedFault[] = drawn.faults.map((each) => ({
    ...each,
    atMs: conditionsBeginMs + Math.floor((each.atMs / drawn.healAtMs) * (healAtMs - conditionsBeginMs)),
  }))
  const isAltered = isRandom && random.chance(0.5)
  for (let i = 0; isAltered && i < 4; i++) {
    const details = bucketAltered.draw(random, { nodes, victim: 0, second: undefined, intensity: 1 })
    faults.push({ kind: bucketAltered.name, atMs: random.between(conditionsBeginMs, healAtMs), durationMs: 1, details })
  }
  if ((isRandom || isAimed) && random.chance(0.5))
    faults.push({ kind: allClocksWrong.name, atMs: 600, durationMs: 1400, details: { byMs: hourMs, restarts: true } })

  const tags = Array.from({ length: isAimed ? 1 : isRandom ? 3 : 16 }, () => `{${random.below(1000)}}`)
  const burstsAtMs: number[] = []
  const isLeaderLast = random.chance(0.4)
  for (let atMs = conditionsBeginMs + 500; isAimed && atMs < healAtMs - 5000; atMs += 7000) {
    const whom = isLeaderLast && random.chance(0.6) ? 'replica' : 'leader'
    const details: WriteFault = {
      key: tags[0]!,
      whom,
      how: random.pick(['cut', 'cut', 'cut', 'crash', 'pause', 'suspend']),
      nth: random.between(1, 10),
      clockAheadMs: whom === 'leader' ? random.pick([0, 2000, 60_000, 60_000]) : 0,
    }
    // The second burst goes to another leader or minter, while the writes of the first are still undecided.
    const durationMs = whom === 'leader' ? 5500 : 1200
    faults.push({ kind: failureInWrite.name, atMs, durationMs, details })
    burstsAtMs.push(atMs + 100, atMs + durationMs - 400)
  }

  const conditions: ConditionsPlan = {
    buckets: (['lww', 'siblings', 'lww'] as const).map((rule, i) => ({
      ...drawBucket(random, rule, i, replicas),
      isAltered,
    })),
    tags,
    burstsAtMs,
    pauseMs: isAimed && !isRandom ? 500 : 30,
    isLeaderLast,
    expiryChance: random.pick([0, 0.2]),
    timeoutMs: random.pick([2000, 8000]),
  }
  return {
    ...drawn,
    replicas,
    latencyMs: [1, 12],
    syncMs: [1, 8],
    buckets: [],
    operations: [],
    siblingsMax: 255,
    strong: { owners: replicas, config: { ...drawn.strong!.config, durability: 'machine', messageBytes: 1 << 20 } },
    conditions,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    hasHealth: random.chance(0.5),
    ...(!isAimed && random.chance(0.5) && { repair: frequentRepair }),
    healAtMs,
    features: [
      ...conditions.buckets.map(({ rule, n, r, w }) => `${rule} n=${n} r=${r} w=${w}`),
      `replicas ${replicas}`,
      ...new Set(faults.map(({ kind }) => kind)),
    ],
  }
}
