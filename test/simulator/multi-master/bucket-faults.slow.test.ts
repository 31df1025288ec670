import { ciCases } from '@caskade/engine/testing'
import { expect, test, vi } from 'vitest'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { nobody } from '../clusters/range-job-deployments.js'
import { rottingBesideLostNode, uncovering } from '../plans/damage-plans.js'
import { healthPlan } from '../plans/gray-plans.js'
import type { Plan, PlannedOperation } from '../plans/plan.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { simulationRun } from '../simulation-run.js'

const seeds = ciCases([1, 2, 3, 4], 0)
const planOf = (seed: number, nodes: number): Plan => drawPlan({ seed, nodes, strong: false, faults: [] })

async function run(plan: Plan) {
  const result = await simulationRun(plan, { cluster: caskadeCluster })
  expect(result.violations).toEqual([])
  return result
}

test.for(seeds.flatMap((seed) => (['dead', 'damaged', 'joins'] as const).map((other) => ({ seed, other }))))(
  'no deleted value returns after log damage, while another node: $other, seed $seed',
  async ({ seed, other }) => {
    const { counts } = await run(uncovering(planOf(seed, other === 'dead' ? 4 : 3), other))
    expect(counts['event.deleted-values-removed']).toBeGreaterThan(0)
  },
)

test.for(seeds)('re-replication finishes although it meets damaged records, seed %i', async (seed) => {
  const { counts, topology } = await run(rottingBesideLostNode(planOf(seed, 4)))
  expect(counts['event.bucket-writes-may-be-lost']).toBeGreaterThan(0)
  expect(topology!.claim.flat()).not.toContain(2)
})

const [faultAtMs, thinkMs] = [3000, 200]
const silences = [
  { kind: 'pause', details: { node: 0 } },
  { kind: 'partition-full', details: { side: [0] } },
]

test.for(ciCases(silences, 0))(
  'with a $kind of one of five nodes, buckets are writable again within 3 s',
  async (silence) => {
    const buckets = (['lww', 'siblings'] as const).map((rule) => ({ name: rule, rule, n: 3, r: 2, w: 2 }))
    const clients = 24
    const operations = Array.from({ length: 20 * clients }, (_, number): PlannedOperation => {
      const client = number % clients
      return {
        number,
        client,
        kind: client % 3 === 2 ? 'get' : 'put',
        thinkMs,
        bucket: buckets[client % 2]!,
        keys: [`key${client}`],
        level: 'quorum',
        withContext: true,
        ifAbsent: false,
        expiresInMs: 0,
        coordinator: 1 + (client % 4),
        timeoutMs: 5000,
        attempts: 1,
        padding: 0,
      }
    })
    const plan = healthPlan(1, 5, 8500, [{ ...silence, atMs: faultAtMs, durationMs: 5500 }])
    const { history } = await run({ ...plan, buckets, operations, clockDrift: 0, reportsDisconnects: false })
    const failed = history.operations.filter(({ outcome }) => outcome !== 'ok')
    expect(new Set(failed.map(({ kind, code }) => `${kind} ${code}`))).toEqual(new Set(['put CASKADE_UNCERTAIN']))
    for (const { client, beganAtMs } of failed) {
      const next = history.operations.find((each) => each.client === client && each.beganAtMs > beganAtMs)!
      expect(next.outcome).toBe('ok')
      expect(next.endedAtMs).toBeLessThan(faultAtMs + 3000 + thinkMs)
    }
    for (const { outcome, beganAtMs, endedAtMs } of history.operations)
      if (outcome === 'ok') expect(endedAtMs - beganAtMs).toBeLessThan(500)
  },
)

test.for(seeds)('concurrent replacing writes to one key all succeed without a retry, seed %i', async (seed) => {
  const { world, use, routers } = await cluster(seed)
  const settings = { kind: 'multi-master', rule: 'siblings', siblingsMax: 4 } as const
  await use(({ clusterParts }) => clusterParts!.bucketSettings.put('m:', settings))
  await world.run(world.nowMs + 500)
  const spies = routers.map(({ clusterParts }) => vi.spyOn(clusterParts!.multiMaster, 'submitWrite'))
  const writers = 30
  const put = { type: 'put' as const, key: Buffer.from('m:hot'), tag: 0, expiresAt: 0, ttlMs: 0, conditions: [] }
  const errors: unknown[] = []
  for (let i = 0; i < writers; i++)
    world.nodes[i % 3]!.process!.server!.use(
      (router) => router.writePerPartition([{ ...put, value: Buffer.from(`${i}`) }], {}, nobody, 'replace'),
      (_, error) => errors.push(error),
    )
  await world.run(world.nowMs + 10_000, () => errors.length === writers)
  expect(errors).toEqual(Array(writers).fill(undefined))
  expect(spies.flatMap(({ mock }) => mock.calls)).toHaveLength(writers)
})
