import { ciCases, rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { cacheBugs } from '../../support/cache-bugs.js'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import { plans } from '../plans/collection-plans.js'
import { simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number, faults: readonly string[], plan: keyof typeof plans = 'collectionPlan') =>
  simulationRun(plans[plan](seed, faults), { cluster: caskadeCluster })

test('collections stay whole through kills and moves, and the same seed gives the same run', { timeout }, async () => {
  const faults = ['crash', 'partition-full', 'join']
  const { violations, counts, traceHash } = await run(2, faults)
  expect(violations).toEqual([])
  for (const name of ['commits', 'blockingPops', 'undone', 'garbage', 'large', 'checkedAtEnd'])
    expect(counts[`collections.${name}`], name).toBeGreaterThan(0)
  expect((await run(2, faults)).traceHash).toBe(traceHash)
})

/** The search begins with `seed`, which has found the bug before. A short run has one bug for each check. */
const bugs = [
  {
    name: 'the collector takes the pages of a head that exists',
    bug: { file: 'collections/collector.js', text: 'if (isHeadOf(ownerKey, key, head))', instead: 'if (false)' },
    violation: 'page \\d+ is missing',
    seed: 1,
    faults: [],
  },
  {
    name: 'a head forgets what the counts of its pages lack',
    bug: { file: 'collection-format.js', text: 'lackingFirst), lackingLast)', instead: 'lackingFirst), 0)' },
    violation: 'has a wrong member count',
    seed: 1,
    faults: [],
  },
  {
    name: 'the collector leaves the owner record',
    bug: { file: 'collections/collector.js', text: '[each.ownerKey]', instead: '[]' },
    violation: 'owner records stay behind',
    seed: 1,
    faults: [],
  },
  {
    name: 'a move between partitions leaves the element in its source',
    bug: { file: 'spanning-store.js', text: 'if (this.#undoLog.length === 0)', instead: 'if (true)' },
    violation: 'popped twice',
    seed: 2,
    faults: [],
  },
  {
    name: 'a pop with an unknown outcome is just tried again',
    bug: { file: 'run-once.js', text: 'if (response.reply.length > 1)', instead: 'if (false)' },
    violation: 'never popped',
    seed: 12,
    faults: ['partition-one-way'],
  },
  {
    name: 'a large command leaves out its last piece',
    bug: { file: 'large-attempt.js', text: 'forEach(staged,', instead: 'forEach(staged.slice(0, -1),' },
    violation: 'page \\d+ is missing',
    seed: 1,
    faults: [],
  },
  {
    name: 'the collector leaves a head that has expired',
    bug: { file: 'collections/collector.js', text: 'if (version === 0 && head === undefined)', instead: 'if (false)' },
    violation: 'page \\d+ is missing',
    seed: 3,
    faults: [],
  },
  {
    name: 'the collector lists only the first pages',
    bug: { file: 'collections/collector.js', text: 'yield entries', instead: 'return yield entries' },
    violation: 'a page stays behind',
    seed: 1,
    faults: [],
  },
]
  .slice(0, rounds(8, 6))
  .map((each) => ({ ...each, plan: 'collectionPlan' as const }))

const stalePages = 'after the commit of|popped|is damaged'
const staleCaches = [
  { bug: cacheBugs.undoneAtLeader, seed: 1, faults: [] },
  { bug: cacheBugs.fullDisk, seed: 1, faults: ['disk-full'] },
  { bug: cacheBugs.term, seed: 1, faults: ['partition-full'] },
  { bug: cacheBugs.snapshot, seed: 1, faults: ['partition-full'] },
  { bug: cacheBugs.healing, seed: 1, faults: ['store-damaged'] },
  { bug: cacheBugs.expiry, seed: 1, faults: ['partition-full'] },
].map((each) => ({
  name: each.bug.title,
  violation: stalePages,
  plan: each.faults.length === 0 ? ('collectionPlan' as const) : ('returningLeaderPlan' as const),
  ...each,
}))

test.each([...ciCases(bugs, 2, 3, 4), ...ciCases(staleCaches, 0, 2)].map(({ name, ...each }) => [name, each] as const))(
  'the checks notice that %s',
  { timeout },
  async (_, { bug, ...search }) => {
    expect((await run(await seedWithBug(bug, search), search.faults, search.plan)).violations).toEqual([])
  },
)
