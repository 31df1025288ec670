import { rounds } from '@caskade/engine/testing'
import { KeyWatch, LeaderSubscribers, Subscription } from '@caskade/server/simulated'
import { expect, onTestFinished, test, vi } from 'vitest'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { Nemesis } from '../faults/nemesis.js'
import { TrackingLoad } from '../loads/tracking-load.js'
import { withCollections } from '../plans/collection-plans.js'
import { drawPlan } from '../plans/swarm-policy.js'
import { Trace } from '../world/trace.js'
import { modelDisk, World } from '../world/world.js'

const timeout = 600_000

/** Without `faults`, the seed chooses them. */
async function run(seed: number, faults?: readonly string[]) {
  const drawn = drawPlan({ seed, nodes: 5, strong: true, ...(faults && { faults, faultChance: 1 }) })
  const config = { ...drawn.strong!.config, messageBytes: 1 << 20 }
  const plan = withCollections({ ...drawn, buckets: [], strong: { ...drawn.strong!, config } })
  const times = { latencyMs: [1, 30], syncMs: [1, 20] } as const
  const world = new World({ seed, ...times, ...caskadeCluster(plan), makeDisk: modelDisk, trace: new Trace(undefined) })
  for (const node of Array.from({ length: plan.nodes }, () => world.addNode())) node.start()
  const nemesis = new Nemesis(world, plan.faults)
  const load = new TrackingLoad(world)
  await world.run(plan.healAtMs)
  nemesis.heal()
  await world.run(plan.healAtMs + 8000)
  return { violations: [...load.violations, ...world.failures], counts: load.counts }
}

test.each(['crash', 'partition-full pause', 'partition-one-way join'])(
  'no client is left with an old value: %s',
  { timeout },
  async (faults) => {
    const { violations, counts } = await run(1, faults.split(' '))
    expect(violations).toEqual([])
    for (const [name, count] of Object.entries(counts)) expect(count, name).toBeGreaterThan(0)
    // Invalidating every key at once would pass the check too.
    expect(counts.confirmed).toBeGreaterThan(counts.cached)
  },
)

test('no client is left with an old value under random faults', { timeout }, async () => {
  for (let seed = 1; seed <= rounds(60, 3); seed++) expect((await run(seed)).violations, `seed ${seed}`).toEqual([])
})

const bugs: Record<string, () => void> = {
  'a node relies on a watch that its leader has refused'() {
    const { respond } = LeaderSubscribers.prototype
    vi.spyOn(LeaderSubscribers.prototype, 'respond').mockImplementation(function (this: LeaderSubscribers, request) {
      const response = respond.call(this, request)
      return response && { ...response, changed: response.changed.filter(([key]) => !request.watch.includes(key)) }
    })
  },
  'a node does not confirm its subscriptions'() {
    vi.spyOn(Subscription.prototype, 'poll').mockImplementation(() => {})
  },
  'a leader does not notice writes'() {
    vi.spyOn(KeyWatch.prototype, 'onKey').mockImplementation(() => {})
  },
}

test.each(Object.entries(bugs))('the check notices that %s', { timeout }, async (_, inject) => {
  onTestFinished(() => void vi.restoreAllMocks())
  inject()
  let violations: string[] = []
  for (let seed = 1; seed <= 10 && violations.length === 0; seed++)
    violations = (await run(seed, ['partition-full', 'crash'])).violations
  expect(violations[0]).toMatch(/^member \d+ left /)
})
