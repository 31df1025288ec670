import { randomBytes } from 'node:crypto'
import { openStore } from '@caskade/engine'
import { type EmbeddedDatabase, newEncryptionKey, type OpenOptions, open } from 'caskade'
import { type CaskadeCluster, startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { keyOf } from '../cluster/cluster-load.js'
import { forSeconds, load } from '../cluster/rounds.js'
import { type CpuRound, cpuInTurns, option, startBench, sum, temporaryDirectory, timed } from '../runner/index.js'

const { options, report, save } = startBench('encryption', {
  rows: option.someOf(['put', 'get', 'scan', 'cluster'], 'what is measured'),
  rounds: option.count(5, 'after one to warm up'),
  seconds: option.amount(2, 'of a round of the cluster'),
})
const { rows, rounds, seconds } = options

const keys = 200_000
const shape = { pipeline: 16, connections: 48 }
const encryption = { keys: [newEncryptionKey()] }
const pool = randomBytes(1 << 20)

async function compare(row: string, plain: CpuRound, encrypted: CpuRound): Promise<void> {
  report(...(await cpuInTurns(`encryption-${row}`, rounds, { off: [plain], on: [encrypted, 'off'] })))
}

const counted = async (n: number, run: () => unknown): ReturnType<CpuRound> => ({ n, ...(await timed(run)) })
const keyAt = (i: number): string => keyOf((i * 7919) % keys)

/** Values that do not compress: those that do make encryption look cheaper. */
async function fill(db: EmbeddedDatabase, n: number): Promise<void> {
  for (let i = 0; i < n; i++) await db.put(keyAt(i), pool.subarray((i * 101) % 1e6, ((i * 101) % 1e6) + 100))
}

const puts =
  (options: OpenOptions): CpuRound =>
  async () => {
    using directory = temporaryDirectory()
    const db = await open(directory.path, options)
    return await counted(2 * keys, () => fill(db, 2 * keys).then(() => db.close()))
  }

const gets =
  (db: EmbeddedDatabase): CpuRound =>
  () =>
    counted(keys, async () => {
      for (let i = 0; i < keys; i++) if (db.getSync(keyAt(i)) === undefined) throw new Error('a record is missing')
    })

const scans =
  (db: EmbeddedDatabase): CpuRound =>
  () =>
    counted(keys, async () => {
      for await (const _ of db.scan());
    })

const requests =
  (cluster: CaskadeCluster): CpuRound =>
  async () => {
    const before = await cluster.usage()
    const clients = await load(cluster, shape, forSeconds(seconds))
    const after = await cluster.usage()
    return { cpuUs: after.cpuUs - before.cpuUs, n: sum(clients.map(({ done }) => done)) }
  }

if (rows.includes('put')) await compare('put', puts({}), puts({ encryption }))

if (rows.includes('get') || rows.includes('scan')) {
  const [plainPath, encryptedPath] = [temporaryDirectory().path, temporaryDirectory().path]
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
  await using plain = await startCaskadeCluster(3, keys)
  await using encrypted = await startCaskadeCluster(3, keys, { encryption })
  await compare('cluster', requests(plain), requests(encrypted))
}

save({ rounds, seconds, keys, ...shape })
