import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { expiryPlan } from '../plans/expiry-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(expiryPlan(seed), { cluster: caskadeCluster })
const seeds = Array.from({ length: 12 }, (_, i) => i + 1)

test.for(ciCases(seeds, 0, 2, 4))(
  'changes of expiry revive no value, lose no count and leave no counter without an expiry: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    expect(counts['expiries.increments']).toBeGreaterThan(100)
    expect(counts['expiries.replacements']).toBeGreaterThan(50)
    if (seed % 4 === 1 || seed % 4 === 2) expect(counts['expiries.replacedInStall']).toBeGreaterThan(0)
  },
)

const oldSeeds = [5, 6, 13, 14, 21, 22, 29, 30]
const bugs = [
  {
    title: 'a change of expiry is a plain write with a new timestamp',
    file: 'expiry-run.js',
    text: 'usesLeader ? this.#atLeader() : undefined',
    instead: 'undefined',
    also: [{ file: 'replication/minter.js', text: 'write.ifVersion > 0', instead: 'false' }],
    violation: '^lww.*(revived|counter)',
    seeds,
  },
  {
    title: 'a change of expiry is no revision',
    file: 'conditional-leader.js',
    text: 'hasOneOrder && isRevision(write, fetched)',
    instead: 'false',
    violation: 'revived',
    seeds: [1, 2, 3, 9, 10, 11, 17, 18, 19],
  },
  {
    title: 'at the lowest protocol, replicas accept a change of expiry that has missed a write',
    file: 'replication/replica.js',
    text: 'refusesRewrite(local.record, record)',
    instead: 'false',
    violation: '^siblings.*revived',
    seeds: oldSeeds,
  },
  {
    title: 'at the lowest protocol, DEL replaces only the siblings that it has read',
    file: 'quorum-run.js',
    text: 'fetched.result === undefined || this.#canReplaceAll(bucket)',
    instead: 'fetched.result === undefined',
    violation: '^siblings.*revived',
    seeds: oldSeeds,
  },
]

test.for(ciCases(bugs, 3))('the checks notice that $title', { timeout }, async ({ violation, seeds, ...bug }) => {
  expect((await run(await seedWithBug(bug, { seeds, plan: 'expiryPlan', violation }))).violations).toEqual([])
})
