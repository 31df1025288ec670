import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { clockBugs } from '../bugs/clock-bugs.js'
import { caskadeCluster, partitions } from '../clusters/caskade-cluster.js'
import { clockPlan } from '../plans/clock-plans.js'
import { clockStepPlan } from '../plans/clock-step-plans.js'
import { simulationRun } from '../simulation-run.js'
import type { World } from '../world/world.js'

const timeout = 600_000
const alone = ['readsAlone', 'servedByMajority']

test.for(
  ciCases(
    [
      { seed: 4, reached: [...alone, 'writesByWrongClock', 'listingsAlone', 'refused'] },
      { seed: 33, reached: [...alone, 'writesByWrongClock'] },
      { seed: 7, reached: alone },
      ...Array.from({ length: 20 }, (_, i) => ({ seed: 8 + i, reached: alone })),
    ],
    0,
    1,
    2,
  ),
)(
  'a node that starts with a wrong clock harms only its own writes: seed $seed',
  { timeout },
  async ({ seed, reached }) => {
    const { violations, counts } = await simulationRun(clockPlan(seed), { cluster: caskadeCluster })
    expect(violations).toEqual([])
    for (const name of reached) expect(counts[`clocks.${name}`], name).toBeGreaterThan(0)
  },
)

test.for(ciCases([...Array(12).keys()], 2, 5))(
  'time goes on through steps of the clocks: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await simulationRun(clockStepPlan(seed), { cluster: caskadeCluster })
    expect(violations).toEqual([])
    for (const name of ['foundInTime', 'goneInTime', 'survivedSteps', 'stayedGone', 'streamed'])
      expect(counts[`clocks.${name}`], name).toBeGreaterThan(0)
  },
)

test.for(ciCases(clockBugs, 3))('the checks notice that $title', { timeout }, async ({ violation, ...bug }) => {
  await seedWithBug(bug, { seed: 2, plan: 'clockPlan', violation })
})

test('a node that is the only replica leads no partition before it knows the time', { timeout }, async () => {
  const { clocks, changes, strong, ...inTurn } = clockPlan(9)
  const plan = { ...inTurn, replicas: 1, buckets: [], strong: { ...strong!, owners: 1 } }
  const states = new Set<string>()
  const observe = ({ nodes }: World): void => {
    const { process, clock } = nodes[clocks!.wrongNode]!
    const leads = [...Array(partitions).keys()].some((partition) => process?.strong?.leadsSince(partition))
    states.add(`${clock!.isKnown ? 'known' : 'unknown'}, ${leads ? 'leads' : 'waits'}`)
  }
  const prepare = (world: World): void => {
    for (let ms = 0; ms < 4000; ms += 20) world.at(clocks!.majorityAtMs + ms, () => observe(world))
  }
  expect((await simulationRun(plan, { cluster: caskadeCluster, prepare })).violations).toEqual([])
  expect([...states].filter((each) => each !== 'known, waits')).toEqual(['unknown, waits', 'known, leads'])
})
