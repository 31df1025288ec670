import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { conditionBugs } from '../bugs/condition-bugs.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { conditionPlan } from '../plans/condition-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number, protocol?: number): Promise<RunResult> =>
  simulationRun({ ...conditionPlan(seed), protocol }, { cluster: caskadeCluster })

test.for(
  ciCases(
    [
      { seed: 20, reached: ['leaderIsNoReplica', 'collected'] },
      { seed: 10, reached: ['unknown', 'siblings'] },
      { seed: 3, reached: ['refused', 'unknown', 'scripts', 'pipelined'] },
      ...Array.from({ length: 20 }, (_, i) => ({ seed: 21 + i, reached: ['acknowledged', 'scripts', 'pipelined'] })),
    ],
    0,
    1,
    2,
  ),
)(
  'conditional writes keep their guarantees, and reach $reached: seed $seed',
  { timeout },
  async ({ seed, reached }) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    for (const name of reached) expect(counts[`conditions.${name}`], name).toBeGreaterThan(0)
  },
)

test('without a majority, a conditional write is refused and does not hold up plain writes', async () => {
  const { world, use, command, advance } = await cluster()
  await use(({ clusterParts }) => clusterParts!.bucketSettings.put('m:', { kind: 'multi-master', r: 3, w: 1 }))
  const others = [world.nodes[0]!, world.nodes[2]!]
  for (const node of others) node.kill()
  await advance(8000)
  // Each node leads some of these keys.
  for (const key of ['m:{1}', 'm:{2}', 'm:{3}', 'm:{4}', 'm:{5}', 'm:{6}']) {
    let reply: string | undefined
    world.nodes[1]!.process!.server!.call(['SET', key, 'conditional', 'GET'], (text) => (reply = text))
    expect(await command('SET', key, 'plain')).toBe('+OK\r\n')
    await advance(2100)
    expect(reply).toMatch(/^-TRYAGAIN/)
  }
  for (const node of others) node.start()
  await advance(8000)
  expect(await command('SET', 'm:{1}', 'conditional', 'GET')).toBe('$5\r\nplain\r\n')
})

test.for(ciCases(conditionBugs, 2))(
  'the checks notice that $title',
  { timeout },
  async ({ seed, suits, protocol, ...bug }) => {
    // Every fourth seed has only aimed faults.
    const aimed = Array.from({ length: 1000 }, (_, i) => seed + 4 * i)
    const seeds = aimed.filter((each) => suits?.(conditionPlan(each)) ?? true).slice(0, 30)
    const search = { seeds, plan: 'conditionPlan', protocol, violation: '^\\w+:\\{\\d+\\}\\w+: .*\\n' }
    expect((await run(await seedWithBug(bug, search), protocol)).violations).toEqual([])
  },
)
