import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { openStore } from '@caskade/engine'
import { type EmbeddedDatabase, newEncryptionKey, type OpenOptions, open } from 'caskade'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { keyOf } from '../cluster/cluster-load.js'
import { sum } from '../cluster/measured-cluster.js'
import { forSeconds, load } from '../cluster/rounds.js'
import { cpuInTurns, type Round } from '../cpu-turns.js'
import { saveResults } from '../results-writer.js'

const usage = `npm run -s bench:encryption -- [options]

Measures what encrypted files cost (Linux), as processor time of all threads for an operation. The subjects take turns.
cpuTimes is the time of the subject, divided by that of the peer; ratio is its inverse.

  put       the package in a program: puts of 100-byte values, with close()
  get       gets from tables: from the cache against mapped files; and without a cache, against pread
  scan      a scan of all records in tables
  cluster   three nodes: 70 % GET and 30 % SET in pipelines of 16

  --rows LIST    default put,get,scan,cluster
  --rounds N     default 5
  --seconds N    of a round of the cluster, default 2
  --json         one JSON object per line instead of a table
  --save         writes bench/results/encryption.json
`

const flag = { type: 'boolean' } as const
const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: 'put,get,scan,cluster' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '2' },
    json: flag,
    save: flag,
    help: flag,
  },
})
const rows = values.rows.split(',')
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
if (values.help || !(rounds >= 1 && seconds > 0) || rows.some((row) => !/^(put|get|scan|cluster)$/.test(row))) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

const keys = 200_000
const way = { pipeline: 16, connections: 48 }
const key = newEncryptionKey()
const encryption = { keys: [key] }
const directory = mkdtempSync(join(tmpdir(), 'caskade-encryption-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const lines: object[] = []
const pool = randomBytes(1 << 20)

async function compare(row: string, plain: Round, encrypted: Round): Promise<void> {
  lines.push(...(await cpuInTurns(`encryption-${row}`, { off: [plain], on: [encrypted, 'off'] }, rounds)))
}

async function timed(n: number, run: () => Promise<void>): ReturnType<Round> {
  const before = process.cpuUsage()
  await run()
  const { user, system } = process.cpuUsage(before)
  return { cpuUs: user + system, n }
}

const keyAt = (i: number): string => keyOf((i * 7919) % keys)

/** Values that do not compress: those that do make encryption look cheaper. */
async function fill(db: EmbeddedDatabase, n: number): Promise<void> {
  for (let i = 0; i < n; i++) await db.put(keyAt(i), pool.subarray((i * 101) % 1e6, ((i * 101) % 1e6) + 100))
}

const puts =
  (options: OpenOptions): Round =>
  async () => {
    const path = join(directory, 'put')
    const db = await open(path, options)
    const result = await timed(2 * keys, () => fill(db, 2 * keys).then(() => db.close()))
    rmSync(path, { recursive: true })
    return result
  }

const gets =
  (db: EmbeddedDatabase): Round =>
  () =>
    timed(keys, async () => {
      for (let i = 0; i < keys; i++) if (db.getSync(keyAt(i)) === undefined) throw new Error('a record is missing')
    })

const scans =
  (db: EmbeddedDatabase): Round =>
  () =>
    timed(keys, async () => {
      for await (const _ of db.scan());
    })

const requests =
  (cluster: CaskadeCluster): Round =>
  async () => {
    const before = await cluster.usage()
    const clients = await load(cluster, way, forSeconds(seconds))
    const after = await cluster.usage()
    return { cpuUs: after.cpuUs - before.cpuUs, n: sum(clients.map(({ done }) => done)) }
  }

if (rows.includes('put')) await compare('put', puts({}), puts({ encryption }))

if (rows.includes('get') || rows.includes('scan')) {
  const [plainPath, encryptedPath] = [join(directory, 'plain'), join(directory, 'encrypted')]
  for (const [path, options] of [
    [plainPath, {}],
    [encryptedPath, { encryption }],
  ] as const) {
    const db = await open(path, options)
    await fill(db, keys).then(() => db.close())
    await using store = await openStore(path, options)
    await store.compactRange()
  }
  const read = async (row: string, round: typeof gets, options: OpenOptions = {}) => {
    await using plain = await open(plainPath, options)
    await using encrypted = await open(encryptedPath, { ...options, encryption })
    await compare(row, round(plain), round(encrypted))
  }
  if (rows.includes('get')) await read('get-cached', gets)
  if (rows.includes('get')) await read('get-uncached', gets, { mappedBytes: 0, cacheBytes: 0 })
  if (rows.includes('scan')) await read('scan', scans)
}

if (rows.includes('cluster')) {
  await using plain = await startCaskadeCluster(join(directory, 'off'), 3, keys)
  process.env.BENCH_ENCRYPTION_KEY = key
  await using encrypted = await startCaskadeCluster(join(directory, 'on'), 3, keys)
  await compare('cluster', requests(plain), requests(encrypted))
}

if (values.json) for (const line of lines) console.log(JSON.stringify(line))
else console.table(lines)
if (values.save)
  saveResults('encryption', {
    command: 'npm run -s bench:encryption',
    settings: { rounds, seconds, keys, ...way },
    lines,
  })
