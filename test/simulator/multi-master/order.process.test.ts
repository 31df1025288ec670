import { lowestProtocol } from '@caskade/cluster/internal'
import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { orderPlan } from '../plans/order-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number, protocol?: number): Promise<RunResult> =>
  simulationRun({ ...orderPlan(seed), protocol }, { cluster: caskadeCluster })
const seeds = Array.from({ length: 16 }, (_, i) => i + 5)
const disorder = 'no order explains'
const tear = 'concurrent writes of both keys'

test.for(ciCases(seeds, 0, 1, 2, 3))(
  'all requests to an lww key have one order: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    expect(counts['order.answered']).toBeGreaterThan(1000)
    expect(counts['order.races']).toBeGreaterThan(20)
    if (seed % 4 === 3) expect(Math.min(counts['order.reused']!, counts['order.collected']!)).toBeGreaterThan(0)
  },
)

test('at the lowest protocol, even a cluster without faults has no such order', { timeout }, async () => {
  const { violations } = await run(8, lowestProtocol)
  for (const text of [disorder, tear]) expect(violations.map(({ message }) => message).join()).toContain(text)
})

/** Any change of the nodes may change which seeds find a bug. */
const withStalls = (first: number): number[] => Array.from({ length: 30 }, (_, i) => first + 8 * i)

const bugs = [
  {
    title: 'a conditional write is no revision',
    file: 'conditional-leader.js',
    text: 'hasOneOrder && isRevision(write, fetched)',
    instead: 'false',
    seeds: withStalls(6),
  },
  {
    title: 'a plain write is minted again',
    file: 'replication/write-order.js',
    text: '!write.sloppy &&',
    instead: 'false &&',
    seeds: withStalls(10),
  },
  {
    title: 'a deletion is a plain write',
    file: 'execution/quorum-command.js',
    text: "request.access !== 'check'",
    instead: 'true',
    seeds: [8],
  },
  {
    title: 'the keys of an MSET get their own timestamps',
    file: 'multi-master/multi-master.js',
    text: '!areSmall(replication)',
    instead: 'false',
    seeds: [8],
    violation: tear,
  },
]

test.for(ciCases(bugs, 0, 1))(
  'the checks notice that $title',
  { timeout },
  async ({ seeds, violation = disorder, ...bug }) => {
    expect((await run(await seedWithBug(bug, { seeds, plan: 'orderPlan', violation }))).violations).toEqual([])
  },
)
