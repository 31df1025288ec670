import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { faultKinds } from './faults/all-faults.js'
import { checksEventualWrites } from './plans/eventual-plans.js'
import { shrinkPlan } from './plans/plan-shrink.js'
import { changesQuorums } from './plans/quorum-plans.js'
import { describeHistory, describePlan } from './run-report.js'
import {
  checksStatus,
  isFidelity,
  isGray,
  ownPlanNames,
  planOf,
  runPlan,
  type SeedRunOptions,
  type SeedSummary,
} from './seed-run.js'
import { seedsRun } from './seeds-run.js'

const usage = `npm run -s sim -- [options]

Runs a whole cluster in one process on a virtual clock, under random faults, and checks what its clients observed.
A quarter of the runs have strong partitions beside the other buckets.
The same seed gives the same run. The last line is one JSON object; exit code 1 when it counts violations.

  --seeds A..B     seeds to run, default 1..100
  --seed S         one seed
  --only KIND      only those of the seeds that have strong partitions (strong), collections (collections), a hot key (hot-key),
                   gray failures (gray), zones (zones), a check of status (status), changes of quorums and lost machines (quorums),
                   quorums that do not overlap (small) or a check of eventual writes (eventual), or only
                   those without strong partitions (multi-master). "conditions" gives every seed a plan of conditional writes instead,
                   "nesting" one in which nested buckets are also created and deleted, and "changes" one in which the history
                   publishes the changes of multi-master buckets. In those of "clocks", a node restarts alone with a wrong clock,
                   in those of "power", a minority forgets acknowledged writes, and in those of "expiry", a leader stalls in EXPIRE.
                   In those of "order", all kinds of requests to the same lww keys must be linearizable, and in those of
                   "steps", some or all clocks are stepped by seconds to years
  --trace          with --seed: every frame, fault and event, in order
  --nodes N        nodes of the cluster, 1 to 64; default: 10, in some runs fewer
  --faults LIST    only these kinds of fault, separated by commas: ${[...faultKinds.keys()].join(', ')}
  --fidelity F     under the nodes: model (maps, the default), or engine (LSM stores on files that lose power)
  --threads N      seeds to run at the same time, default: one per core
  --no-shrink      do not look for the smallest history that fails like the first failing seed
  --all-situations also exit with 1 if no run has reached one of the situations that the JSON line counts
  --json           only the JSON line; standard error says how many seeds have ended
`

function fail(message: string): never {
  process.stderr.write(`sim: ${message}\n\n${usage}`)
  process.exit(2)
}

