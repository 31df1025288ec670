import { setTimeout as sleep } from 'node:timers/promises'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { type BucketKind, multiMasterKind, strongKind } from '@caskade/server/bucket-kinds'
import { createTestCluster } from '@caskade/server/testing'
import { type Database, open, type RemoteDatabase } from 'caskade'
import { afterAll, describe, expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { testSeed } from '../support/test-seed.js'
import { advertised, patient, urlOf } from './test-servers.js'

/* Many callers use one database at once, until one of them closes it. Their results are checked against a model. */

const counters = ['n:0', 'n:1', 'n:2']
const accounts = ['account:0', 'account:1', 'account:2']
const pair = ['pair:0', 'pair:1']
const fixed = Array.from({ length: 30 }, (_, i) => `fixed:${10 + i}`)
const stopped = new Error('stopped')
const sum = (numbers: (number | undefined)[]) => numbers.reduce((a = 0, b = 0) => a + b, 0)

/** The model of a key that callers only increment. */
class Counter {
  /** Increments that were started, and are not known to have failed. */
  possible = 0
  /** The results of the acknowledged increments. */
  readonly results = new Set<number>()
  /** The highest of them. */
  floor = 0

  async increment(update: () => Promise<number>): Promise<void> {
    const { floor } = this
    this.possible++
    const result = await update().catch((error) => {
      if (error.code !== 'CASKADE_UNCERTAIN') this.possible--
      throw error
    })
    expect(this.results.has(result), `the result ${result} is new`).toBe(false)
    this.check(result, floor + 1)
    this.results.add(result)
    this.floor = Math.max(this.floor, result)
  }

  check(value: number | undefined, floor: number): void {
    expect(value ?? 0).toBeGreaterThanOrEqual(floor)
    expect(value ?? 0).toBeLessThanOrEqual(this.possible)
  }
}

class Run {
  readonly counters = new Map(counters.map((key) => [key, new Counter()]))
  /** The calls that have not settled. */
  readonly pending = new Set<{ name: string }>()
  readonly watchers: Promise<void>[] = []
  isClosed = false

  readonly db: Database
  readonly kind: BucketKind

  constructor(db: Database, kind: BucketKind) {
    this.db = db
    this.kind = kind
  }

  /** Runs a call, which may fail only because of its signal or `close`. */
  async track(name: string, call: () => Promise<unknown>): Promise<void> {
    const entry = { name }
    this.pending.add(entry)
    await call().catch((error) => {
      const isAborted = error === stopped || (error.code === 'CASKADE_UNCERTAIN' && error.cause === stopped)
      if (!isAborted && !(this.isClosed && /CLOSED|UNCERTAIN/.test(error.code))) throw error
    })
    this.pending.delete(entry)
  }

  /** Like `kind.unlessRefused`, but lets the error of a closed database through. */
  unlessRefused(name: 'transactions' | 'liveWatch', call: () => Promise<unknown>): Promise<unknown> {
    if (!this.kind.differs(name)) return call()
    return call().then(
      () => expect(this.isClosed).toBe(true),
      (error) => error.code === 'CASKADE_WRONG_BUCKET_KIND' || Promise.reject(error),
    )
  }

  actions(random: SeededRandom, caller: number): Record<string, () => Promise<unknown>> {
    const { db } = this
    const key = random.pick(counters)
    const counter = this.counters.get(key)!
    const pause = random.pick([() => Promise.resolve(), () => new Promise(setImmediate), () => sleep(1)])
    const stop = new AbortController()
    const stopMs = random.below(20)
    const stopSoon = () => void sleep(stopMs).then(() => stop.abort(stopped))
    const slowly = async (count = 0) => pause().then(() => count + 1)
    const update = (change: (count?: number) => number | Promise<number>, handle = db) =>
      counter.increment(() => handle.update<number>(key, change))
    const [from, to] = random.shuffled(accounts) as [string, string]
    const number = random.below(1e6)
    const limit = 1 + random.below(40)
    return {
      'synchronous update': () => update((count = 0) => count + 1),
      'async update': () => update(slowly),
      'update with a promise': () => update((count) => slowly(count)),
      'update that throws': () => update(() => pause().then(() => Promise.reject(stopped))),
      'update with a signal': () => {
        stopSoon()
        return update(slowly, 'with' in db ? (db as RemoteDatabase).with({ signal: stop.signal }) : db)
      },
      'update that awaits another': () => update((count) => db.update('inner', slowly).then(() => slowly(count))),
      expire: () => db.expire(key, 3_600_000),
      get: async () => {
        const { floor } = counter
        counter.check(await db.get<number>(key), floor)
      },
      transfer: () =>
        this.unlessRefused('transactions', () =>
          db.transaction(async (tx) => {
            const [source = 0, target = 0] = await tx.getMany<number>([from, to])
            await pause()
            tx.put(from, source - 1)
            tx.put(to, target + 1)
          }),
        ),
      audit: () =>
        this.unlessRefused('transactions', async () =>
          expect(sum(await db.transaction((tx) => tx.getMany<number>(accounts)))).toBe(0),
        ),
      batch: () =>
        this.unlessRefused('transactions', async () => {
          await db.batch(pair.map((key) => ({ type: 'put', key, value: number })))
          expect(new Set(await db.getMany(pair)).size).toBe(1)
        }),
      'writes in order': async () => {
        const own = `own:${caller}`
        const calls = [db.put(own, -1), db.del(own), db.put(own, -2), db.put(own, number), db.get(own)]
        expect((await Promise.all(calls)).at(-1)).toBe(number)
      },
      scan: async () => {
        const floors = counters.map((key) => this.counters.get(key)!.floor)
        const values = new Map(await db.entries<number>({ prefix: 'n:' }).toArray())
        for (const [i, key] of counters.entries()) this.counters.get(key)!.check(values.get(key), floors[i]!)
        expect(await db.keys({ prefix: 'fixed:', limit }).toArray()).toEqual(fixed.slice(0, limit))
      },
      watch: async () => {
        if (number % 2 === 0) stopSoon()
        const changes = db.watch<number>({ prefix: key, signal: stop.signal })
        const read = () => this.read(changes, counter, db.get<number>(key), pause, number % 3 === 0 ? limit : Infinity)
        this.watchers.push(this.track('watcher', () => this.unlessRefused('liveWatch', read)))
      },
    }
  }

  /** Checks that a watcher misses no value after `start`, which was read after its call, and gets none from before. */
  async read(
    changes: AsyncIterable<{ type: string; value?: number }>,
    counter: Counter,
    start: Promise<number | undefined>,
    pause: () => Promise<unknown>,
    limit: number,
  ): Promise<void> {
    const { floor } = counter
    const startValue = (await start) ?? 0
    let [last, count] = [undefined as number | undefined, 0]
    for await (const { value } of changes) {
      // `expire` writes the same value again.
      expect(value).toBeGreaterThanOrEqual(last ?? floor)
      expect(value).toBeLessThanOrEqual((last ?? startValue) + 1)
      last = value
      if (++count === limit) return
      await pause()
    }
    expect(this.isClosed).toBe(true)
  }
}

async function check(connect: () => Promise<Database>, kind: BucketKind, seed: number): Promise<void> {
  const db = await connect()
  await db.clear()
  await Promise.all(fixed.map((key) => db.put(key, 1)))
  const run = new Run(db, kind)
  const seeds = new SeededRandom(seed)
  let callsLeft = 600
  const callers = Array.from({ length: 30 }, async (_, caller) => {
    const random = seeds.fork()
    while (!run.isClosed) {
      const [name, action] = random.pick(Object.entries(run.actions(random, caller)))
      const call = run.track(name, action)
      if (callsLeft === 300) db.update(counters[0]!, () => new Promise(() => {})).catch(() => {})
      run.isClosed ||= --callsLeft === 0
      await Promise.all([call, callsLeft === 0 && run.track('close', () => db.close())])
    }
  })
  const finished = new AbortController()
  const hang = sleep(120_000, undefined, finished).then(() =>
    expect.fail(`never settled: ${JSON.stringify([...run.pending])}`),
  )
  await Promise.race([Promise.all(callers).then(() => Promise.all(run.watchers)), hang]).finally(() => finished.abort())

  await using after = await connect()
  for (const [key, counter] of run.counters) {
    expect(counter.results.size).toBeGreaterThan(10)
    counter.check(await after.get<number>(key), Math.max(counter.floor, counter.results.size))
  }
  expect(sum(await after.getMany<number>(accounts))).toBe(0)
}

const seeds = Array.from({ length: rounds(20, 2) }, (_, i) => testSeed + i)

test.each(seeds)('embedded, with seed %i', async (seed) => {
  using directory = new TemporaryDirectory()
  await check(() => open(directory.path), strongKind, seed)
})

describe.each([strongKind, multiMasterKind])('three nodes with a $name default bucket', async (kind) => {
  const cluster = await createTestCluster({ nodes: 3, defaultBucket: kind.name, config: { requestTimeoutMs: 30_000 } })
  afterAll(() => cluster.close())
  await advertised(cluster)

  test.each(seeds)('with seed %i', (seed) => check(() => open(urlOf(cluster), patient), kind, seed))

  test('simultaneous updates and changes of expiry of one client never conflict', async () => {
    await using db = await open(urlOf(cluster), patient)
    let runs = 0
    const increment = (count = 0) => count + 1 + 0 * runs++
    const handles = [db, db.with({ timeoutMs: 70_000 }), db.session()]
    await Promise.all(
      Array.from({ length: 300 }, (_, i) =>
        i % 10 === 9 ? db.expire('visits', 600_000) : handles[i % 3]!.update('visits', increment),
      ),
    )
    expect([await db.get('visits'), runs]).toEqual([270, 270])
  })
})
