import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { SeededRandom } from '@caskade/engine/testing'
import type { open } from 'caskade'
import type { Redis } from 'ioredis'

type Database = Awaited<ReturnType<typeof open>>

/** An application whose live data has a constant size. It throws at the first wrong answer. */
export interface Workload {
  /** Does a fixed amount of work, through this connection or the package. Returns the number of operations. */
  step(redis: Redis): Promise<number>
  /** Makes the last checks. Returns how often it has seen each outcome; a count of 0 means that the run has not tested it. */
  finish(): Promise<Record<string, number>> | Record<string, number>
}

/** Concurrent operations of one kind in a step. */
const width = 10
const numbersFrom = (first: number, length = width): number[] => Array.from({ length }, (_, i) => first + i)
/** Spreads consecutive numbers over the key space, as random ids are. No two get the same id. */
const idOf = (number: number): string => (Math.imul(number, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0')

const attemptsMax = 3

/** A node that gets no core for a while loses its partitions, and its writes in flight are UNCERTAIN. They are made again. */
async function retried(write: (isRetry: boolean) => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await write(attempt > 1)
      return
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      if (attempt === attemptsMax || !(code === 'CASKADE_UNCERTAIN' || message.startsWith('UNCERTAIN'))) throw error
      console.error(`a write is made again: ${message}`)
      await delay(3000)
    }
  }
}

/** The hybrid clock of a node may differ a little from that of the machine. */
const clockErrorMs = 500

/** Sessions with new ids, which nobody deletes. Each must be there until its expiry; one in ten is checked to be gone after it. */
export function sessions(lifeMs: number): Workload {
  const keyOf = (number: number) => `session:${idOf(number)}`
  const contentOf = (number: number) => `user ${number} `.padEnd(300, idOf(number))
  const expiring: { number: number; expiresAt: number }[] = []
  const seen = { liveSessions: 0, expiredSessions: 0 }
  let next = 0
  return {
    async step(redis) {
      const [numbers, expiresAt] = [numbersFrom(next), Date.now() + lifeMs]
      expiring.push({ number: next, expiresAt })
      next += width
      await Promise.all(
        numbers.map(async (number) => {
          await retried(() => redis.set(keyOf(number), contentOf(number), 'PXAT', expiresAt))
          const found = await redis.get(keyOf(number))
          if (found === null && Date.now() > expiresAt - clockErrorMs) return
          assert.equal(found, contentOf(number), `${keyOf(number)} is wrong before its expiry`)
          seen.liveSessions++
        }),
      )
      let operations = 2 * width
      for (; (expiring[0]?.expiresAt ?? Infinity) + clockErrorMs < Date.now(); operations++) {
        const key = keyOf(expiring.shift()!.number)
        assert.equal(await redis.get(key), null, `${key} has outlived its expiry`)
        seen.expiredSessions++
      }
      return operations
    },
    finish: () => seen,
  }
}

const pageBytesMean = 16_000
/** Pages need an expiry for `volatile-lru`, but only eviction removes them within a run. */
const pageLifeSeconds = 365 * 86_400

/** A cache of incompressible pages with new keys. A read gives the right page or none. */
export function cache(limitBytes: number, random: SeededRandom): Workload {
  const bytes = Buffer.from(new Uint8Array(1 << 20).map(() => random.below(256)))
  const keyOf = (number: number) => `page:${idOf(number)}`
  const pageOf = (number: number): Buffer => {
    const start = (number * 104_729) % (bytes.length - 2 * pageBytesMean)
    return bytes.subarray(start, start + 16 + ((number * 7919) % (2 * pageBytesMean)))
  }
  const readPages = Math.ceil((3 * limitBytes) / pageBytesMean)
  const seen = { cacheHits: 0, cacheMisses: 0 }
  let next = 0
  return {
    async step(redis) {
      await Promise.all(
        numbersFrom(next).map((number) =>
          retried(() => redis.set(keyOf(number), pageOf(number), 'EX', pageLifeSeconds)),
        ),
      )
      next += width
      const read = async () => {
        const number = random.between(Math.max(0, next - readPages), next)
        const found = await redis.getBuffer(keyOf(number))
        assert(
          found === null ? next * pageBytesMean > limitBytes / 2 : found.equals(pageOf(number)),
          `${keyOf(number)} is wrong`,
        )
        seen[found === null ? 'cacheMisses' : 'cacheHits']++
      }
      await Promise.all(Array.from({ length: width }, read))
      return 2 * width
    },
    finish: () => seen,
  }
}

