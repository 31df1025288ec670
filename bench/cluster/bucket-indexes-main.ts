import { setTimeout as delay } from 'node:timers/promises'
import { open } from 'caskade'
import { inTurns, median, medianRatio, option, rounded, startBench } from '../runner/index.js'
import { startCaskadeCluster } from './caskade-cluster.js'

const { options, report, progress, save } = startBench('bucket-indexes', {
  records: option.count(20_000, 'under each of four prefixes', 1000),
  large: option.count(0, 'instead, indexes so many multi-master records, and queries them beside writes'),
  rounds: option.count(5, 'of each workload', 1),
  operations: option.count(10_000, 'puts in a round. A round has a tenth as many short queries', 100),
})

const count = options.large || options.records
const any = (below = count): number => Math.floor(Math.random() * below)
const recordOf = (i: number, seen: number): object => ({
  email: `user${i}@example.org`,
  seen,
  name: `Name ${i}`,
  about: 'x'.repeat(80),
})

await using cluster = await startCaskadeCluster(3, 0, { kind: 'multi-master' })
await using db = await open(`caskade://127.0.0.1:${cluster.anywhere[0]!.port}`, {
  retryWrites: false,
  timeoutMs: 60_000,
})

/** Runs `times` operations, `width` at once, and returns the nodes' CPU time for one. */
async function cpuUs(times: number, width: number, run: (i: number) => Promise<unknown>): Promise<number> {
  const before = await cluster.usage()
  for (let at = 0; at < times; at += width)
    await Promise.all(Array.from({ length: Math.min(width, times - at) }, (_, i) => run(at + i)))
  return ((await cluster.usage()).cpuUs - before.cpuUs) / times
}

const fill = (prefix: string): Promise<number> => cpuUs(count, 1000, (i) => db.put(prefix + i, recordOf(i, i)))
const overwrite = (prefix: string, i = any()): Promise<unknown> => db.put(prefix + i, recordOf(i, any()))

async function query(name: string, limit: number): Promise<void> {
  const found = await db.query(name, { gte: any(count / 2), limit }).toArray()
  if (found.length !== limit) throw new Error(`a query has found ${found.length} of ${limit} records`)
}

/** Creates an index, and waits until all nodes have built it. */
async function createIndex(name: string, prefix: string): Promise<void> {
  await db.createIndex(name, { prefix, paths: ['seen'] })
  while ((await db.indexes()).some(({ buildingNodes }) => buildingNodes !== undefined)) await delay(100)
}

async function compareCosts(): Promise<void> {
  for (const prefix of ['key:indexed:', 'key:plain:', 'indexed:', 'plain:']) await fill(prefix)
  await createIndex('multi-master', 'key:indexed:')
  await createIndex('strong', 'indexed:')
  const puts = (prefix: string) => () => cpuUs(options.operations, 200, () => overwrite(prefix))
  const queries = (name: string, limit: number) => () =>
    cpuUs(options.operations / (limit === 1 ? 10 : 50), 8, () => query(name, limit))
  const comparisons = [
    ['put that changes an entry, multi-master', puts('key:indexed:'), 'put without an index', puts('key:plain:')],
    ['put that changes an entry, strong', puts('indexed:'), 'put without an index', puts('plain:')],
    ['query of 1, multi-master', queries('multi-master', 1), 'strong', queries('strong', 1)],
    ['query of 100, multi-master', queries('multi-master', 100), 'strong', queries('strong', 100)],
  ] as const
  for (const [bench, measure, baseline, measureBaseline] of comparisons) {
    progress(bench)
    const turns = { rounds: options.rounds, warmUps: 2, alternates: true }
    const [own, other] = await inTurns([measure, measureBaseline], turns, (run) => run())
    const cpuTimes = rounded(medianRatio(own!, other!, (us) => us))
    report({ bench, cpuUs: rounded(median(own!)), baseline, baselineUs: rounded(median(other!)), cpuTimes })
  }
}

async function measureLarge(): Promise<void> {
  progress('writing')
  await fill('key:')
  const memory = async (): Promise<number> => Math.max(...(await cluster.stats()).map((each) => each.anonymousBytes))
  const beforeBytes = await memory()
  progress('building')
  const [beganMs, before] = [performance.now(), await cluster.usage()]
  let [peakBytes, isBuilt] = [beforeBytes, false]
  const build = createIndex('large', 'key:').finally(() => (isBuilt = true))
  for (; !isBuilt; await delay(200)) peakBytes = Math.max(peakBytes, await memory())
  await build
  const cpuUsPerRecord = rounded(((await cluster.usage()).cpuUs - before.cpuUs) / count / 3)
  const wallSeconds = rounded((performance.now() - beganMs) / 1000)
  report({ bench: 'build', records: count, wallSeconds, cpuUsPerRecord, beforeBytes, peakBytes })

  for (const writers of [0, 16]) {
    let [writes, isOver] = [0, false]
    const writing = Array.from({ length: writers }, async () => {
      for (; !isOver; writes++) await overwrite('key:')
    })
    const fromMs = performance.now()
    const latencies: number[] = []
    while (latencies.length < options.operations / 5) {
      const atMs = performance.now()
      await query('large', 20)
      latencies.push(1000 * (performance.now() - atMs))
    }
    isOver = true
    await Promise.all(writing)
    latencies.sort((a, b) => a - b)
    const [p50Us, p99Us] = [0.5, 0.99].map((share) => Math.round(latencies[Math.floor(share * latencies.length)]!))
    const writesPerSec = Math.round((1000 * writes) / (performance.now() - fromMs))
    report({ bench: 'query of 20', writesPerSec, p50Us, p99Us })
  }
}

await (options.large > 0 ? measureLarge() : compareCosts())
save({ caskade: '3 nodes, N = 3, R = W = 2', load: `${count} records of 150 bytes` }, options.large > 0 && 'large')
