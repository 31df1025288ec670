import type { Bucket } from '@caskade/cluster/internal/checking'
import type { SeededRandom } from '@caskade/engine/testing'
import type { PlannedFault } from '../faults/fault.js'
import { loss, reordering } from '../faults/noise.js'
import { bridge, flapping, fullPartition, oneWayPartition } from '../faults/partition.js'
import { clockJump, crash, pause, restart } from '../faults/process.js'
import { type LeaderStall, leaderStalled } from '../faults/stalls.js'
import { failureInWrite, type WriteFault } from '../faults/targeted.js'
import { randomStream } from '../world/random-stream.js'
import { conditionPlan, conditionsBeginMs } from './condition-plans.js'
import type { Plan } from './plan.js'

const clockErrorMsMax = 600
const faultMsMax = 4500
const periodMs = 16_000
/**
 * A revision's timestamp lags by up to a quarter of this. That must exceed the clock skew, the 3 seconds by which a new
 * leader's timestamps are ahead, and the time for which a fault and the next repair can hide a write.
 */
const tombstoneGraceMs = 52_000
/** Repair takes a few rounds to collect a tombstone. */
const restMs = tombstoneGraceMs + 3500

const randomKinds = [pause, crash, restart, fullPartition, oneWayPartition, bridge, flapping, loss, reordering]

function drawFault(random: SeededRandom, nodes: number, key: string, atMs: number): PlannedFault {
  const isLong = random.chance(0.3)
  const durationMs = isLong ? random.between(3000, faultMsMax) : random.between(250, 1200)
  const nth = random.between(1, 5)
  const draw = random.next()
  if (draw < 0.35) {
    const how = isLong ? random.pick(['pause', 'crash'] as const) : 'pause'
    const details: LeaderStall = { key, at: random.pick(['read', 'write']), nth, how, forMs: durationMs }
    return { kind: leaderStalled.name, atMs, durationMs, details }
  }
  if (draw < 0.55) {
    const details: WriteFault = { key, whom: 'leader', how: random.pick(['cut', 'pause']), nth, clockAheadMs: 0 }
    return { kind: failureInWrite.name, atMs, durationMs, details }
  }
  const { name, draw: drawDetails } = random.pick(randomKinds)
  const details = drawDetails(random, { nodes, victim: 0, second: undefined, intensity: 1 })
  return { kind: name, atMs, durationMs, details }
}

/** Just long enough for other replicas to mint, so that the key has two minters when the leader resumes. */
function drawStall(random: SeededRandom, _nodes: number, key: string, atMs: number): PlannedFault {
  const durationMs = random.between(230, 400)
  const details: LeaderStall = { key, at: random.pick(['read', 'write']), nth: 1, how: 'pause', forMs: durationMs }
  return { kind: leaderStalled.name, atMs, durationMs, details }
}

/**
 * Every kind of request on the same keys of an `lww` bucket, while the clocks differ. By the seed modulo 4, a plan has:
 *
 * - 0: no faults.
 * - 1: stalls, failovers, network faults and small jumps of clocks, one at a time.
 * - 2: many short stalls of one partition's leader. In half of these plans, messages overtake each other, and most
 *   requests are plain.
 * - 3: the faults of 1, and again when the keys are used once more, at the time at which their tombstones are collected.
 */
export function orderPlan(seed: number): Plan {
  const random = randomStream(seed, 'order plan')
  const base = conditionPlan(4 * seed)
  const { nodes, replicas } = base
  const n = random.pick([3, replicas])
  const buckets: Bucket[] = [{ name: 'lww0', rule: 'lww', n, r: (n >> 1) + 1, w: (n >> 1) + 1 }]
  const hasOnlyStalls = seed % 4 === 2
  const isReordered = seed % 8 === 2
  const tags = Array.from({ length: hasOnlyStalls ? 1 : 2 }, () => `{${random.below(1000)}}`)
  const beginsMs = [conditionsBeginMs, ...(seed % 4 === 3 ? [conditionsBeginMs + restMs + 1000] : [])]
  const faults: PlannedFault[] = []
  for (const fromMs of seed % 4 === 0 ? [] : beginsMs)
    for (let atMs = fromMs + 500; atMs < fromMs + periodMs - 2000;) {
      const fault = (hasOnlyStalls ? drawStall : drawFault)(random, nodes, random.pick(tags), atMs)
      const details = { node: random.below(nodes), byMs: random.between(-300, 300) }
      faults.push(fault, ...(random.chance(0.2) ? [{ ...fault, kind: clockJump.name, details }] : []))
      atMs += fault.durationMs + (hasOnlyStalls ? random.between(200, 400) : random.between(500, 1200))
    }
  if (isReordered) {
    const noise = { loss: 0, reorder: 0.5, delay: 0.3, delayMs: 150 }
    const details = { nodes: Array.from({ length: nodes }, (_, i) => i), noise }
    faults.unshift({ kind: reordering.name, atMs: conditionsBeginMs, durationMs: periodMs, details })
  }
  return {
    ...base,
    latencyMs: random.pick([[1, 4] as const, [1, 20] as const]),
    syncMs: [0.1, 4],
    clockErrorsMs: Array.from({ length: nodes }, () => random.pick([-1, 0, 1]) * clockErrorMsMax),
    clockDrift: 0,
    conditions: { ...base.conditions!, buckets, tags, pauseMs: 20 },
    order: {
      periodsMs: beginsMs.map((fromMs) => [fromMs, fromMs + periodMs]),
      plainShare: isReordered ? 0.6 : 0,
      restMs,
      skewMs: 2 * clockErrorMsMax,
    },
    repair: { repairIntervalMs: 2000, tombstoneGraceMs },
    faults,
    healAtMs: beginsMs.at(-1)! + periodMs + faultMsMax,
    recoveryMs: 8000,
    features: [`replicas ${replicas}`, `n ${n}`, ...new Set(faults.map(({ kind }) => kind))],
  }
}