/** A queue as Redis libraries build it: a list of ids, and a hash for each job. Jobs come out once and in order. */
export function listQueue(backlog: number): Workload {
  let [added, taken] = [0, 0]
  return {
    async step(redis) {
      // The length of the list tells whether an uncertain change was made.
      const changeList = (change: () => Promise<void>) =>
        retried(async (isRetry) => (isRetry && (await redis.llen('jobs')) === added - taken) || change())
      const numbers = numbersFrom(added, width / 2)
      added += numbers.length
      await Promise.all(
        numbers.map((number) => retried(() => redis.hset(`job:${number}`, { number, to: idOf(number) }))),
      )
      await changeList(async () => assert.equal(await redis.rpush('jobs', ...numbers), added - taken))
      if (added - taken <= backlog) return numbers.length + 1
      const due = numbersFrom(taken, numbers.length)
      taken += due.length
      await changeList(async () => assert.deepEqual(await redis.lpop('jobs', due.length), due.map(String)))
      await Promise.all(
        due.map(async (number) => {
          assert.deepEqual(await redis.hgetall(`job:${number}`), { number: String(number), to: idOf(number) })
          await retried(() => redis.del(`job:${number}`))
        }),
      )
      return 3 * numbers.length + 2
    },
    finish: () => ({ listJobs: taken }),
  }
}

/** Queues of keys with random ids. A worker scans a prefix, and so passes the tombstones of the earlier jobs. */
export function scannedQueues(db: Database, queues: number): Workload {
  let next = 0
  return {
    async step() {
      const prefix = `queue:${(next / width) % queues}:`
      const keys = numbersFrom(next).map((number) => prefix + idOf(number))
      next += width
      await Promise.all(keys.map((key) => retried(() => db.put(key, `job ${key}`))))
      const found = await db.scan({ prefix }).toArray()
      assert.deepEqual(
        found.map(({ key, value }) => [key, value]),
        keys.sort().map((key) => [key, `job ${key}`]),
      )
      await Promise.all(keys.map((key) => retried(() => db.del(key))))
      return 2 * width + 1
    },
    finish: () => ({ scannedJobs: next }),
  }
}

const catchUpMsMax = 60_000

/** Orders that move between customers. An index finds them by customer, and a change stream has each write once, in order. */
export async function orders(db: Database, count: number, random: SeededRandom): Promise<Workload> {
  await db.createIndex('by-customer', { prefix: 'order:', paths: ['customer', 'write'] })
  const customers = Math.ceil(count / 10)
  const stored: { customer: number; write: number }[] = []
  /** The writes of each key that the stream has not delivered yet. */
  const undelivered = new Map<unknown, unknown[]>(numbersFrom(0, count).map((number) => [`order:${number}`, []]))
  const seen = { indexedOrders: 0, changes: 0 }
  let writes = 0
  let failure: unknown

  const changes = db.watch({ prefix: 'order:', since: 'snapshot' })[Symbol.asyncIterator]()
  assert.equal((await changes.next()).value?.type, 'progress')
  const follow = async (): Promise<never> => {
    for (;;) {
      const { done, value: change } = await changes.next()
      assert(!done, 'the change stream has ended')
      if (change.type === 'progress') continue
      assert(change.type === 'put', `the change stream has a ${change.type}`)
      assert.deepEqual(change.value, undelivered.get(change.key)!.shift())
      seen.changes++
    }
  }
  follow().catch((error) => {
    failure = error
  })

  return {
    async step() {
      assert.ifError(failure)
      await Promise.all(
        numbersFrom(writes).map((write) => {
          const [key, order] = [`order:${write % count}`, { customer: random.below(customers), write }]
          stored[write % count] = order
          undelivered.get(key)!.push(order)
          return retried(
            async (isRetry) => (isRetry && isDeepStrictEqual(await db.get(key), order)) || db.put(key, order),
          )
        }),
      )
      writes += width
      const wanted = random.below(customers)
      const found = await db.query('by-customer', { eq: [wanted] }).toArray()
      assert.deepEqual(
        found.map(({ value }) => value),
        stored.filter(({ customer }) => customer === wanted).sort((a, b) => a.write - b.write),
      )
      seen.indexedOrders += found.length
      return width + 1
    },
    async finish() {
      for (let ms = 0; seen.changes < writes && failure === undefined && ms < catchUpMsMax; ms += 20) await delay(20)
      assert.ifError(failure)
      assert.equal(seen.changes, writes, 'the change stream lacks writes')
      return seen
    },
  }
}
