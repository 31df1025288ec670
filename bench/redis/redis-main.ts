import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { commit, machine } from '../machine.js'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { type BenchmarkResult, parseBenchmarkCsv } from './benchmark-csv.js'
import type { MeasuredServer } from './measured-server.js'
import { type Subject, subjects } from './subjects.js'

const usage = `npm run -s bench:redis -- [options]

Compares a Caskade node with redis-server (appendonly yes, appendfsync everysec). redis-benchmark runs each test on one
and then on the other: 50 clients, 100-byte values, 100,000 random keys, SET, GET, and EVAL of a rate limiter. Before that, it
measures how long each server takes to start, and its memory after 10 seconds without clients.
Needs redis-server and redis-benchmark on the PATH.

  --repetitions N   measurements of each server, in turn, each with an empty directory; the median counts; default 5
  --pipelines LIST  default 1,16,64
  --seconds N       about how long each measurement takes, default 3
  --collections     commands over lists, sets, hashes, sorted sets and streams, in place of the others
  --json            one JSON object per line instead of the table
  --save            writes bench/results/redis.json, or redis-collections.json
`

const { values } = parseArgs({
  options: {
    repetitions: { type: 'string', default: '5' },
    pipelines: { type: 'string', default: '1,16,64' },
    seconds: { type: 'string', default: '3' },
    collections: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const repetitions = Number(values.repetitions)
const seconds = Number(values.seconds)
const pipelines = values.pipelines.split(',').map(Number)
if (values.help || !(repetitions >= 1) || !(seconds > 0) || !pipelines.every((depth) => depth >= 1)) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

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
const startFigures = [
  { bench: 'redis-start', figure: 'p50Us', label: 'ready after, ms', unit: 1000 },
  { bench: 'redis-start-cpu', figure: 'cpuUsPerOp', label: 'CPU until then, ms', unit: 1000 },
  { bench: 'redis-idle-memory', figure: 'rssBytes', label: 'memory after 10 s, MiB', unit: 2 ** 20 },
] as const
const starts: Record<Subject, Record<(typeof startFigures)[number]['figure'], number>[]> = { redis: [], caskade: [] }

async function benchmark(server: MeasuredServer, args: string[], depth: number, n: number): Promise<BenchmarkResult> {
  const load = ['-c', clients, '-d', valueBytes, '-r', randomKeys, '-P', depth, '-n', n].map(String)
  server.signal('SIGCONT')
  const { stdout } = await run('redis-benchmark', ['-p', String(server.port), ...load, '--csv', ...args])
  server.signal('SIGSTOP')
  return [...parseBenchmarkCsv(stdout).values()][0]!
}

/**
 * Both servers from start to stop, with empty directories; warmed up by one run that also fills the key space. The speed
 * of a shared machine changes within seconds, so each test runs on one server and directly afterwards on the other. The
 * server that is not measured is stopped: its background work slows its own next test, and never the other server.
 */
async function measure(order: readonly Subject[]): Promise<Measurement[]> {
  const root = mkdtempSync(join(tmpdir(), 'caskade-bench-'))
  const measurements: Measurement[] = []
  try {
    const servers = []
    for (const subject of order) {
      const server = await subjects[subject](mkdtempSync(join(root, subject)))
      servers.push({ subject, server, start: { p50Us: server.readyAfterUs, cpuUsPerOp: server.exactCpuUs() } })
    }
    await delay(10_000)
    for (const { subject, server, start } of servers) starts[subject].push({ ...start, rssBytes: server.rssBytes() })
    // Scripts come last, so that SET and GET do not meet their keys and their background work.
    for (const tests of values.collections ? [collectionTests] : [plainTests, scriptTests]) {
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
    for (const { server } of servers) await server.stop('SIGKILL')
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
  return measurements
}

/** The run with the median throughput. Its other figures are not mixed with those of other runs. */
function median(runs: Measurement[]): Measurement {
  return runs.toSorted((a, b) => a.opsPerSec - b.opsPerSec)[Math.floor((runs.length - 1) / 2)]!
}

const all: Measurement[] = []
for (let repetition = 1; repetition <= repetitions; repetition++) {
  if (!values.json) console.error(`repetition ${repetition} of ${repetitions}`)
  all.push(...(await measure(repetition % 2 === 1 ? ['redis', 'caskade'] : ['caskade', 'redis'])))
}

const benches = [...new Set(all.map(({ bench }) => bench))]
const of = (bench: string, subject: Subject) => all.filter((each) => each.bench === bench && each.subject === subject)
const compared = benches.map((bench) => {
  const [redis, ours] = [median(of(bench, 'redis')), median(of(bench, 'caskade'))]
  const spread = (subject: Subject) => {
    const rates = of(bench, subject).map(({ opsPerSec }) => opsPerSec)
    return [Math.min(...rates), Math.max(...rates)].map((rate) => Math.round(rate / 1000)).join('-')
  }
  // Two measurements of one repetition have met the same machine. Two medians may not have.
  const ratios = of(bench, 'caskade').map(({ opsPerSec }, i) => opsPerSec / of(bench, 'redis')[i]!.opsPerSec)
  const comparison = {
    bench,
    subject: 'caskade',
    bestPeer: 'redis',
    ratio: Number(ratios.sort((a, b) => a - b)[(ratios.length - 1) >> 1]!.toFixed(3)),
  }
  return { redis, ours, comparison, redisSpread: spread('redis'), ourSpread: spread('caskade') }
})
const comparedStarts = startFigures.map(({ bench, figure, label, unit }) => {
  const medianOf = (subject: Subject) => {
    const sorted = starts[subject].map((start) => start[figure]).sort((a, b) => a - b)
    return sorted[Math.floor((sorted.length - 1) / 2)]!
  }
  const [redis, ours] = [medianOf('redis'), medianOf('caskade')]
  const ratio = Number((redis / ours).toFixed(3))
  const lines = [
    { bench, subject: 'redis', n: repetitions, [figure]: redis },
    { bench, subject: 'caskade', n: repetitions, [figure]: ours },
    { bench, subject: 'caskade', bestPeer: 'redis', ratio },
  ]
  return { lines, row: [label, (redis / unit).toFixed(1), (ours / unit).toFixed(1), ratio.toFixed(3)] }
})
/** How many times as long as a SET the script takes. */
const scriptCosts = (values.collections ? [] : pipelines).map((depth) => {
  const [set, script] = [median(of(`redis-set-p${depth}`, 'caskade')), median(of(`redis-eval-p${depth}`, 'caskade'))]
  return {
    bench: `redis-eval-per-set-p${depth}`,
    subject: 'caskade',
    time: Number((set.opsPerSec / script.opsPerSec).toFixed(1)),
    cpu: Number((script.cpuUsPerOp / set.cpuUsPerOp).toFixed(1)),
  }
})
const lines = [
  ...compared.flatMap(({ redis, ours, comparison }) => [redis, ours, comparison]),
  ...scriptCosts,
  ...comparedStarts.flatMap((each) => each.lines),
]

if (values.json) for (const line of lines) console.log(JSON.stringify(line))
else {
  const thousands = (rate: number) => (rate / 1000).toFixed(1)
  const header = [
    'bench',
    'redis K/s',
    '(range)',
    'caskade K/s',
    '(range)',
    'ratio',
    'p99 us redis',
    'caskade',
    'CPU us/op redis',
    'caskade',
  ]
  const rows = compared.map(({ redis, ours, comparison, redisSpread, ourSpread }) => [
    comparison.bench,
    thousands(redis.opsPerSec),
    redisSpread,
    thousands(ours.opsPerSec),
    ourSpread,
    comparison.ratio.toFixed(2),
    String(redis.p99Us),
    String(ours.p99Us),
    redis.cpuUsPerOp.toFixed(2),
    ours.cpuUsPerOp.toFixed(2),
  ])
  const { cpu, cores, node } = machine()
  console.log(
    `${cpu}, ${cores} cores, Node ${node}, commit ${commit()}; each figure and each ratio is the median of ${repetitions}; CPU of the server process\n`,
  )
  console.log(textTable([header, ...rows]))
  const costRows = scriptCosts.map(({ bench, time, cpu }) => [bench, time.toFixed(1), cpu.toFixed(1)])
  console.log(`\n${textTable([['one EVAL in SETs (at most 10)', 'time', 'CPU'], ...costRows])}`)
  console.log(
    `\n${textTable([['before any load', 'redis', 'caskade', 'ratio'], ...comparedStarts.map(({ row }) => row)])}`,
  )
}

if (values.save) {
  const { stdout: redisVersion } = await run('redis-server', ['--version'])
  const path = saveResults(values.collections ? 'redis-collections' : 'redis', {
    command: `npm run -s bench:redis -- ${process.argv.slice(2).join(' ')}`,
    settings: {
      redis: `${redisVersion.trim()}; appendonly yes, appendfsync everysec, no RDB snapshots`,
      caskade: 'defaults (durability os)',
      load: `${clients} clients, ${valueBytes}-byte values, ${randomKeys} random keys, median of ${repetitions} runs`,
    },
    lines,
  })
  console.error(`saved ${path}`)
}
