// First, since the product takes `Date.now` while it is loaded.
import './process-clock.js'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, parseArgs } from 'node:util'
import { SeededRandom } from '@caskade/engine/testing'
import { AgreementRun } from './agreement-run.js'
import { BucketRun } from './bucket-run.js'
import { Copies } from './copies.js'
import type { Deployment } from './deployment.js'
import { EmbeddedDeployment } from './embedded-deployment.js'
import { passHour } from './process-clock.js'
import { roundsOf } from './rounds.js'
import { ServerDeployment } from './server-deployment.js'

const usage = `npm run -s agreement -- [options]

Sends random operations of all types, and causes faults. After each round the acknowledged writes, the records, the replayed
change stream, the indexes and restores must agree, and at the end every kind of copy.
The last line is a JSON object. If it counts a violation, the exit code is 1.

  --ground NAME    embedded (default), alone, cluster, or buckets: a cluster with multi-master buckets of both rules
  --seed N         default 1. It repeats the rounds; what a fault interrupts still varies
  --cycles N       so often each kind of round comes, default 1
  --only NAME      only this kind of round; may be given several times
  --tiny-cache     servers have room for only a few pages of collections
  --work-dir DIR   where the files, logs and the trace of a failed run stay
`

const { values } = parseArgs({
  options: {
    ground: { type: 'string', default: 'embedded' },
    seed: { type: 'string', default: '1' },
    cycles: { type: 'string', default: '1' },
    only: { type: 'string', multiple: true },
    'tiny-cache': { type: 'boolean', default: false },
    'work-dir': { type: 'string', default: tmpdir() },
    help: { type: 'boolean', default: false },
  },
})

const cacheBytes = values['tiny-cache'] ? 32 << 10 : 16 << 20
const deployments: Record<string, (random: SeededRandom, directory: string) => Promise<Deployment>> = {
  embedded: EmbeddedDeployment.start,
  alone: (...given) => ServerDeployment.start(1, ...given, cacheBytes),
  cluster: (...given) => ServerDeployment.start(3, ...given, cacheBytes),
  buckets: (...given) => ServerDeployment.start(3, ...given, cacheBytes),
}
const start = deployments[values.ground]
const [seed, cycles] = [Number(values.seed), Number(values.cycles)]
if (values.help || start === undefined || !Number.isInteger(seed) || !(cycles >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const directory = mkdtempSync(join(values['work-dir'], 'caskade-agreement-'))
const random = new SeededRandom(seed)
const report = { ground: values.ground, seed, rounds: 0, violations: 0 }

/** Follows each round with more writes and a comparison. */
async function play(run: AgreementRun | BucketRun, rounds: Record<string, () => Promise<void>>): Promise<void> {
  await run.begin()
  for (const name of Array.from({ length: cycles }, () => random.shuffled(values.only ?? Object.keys(rounds))).flat()) {
    if (rounds[name] === undefined) throw new RangeError(`--only takes one of: ${Object.keys(rounds).join(', ')}`)
    console.log(`round ${++report.rounds}, after ${Math.round(process.uptime())} s: ${name}`)
    run.note(`round: ${name}`)
    await rounds[name]()
    await run.write()
    await run.compare()
  }
}

async function strongRun(deployment: Deployment): Promise<object> {
  await using run = new AgreementRun(deployment, random.fork(), directory)
  await play(run, roundsOf(run))
  await run.backup.compareInServer(random.pick([1, 2]), run.contents)
  await run.backup.stop()
  console.log(`copies, after ${Math.round(process.uptime())} s`)
  const copies = new Copies(directory, run.contents)
  await deployment.copy(copies)
  return { restores: run.backup.restores, copies: [...copies.ways], outcomes: run.outcomes }
}

async function bucketRun(deployment: ServerDeployment): Promise<object> {
  await using run = new BucketRun(deployment, random.fork(), directory)
  await play(run, run.rounds)
  return run.counts
}

try {
  passHour()
  await using deployment = await start(random.fork(), join(directory, 'data'))
  const hasBuckets = values.ground === 'buckets'
  Object.assign(report, await (hasBuckets ? bucketRun(deployment as ServerDeployment) : strongRun(deployment)))
} catch (error) {
  console.log(`${inspect(error)}\nthe directory is kept: ${directory}`)
  Object.assign(report, { violations: 1, message: String(error).slice(0, 500) })
}
if (report.violations === 0) rmSync(directory, { recursive: true })
process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit(report.violations))
