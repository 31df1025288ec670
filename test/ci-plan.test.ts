import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const root = new URL('../../', import.meta.url)
const read = (path: string) => readFileSync(new URL(path, root), 'utf8')
const { readPlan, secondsMax, secondsOf, selectRun, testFiles, updatedPlan } = await import(
  new URL('scripts/ci-plan.mjs', root).href
)
const plan = readPlan()
const { first, second, third }: Record<'first' | 'second' | 'third', string[]> = testFiles()
const samples: { seconds: number; files: string[]; title?: string }[] = plan.samples

test('each long test file is in exactly one shard, or runs always: `npm run test:shards` adds new ones', () => {
  expect(second.length).toBeGreaterThan(200)
  expect(selectRun(plan, 'all').files.sort()).toEqual(second.toSorted())
})

test('the tests of crashes, released data and upgrades are in every run', () => {
  const required = second.filter(
    (path) => /crash|killed|power-cut|golden|upgrade/.test(path) || read(path).includes('builtRelease('),
  )
  for (const shard of '12345') expect(selectRun(plan, shard).files).toEqual(expect.arrayContaining(required))
})

test('the listed times fit the budget', () => {
  expect(secondsOf(plan.always)).toBeLessThanOrEqual(secondsMax.always)
  for (const shard of plan.shards) expect(secondsOf(shard)).toBeLessThanOrEqual(secondsMax.shard)
  for (const { seconds } of samples) expect(seconds).toBeLessThanOrEqual(secondsMax.sample)
})

test('five consecutive counters cover all long files, with different seeds and samples', () => {
  const runs = [0, 1, 2, 3, 4].map((step) => selectRun({ ...plan, counter: plan.counter + step }))
  expect(new Set(runs.flatMap(({ files }) => files))).toEqual(new Set(second))
  for (const { shards, shardsLeftOut } of runs) expect([shards.length, shardsLeftOut.length]).toEqual([1, 4])
  for (const i of [1, 2, 3, 4]) expect(runs[i].simulatorSeeds[0]).toBe(runs[i - 1].simulatorSeeds[1] + 1)
  expect(new Set(runs.map(({ sample }) => `${sample.files} ${sample.title}`)).size).toBe(5)
})

test.each(['0', '6', '', '1,2'])('the shard "%s" is refused', (shard) => {
  expect(() => selectRun(plan, shard)).toThrow('--shard takes 1, 2, 3, 4, 5 or all')
})

test('the samples name files and tests that exist', () => {
  for (const { files, title = '' } of samples) {
    expect([...first, ...second, ...third]).toEqual(expect.arrayContaining(files))
    expect(read(files[0]!)).toContain(title)
  }
})

test('each chaos test is a sample', () => {
  const titles = read('test/chaos/plans.chaos.test.ts').match(/(?<=(test|const\))\(')[^']+/g)!
  expect(titles.filter((each) => !samples.some(({ title }) => title && each.includes(title)))).toEqual([])
})

test('an update moves no file, forgets deleted ones, and puts new ones into the shortest shard', () => {
  const cluster = 'x.cluster.test.ts'
  const before = { counter: 7, always: { a: 4 }, shards: [{ [cluster]: 20 }, { b: 40, deleted: 400 }] }
  expect(updatedPlan(before, ['a', 'b', cluster, 'short', 'long'], { a: 8, short: 4, long: 80 })).toEqual({
    counter: 7,
    always: { a: 8 },
    shards: [
      { [cluster]: 20, short: 4 },
      { b: 40, long: 80 },
    ],
  })
})

test('the workflow runs all shards', () => {
  for (let shard = 1; shard <= plan.shards.length; shard++)
    expect(read('.github/workflows/test.yml')).toContain(`"--shard ${shard}"`)
})
