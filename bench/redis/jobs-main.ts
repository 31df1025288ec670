import { Queue, Worker } from 'bullmq'
import { inTurns, median, medianRatio, option, rounded, spreadsToFirst, startBench } from '../runner/index.js'
import { caskadeSubject, redisSubject, type Subject, tag } from './subjects.js'

const { options, report, save } = startBench('jobs', {
  jobs: option.count(10_000, 'of a round'),
  rounds: option.count(5, 'after one to warm up'),
  nodes: option.counts([1, 3], 'of Caskade'),
  keep: option.count(1000, 'completed jobs that stay in the queue', 0),
})
const { jobs, rounds, nodes, keep } = options
const concurrency = 50

interface Round {
  readonly jobsPerSecond: number
  /** Of all servers, for a job. */
  readonly cpuUs: number
}

async function round(server: Subject): Promise<Round> {
  const connection = { host: '127.0.0.1', port: server.port }
  const queue = new Queue('bench', { connection, prefix: tag, defaultJobOptions: { removeOnComplete: keep } })
  const worker = new Worker('bench', async () => {}, { connection, prefix: tag, concurrency, autorun: false })
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()])
  const [startMs, startCpuUs] = [performance.now(), await server.cpuUs()]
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
    cpuUs: ((await server.cpuUs()) - startCpuUs) / jobs,
  }
  await Promise.all([worker.close(), queue.close()])
  return result
}

const spreadsOf = spreadsToFirst(({ jobsPerSecond }: Round) => jobsPerSecond)

for (const count of nodes) {
  await using redis = await redisSubject(1)
  await using caskade = await caskadeSubject(count)
  const subjects = [redis, caskade]
  const found = await inTurns(subjects, { rounds, warmUps: 1, spreadsOf }, (subject) =>
    subject.awake(() => round(subject)),
  )
  for (const [i, own] of found.entries())
    report({
      subject: subjects[i]!.name,
      jobsPerSecond: Math.round(median(own.map(({ jobsPerSecond }) => jobsPerSecond))),
      cpuUs: Math.round(median(own.map(({ cpuUs }) => cpuUs))),
      ratio: rounded(medianRatio(own, found[0]!, ({ jobsPerSecond }) => jobsPerSecond)),
      ...(i > 0 && { spreadPercent: spreadsOf(found)[i] }),
    })
}
save({ jobs, rounds, concurrency, keep })
