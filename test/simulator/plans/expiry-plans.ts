import { lowestProtocol } from '@caskade/cluster/internal'
import type { Bucket } from '@caskade/cluster/internal/checking'
import type { PlannedFault } from '../faults/fault.js'
import { type LeaderStall, leaderStalled, shortStallMsMax } from '../faults/stalls.js'
import { randomStream } from '../world/random-stream.js'
import { conditionPlan, conditionsBeginMs } from './condition-plans.js'
import type { Plan } from './plan.js'

/**
 * Changes of expiry race increments, deletions and replacements in one partition. By the seed modulo 4, its leader has no
 * fault (0), stalls briefly (1 and 2), or stalls and crashes for long enough to be replaced (3). Seeds 5 to 7 of
 * every 8 have the lowest protocol, which has no revisions.
 */
export function expiryPlan(seed: number): Plan {
  const random = randomStream(seed, 'expiry plan')
  const base = conditionPlan(4 * seed)
  const n = base.replicas
  const majority = (n >> 1) + 1
  const buckets: Bucket[] = [
    { name: 'lww0', rule: 'lww', n, r: majority, w: majority },
    { name: 'siblings1', rule: 'siblings', n, r: majority, w: majority },
  ]
  const tag = `{${random.below(1000)}}`
  const isLong = seed % 4 === 3
  const faults: PlannedFault[] = []
  for (let atMs = conditionsBeginMs + 1000; seed % 4 > 0 && atMs < base.healAtMs - 5000; atMs += isLong ? 7000 : 2500) {
    const details: LeaderStall = {
      key: tag,
      at: random.pick(['read', 'write']),
      nth: random.between(1, 20),
      how: isLong ? random.pick(['pause', 'crash']) : 'pause',
      forMs: isLong ? random.between(3000, 6000) : random.between(600, shortStallMsMax),
    }
    faults.push({ kind: leaderStalled.name, atMs, durationMs: 1000, details })
  }
  return {
    ...base,
    latencyMs: [1, 4],
    syncMs: [0.1, 2],
    clockErrorsMs: [],
    clockDrift: 0,
    // The default grace period, which lets a revision keep the timestamp of a recent write.
    repair: { repairIntervalMs: 4000, tombstoneGraceMs: 60_000 },
    ...(seed % 8 > 4 && { protocol: lowestProtocol }),
    conditions: { ...base.conditions!, buckets, tags: [tag], pauseMs: 1000, timeoutMs: 5000, hasExpiryChanges: true },
    faults,
    features: [`replicas ${n}`, ...faults.map(({ details }) => JSON.stringify(details))],
  }
}
