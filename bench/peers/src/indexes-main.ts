import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inTurns, median, medianRatio, option, rounded, startBench, temporaryDirectory, timed } from '@caskade/bench'
import { open } from 'caskade'
import { openSqlite } from './stores/sqlite.js'

const { options, report, save } = startBench('indexes', {
  records: option.counts([100_000, 1_000_000], 'of each store', 1000),
})

const recordsOfCustomer = 20
/** SQLite gets those before them in one transaction: otherwise it takes minutes. */
const measuredPutsMax = 50_000
const queryTurns = { rounds: 9, warmUps: 4, alternates: true }
const mixedQueries = 5000
const writesForQuery = 10

const mixed = (i: number) => Math.imul(i + 1, 0x9e3779b1) >>> 0
const keyOf = (i: number) => `order:${mixed(i)}`
const customerOf = (i: number, count: number) => `c${(mixed(i) >>> 4) % Math.floor(count / recordsOfCustomer)}`
const orderOf = (i: number, count: number) => ({
  customer: customerOf(i, count),
  total: ((mixed(i) % 20_000) - 10_000) / 4,
  tags: [`t${i % 7}`, `${'äz{'[i % 3]}${i % 11}`],
  note: `order ${i}: leave it at the door if nobody is at home, and ring twice`,
})

interface Subject {
  /** Calls `fill`, whose puts need not be durable one by one. */
  load(fill: () => Promise<unknown>): Promise<unknown>
  put(key: string, order: object): unknown
  /** Ten orders of this customer. */
  query(customer: string): unknown
  /** A hundred orders from this customer on. */
  queryFrom(customer: string): unknown
}

async function cpuUs(times: number, run: (i: number) => unknown): Promise<number> {
  const elapsed = await timed(async () => {
    for (let i = 0; i < times; i++) await run(i)
  })
  return elapsed.cpuUs / times
}

/** Processor time is that of all threads. So what a load has left to flush and compact must end before the next measurement. */
async function untilIdle(): Promise<void> {
  for (let quiet = 0; quiet < 3;) {
    const { cpuUs, us } = await timed(() => sleep(200))
    quiet = cpuUs < us / 20 ? quiet + 1 : 0
  }
}

/** For each workload and subject, the time of an operation in each round. */
async function measure(subjects: readonly Subject[], count: number): Promise<Record<string, number[][]>> {
  const loaded = Math.max(0, count - measuredPutsMax)
  const puts = await inTurns(subjects, { rounds: 1 }, async ({ load, put }) => {
    const add = (i: number) => put(keyOf(i), orderOf(i, count))
    await load(() => cpuUs(loaded, add))
    return cpuUs(count - loaded, (i) => add(loaded + i)).finally(untilIdle)
  })
  let asked = 0
  const customer = () => customerOf(asked++, count)
  return {
    put: puts,
    'query of 10': await inTurns(subjects, queryTurns, ({ query }) => cpuUs(3000, () => query(customer()))),
    'query of 100': await inTurns(subjects, queryTurns, ({ queryFrom }) => cpuUs(300, () => queryFrom(customer()))),
    '10 overwrites and a query': await inTurns(subjects, { rounds: 1 }, ({ put, query }) =>
      cpuUs(mixedQueries, async (i) => {
        for (let at = i * writesForQuery; at < (i + 1) * writesForQuery; at++)
          await put(keyOf(at % count), orderOf(count + at, count))
        await query(customer())
      }),
    ),
  }
}

async function compare(directory: string, count: number) {
  const { db: sql } = await openSqlite(directory, 'NORMAL')
  sql.exec('CREATE TABLE orders (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID')
  sql.exec("CREATE INDEX customer ON orders (json_extract(value, '$.customer'))")
  const insert = sql.prepare('INSERT OR REPLACE INTO orders VALUES (?, ?)')
  const path = "json_extract(value, '$.customer')"
  const selecting = (condition: string) => {
    const select = sql.prepare(`SELECT key, value FROM orders WHERE ${path} ${condition}`).raw(true)
    return (customer: string) =>
      (select.all(customer) as [string, string][]).map(([key, json]) => ({ key, value: JSON.parse(json) }))
  }
  const sqlite: Subject = {
    async load(fill) {
      sql.exec('BEGIN')
      await fill()
      sql.exec('COMMIT')
    },
    put: (key, order) => insert.run(key, JSON.stringify(order)),
    query: selecting('= ? LIMIT 10'),
    queryFrom: selecting(`>= ? ORDER BY ${path} LIMIT 100`),
  }
  await using db = await open(join(directory, 'caskade'))
  await db.createIndex('customer', { prefix: 'order:', paths: ['customer'] })
  const caskade: Subject = {
    load: (fill) => fill(),
    put: (key, order) => db.put(key, order),
    query: (customer) => db.query('customer', { eq: [customer], limit: 10 }).toArray(),
    queryFrom: (customer) => db.query('customer', { gte: customer, limit: 100 }).toArray(),
  }
  const workloads = await measure([sqlite, caskade], count)
  sql.close()
  return Object.entries(workloads).map(([workload, [theirs, ours]]) => ({
    bench: 'indexes',
    records: count,
    workload,
    caskadeUs: rounded(median(ours!), 1),
    sqliteUs: rounded(median(theirs!), 1),
    ratio: rounded(medianRatio(theirs!, ours!)),
  }))
}

for (const count of options.records) {
  using directory = temporaryDirectory()
  report(...(await compare(directory.path, count)))
}
save({})
