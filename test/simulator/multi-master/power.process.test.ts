import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { seedWithBug } from '../bugs/bug-search.js'
import { caskadeCluster } from '../clusters/caskade-cluster.js'
import type { ForgottenWrites } from '../faults/power.js'
import { powerPlan } from '../plans/power-plans.js'
import { type RunResult, simulationRun } from '../simulation-run.js'

const timeout = 600_000
const run = (seed: number): Promise<RunResult> => simulationRun(powerPlan(seed), { cluster: caskadeCluster })
const faultOf = (seed: number) => powerPlan(seed).faults[0]!.details as ForgottenWrites
const seeds = Array.from({ length: 400 }, (_, i) => i + 1)
const seedsWith = (isConditional: boolean, others: ForgottenWrites['others'], restartsAgain = false): number[] =>
  seeds.filter((seed) => {
    const fault = faultOf(seed)
    return seed % 2 === Number(isConditional) && fault.others === others && fault.restartsAgain === restartsAgain
  })
const kinds = [seedsWith(false, 'slow'), seedsWith(true, 'dead'), seedsWith(false, 'dead'), seedsWith(true, 'slow')]

test.for(
  ciCases(
    [0, 1, 2, 3, 4].flatMap((i) => kinds.map((each) => each[i]!)),
    0,
    1,
    2,
  ),
)(
  'a power cut of a minority loses no acknowledged write, and is reported only while a replica is dead: seed %i',
  { timeout },
  async (seed) => {
    const { violations, counts } = await run(seed)
    expect(violations).toEqual([])
    expect(counts['event.forgotten-writes']).toBeGreaterThan(0)
    if (faultOf(seed).others === 'slow') expect(counts['event.bucket-writes-may-be-lost']).toBeUndefined()
    else if (powerPlan(seed).nodes === 3 && seed % 2 === 1)
      expect(counts['event.bucket-writes-may-be-lost']).toBeGreaterThan(0)
  },
)

const ofConditions = '^\\w+:\\{\\d+\\}\\w+: '
const bugs = [
  {
    title: 'an unverified replica completes a read quorum',
    file: 'get-coordinator.js',
    text: 'request.unverified !== 0 && this.#awaitsUnheard(request, now)',
    seeds: seedsWith(false, 'slow'),
    violation: ' misses ',
  },
  {
    title: 'an unverified replica answers on the packed path',
    file: 'packed-replica.js',
    text: 'this.#replica.isUnverified(entry.partition, bucketOfKey(entry.key))',
    also: [
      {
        file: 'packed-replica.js',
        text: 'this.#replica.isUnverified(partition, bucketOfKeyAt(source, keyStart))',
        instead: 'false',
      },
    ],
    seeds: seedsWith(false, 'slow'),
    violation: ' misses | reappeared',
  },
  {
    title: 'a write with replacesAll trusts an unverified replica',
    file: 'minter.js',
    text: 'request.unverified !== 0 && this.#awaitsUnheard(request)',
    seeds: seedsWith(false, 'slow'),
    violation: ' reappeared',
  },
  {
    title: 'a listing trusts an unverified replica',
    file: 'quorum-scan.js',
    text: 'unverified?.includes(partition)',
    seeds: seedsWith(false, 'slow').filter((seed) => powerPlan(seed).hasListings),
    violation: '^as a listing',
  },
  {
    title: 'a restart forgets the unverified partitions',
    file: 'unverified-partitions.js',
    text: 'bitmap !== undefined',
    seeds: seedsWith(false, 'slow', true),
    violation: ' misses ',
  },
  {
    title: 'a replica is verified without a dead one',
    file: 'verification.js',
    text: 'left === givenUp',
    instead: 'left === dead',
    seeds: seedsWith(true, 'dead'),
    violation: ofConditions,
  },
  {
    title: 'a conditional write goes on without a dead replica',
    file: 'get-coordinator.js',
    text: 'return unheard !== 0',
    instead: 'return reachable !== 0',
    seeds: seedsWith(true, 'dead'),
    violation: ofConditions,
  },
]

test.for(ciCases(bugs, 0))('the checks notice that $title', { timeout }, async ({ seeds, violation, ...bug }) => {
  const search = { seeds: seeds.slice(0, 30), plan: 'powerPlan', violation }
  expect((await run(await seedWithBug({ instead: 'false', ...bug }, search))).violations).toEqual([])
})
