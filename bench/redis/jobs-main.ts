import { Queue, Worker } from 'bullmq'
import { inTurns, median, medianRatio, option, rounded, startBench } from '../runner/index.js'
import { type MeasuredServer, startCaskade, startRedis } from './measured-server.js'

const { options, report, save } = startBench('jobs', {
  jobs: option.count(20_000, 'of a round'),
  rounds: option.count(5, 'after one to warm up'),
})
const { jobs, rounds } = options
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

await using redis = await startRedis()
await using caskade = await startCaskade()
const found = await inTurns([redis, caskade], { rounds, warmUps: 1 }, round)
for (const [i, own] of found.entries())
  report({
    subject: ['redis', 'caskade'][i],
    jobsPerSecond: Math.round(median(own.map(({ jobsPerSecond }) => jobsPerSecond))),
    cpuUs: Math.round(median(own.map(({ cpuUs }) => cpuUs))),
    ratio: rounded(medianRatio(own, found[0]!, ({ jobsPerSecond }) => jobsPerSecond)),
  })
save({ jobs, rounds, concurrency })
