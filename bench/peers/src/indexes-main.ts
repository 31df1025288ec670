import { join } from 'node:path'
import { option, startBench, temporaryDirectory, timed } from '@caskade/bench'
import { open } from 'caskade'
import { buildSqlite, openSqlite } from './stores/sqlite.js'

const { options, report, save } = startBench('indexes', {
  records: option.counts([100_000, 1_000_000], 'of each store', 1000),
})

const recordsOfCustomer = 20
/** SQLite gets those before them in one transaction: otherwise it takes minutes. */
const measuredPutsMax = 50_000
const queries = 10_000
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
  query(customer: string): unknown[] | Promise<unknown[]>
}

async function cpuUs(times: number, run: (i: number) => unknown): Promise<number> {
  const elapsed = await timed(async () => {
    for (let i = 0; i < times; i++) await run(i)
  })
  return elapsed.cpuUs / times
}

async function measure({ load, put, query }: Subject, count: number) {
  const loaded = Math.max(0, count - measuredPutsMax)
  const add = (i: number) => put(keyOf(i), orderOf(i, count))
  await load(() => cpuUs(loaded, add))
  const putUs = await cpuUs(count - loaded, (i) => add(loaded + i))
  const ask = (i: number) => query(customerOf(i, count))
  await cpuUs(queries, ask)
  const queryUs = await cpuUs(queries, (i) => ask(queries + i))
  const mixedUs = await cpuUs(queries / 2, async (i) => {
    for (let at = i * writesForQuery; at < (i + 1) * writesForQuery; at++)
      await put(keyOf(at % count), orderOf(count + at, count))
    await ask(i)
  })
  return { put: putUs, 'query of 10': queryUs, '10 overwrites and a query': mixedUs }
}

async function compare(directory: string, count: number) {
  const { db: sql } = await openSqlite(directory, 'NORMAL')
  sql.exec('CREATE TABLE orders (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID')
  sql.exec("CREATE INDEX customer ON orders (json_extract(value, '$.customer'))")
  const insert = sql.prepare('INSERT OR REPLACE INTO orders VALUES (?, ?)')
  const select = sql.prepare("SELECT key, value FROM orders WHERE json_extract(value, '$.customer') = ? LIMIT 10")
  const theirs = await measure(
    {
      async load(fill) {
        sql.exec('BEGIN')
        await fill()
        sql.exec('COMMIT')
      },
      put: (key, order) => insert.run(key, JSON.stringify(order)),
      query: (customer) =>
        (select.raw(true).all(customer) as [string, string][]).map(([key, json]) => ({ key, value: JSON.parse(json) })),
    },
    count,
  )
  await using db = await open(join(directory, 'caskade'))
  await db.createIndex('customer', { prefix: 'order:', paths: ['customer'] })
  const ours = await measure(
    {
      load: (fill) => fill(),
      put: (key, order) => db.put(key, order),
      query: (customer) => db.query('customer', { eq: [customer], limit: 10 }).toArray(),
    },
    count,
  )
  sql.close()
  return (Object.keys(ours) as (keyof typeof ours)[]).map((workload) => ({
    bench: 'indexes',
    records: count,
    workload,
    caskadeUs: Number(ours[workload].toFixed(1)),
    sqliteUs: Number(theirs[workload].toFixed(1)),
    ratio: Number((theirs[workload] / ours[workload]).toFixed(2)),
  }))
}

await buildSqlite()
for (const count of options.records) {
  using directory = temporaryDirectory()
  report(...(await compare(directory.path, count)))
}
save({})
