// `npm test`: installs, builds, and runs the test files without a suffix (see vitest.config.ts), also in a fresh clone.
// `npm test -- --ci [--shard N|all]`: the checks of the sources, and the tests that ci-plan.mjs selects. `.ci/run` calls it.
// `npm run test:all`: the checks of the sources, and all tests with all rounds and fresh seeds.
// `npm run test:all -- --rest`: only what `npm test` leaves out, with few rounds and fixed seeds.
// `npm test -- NAMES`: only the test files whose paths contain one of the names, with all of their rounds.
// At the end stand the slowest files, what was left out or skipped, what failed, and then `N passed, N failed`. That counts tests,
// and each other step as one. With CASKADE_TEST_SKIPS=listed, a skipped test fails unless it has a listed reason.
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, buildKernel } from './build.mjs'
import { compiledPath, readPlan, secondsOf, selectRun, testFiles } from './ci-plan.mjs'
import { env, pnpmCommand, root, status } from './pnpm.mjs'
import { install } from './prepare.mjs'
import { allowedSkipsPath, failuresOf, skipsOf } from './test-report.mjs'
import { timesPath } from './test-times.mjs'

const args = process.argv.slice(2)
const [shardFlag, shard = shardFlag && ''] = args.includes('--shard') ? args.splice(args.indexOf('--shard'), 2) : []
const all = args.includes('--all')
const rest = args.includes('--rest')
const ci = args.includes('--ci') || shard !== undefined
const names = args.filter((arg) => !['--all', '--rest', '--ci'].includes(arg))
const quick = !all && !ci && names.length === 0
const checksSources = (all || ci) && names.length === 0
const hasFreshSeeds = all && !rest && !ci
const plan = readPlan()
const selected = ci && names.length === 0 && selectOrExit()

function selectOrExit() {
  try {
    return selectRun(plan, shard)
  } catch (error) {
    console.error(error.message)
    process.exit(2)
  }
}

// See rounds.ts of @caskade/engine/testing.
if (quick || rest || ci) env.CASKADE_TEST_SHORT = '1'
if (ci) env.CASKADE_TEST_CI = '1'
if (hasFreshSeeds) env.CASKADE_TEST_SEED ??= String(randomInt(2 ** 30))

const tool = (...command) => status(...pnpmCommand(['exec', ...command]))

/** The result of a command that is one check. */
const checked = (code, hint) => (code === 0 ? { passed: 1, failures: [] } : { passed: 0, failures: [hint] })

/** With `title`, only the tests that have these words run, and the others do not count as skipped. */
function vitest(args, { reportName = 'test-report', title, variables } = {}) {
  const reportPath = join(root, `.tools/${reportName}.json`)
  rmSync(reportPath, { force: true })
  const reporters = ['default', 'json', './scripts/test-progress.mjs'].map((name) => `--reporter=${name}`)
  const flags = [...reporters, `--outputFile.json=${reportPath}`, ...(title ? [`--testNamePattern=${title}`] : [])]
  const code = status(...pnpmCommand(['exec', 'vitest', 'run', ...flags, ...args]), { variables })
  const report = existsSync(reportPath) && JSON.parse(readFileSync(reportPath, 'utf8'))
  return report ? resultOf(report, code, title) : { passed: 0, failures: ['vitest ended before it could report'] }
}

function resultOf(report, code, title = '') {
  const failures = failuresOf(report)
  if (code !== 0 && failures.length === 0) failures.push('an error outside of the tests: see the output of vitest')
  if (title !== '' && code === 0 && report.numPassedTests === 0) failures.push(`no test with "${title}" has run`)
  const skips = []
  for (const { test, reason } of skipsOf(report).filter(({ test }) => test.includes(title)))
    if (reason !== undefined) skips.push(`${test}: ${reason}`)
    else if (env.CASKADE_TEST_SKIPS === 'listed') failures.push(`${test}: skipped, and not in ${allowedSkipsPath}`)
    else skips.push(test)
  return { passed: report.numPassedTests, failures, skips }
}

function runTests() {
  const projects = rest ? ['--project=!quick'] : quick ? ['--project=quick'] : []
  const files = selected ? [...testFiles().first, ...selected.files].map(compiledPath) : names
  writeFileSync(join(root, timesPath), '')
  const result = vitest([...projects, '--reporter=./scripts/test-times.mjs', ...files])
  return { ...result, slowest: readFileSync(join(root, timesPath), 'utf8').split('\n', 10).filter(Boolean) }
}

