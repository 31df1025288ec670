import { open } from 'caskade'
import { Cluster, Redis } from 'ioredis'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { inTurns, option, rounded, startBench, timed } from '../runner/index.js'

const { options, report, save } = startBench('client', {
  nodes: option.count(1, 'with more than one, ioredis is in cluster mode'),
  seconds: option.amount(1, 'of each measurement'),
  rounds: option.count(3, 'of which the best counts'),
})
const { nodes, seconds, rounds } = options

type Subject = Record<'put' | 'get', (key: string) => Promise<unknown>>

const keys = Array.from({ length: 10_000 }, (_, i) => `user:${i}`)
const value = 'x'.repeat(100)

await using servers = await startCaskadeCluster(nodes, 1000)
const { ports } = servers.processes[0]!
await using db = await open(`caskade://127.0.0.1:${ports.resp}`)
await using plain = await open(`caskade://127.0.0.1:${ports.resp}`, { retryWrites: false })
const pipelining = { enableAutoPipelining: true }
const redis = nodes === 1 ? new Redis(ports.resp, pipelining) : new Cluster([ports.resp], pipelining)
const subjects: Record<string, Partial<Subject>> = {
  caskade: { put: (key) => db.put(key, value), get: (key) => db.get(key) },
  'caskade, retryWrites off': { put: (key) => plain.put(key, value) },
  ioredis: { put: (key) => redis.set(key, value), get: (key) => redis.get(key) },
}
await Promise.all(keys.map((key) => db.put(key, value)))

async function measure(call: Subject['get'], callers: number) {
  const { cpuUs } = await servers.usage()
  const startMs = performance.now()
  let n = 0
  const caller = async () => {
    while (performance.now() < startMs + 1000 * seconds) await call(keys[n++ % keys.length]!)
  }
  const own = await timed(() => Promise.all(Array.from({ length: callers }, caller)))
  const serverCpuUsPerOp = rounded(((await servers.usage()).cpuUs - cpuUs) / n, 1)
  return { opsPerSec: Math.round((1e6 * n) / own.us), cpuUsPerOp: rounded(own.cpuUs / n, 1), serverCpuUsPerOp }
}

const trials = []
for (const callers of [256, 1])
  for (const operation of ['put', 'get'] as const)
    for (const [subject, { [operation]: call }] of Object.entries(subjects))
      if (call !== undefined)
        trials.push(async () => ({
          bench: `client-${operation}-${callers}`,
          subject,
          ...(await measure(call, callers)),
        }))
for (const rows of await inTurns(trials, { rounds }, (run) => run()))
  report(rows.toSorted((a, b) => b.opsPerSec - a.opsPerSec)[0]!)
redis.disconnect()
save({ nodes, seconds, rounds }, nodes > 1 && 'cluster')
