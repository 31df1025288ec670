import { ciCases, rounds } from '@caskade/engine/testing'
import { createTestCluster } from '@caskade/server/testing'
import { FlowProducer, type JobsOptions, type Processor, Queue, Worker, type WorkerOptions } from 'bullmq'
import { Redis } from 'ioredis'
import { describe, expect, onTestFinished, test } from 'vitest'

// BullMQ's default prefix has no hash tag, and its scripts do not declare the keys of jobs. Each script here uses those of many jobs.

const jobCount = rounds(1000, 50)
const patiently = { timeout: rounds(600_000, 140_000), interval: 200 }
const numbers = Array.from({ length: jobCount }, (_, i) => i)
const hourMs = 3_600_000
const name = 'work'

async function queueOnThreeNodes(killsLeader: boolean) {
  const cluster = await createTestCluster({
    nodes: 3,
    partitions: rounds(1024, 64),
    config: { requestTimeoutMs: 30_000 },
  })
  const leader = cluster.leaderOf(`bull:${name}:wait`)
  const [first, second] = cluster.nodes
    .filter((node) => node !== leader)
    .map(({ server }) => ({ host: '127.0.0.1', port: server.resp.port }))
  const redis = new Redis(first!)
  const queue = new Queue(name, { connection: first! })
  const flows = new FlowProducer({ connection: first! })
  const workers: Worker[] = []
  onTestFinished(async () => {
    await Promise.all([...workers.map((worker) => worker.close(true)), queue.close(), flows.close()])
    redis.disconnect()
    await cluster.close()
  })
  /** The message of a failed wait has the errors of workers. */
  const errors = new Set<string>()
  const allCounts = async () => Object.entries(await queue.getJobCounts()).filter(([, count]) => count > 0)
  return {
    queue,
    flows,
    redis,
    async add(opts: JobsOptions = {}) {
      for (let i = 0; i < jobCount; i += 50)
        await queue.addBulk(numbers.slice(i, i + 50).map((data) => ({ name: 'job', data, opts })))
    },
    /** Workers take turns between the two nodes that stay. */
    work(processor: Processor | null, options: Partial<WorkerOptions> = {}) {
      const connection = workers.length % 2 === 0 ? second! : first!
      const worker = new Worker(name, processor, {
        connection,
        concurrency: 4,
        lockDuration: hourMs,
        runRetryDelay: 100,
        ...options,
      })
      workers.push(worker.on('error', ({ message }) => errors.add(message)))
      return worker
    },
    /** The leader of the list of waiting jobs dies now, if it is to. */
    kill: async () => void (killsLeader && (await cluster.kill(leader))),
    jobKeys: () => redis.keys(`bull:${name}:[0-9]*`),
    async reaches(counts: Record<string, number>) {
      try {
        await expect.poll(async () => Object.fromEntries(await allCounts()), patiently).toEqual(counts)
      } catch (cause) {
        throw new Error(`errors of workers: ${[...errors].join('; ')}`, { cause })
      }
    },
  }
}

type Setup = Awaited<ReturnType<typeof queueOnThreeNodes>>

/** Two workers run each job once. The kill comes after a fifth of them. */
async function runAll({ work, kill, reaches }: Setup, options: Partial<WorkerOptions> = {}) {
  const done: number[] = []
  let killed: Promise<void> | undefined
  const processor: Processor = async ({ data }) => {
    if (done.push(data) === jobCount / 5) killed = kill()
  }
  work(processor, options)
  work(processor, options)
  await reaches({ completed: jobCount })
  await killed
  expect(done.sort((a, b) => a - b)).toEqual(numbers)
}

const cases = [
  { when: 'that stay', killsLeader: false },
  { when: 'of which a leader is killed', killsLeader: true },
]

describe.each(ciCases(cases, -1))(
  'BullMQ with its default prefix, on three nodes $when',
  { timeout: 2 * patiently.timeout },
  ({ killsLeader }) => {
    test('delayed jobs that are due together run once, and are cleaned', async () => {
      const setup = await queueOnThreeNodes(killsLeader)
      await setup.add({ timestamp: Date.now() - hourMs, delay: 1000 })
      await setup.reaches({ delayed: jobCount })
      await runAll(setup)
      expect(await setup.queue.clean(0, 0, 'completed')).toHaveLength(jobCount)
      expect(await setup.jobKeys()).toEqual([])
    })

    test('jobs that stall together run again', async () => {
      const setup = await queueOnThreeNodes(killsLeader)
      await setup.add()
      const lost = setup.work(null, { lockDuration: 1, skipStalledCheck: true })
      for (const i of numbers) await lost.getNextJob(`token ${i}`, { block: false })
      await lost.close(true)
      await setup.reaches({ active: jobCount })
      await runAll(setup, { stalledInterval: 500 })
    })

    test('the parent of a flow gets the results of all its children', async () => {
      const { queue, flows, work, kill, reaches } = await queueOnThreeNodes(killsLeader)
      const children = numbers.map((data) => ({ name: 'child', queueName: name, data }))
      const { job: parent } = await flows.add({ name: 'parent', queueName: name, children })
      let killed: Promise<void> | undefined
      work(async (job) => {
        if (job.data === jobCount / 5) killed = kill()
        return job.name === 'child'
          ? job.data
          : Object.values(await job.getChildrenValues<number>()).sort((a, b) => a - b)
      })
      await reaches({ completed: jobCount + 1 })
      await killed
      expect((await queue.getJob(parent.id!))!.returnvalue).toEqual(numbers)
    })

    test.each(['drain', 'clean', 'obliterate'] as const)('%s removes all jobs', async (how) => {
      const { queue, redis, add, kill, jobKeys, reaches } = await queueOnThreeNodes(killsLeader)
      await add(how === 'drain' ? { delay: hourMs } : {})
      expect(await jobKeys()).toHaveLength(jobCount)
      const remove = {
        drain: () => queue.drain(true),
        clean: () => queue.clean(0, 0, 'wait'),
        obliterate: () => queue.obliterate(),
      }
      // After a round trip, the script is on its way.
      await Promise.all([remove[how](), redis.ping().then(kill)])
      expect(await (how === 'obliterate' ? redis.keys('*') : jobKeys())).toEqual([])
      await reaches({})
    })
  },
)
