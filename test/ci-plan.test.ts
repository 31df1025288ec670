import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const root = new URL('../../', import.meta.url)
const read = (path: string) => readFileSync(new URL(path, root), 'utf8')
const { nearestFiles, readPlan, secondsMax, secondsOf, selectRun, shardCount, shardsOf, testFiles, updatedPlan } =
  await import(new URL('scripts/ci-plan.mjs', root).href)
const plan = readPlan()
const { first, second, third }: Record<'first' | 'second' | 'third', string[]> = testFiles()
const samples: { seconds: number; files: string[]; title?: string }[] = plan.samples

test('each long test file is listed once: `npm run test:shards` adds new ones', () => {
  expect(second.length).toBeGreaterThan(200)
  expect(selectRun(plan, 'all').files.sort()).toEqual(second.toSorted())
})

test('the tests of crashes, released data and upgrades are in every run', () => {
  const required = second.filter((path) => /crash|killed|golden|upgrade/.test(path))
  for (const shard of [undefined, '1', '5'])
    expect(selectRun(plan, shard, () => []).files).toEqual(expect.arrayContaining(required))
})

test('the listed times fit the budget', () => {
  expect(secondsOf(plan.always)).toBeLessThanOrEqual(secondsMax.always)
  for (const { seconds } of samples) expect(seconds).toBeLessThanOrEqual(secondsMax.sample)
  const { leftOut } = selectRun(plan, undefined, () => second)
  expect(secondsOf(plan.others) - secondsOf(leftOut)).toBeCloseTo(secondsMax.nearest, -1)
})

test('the shards have each of the other files once, and take equally long', () => {
  const shards = shardsOf(plan.others)
  expect(shards.flatMap(Object.keys).sort()).toEqual(Object.keys(plan.others).sort())
  for (const shard of shards) expect(secondsOf(shard)).toBeCloseTo(secondsOf(plan.others) / shardCount, -1)
  expect(selectRun(plan, '2').files).toEqual([plan.always, shards[1]].flatMap(Object.keys))
})

test.each([
  [['a/b/x.slow.test.ts'], 10, ['a/b/x.slow.test.ts']],
  [['a/b/code.ts'], 20, ['a/b/x.slow.test.ts', 'a/b/c/y.slow.test.ts']],
  [['d/e/code.ts', 'a/b/c/y.slow.test.ts'], 50, ['a/b/c/y.slow.test.ts', 'd/e/z.cluster.test.ts']],
  [['d/e/code.ts'], 19, ['a/b/x.slow.test.ts']],
])('the files nearest to %j that fit into %i s are %j', (changed, seconds, expected) => {
  const part = { 'a/b/c/y.slow.test.ts': 40, 'a/b/x.slow.test.ts': 40, 'd/e/z.cluster.test.ts': 40 }
  // With y changed, x is as near as z.
  const chosen = nearestFiles(changed.length > 1 ? { ...part, 'a/b/x.slow.test.ts': 999 } : part, changed, 0, seconds)
  expect(chosen).toEqual(expected)
})

test('consecutive counters have different files, seeds and samples', () => {
  const plans = [0, 1].map((step) => ({ ...plan, counter: plan.counter + step }))
  const [a, b] = plans.map((each) => selectRun(each, undefined, () => []))
  expect(b.files).not.toEqual(a.files)
  expect([b.simulatorSeeds[0], b.sample]).toEqual([a.simulatorSeeds[1] + 1, undefined])
  const [first, next] = plans.map((each) => selectRun(each, 'all').sample)
  expect([next.seed, next.seconds]).toEqual([first.seed + 1, samples[first.seed % samples.length]!.seconds])
})

test.each(['0', '6', '', '1,2'])('the shard "%s" is refused', (shard) => {
  expect(() => selectRun(plan, shard)).toThrow('--shard takes 1 to 5 or all')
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

test('an update moves no file, forgets deleted ones, and adds new ones to the others', () => {
  const before = { counter: 7, always: { a: 4 }, others: { b: 40, deleted: 400 } }
  expect(updatedPlan(before, ['a', 'new', 'b'], { a: 8, new: 4 })).toEqual({
    counter: 7,
    always: { a: 8 },
    others: { b: 40, new: 4 },
  })
})

test('the workflow runs all shards', () => {
  for (let shard = 1; shard <= shardCount; shard++)
    expect(read('.github/workflows/test.yml')).toContain(`"--shard ${shard}"`)
})
