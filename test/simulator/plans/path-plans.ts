import { randomStream } from '../world/random-stream.js'
import type { Plan, PlannedOperation } from './plan.js'

/**
 * Turns the packed path off at all nodes in a fifth of the plans, and at every second node in another fifth. Half of the
 * plans get writes with `replacesAll`.
 */
export function withPaths(plan: Plan): Plan {
  const random = randomStream(plan.seed, 'paths')
  const unpackedNodes = random.pick([undefined, undefined, undefined, 'all', 'odd'] as const)
  const features = unpackedNodes === undefined ? plan.features : [...plan.features, `${unpackedNodes} nodes unpacked`]
  return withReplacesAll({ ...plan, unpackedNodes, features }, random.pick([0, 0, 0.3, 0.9]))
}

/** Gives this share of the quorum writes to `siblings` buckets `replacesAll`. */
function withReplacesAll(plan: Plan, share: number): Plan {
  const random = randomStream(plan.seed, 'replaces all')
  const operations = plan.operations.map((each) => {
    const isWrite = each.kind === 'put' || each.kind === 'delete'
    const qualifies = isWrite && each.bucket.rule === 'siblings' && each.level === 'quorum'
    return qualifies && random.chance(share) ? { ...each, replacesAll: true } : each
  })
  if (!operations.some(({ replacesAll }) => replacesAll)) return plan
  return { ...plan, operations, features: [...plan.features, 'replacesAll'] }
}

const bucket = { name: 'siblings', rule: 'siblings', n: 3, r: 2, w: 2 } as const
const keys = Array.from({ length: 12 }, (_, i) => `key${i}`)
/** Clients start this long after the run. */
const warmUpMs = 500

type Step = readonly [atMs: number, coordinator: number, kind: 'put' | 'get', replacesAll?: true]

/** Three fast nodes with hash trees, but without hints and rounds of repair. Each step sends one request for each key. */
function scripted(plan: Plan, steps: readonly Step[], faults: Plan['faults']): Plan {
  const operations = steps
    .flatMap((step) => keys.map((key) => ({ step, key })))
    .map(
      ({ step: [atMs, coordinator, kind, replacesAll = false], key }, number): PlannedOperation => ({
        ...{ number, client: number, thinkMs: atMs - warmUpMs, kind, bucket, keys: [key], coordinator, replacesAll },
        ...{ level: 'quorum', withContext: false, ifAbsent: false, expiresInMs: 0 },
        ...{ timeoutMs: 500, attempts: 1, padding: 0 },
      }),
    )
  return {
    ...plan,
    ...{ buckets: [bucket], operations, faults, healAtMs: 6000, recoveryMs: 3000, reportsDisconnects: true },
    ...{ latencyMs: [0.2, 3], syncMs: [0.1, 0.5] },
    repair: { repairIntervalMs: 1e12, hintBytesMax: 0 },
  }
}

const cutOff = (node: number, atMs: number, durationMs: number) => ({
  kind: 'partition-full',
  atMs,
  durationMs,
  details: { side: [node] },
})

/** Node 0 misses writes twice. It replaces the first ones with `replacesAll`, and reads the others beside a slow disk. */
export const missingWrites = (plan: Plan): Plan =>
  scripted(
    plan,
    [
      [1100, 1, 'put'],
      [1500, 1, 'put'],
      [2500, 0, 'put', true],
      [2800, 1, 'get'],
      [3100, 1, 'put'],
      [3500, 1, 'put'],
      [4500, 0, 'get'],
      [4800, 0, 'get'],
    ],
    [
      cutOff(0, 1000, 1000),
      cutOff(0, 3000, 1000),
      { kind: 'disk-slow', atMs: 600, durationMs: 5000, details: { node: 2, slownessMs: 8 } },
    ],
  )

/** Node 2 cannot store the second writes, whose leaves it has. */
export const fillingReplica = (plan: Plan): Plan =>
  scripted(
    plan,
    [
      [1100, 1, 'put'],
      [1500, 1, 'put'],
      [2500, 1, 'put'],
      [4000, 0, 'get'],
    ],
    [{ kind: 'disk-full', atMs: 2000, durationMs: 1000, details: { node: 2 } }],
  )

/** Node 0 reads writes that it has not synced, and that node 2 lacks. It loses them, and then reads with node 2. */
export const readingUnsynced = (plan: Plan): Plan =>
  scripted(
    plan,
    [
      [1200, 1, 'put'],
      [1400, 0, 'get'],
      [4000, 0, 'get'],
    ],
    [
      cutOff(2, 1000, 1500),
      { kind: 'hanging-sync', atMs: 1000, durationMs: 1100, details: { node: 0, files: ['register'] } },
      { kind: 'crash', atMs: 2000, durationMs: 200, details: { node: 0 } },
      cutOff(1, 2400, 3000),
    ],
  )

/** One node after another is cut off just long enough to lose its partitions, with entries that it cannot commit. */
export const replacedLeaders = (plan: Plan): Plan => ({
  ...plan,
  setsStrongKeys: true,
  faults: Array.from({ length: 6 }, (_, i) => cutOff(i % 3, 1000 + 4000 * i, 2600)),
  healAtMs: 28_000,
})
