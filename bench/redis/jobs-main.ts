import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Queue, Worker } from 'bullmq'
import { medianBy } from '../cluster/rounds.js'
import { saveResults } from '../results-writer.js'
import type { MeasuredServer } from './measured-server.js'
import { type Subject, subjects } from './subjects.js'

const usage = `npm run -s bench:jobs -- [options]

Runs BullMQ on a node alone and on redis-server (appendfsync everysec), in turns. A round adds jobs of 100 bytes, 50 at a time,
and then lets a worker with a concurrency of 50 complete and remove them. Needs redis-server on the PATH.

  --jobs N     of a round, default 20,000
  --rounds N   after one to warm up; the median counts; default 5
  --save       writes bench/results/jobs.json
`

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '20000' },
    rounds: { type: 'string', default: '5' },
    save: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const [jobs, rounds] = [Number(values.jobs), Number(values.rounds)]
if (values.help || ![jobs, rounds].every((number) => Number.isInteger(number) && number >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}
const concurrency = 50

interface Round {
  readonly jobsPerSecond: number
  /** Of the server, for a job. */
  readonly cpuUs: number
}

async function round(server: MeasuredServer): Promise<Round> {
  const connection = { host: '127.0.0.1', port: server.port }
  const queue = new Queue('bench', { connection, defaultJobOptions: { removeOnComplete: true } })
  const worker = new Worker('bench', async () => {}, { connection, concurrency, autorun: false })
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()])
  const [startMs, startCpuUs] = [performance.now(), server.cpuUs()]
  let [added, completed] = [0, 0]
  const add = async (): Promise<void> => {
    while (added++ < jobs) await queue.add('job', { text: 'x'.repeat(100) })
  }
  await Promise.all(Array.from({ length: concurrency }, add))
  await new Promise<void>((resolve, reject) => {
    worker.on('error', reject).on('completed', () => ++completed === jobs && resolve())
    worker.run().catch(reject)
  })
  const result = {
    jobsPerSecond: (1000 * jobs) / (performance.now() - startMs),
    cpuUs: (server.cpuUs() - startCpuUs) / jobs,
  }
  await Promise.all([worker.close(), queue.close()])
  return result
}

const root = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
const names = Object.keys(subjects) as Subject[]
const servers = await Promise.all(names.map((name) => subjects[name](mkdtempSync(join(root, name)))))
const results: Record<Subject, Round[]> = { redis: [], caskade: [] }
try {
  for (let number = 0; number <= rounds; number++)
    for (const [i, name] of names.entries()) {
      const result = await round(servers[i]!)
      if (number > 0) results[name].push(result)
    }
} finally {
  for (const server of servers) await server.stop('SIGKILL')
  rmSync(root, { recursive: true })
}

const median = (numbers: number[]): number => medianBy(numbers, Number)
const lines = names.map((subject) => ({
  subject,
  jobsPerSecond: Math.round(median(results[subject].map(({ jobsPerSecond }) => jobsPerSecond))),
  cpuUs: Math.round(median(results[subject].map(({ cpuUs }) => cpuUs))),
  ratio: Number(
    median(results[subject].map(({ jobsPerSecond }, i) => jobsPerSecond / results.redis[i]!.jobsPerSecond)).toFixed(2),
  ),
}))
console.table(lines)
if (values.save)
  saveResults('jobs', {
    command: `npm run -s bench:jobs -- ${process.argv.slice(2).join(' ')}`,
    settings: { jobs, rounds, concurrency },
    lines,
  })
