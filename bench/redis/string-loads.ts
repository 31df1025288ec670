import { setTimeout as delay } from 'node:timers/promises'
import {
  inTurns,
  median,
  medianBy,
  type ReadCounts,
  ratiosOf,
  readCountsAt,
  rounded,
  spreadPercent,
  type TableReads,
  tableReadsBetween,
} from '../runner/index.js'
import type { BenchmarkResult } from './benchmark-csv.js'
import { type MeasuredServer, startCaskade, startRedis } from './measured-server.js'
import { type Runs, redisBenchmark, requestsPerSecond } from './redis-benchmark.js'

const subjects = { redis: startRedis, caskade: startCaskade }
type Subject = keyof typeof subjects

export const randomKeys = 100_000
/** Calls the same commands as the script of rate-limiter-flexible. */
const rateLimiter = [
  "redis.call('set', KEYS[1], 0, 'EX', ARGV[2], 'NX')",
  "local used = redis.call('incrby', KEYS[1], ARGV[1])",
  "local left = redis.call('pttl', KEYS[1])",
  "if left == -1 then redis.call('expire', KEYS[1], ARGV[2]) left = 1000 * ARGV[2] end",
  'return {used, left}',
].join(' ')
/** `share`: of the number of requests. */
const plainTests = [
  { name: 'set', args: ['-t', 'set'], share: 1 },
  { name: 'get', args: ['-t', 'get'], share: 1 },
]
const scriptTests = [{ name: 'eval', args: ['EVAL', rateLimiter, '1', 'limit:__rand_int__', '1', '60'], share: 0.25 }]

interface Measurement extends BenchmarkResult, TableReads {
  bench: string
  subject: Subject
  n: number
  cpuUsPerOp: number
  rssBytes: number
}

/** What a server needs before it has any clients. The median of each figure counts. */
const startFigures = { 'redis-start': 'p50Us', 'redis-start-cpu': 'cpuUsPerOp', 'redis-idle-memory': 'rssBytes' }
const starts: Record<Subject, Record<string, number>[]> = { redis: [], caskade: [] }

async function benchmark(server: MeasuredServer, args: string[], depth: number, n: number): Promise<BenchmarkResult> {
  server.program.child.kill('SIGCONT')
  const result = await redisBenchmark(server.port, args, { depth, n, range: randomKeys })
  server.program.child.kill('SIGSTOP')
  return result
}

/** Wakes the stopped server for the request. Redis has no such counters. */
async function readCounts(server: MeasuredServer & { url?: string }): Promise<ReadCounts | undefined> {
  if (server.url === undefined) return undefined
  server.program.child.kill('SIGCONT')
  const counts = await readCountsAt(server.url)
  server.program.child.kill('SIGSTOP')
  return counts
}

/**
 * Both servers from start to stop, with empty directories; warmed up by one run that also fills the key space. The speed
 * of a shared machine changes within seconds, so each test runs on one server and directly afterwards on the other. The
 * server that is not measured is stopped: its background work slows its own next test, and never the other server.
 */
async function measure(order: readonly Subject[], { pipelines, seconds }: Runs): Promise<Measurement[]> {
  const measurements: Measurement[] = []
  const servers = []
  for (const subject of order) {
    const server = await subjects[subject]()
    servers.push({ subject, server, start: { p50Us: server.readyAfterUs, cpuUsPerOp: server.exactCpuUs() } })
  }
  await delay(10_000)
  for (const { subject, server, start } of servers) starts[subject].push({ ...start, rssBytes: server.rssBytes() })
  // Scripts come last, so that SET and GET do not meet their keys and their background work.
  for (const tests of [plainTests, scriptTests]) {
    for (const { args, share } of tests)
      for (const { server } of servers) await benchmark(server, args, 16, share * 1_000_000)
    for (const depth of pipelines)
      for (const { name, args, share } of tests)
        for (const { subject, server } of servers) {
          const n = Math.round(requestsPerSecond(depth) * seconds * share)
          const readsBefore = name === 'get' ? await readCounts(server) : undefined
          const cpuBefore = server.cpuUs()
          const result = await benchmark(server, args, depth, n)
          const cpuUsPerOp = Number(((server.cpuUs() - cpuBefore) / n).toFixed(2))
          const bench = `redis-${name}-p${depth}`
          const rssBytes = server.rssBytes()
          const tableReads = tableReadsBetween(readsBefore, readsBefore && (await readCounts(server)))
          measurements.push({ bench, subject, n, ...result, cpuUsPerOp, rssBytes, ...tableReads })
        }
  }
  for (const { server } of servers) await server[Symbol.asyncDispose]()
  return measurements
}

/** The rows of `bench redis`: strings, a script, and the start. */
export async function compareStrings(runs: Runs, progress: (text: string) => void): Promise<object[]> {
  const { repetitions, pipelines } = runs
  const rows: object[] = []
  const all: Measurement[] = []
  const of = (bench: string, subject: Subject) => all.filter((each) => each.bench === bench && each.subject === subject)
  const benches = (): string[] => [...new Set(all.map((each) => each.bench))]
  const timesOf = (bench: string): number[] =>
    ratiosOf(of(bench, 'redis'), of(bench, 'caskade'), ({ opsPerSec }) => opsPerSec)
  const order: Subject[] = ['caskade', 'redis']
  await inTurns(
    [order],
    { rounds: repetitions, spreadsOf: () => benches().map(timesOf).map(spreadPercent) },
    async () => {
      progress(`repetition ${starts.redis.length + 1}`)
      all.push(...(await measure(order.reverse(), runs)))
    },
  )

  /** The run with the median throughput, or the slower of two. Its other figures are not mixed with those of other runs. */
  const medianRun = (bench: string, subject: Subject) => medianBy(of(bench, subject), ({ opsPerSec }) => -opsPerSec)
  const compared = { subject: 'caskade', bestPeer: 'redis' }

  for (const bench of benches()) {
    const times = timesOf(bench)
    const ratio = { ratio: rounded(1 / median(times), 3), spreadPercent: spreadPercent(times) }
    rows.push(medianRun(bench, 'redis'), medianRun(bench, 'caskade'), { bench, ...compared, ...ratio })
  }
  // How many times as long as a SET the script takes.
  for (const depth of pipelines) {
    const [set, script] = [medianRun(`redis-set-p${depth}`, 'caskade'), medianRun(`redis-eval-p${depth}`, 'caskade')]
    const [time, cpu] = [rounded(set.opsPerSec / script.opsPerSec, 1), rounded(script.cpuUsPerOp / set.cpuUsPerOp, 1)]
    rows.push({ bench: `redis-eval-per-set-p${depth}`, subject: 'caskade', time, cpu })
  }
  for (const [bench, figure] of Object.entries(startFigures)) {
    const medianOf = (subject: Subject) => medianBy(starts[subject], (start) => -start[figure]!)[figure]!
    for (const subject of ['redis', 'caskade'] as const)
      rows.push({ bench, subject, n: starts[subject].length, [figure]: medianOf(subject) })
    const spread = spreadPercent(ratiosOf(starts.redis, starts.caskade, (start) => start[figure]!))
    rows.push({ bench, ...compared, ratio: rounded(medianOf('redis') / medianOf('caskade'), 3), spreadPercent: spread })
  }
  return rows
}