const { values } = (() => {
  try {
    return parseArgs({
      options: {
        seeds: { type: 'string', default: '1..100' },
        seed: { type: 'string' },
        only: { type: 'string' },
        trace: { type: 'boolean', default: false },
        nodes: { type: 'string' },
        faults: { type: 'string' },
        fidelity: { type: 'string', default: 'model' },
        threads: { type: 'string', default: String(availableParallelism()) },
        'no-shrink': { type: 'boolean', default: false },
        'all-situations': { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    })
  } catch (error) {
    return fail((error as Error).message)
  }
})()

if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}

const range = /^(\d+)(?:\.\.(\d+))?$/.exec(values.seed ?? values.seeds)
if (range === null) fail(`expected a range of seeds A..B, not ${values.seed ?? values.seeds}`)
const first = Number(range[1])
const last = Number(range[2] ?? range[1])
const nodes = values.nodes === undefined ? undefined : Number(values.nodes)
const threads = Number(values.threads)
if (last < first) fail(`the range ${first}..${last} is empty`)
if (nodes !== undefined && !(Number.isInteger(nodes) && nodes >= 1 && nodes <= 64))
  fail(`--nodes must be from 1 to 64, not ${values.nodes}`)
if (!(Number.isInteger(threads) && threads >= 1)) fail(`--threads must be 1 or more, not ${values.threads}`)
const faults = values.faults?.split(',').filter((name) => name !== '')
for (const fault of faults ?? []) if (!faultKinds.has(fault)) fail(`there is no fault ${fault}`)

const { fidelity, only } = values
if (!isFidelity(fidelity)) fail(`--fidelity must be model or engine, not ${fidelity}`)

const ownPlan = ownPlanNames.find((name) => name === only)
const options: SeedRunOptions = { nodes, cluster: 'caskade', faults, fidelity, ownPlan }
if (ownPlan !== undefined && (nodes !== undefined || faults !== undefined || fidelity !== 'model'))
  fail(`--only ${only} chooses its own nodes, faults and fidelity`)
const hasStrong = (seed: number) => planOf(seed, options).strong !== undefined
const kinds = new Map<string, (seed: number) => boolean>([
  ['strong', hasStrong],
  ['collections', (seed) => planOf(seed, options).strong?.collections === true],
  ['hot-key', (seed) => planOf(seed, options).strong?.hasHotKey === true],
  ['gray', isGray],
  ['zones', (seed) => planOf(seed, options).locations !== undefined],
  ['status', checksStatus],
  ['quorums', changesQuorums],
  ['small', (seed) => planOf(seed, options).features.includes('small quorums')],
  ['eventual', checksEventualWrites],
  ...ownPlanNames.map((name) => [name, () => true] as const),
  ['multi-master', (seed) => !hasStrong(seed)],
])
const isWanted = only === undefined ? () => true : kinds.get(only)
if (isWanted === undefined) fail(`--only must be one of ${[...kinds.keys()].join(', ')}, not ${only}`)
const seeds = Array.from({ length: last - first + 1 }, (_, i) => first + i).filter(isWanted)
const print = (line: string) => values.json || console.log(line)

let ended = 0

function printSeed({ seed, features, violations, counts, traceHash }: SeedSummary): void {
  ended++
  if (values.json && ended % 50 === 0) console.error(`${ended} of ${seeds.length} seeds have ended`)
  if (values.json) return
  const injected = Object.entries(counts).filter(([name]) => name.startsWith('fault.'))
  const faults = injected.map(([name, count]) => `${name.slice('fault.'.length)} ${count}`).join(', ')
  const verdict = violations.length === 0 ? 'ok' : `${violations.length} VIOLATIONS`
  const buckets = features.filter((name) => name.includes('=')).join(', ')
  print(`seed ${seed}: ${verdict}; ${counts.operations} operations; ${faults || 'no faults'}; ${buckets}; ${traceHash}`)
  for (const { checker, message } of violations.slice(0, 3)) print(`  ${checker}: ${message}`)
}

/** Prints the smallest history that still fails. */
async function printShrunk(seed: number): Promise<void> {
  const plan = planOf(seed, options)
  const { violations } = await runPlan(plan, options)
  const checker = violations[0]?.checker
  if (checker === undefined) return
  print(`\nshrinking seed ${seed} as long as ${checker} reports a violation ...`)
  const shrunk = await shrinkPlan(plan, checker, async (each) => (await runPlan(each, options)).violations, 400)
  print(`after ${shrunk.runs} runs:`)
  for (const line of [...describePlan(shrunk.plan), ...describeHistory(await runPlan(shrunk.plan, options))])
    print(line)
}

async function main(): Promise<void> {
  if (values.trace && first === last && !values.json) {
    const plan = planOf(first, options)
    for (const line of describePlan(plan)) print(line)
    const verdict = await runPlan(plan, options, (line) => console.log(line))
    for (const line of describeHistory(verdict)) print(line)
  }
  const report = await seedsRun(seeds, threads, options, printSeed)
  const [failing] = report.failingSeeds
  if (failing !== undefined && !values['no-shrink'] && !values.json) await printShrunk(failing)
  const unreached = Object.entries(report.situations).flatMap(([name, runs]) => (runs === 0 ? name : []))
  console.log(JSON.stringify({ ...report, unreached, nodes }))
  process.exitCode = report.violations > 0 || (values['all-situations'] && unreached.length > 0) ? 1 : 0
}

await main()