/** The step for a sample of the third tier. Its title is the command that repeats it. */
function sampleStep({ files, title, seed }) {
  const paths = files.map(compiledPath)
  const variables = { CASKADE_TEST_SHORT: undefined, CASKADE_TEST_CI: undefined, CASKADE_TEST_SEED: String(seed) }
  return [
    `third tier: CASKADE_TEST_SEED=${seed} npm run unit -- ${paths.join(' ')}${title ? ` -t '${title}'` : ''}`,
    () => vitest(paths, { reportName: 'sample-report', title, variables }),
  ]
}

function printLeftOut() {
  const count = Object.keys(selected.leftOut).length
  if (count > 0)
    console.log(
      `LEFT OUT ${count} long files, about ${secondsOf(selected.leftOut)} s: \`bash .ci/run --shard all\` runs them`,
    )
  console.log('LEFT OUT the third tier (all rounds, fresh seeds, chaos): `bash .ci/run --all` runs it')
}

function simulate(seeds, options) {
  const program = join(root, 'test/dist/simulator/sim-main.js')
  const { status, stdout } = spawnSync(
    process.execPath,
    ['--single-threaded-gc', program, '--seeds', seeds, '--json', ...options],
    {
      stdio: ['inherit', 'pipe', 'inherit'],
      encoding: 'utf8',
    },
  )
  process.stdout.write(stdout)
  if (status === 0) return checked(0)
  const { failingSeeds = [], unreached = [] } = stdout === '' ? {} : JSON.parse(stdout)
  if (failingSeeds.length === 0 && unreached.length > 0)
    return checked(
      status,
      `no seed has reached ${unreached.join(', ')}: see docs/internals/cluster/testing.md#situations`,
    )
  return checked(status, `seeds ${failingSeeds.join(', ')}: \`npm run -s sim -- --seed SEED\` shows a run`)
}

const lint = () => checked(tool('biome', 'ci', '.'), '`npm run format` repairs most of it')
const simulation = (first, last, ...options) => [
  `the simulator, seeds ${first} to ${last}`,
  () => simulate(`${first}..${last}`, options),
]
const freshSeed = randomInt(1000, 2 ** 30)

/** Each has a title, its work, and whether its failure ends the run. */
const steps = [
  ['install', () => install('*', { force: true })],
  checksSources && ['lint and format', lint, ci],
  checksSources && ['the committed kernel', () => checked(buildKernel('--check'), 'commit what `npm run build` makes')],
  ['build and type-check', () => checked(build(), 'see its output'), true],
  checksSources && ['unused code', () => checked(tool('knip'), '`npm run knip` shows it')],
  [`unit and integration tests${shard ? `, with shard ${shard}` : ''}`, runTests],
  // test/simulator/seeds.test.ts has the first two.
  checksSources && simulation(3, ci ? 10 : rest ? 60 : 150, '--all-situations'),
  selected && simulation(...selected.simulatorSeeds),
  selected.sample && sampleStep(selected.sample),
  checksSources && hasFreshSeeds && simulation(freshSeed, freshSeed + 99),
].filter(Boolean)

const startedAt = performance.now()
const total = { passed: 0, failures: [], skips: [], slowest: [] }
for (const [i, [title, run, endsRun]] of steps.entries()) {
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  console.log(`\n=== ${i + 1} of ${steps.length}: ${title} (after ${seconds} s)`)
  const { passed = 0, failures = [], skips = [], slowest = [] } = run() ?? {}
  total.passed += passed
  total.skips.push(...skips)
  total.slowest.push(...slowest)
  total.failures.push(...failures.map((failure) => `${title}: ${failure}`))
  if (endsRun && failures.length > 0) break
}

const { passed, failures, skips, slowest } = total
if (slowest.length > 0) console.log(`\n=== the slowest test files; ${timesPath} has all\n${slowest.join('\n')}`)
console.log(`\n=== ended after ${Math.round((performance.now() - startedAt) / 1000)} s`)
if (selected) printLeftOut()
for (const skip of skips) console.log(`SKIPPED ${skip}`)
for (const failure of failures) console.log(`FAILED ${failure}`)
console.log(
  `${passed} passed, ${failures.length} failed${checksSources || skips.length > 0 ? `, ${skips.length} skipped` : ''}`,
)
process.exitCode = failures.length === 0 ? 0 : 1
