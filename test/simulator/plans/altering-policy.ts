import type { PlannedFault } from '../faults/fault.js'
import { bucketAltered } from '../faults/topology.js'
import { randomStream } from '../world/random-stream.js'
import type { Plan } from './plan.js'

/**
 * Changes n, r and w of the buckets while the clients work. The checkers cannot know which values a request had. So all
 * requests have the level `quorum`, no disk loses data, and the checkers are told only that reads and writes meet.
 */
export function withAlteredBuckets(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'altered buckets')
  const altering = Array.from(
    { length: random.between(2, 7) },
    (): PlannedFault => ({
      kind: bucketAltered.name,
      atMs: random.between(600, plan.healAtMs),
      durationMs: 1,
      details: bucketAltered.draw(random, { nodes: plan.nodes, victim: 0, second: undefined, intensity: 1 }),
    }),
  )
  const others = plan.faults.filter(({ kind }) => !['bit-rot', 'disk-lost', 'leave'].includes(kind))
  return {
    ...plan,
    faults: [...others, ...altering].sort((a, b) => a.atMs - b.atMs),
    operations: plan.operations.map((each) => ({
      ...each,
      level: 'quorum',
      bucket: { ...each.bucket, r: 1, w: each.bucket.n, isAltered: true },
    })),
  }
}
