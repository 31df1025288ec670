import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { SeededRandom } from '@caskade/engine/testing'
import { copyCheckout } from './checkout-copy.js'
import { listMutants } from './mutant-list.js'
import { type Outcome, reportText, summarize } from './mutation-report.js'
import { type Targets, targetsOf } from './mutation-targets.js'
import { nearestTests } from './nearest-tests.js'
import { runStryker } from './stryker-run.js'

const usage = `npm run -s mutate -- [options] [COMMIT | PATH...]

Makes small mistakes (mutants) in the source with Stryker, one at a time, and lists those that the nearest tests miss.
It works on a copy of the checkout. The mutants run in random order, so those that fit into the time limit are a sample.

  COMMIT           mutates the lines changed since this commit, also uncommitted ones; default HEAD
  PATH             mutates this source file, or all in this folder

  --minutes N      the time limit, without the build; default 20
  --sample N       tries at most this many mutants
  --seed N         repeats the order of an earlier run of the same source
  --tests WORDS    in place of the nearest tests, runs the quick and slow test files with WORDS in their paths; repeatable
  --test-seconds N of the tests that reach a mutant, runs the quickest that together take this long; default 20
  --concurrency N  test processes, at least 2; default 2
  --json           prints only one JSON object, with each mutant's result

The exit code is 0 also if mutants survive, because some do not change behaviour. It is 1 if no mutant could be tried.
`

/** Mutants that are prepared for each minute of the limit. More would slow the tests down, and would not be reached. */
const mutantsPerMinute = 120

function exitWith(message: string, code: number): never {
  console.error(message)
  process.exit(code)
}

function parse() {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean', default: false } as const
  const tests = { type: 'string', multiple: true } as const
  const options = {
    minutes: text,
    sample: text,
    seed: text,
    concurrency: text,
    'test-seconds': text,
    tests,
    json: flag,
    help: flag,
  }
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    exitWith(`${(error as Error).message}\n\n${usage}`, 2)
  }
}

const { values, positionals } = parse()
if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}

function integer(name: 'sample' | 'seed' | 'concurrency' | 'test-seconds', min: number): number | undefined {
  const given = values[name]
  if (given === undefined) return undefined
  if (!/^\d+$/.test(given) || Number(given) < min)
    exitWith(`--${name} must be an integer of at least ${min}, got "${given}"`, 2)
  return Number(given)
}

const minutes = Number(values.minutes ?? 20)
if (!(minutes > 0 && minutes <= 10_000))
  exitWith(`--minutes must be a number above 0 and up to 10000, got "${values.minutes}"`, 2)
const seed = integer('seed', 0) ?? randomInt(2 ** 30)
const sampleSize = integer('sample', 1) ?? Math.ceil(minutes * mutantsPerMinute)
const concurrency = integer('concurrency', 2) ?? 2
const testMsMax = 1000 * (integer('test-seconds', 1) ?? 20)
const root = fileURLToPath(new URL('../../..', import.meta.url))

function targetsOrExit(): Targets {
  try {
    // npm runs scripts in the root, and sets INIT_CWD to the directory of the caller.
    return targetsOf(root, positionals, process.env.INIT_CWD ?? process.cwd())
  } catch (error) {
    exitWith((error as Error).message, 2)
  }
}

const timeout = AbortSignal.timeout(Math.ceil(minutes * 60_000))
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => interrupt.abort())
const progress = (line: string): void => console.error(line)

const mutants = await listMutants(root, targetsOrExit())
const sample = new SeededRandom(seed).shuffled(mutants).slice(0, sampleSize)
const outcomes = new Map<string, Outcome>()
let failure: string | undefined
if (sample.length > 0) {
  const tests = nearestTests(root, new Set(sample.map(({ compiled }) => compiled)), values.tests)
  const testCount = new Set(Object.values(tests).flat()).size
  if (testCount === 0) exitWith('No quick or slow test file was found. Name some with --tests.', 2)
  progress(
    `${sample.length} of ${mutants.length} mutants, seed ${seed}. Test files that first run without any: ${testCount}.`,
  )
  const directory = mkdtempSync(join(tmpdir(), 'caskade-mutate-'))
  try {
    copyCheckout(root, join(directory, 'checkout'))
    const signal = AbortSignal.any([timeout, interrupt.signal])
    failure = await runStryker({ directory, sample, tests, testMsMax, concurrency, signal }, (id, outcome) => {
      outcomes.set(id, outcome)
      if (outcome !== 'uncovered' && outcomes.size % 10 === 0) progress(`${outcomes.size} of ${sample.length} done`)
    })
  } finally {
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
  }
}

const summary = summarize(sample, outcomes)
if (values.json) console.log(JSON.stringify({ seed, total: mutants.length, ...summary }))
else process.stdout.write(reportText(summary, mutants.length, seed))
if (interrupt.signal.aborted) exitWith('Interrupted.', 130)
if (failure !== undefined) exitWith(failure, 1)
if (sample.length > 0 && summary.results.length === 0)
  exitWith('The time limit ended before the first mutant. Raise --minutes, or choose fewer tests with --tests.', 1)
