// `npm test`: installs, builds, and runs the tests and some seeds of the simulator, also in a fresh clone.
// `npm run test:all`: the same with everything that `npm test` leaves out, and the checks of the sources.
// `npm test -- NAMES`: only the test files whose paths contain one of the names, with all of their rounds.
// At the end stands what failed, and then `N passed, N failed`. That counts tests, and each other step as one.
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { build } from './build.mjs'
import { env, pnpmCommand, root, status } from './pnpm.mjs'
import { install } from './prepare.mjs'

const args = process.argv.slice(2)
const all = args[0] === '--all'
const names = all ? args.slice(1) : args

const tool = (...command) => status(...pnpmCommand(['exec', ...command]))

/** The result of a command that is one check. */
const checked = (code, hint) => (code === 0 ? { passed: 1, failures: [] } : { passed: 0, failures: [hint] })

function runTests() {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-test-'))
  const reportPath = join(directory, 'report.json')
  const reporters = ['default', 'json', './scripts/test-progress.mjs'].map((name) => `--reporter=${name}`)
  // See vitest.config.ts.
  if (!all && names.length === 0) env.CASKADE_TEST_SHORT = '1'
  try {
    const code = tool('vitest', 'run', ...reporters, `--outputFile.json=${reportPath}`, ...names)
    return resultOf(JSON.parse(readFileSync(reportPath, 'utf8')), code)
  } catch {
    return { passed: 0, failures: ['vitest ended before it could report'] }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Reads a vitest JSON report. A file that does not load has no tests, and counts as one failure. */
function resultOf({ testResults, numPassedTests, numPendingTests, numTodoTests }, code) {
  const failures = testResults.flatMap(({ name, status, message, assertionResults }) => {
    const path = relative(root, name)
    const failed = assertionResults.filter((test) => test.status === 'failed')
    if (status === 'failed' && failed.length === 0) return [`${path}: ${firstLine(message)}`]
    return failed.map((test) => `${path} > ${test.fullName}: ${firstLine(test.failureMessages[0])}`)
  })
  if (code !== 0 && failures.length === 0) failures.push('an error outside of the tests: see the output of vitest')
  return { passed: numPassedTests, failures, skipped: numPendingTests + numTodoTests }
}

const firstLine = (message = '') => message.trim().split('\n')[0]

function simulate(seeds) {
  const program = join(root, 'test/dist/simulator/sim-main.js')
  const { status, stdout } = spawnSync(
    process.execPath,
    ['--single-threaded-gc', program, '--seeds', seeds, '--json'],
    {
      stdio: ['inherit', 'pipe', 'inherit'],
      encoding: 'utf8',
    },
  )
  process.stdout.write(stdout)
  if (status === 0) return checked(0)
  const { failingSeeds = [] } = stdout === '' ? {} : JSON.parse(stdout)
  return checked(status, `seeds ${failingSeeds.join(', ')}: \`npm run -s sim -- --seed SEED\` shows a run`)
}

const steps = [
  ['install', () => install('*', { force: true })],
  ['build and type-check', () => checked(build(), 'see its output')],
  ['unit and integration tests', runTests],
]
if (names.length === 0) {
  const seeds = all ? 150 : 50
  steps.push([`a cluster of ten nodes in the simulator, ${seeds} seeds`, () => simulate(`1..${seeds}`)])
}
if (all && names.length === 0) {
  steps.push(['lint and format', () => checked(tool('biome', 'ci', '.'), '`npm run format` repairs most of it')])
  steps.push(['unused code', () => checked(tool('knip'), '`npm run knip` shows it')])
}

const startedAt = performance.now()
const total = { passed: 0, skipped: 0, failures: [] }
for (const [i, [title, run]] of steps.entries()) {
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  console.log(`\n=== ${i + 1} of ${steps.length}: ${title} (after ${seconds} s)`)
  const { passed = 0, skipped = 0, failures = [] } = run() ?? {}
  total.passed += passed
  total.skipped += skipped
  total.failures.push(...failures.map((failure) => `${title}: ${failure}`))
  if (run === steps[1][1] && failures.length > 0) break
}

const { passed, skipped, failures } = total
console.log(`\n=== ended after ${Math.round((performance.now() - startedAt) / 1000)} s`)
for (const failure of failures) console.log(`FAILED ${failure}`)
console.log(`${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`)
process.exitCode = failures.length === 0 ? 0 : 1
