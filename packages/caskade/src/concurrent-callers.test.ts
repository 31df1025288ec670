import { callsPerTurnMax } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { type EmbeddedDatabase, open } from './index.js'
import { KeyvCaskade } from './keyv.js'
import caskadeDriver from './unstorage.js'

type Call = (db: EmbeddedDatabase, i: number) => Promise<unknown>

async function memoryDatabase(): Promise<EmbeddedDatabase> {
  const db = await open(':memory:')
  onTestFinished(() => db.close())
  await db.put('key', { n: 1 })
  return db
}

async function first(results: AsyncIterable<unknown>): Promise<unknown> {
  for await (const result of results) return result
  return undefined
}

const calls: Record<string, Call> = {
  get: (db) => db.get('key'),
  getEntry: (db) => db.getEntry('key'),
  has: (db) => db.has('key'),
  'getMany of no keys': (db) => db.getMany([]),
  put: (db, i) => db.put('key', i),
  'a refused put': (db, i) => db.put('key', i, { ifNotExists: true }),
  del: (db) => db.del('absent'),
  expire: (db) => db.expire('absent', 1000),
  batch: (db, i) => db.batch([{ type: 'put', key: 'key', value: i }]),
  update: (db, i) => db.update('key', () => i),
  atomic: (db) => db.atomic(() => db.getSync('key')),
  'an empty transaction': (db) => db.transaction(() => {}),
  clear: (db) => db.clear({ prefix: 'absent' }),
  'an empty toArray': (db) => db.keys({ prefix: 'absent' }).toArray(),
  'an empty for await': (db) => first(db.keys({ prefix: 'absent' })),
  'a for await that is left at once': (db) => first(db.entries()),
  indexes: (db) => db.indexes(),
  history: (db) => db.history(),
  diskUsage: (db) => db.diskUsage(),
  compact: (db) => db.compact(),
}

test.for(Object.entries(calls))('100 callers of %s yield after about 1,000 calls', async ([, call]) => {
  const db = await memoryDatabase()
  expect(await callsPerTurnMax(100, 2500, (i) => call(db, i))).toBeLessThanOrEqual(1200)
})

test('100 callers of queries yield after about 1,000 calls', async () => {
  const db = await memoryDatabase()
  await db.createIndex('n', { paths: ['n'] })
  const query = () => db.query('n', { eq: [1] })
  for (const call of [() => query().toArray(), () => query().page(), () => first(query()), () => query().explain()])
    expect(await callsPerTurnMax(100, 1500, call)).toBeLessThanOrEqual(1200)
})

test('callers of several databases and of the adapters share one count', async () => {
  const all = await Promise.all(Array.from({ length: 5 }, memoryDatabase))
  const keyv = new KeyvCaskade(all[0]!)
  const driver = caskadeDriver({ database: all[1]! })
  const turns = (call: (i: number) => Promise<unknown>) => callsPerTurnMax(100, 2500, call)
  expect(await turns((i) => all[i % 5]!.get('key'))).toBeLessThanOrEqual(1200)
  expect(await turns((i) => (i % 2 ? keyv.set('a', i) : driver.getKeys('absent')))).toBeLessThanOrEqual(1200)
})

test('the retries of concurrent updates count as operations', async () => {
  const db = await memoryDatabase()
  let attempts = 0
  const increment = async (count = 0) => {
    attempts++
    return count + 1
  }
  const inFirstTurn = new Promise((resolve) => setImmediate(() => resolve(attempts)))
  await Promise.all(Array.from({ length: 100 }, () => db.update<number>('count', increment)))
  expect(await inFirstTurn).toBeLessThanOrEqual(1200)
  expect(await db.get('count')).toBe(100)
})

test('calls that wait for a turn have already taken effect, in their order', async () => {
  const db = await memoryDatabase()
  const reads = Array.from({ length: 1500 }, (_, i) => {
    void db.put('key', i)
    return db.get('key')
  })
  expect(await Promise.all(reads)).toEqual(reads.map((_, i) => i))
})

test('a reader of old changes yields to the event loop', async () => {
  const db = await memoryDatabase()
  await db.history(true)
  const changes = db.watch({ since: 'snapshot' })[Symbol.asyncIterator]()
  await changes.next()
  await changes.next()
  for (let i = 0; i < 2500; i++) db.putSync('key', i)
  expect(await callsPerTurnMax(1, 2500, () => changes.next())).toBeLessThanOrEqual(1200)
  await changes.return?.()
})

test('simultaneous updates of one key run an async function once each, and other functions at most twice', async () => {
  const db = await memoryDatabase()
  let runs = 0
  const increment = async (count = 0) => count + 1 + 0 * runs++
  const counts = Array.from({ length: 1000 }, (_, i) => i + 1)
  expect(await Promise.all(counts.map(() => db.update<number>('a', increment)))).toEqual(counts)
  expect(runs).toBe(1000)
  expect(await Promise.all(counts.map(() => db.update<number>('b', (n) => increment(n))))).toEqual(counts)
  expect(runs).toBe(2999)
})

test('a synchronous update takes effect in the order of the calls, also while another update has the turn', async () => {
  const db = await memoryDatabase()
  const calls = [db.update<string>('a', async (text) => `${text} async`), db.update('a', () => 'first')]
  expect(db.getSync('a')).toBe('first')
  await Promise.all([...calls, db.put('a', 'put')])
  expect(await db.get('a')).toBe('put async')
})

test('functions that hang or await each other block nobody for good', async () => {
  const db = await memoryDatabase()
  void db.update('hung', () => new Promise(() => {}))
  const both = (key: string, other: string, turns: number) =>
    db.update<number>(key, async (count = 0) => {
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
      await db.update<number>(other, async (n = 0) => n + 100)
      return count + 1
    })
  await Promise.all([both('a', 'b', 1), both('b', 'a', 2), db.update('hung', async () => 1)])
  expect((await db.getMany<number>(['a', 'b', 'hung'])).map((count) => count! % 100)).toEqual([1, 1, 1])
})

test('a transaction or an update that awaits only its own reads commits beside busy writers', async () => {
  const db = await memoryDatabase()
  let isWriting = true
  const write = async () => {
    while (isWriting) await db.update<number>('hot', (count = 0) => count + 1)
  }
  const writers = Array.from({ length: 20 }, write)
  const attempts = { transaction: 0, update: 0 }
  await db.transaction(async (tx) => {
    attempts.transaction++
    tx.put('copy', await tx.get('hot'))
    for (let i = 0; i < 3000; i++) await tx.get(`account:${i}`)
  })
  await db.update<number>('hot', async (count = 0) => count + 0 * attempts.update++)
  isWriting = false
  await Promise.all(writers)
  expect(attempts.transaction).toBe(4)
  expect(attempts.update).toBeLessThanOrEqual(4)
})
