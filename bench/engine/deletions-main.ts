import { randomBytes, randomUUID } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openStore } from '@caskade/engine'
import { median, option, rounded, startBench, temporaryDirectory } from '../runner/index.js'
import { endTurn, key, setKey } from './store-load.js'

const { options, report, progress, save } = startBench('deletions', {
  rows: option.someOf(['disk', 'queue'], 'see above'),
  keys: option.count(1_000_000, 'of disk: each has 1,000 random bytes', 10, 1e9),
  seconds: option.amount(60, 'of disk: from the last deletion to the measurement'),
  jobs: option.count(1_000_000, 'of queue', 2000, 1e9),
})

const valueBytes = 1000
const earlyJobs = 1000
const earlyRounds = 5

function megabytesOf(directory: string, suffix: string): number {
  const names = readdirSync(directory).filter((name) => name.endsWith(suffix))
  const blocks = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)
  return rounded((512 * blocks.reduce((sum, each) => sum + each, 0)) / 1e6)
}

/** Deletes nine of ten keys, and leaves the store idle. */
async function measureDisk(): Promise<void> {
  using directory = temporaryDirectory()
  await using store = await openStore(directory.path)
  for (const isDeleting of [false, true])
    for (let i = 0; i < options.keys; i++) {
      setKey((i * 7_368_787) % 1e10)
      if (!isDeleting) store.putSync(key, randomBytes(valueBytes))
      else if (i % 10 !== 0) store.deleteSync(key)
      if (i % 1000 === 0) await endTurn(store)
    }
  await sleep(1000 * options.seconds)
  const liveMb = rounded(((options.keys / 10) * (key.length + valueBytes)) / 1e6)
  const [tablesMb, logMb] = [megabytesOf(directory.path, '.sst'), megabytesOf(directory.path, '.log')]
  report({ bench: 'deletions-disk', keys: options.keys, liveMb, tablesMb, logMb })
}

type JobKey = (job: number) => [prefix: string, id: string]

const rising = (job: number): string => String(job).padStart(10, '0')
const shapes: Record<string, JobKey> = {
  'rising ids': (job) => ['job:', rising(job)],
  'random ids': () => ['job:', randomUUID()],
  '40 queues': (job) => [`job:${job % 40}:`, rising(job)],
  '5,000 queues': (job) => [`job:${job % 5000}:`, rising(job)],
}

/** CPU time of all threads for each job from `from` to `to`. A job is a put, a read of its queue's first key, and a deletion. */
async function usPerJob(keyOf: JobKey, from: number, to: number): Promise<number> {
  using directory = temporaryDirectory()
  await using store = await openStore(directory.path)
  let before = process.cpuUsage()
  for (let job = 0; job < to; job++) {
    if (job === from) before = process.cpuUsage()
    const [prefix, id] = keyOf(job)
    const jobKey = Buffer.from(prefix + id)
    store.putSync(jobKey, jobKey)
    const [first] = store.scan({ prefix: Buffer.from(prefix), limit: 1 })
    if (!jobKey.equals(first!.key)) throw new Error(`${jobKey} was not found`)
    store.deleteSync(jobKey)
    if (job % 100 === 0) await endTurn(store)
  }
  const { user, system } = process.cpuUsage(before)
  return rounded((user + system) / (to - from))
}

if (options.rows.includes('disk')) await measureDisk()
for (const [subject, keyOf] of options.rows.includes('queue') ? Object.entries(shapes) : []) {
  progress(subject)
  // The long run comes first, so that the short ones run compiled code too.
  const lateUs = await usPerJob(keyOf, options.jobs, Math.round(1.25 * options.jobs))
  const early: number[] = []
  while (early.length < earlyRounds) early.push(await usPerJob(keyOf, earlyJobs, 2 * earlyJobs))
  const earlyUs = median(early)
  report({ bench: 'deletions-queue', subject, jobs: options.jobs, earlyUs, lateUs, times: rounded(lateUs / earlyUs) })
}
save({ valueBytes })
