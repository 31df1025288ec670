import { execFile } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { medianBy, medianRatio, option, rounded, startBench } from '../runner/index.js'
import { type BenchmarkResult, parseBenchmarkCsv } from './benchmark-csv.js'
import { type MeasuredServer, startCaskade, startRedis } from './measured-server.js'

const { options, report, progress, save } = startBench('redis', {
  repetitions: option.count(5, 'of all tests, each with new servers'),
  pipelines: option.counts([1, 16, 64], 'commands that a client sends at once'),
  seconds: option.amount(3, 'about how long each measurement takes'),
  collections: option.flag('commands over lists, sets, hashes, sorted sets and streams, in place of the others'),
})
const { repetitions, pipelines, seconds, collections } = options

const subjects = { redis: startRedis, caskade: startCaskade }
type Subject = keyof typeof subjects

const clients = 50
const valueBytes = 100
const randomKeys = 100_000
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
const collectionTests = [
  ...['lpush', 'rpop', 'sadd', 'spop', 'hset', 'zadd', 'zpopmin'].map((name) => ({ name, args: ['-t', name] })),
  { name: 'xadd', args: ['XADD', 'events', 'MAXLEN', '~', '10000', '*', 'id', '__rand_int__'] },
].map((test) => ({ ...test, share: 0.1 }))
// About as many as Redis answers in a second on a small machine.
const requestsPerSecond = (depth: number) => (depth === 1 ? 70_000 : depth < 32 ? 500_000 : 800_000)

const run = promisify(execFile)

interface Measurement extends BenchmarkResult {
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
  const load = ['-c', clients, '-d', valueBytes, '-r', randomKeys, '-P', depth, '-n', n].map(String)
  server.program.child.kill('SIGCONT')
  const { stdout } = await run('redis-benchmark', ['-p', String(server.port), ...load, '--csv', ...args])
  server.program.child.kill('SIGSTOP')
  return [...parseBenchmarkCsv(stdout).values()][0]!
}

/**
 * Both servers from start to stop, with empty directories; warmed up by one run that also fills the key space. The speed
 * of a shared machine changes within seconds, so each test runs on one server and directly afterwards on the other. The
 * server that is not measured is stopped: its background work slows its own next test, and never the other server.
 */
async function measure(order: readonly Subject[]): Promise<Measurement[]> {
  const measurements: Measurement[] = []
  const servers = []
  for (const subject of order) {
    const server = await subjects[subject]()
    servers.push({ subject, server, start: { p50Us: server.readyAfterUs, cpuUsPerOp: server.exactCpuUs() } })
  }
  await delay(10_000)
  for (const { subject, server, start } of servers) starts[subject].push({ ...start, rssBytes: server.rssBytes() })
  // Scripts come last, so that SET and GET do not meet their keys and their background work.
  for (const tests of collections ? [collectionTests] : [plainTests, scriptTests]) {
    for (const { args, share } of tests)
      for (const { server } of servers) await benchmark(server, args, 16, share * 1_000_000)
    for (const depth of pipelines)
      for (const { name, args, share } of tests)
        for (const { subject, server } of servers) {
          const n = Math.round(requestsPerSecond(depth) * seconds * share)
          const cpuBefore = server.cpuUs()
          const result = await benchmark(server, args, depth, n)
          const cpuUsPerOp = Number(((server.cpuUs() - cpuBefore) / n).toFixed(2))
          const bench = `redis-${name}-p${depth}`
          measurements.push({ bench, subject, n, ...result, cpuUsPerOp, rssBytes: server.rssBytes() })
        }
  }
  for (const { server } of servers) await server[Symbol.asyncDispose]()
  return measurements
}

const all: Measurement[] = []
for (let repetition = 1; repetition <= repetitions; repetition++) {
  progress(`repetition ${repetition} of ${repetitions}`)
  all.push(...(await measure(repetition % 2 === 1 ? ['redis', 'caskade'] : ['caskade', 'redis'])))
}

const of = (bench: string, subject: Subject) => all.filter((each) => each.bench === bench && each.subject === subject)
/** The run with the median throughput, or the slower of two. Its other figures are not mixed with those of other runs. */
const medianRun = (bench: string, subject: Subject) => medianBy(of(bench, subject), ({ opsPerSec }) => -opsPerSec)
const compared = { subject: 'caskade', bestPeer: 'redis' }

for (const bench of new Set(all.map((each) => each.bench))) {
  const ratio = 1 / medianRatio(of(bench, 'redis'), of(bench, 'caskade'), ({ opsPerSec }) => opsPerSec)
  report(medianRun(bench, 'redis'), medianRun(bench, 'caskade'), { bench, ...compared, ratio: rounded(ratio, 3) })
}
// How many times as long as a SET the script takes.
for (const depth of collections ? [] : pipelines) {
  const [set, script] = [medianRun(`redis-set-p${depth}`, 'caskade'), medianRun(`redis-eval-p${depth}`, 'caskade')]
  const [time, cpu] = [rounded(set.opsPerSec / script.opsPerSec, 1), rounded(script.cpuUsPerOp / set.cpuUsPerOp, 1)]
  report({ bench: `redis-eval-per-set-p${depth}`, subject: 'caskade', time, cpu })
}
for (const [bench, figure] of Object.entries(startFigures)) {
  const medianOf = (subject: Subject) => medianBy(starts[subject], (start) => -start[figure]!)[figure]!
  for (const subject of ['redis', 'caskade'] as const)
    report({ bench, subject, n: repetitions, [figure]: medianOf(subject) })
  report({ bench, ...compared, ratio: rounded(medianOf('redis') / medianOf('caskade'), 3) })
}
const { stdout: redisVersion } = await run('redis-server', ['--version'])
const settings = {
  redis: `${redisVersion.trim()}; appendonly yes, appendfsync everysec, no RDB snapshots`,
  caskade: 'defaults (durability os)',
  load: `${clients} clients, ${valueBytes}-byte values, ${randomKeys} random keys, median of ${repetitions} runs`,
}
save(settings, collections && 'collections')
