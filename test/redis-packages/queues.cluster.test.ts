import { setTimeout as delay } from 'node:timers/promises'
import { rounds } from '@caskade/engine/testing'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import BeeQueue from 'bee-queue'
import Bull from 'bull'
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { Semaphore } from 'redis-semaphore'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'

const patiently = { timeout: 60_000 }
const host = '127.0.0.1'
const numbers = Array.from({ length: 20 }, (_, i) => i)
/** With a hash tag, all keys of a queue are in one partition. */
const tagged = '{jobs}'
const portsOf = (cluster: TestCluster) => cluster.nodes.map(({ server }) => server.resp.port)

describe.each([
  [1, 'jobs'],
  [3, tagged],
  [3, 'jobs'],
])('with %i nodes and the prefix %s', (nodes, prefix) => {
  let cluster: TestCluster
  /** Of producers, and of workers. */
  let first: { host: string; port: number }
  let last: { host: string; port: number }

  beforeAll(async () => {
    cluster = await createTestCluster({ nodes, config: { requestTimeoutMs: 30_000 } })
    first = { host, port: portsOf(cluster)[0]! }
    last = { host, port: portsOf(cluster).at(-1)! }
  })

  afterAll(() => cluster.close())

  test('BullMQ: results, priorities, delays, retries and flows', async () => {
    const queue = new Queue('mail', { prefix, connection: first })
    const events = new QueueEvents('mail', { prefix, connection: first })
    const flows = new FlowProducer({ prefix, connection: first })
    await events.waitUntilReady()
    const jobs = [
      await queue.add('low', 1, { priority: 9 }),
      await queue.add('high', 2, { priority: 1 }),
      await queue.add('fails once', 3, { attempts: 2, backoff: 10 }),
      await queue.add('late', 4, { delay: 50 }),
      (
        await flows.add({
          name: 'parent',
          queueName: 'mail',
          data: 5,
          children: [{ name: 'child', queueName: 'mail', data: 6 }],
        })
      ).job,
    ]
    const order: string[] = []
    const worker = new Worker(
      'mail',
      async ({ name, data, attemptsMade }) => {
        if (name === 'fails once' && attemptsMade === 0) throw new Error('try again')
        order.push(name)
        return 10 * data
      },
      { prefix, connection: last },
    )
    onTestFinished(async () => void (await Promise.all([worker, events, flows, queue].map((each) => each.close()))))
    expect(await Promise.all(jobs.map((job) => job.waitUntilFinished(events)))).toEqual([10, 20, 30, 40, 50])
    expect(order.filter((name) => ['high', 'low'].includes(name))).toEqual(['high', 'low'])
    expect(order.filter((name) => ['child', 'parent'].includes(name))).toEqual(['child', 'parent'])
    // The worker waits now.
    expect(await (await queue.add('more', 7)).waitUntilFinished(events)).toBe(70)
    expect(await queue.getJobCounts('completed', 'failed', 'active')).toEqual({ completed: 7, failed: 0, active: 0 })
    await queue.obliterate()
    expect(await queue.getCompletedCount()).toBe(0)
  })

  test('Bull', async () => {
    const [producer, consumer] = [first, last].map((redis) => new Bull<number>('bull', { prefix, redis }))
    onTestFinished(async () => void (await Promise.all([producer!.close(), consumer!.close()])))
    void consumer!.process(3, async ({ data }) => 2 * data)
    const jobs = await Promise.all(
      numbers.slice(0, 5).map((i) => producer!.add(i + 1, i % 5 === 0 ? { delay: 20 } : { priority: i % 3 })),
    )
    expect(await Promise.all(jobs.map((job) => job.finished()))).toEqual([2, 4, 6, 8, 10])
  })

  test('bee-queue', async () => {
    const [producer, consumer] = [first, last].map(
      (redis) => new BeeQueue<{ i: number }>('bee', { prefix, redis: { ...redis } }),
    )
    onTestFinished(async () => void (await Promise.all([producer!.close(), consumer!.close()])))
    const done: number[] = []
    consumer!.process(3, async ({ data }) => done.push(data.i))
    for (const i of numbers) await producer!.createJob({ i }).save()
    await expect.poll(async () => (await producer!.checkHealth()).succeeded, patiently).toBe(numbers.length)
    expect(done.sort((a, b) => a - b)).toEqual(numbers)
  })

  test('the semaphore of redis-semaphore', async () => {
    const clients = [new Redis(first), new Redis(last)]
    onTestFinished(async () => void (await Promise.all(clients.map((client) => client.quit()))))
    const options = { lockTimeout: 3_600_000, acquireAttemptsLimit: 1, refreshInterval: 0 }
    const all = numbers.map((i) => new Semaphore(clients[i % 2]!, 'three', 3, options))
    const acquired = await Promise.all(all.map((semaphore) => semaphore.tryAcquire()))
    expect(acquired.filter(Boolean)).toHaveLength(3)
    await all[acquired.indexOf(true)]!.release()
    expect(await all[acquired.indexOf(false)]!.tryAcquire()).toBe(true)
  })
})

test.each([tagged, 'jobs'].slice(0, rounds(2, 1)))(
  'BullMQ with the prefix %s: every job that was acknowledged completes, although a leader is killed',
  async (prefix) => {
    await using cluster = await createTestCluster({ nodes: 3, config: { requestTimeoutMs: 30_000 } })
    const leader = cluster.leaderOf(`${prefix}:work:wait`)
    const [first, second] = cluster.nodes
      .filter((node) => node !== leader)
      .map(({ server }) => ({ host, port: server.resp.port }))
    const queue = new Queue('work', { prefix, connection: first! })
    const done = new Set<number>()
    // While there is no leader, the lock of a job may run out.
    const options = {
      prefix,
      concurrency: 4,
      lockDuration: 2000,
      stalledInterval: 500,
      maxStalledCount: 100,
      runRetryDelay: 100,
    }
    const workers = [first!, second!].map((connection) =>
      new Worker('work', async ({ data }) => void done.add(data), { ...options, connection }).on('error', () => {}),
    )
    try {
      const acknowledged: number[] = []
      let killed: Promise<void> | undefined
      for (let i = 0; acknowledged.length < 200; i += 5) {
        const adding = [0, 1, 2, 3, 4].map((j) =>
          queue.add('job', i + j).then(
            () => acknowledged.push(i + j),
            () => delay(20),
          ),
        )
        if (acknowledged.length >= 80) killed ??= delay(1).then(() => cluster.kill(leader))
        await Promise.all(adding)
      }
      await killed
      const unfinished = async () => Object.values(await queue.getJobCounts('waiting', 'active', 'failed'))
      await expect.poll(unfinished, patiently).toEqual([0, 0, 0])
      expect(acknowledged.filter((i) => !done.has(i))).toEqual([])
    } finally {
      await Promise.all([...workers, queue].map((each) => each.close()))
    }
  },
)
