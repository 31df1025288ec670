import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { type CaskadeCluster, startCaskadeCluster } from './caskade-cluster.js'
import { chooseFrom, closedLoop, type Distribution, openLoop, valueBytes } from './cluster-load.js'
import { cpuSplit } from './cpu-split.js'
import { startEtcdCluster } from './etcd-cluster.js'
import { type MeasuredCluster, sum, type Target } from './measured-cluster.js'
import type { NodeFacts } from './node-process-main.js'
import { startRedisCluster } from './redis-cluster.js'

const usage = `npm run -s bench:cluster -- [options]

Measures a cluster on this machine: 70 % GET and 30 % SET of 100-byte values, three copies of each record. Then two keys in
one MSET, compared with two SETs. Processor time is that of all nodes together, with all their threads, for each operation
of a client. With three nodes, Redis Cluster and etcd are measured too, if their programs are there.

  --nodes N             default 3
  --keys N              default 1,000,000, with more than three nodes 200,000
  --seconds N           how long each measurement takes, default 5
  --warm-up N           seconds of load before the first measurement, and before each new kind of load, default 10
  --pipelines LIST      default 1,16,64
  --connections N       for each node, default 16
  --distributions LIST  which keys the operations are for, default uniform,zipfian (most are for few keys)
  --kinds LIST          of buckets, default strong,multi-master (R=W=2, the latest write wins)
  --alone               without Redis Cluster and etcd
  --etcd PATH           default etcd
  --split               also measures what the nodes use their processor time for
  --profiles PATH       with --split, writes PATH-BENCH-n1.cpuprofile and so on
  --json                one JSON object per line instead of the table
  --save                writes bench/results/cluster.json; another number of nodes, or a single kind, is added to the name
`

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '3' },
    keys: { type: 'string' },
    seconds: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '10' },
    pipelines: { type: 'string', default: '1,16,64' },
    connections: { type: 'string', default: '16' },
    distributions: { type: 'string', default: 'uniform,zipfian' },
    kinds: { type: 'string', default: 'strong,multi-master' },
    alone: { type: 'boolean', default: false },
    etcd: { type: 'string', default: 'etcd' },
    split: { type: 'boolean', default: false },
    profiles: { type: 'string', default: '' },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const nodes = Number(values.nodes)
const keys = Number(values.keys ?? (nodes > 3 ? 200_000 : 1_000_000))
const seconds = Number(values.seconds)
const warmUpSeconds = Number(values['warm-up'])
const connections = Number(values.connections) * nodes
const pipelines = values.pipelines.split(',').map(Number)
const distributions = values.distributions.split(',') as Distribution[]
const kinds = values.kinds.split(',')
const isValid =
  kinds.every((each) => each === 'strong' || each === 'multi-master') &&
  nodes >= 3 &&
  keys >= 1000 &&
  seconds > 0 &&
  warmUpSeconds >= 0 &&
  connections >= nodes &&
  pipelines.every((pipeline) => pipeline >= 1) &&
  distributions.every((each) => each === 'uniform' || each === 'zipfian')
if (values.help || !isValid) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}

type Measurement = Awaited<ReturnType<typeof measure>>

interface Way {
  targets: readonly Target[]
  pipeline: number
  distribution: Distribution
  /** Operations are due at this rate. Absent: as many as the cluster answers. */
  perSecond?: number
  /** Default 0.7. */
  reads?: number
  isTogether?: boolean
}

async function load(cluster: MeasuredCluster, way: Way, seconds: number) {
  const { targets, pipeline, distribution, perSecond, reads = 0.7, isTogether = false } = way
  const next = targets.map((target) => chooseFrom(target.keys, distribution))
  const clients = Array.from({ length: connections }, (_, i) => {
    const place = i % targets.length
    return cluster.connect(targets[place]!.port, { pipeline, next: next[place]!, reads, isTogether })
  })
  const end = perSecond === undefined ? closedLoop(clients) : openLoop(clients, perSecond / pipeline)
  await delay(seconds * 1000)
  end()
  await Promise.all(clients.map((client) => client.stop()))
  const failure = clients.find((client) => client.failure !== '')?.failure
  if (failure !== undefined) throw new Error(`an operation has failed: ${failure}`)
  return clients
}

async function measure(subject: string, cluster: MeasuredCluster, bench: string, way: Way) {
  await load(cluster, way, seconds / 3)
  const before = await cluster.usage()
  const start = performance.now()
  const clients = await load(cluster, way, seconds)
  const tookMs = performance.now() - start
  const after = await cluster.usage()
  const n = sum(clients.map(({ done }) => done))
  const latencies = Float64Array.from(clients.flatMap((client) => client.latencies)).sort()
  const percentile = (share: number) => Math.round(latencies[Math.floor(latencies.length * share)]!)
  const frames = (after.frames ?? 0) - (before.frames ?? 0)
  return {
    bench,
    subject,
    n,
    opsPerSec: Math.round((n / tookMs) * 1000),
    p50Us: percentile(0.5),
    p99Us: percentile(0.99),
    p999Us: percentile(0.999),
    cpuUsPerOp: Number(((after.cpuUs - before.cpuUs) / n).toFixed(2)),
    rssBytes: after.rssBytes,
    // Each write goes to two more nodes.
    ...(frames > 0 && {
      recordsPerFrame: Number(((2 * sum(clients.map(({ written }) => written))) / frames).toFixed(2)),
    }),
  }
}

type Line = Record<string, string | number>
const lines: Line[] = []
const settings: Record<string, string> = {
  caskade: `${nodes} nodes, defaults (durability os)`,
  load: `${connections} clients, ${valueBytes}-byte values, ${keys} keys, 70 % reads`,
}
const directory = mkdtempSync(join(tmpdir(), 'caskade-cluster-'))

function report(line: Line): void {
  lines.push(line)
  if (values.json) console.log(JSON.stringify(line))
}

/** Closed loops with every distribution and pipeline, first at the right leaders, then anywhere. */
function* waysTo({ leaders, anywhere }: MeasuredCluster): Generator<[bench: string, way: Way]> {
  for (const [place, targets] of [['', leaders] as const, ['-any', anywhere] as const])
    for (const distribution of targets.length > 0 ? distributions : [])
      for (const pipeline of pipelines) {
        const suffix = distribution === 'uniform' ? '' : `-${distribution}`
        yield [`cluster-strong-p${pipeline}${place}${suffix}`, { targets, pipeline, distribution }]
      }
}

const own = new Map<string, Measurement>()

function reportRatio(bench: string, peer: string, other: Measurement): void {
  const ours = own.get(bench)!
  const ratio = Number((ours.opsPerSec / other.opsPerSec).toFixed(3))
  const cpuRatio = Number((other.cpuUsPerOp / ours.cpuUsPerOp).toFixed(3))
  report({ bench, subject: 'caskade', bestPeer: peer, ratio, cpuRatio })
}

/** The processor time of a bench, by what it was used for. It runs again, so that profiles do not change its figures. */
async function split(cluster: CaskadeCluster, bench: string, way: Way): Promise<Line> {
  const total = own.get(bench)!.cpuUsPerOp
  const path = values.profiles === '' ? join(directory, bench) : `${values.profiles}-${bench}`
  const before = await cluster.facts()
  let after = before
  const profiles = await cluster.profile(path, async () => {
    await load(cluster, way, seconds)
    after = await cluster.facts()
  })
  const used = (of: (facts: NodeFacts) => number) => sum(after.map(of)) - sum(before.map(of))
  const mainShare = used((facts) => facts.mainThreadUs) / used((facts) => facts.cpuUs)
  const us = (share: number) => Number((total * share).toFixed(2))
  const parts = Object.entries(cpuSplit(profiles)).map(([part, share]) => [`${part}Us`, us(share * mainShare)])
  return { bench, subject: 'caskade', ...Object.fromEntries(parts), threadsUs: us(1 - mainShare) }
}

async function measureCaskade(): Promise<void> {
  await using cluster = await startCaskadeCluster(join(directory, 'caskade'), nodes, keys)
  let warm: readonly Target[] = []
  for (const [bench, way] of waysTo(cluster)) {
    if (way.targets !== warm) await load(cluster, { ...way, pipeline: 16 }, warmUpSeconds)
    warm = way.targets
    const measured = await measure('caskade', cluster, bench, way)
    own.set(bench, measured)
    report(measured)
    if (way.targets !== cluster.leaders || way.distribution !== 'uniform') continue
    const perSecond = 0.7 * measured.opsPerSec
    report(await measure('caskade', cluster, `cluster-open-p${way.pipeline}`, { ...way, perSecond }))
  }
  const puts = { targets: cluster.anywhere, pipeline: 2, distribution: 'uniform', reads: 0 } as const
  const pairs = [
    ['cluster-two-puts', puts],
    ['cluster-transaction', { ...puts, isTogether: true }],
  ] as const
  for (const [, way] of pairs) await load(cluster, way, warmUpSeconds)
  // They take turns, because the speed of the machine changes. The round with the median ratio counts.
  const rounds: [Measurement, Measurement][] = []
  const measureOne = ([bench, way]: readonly [string, Way]) => measure('caskade', cluster, bench, way)
  while (rounds.length < 5) rounds.push([await measureOne(pairs[0]), await measureOne(pairs[1])])
  rounds.sort((a, b) => a[1].cpuUsPerOp / a[0].cpuUsPerOp - b[1].cpuUsPerOp / b[0].cpuUsPerOp)
  for (const measured of rounds[2]!) {
    own.set(measured.bench, measured)
    report(measured)
  }
  reportRatio('cluster-transaction', 'cluster-two-puts', own.get('cluster-two-puts')!)
  if (values.split) for (const [bench, way] of [...waysTo(cluster), ...pairs]) report(await split(cluster, bench, way))
}

async function measureMultiMaster(): Promise<void> {
  await using cluster = await startCaskadeCluster(join(directory, 'multi-master'), nodes, keys, 'multi-master')
  const wayOf = (pipeline: number): Way => ({ targets: cluster.leaders, pipeline, distribution: 'uniform' })
  await load(cluster, wayOf(16), warmUpSeconds)
  const benches = pipelines.map((pipeline) => [`cluster-multi-master-p${pipeline}`, wayOf(pipeline)] as const)
  for (const [bench, way] of benches) {
    own.set(bench, await measure('caskade', cluster, bench, way))
    report(own.get(bench)!)
  }
  if (values.split) for (const [bench, way] of benches) report(await split(cluster, bench, way))
}

async function measureOther(subject: string, starting: Promise<MeasuredCluster>): Promise<void> {
  await using cluster = await starting
  for (const [bench, way] of waysTo(cluster)) {
    const other = await measure(subject, cluster, bench, way)
    report(other)
    reportRatio(bench, subject, other)
  }
}

/** What the program says about its version, or `undefined` if it is not there. */
function versionOf(command: string): string | undefined {
  const version = spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout?.split('\n')[0]
  if (version === undefined) console.error(`${command} is not there: that part is left out`)
  return version
}

try {
  if (kinds.includes('strong')) await measureCaskade()
  if (kinds.includes('multi-master')) await measureMultiMaster()
  if (nodes === 3 && !values.alone && kinds.includes('strong')) {
    const redis = versionOf('redis-server')
    if (redis !== undefined) {
      settings['redis-cluster'] = `${redis}; 3 masters and 3 replicas, appendfsync everysec, WAIT 1 after writes`
      await measureOther('redis-cluster', startRedisCluster(join(directory, 'redis'), keys))
    }
    const etcd = versionOf(values.etcd)
    if (etcd !== undefined) {
      settings.etcd = `${etcd}; 3 nodes`
      await measureOther('etcd', startEtcdCluster(values.etcd, join(directory, 'etcd'), keys))
    }
  }
} finally {
  rmSync(directory, { recursive: true, force: true })
}

if (!values.json)
  for (const field of ['n', 'ratio', 'engineUs']) {
    const rows = lines.filter((line) => field in line)
    const columns = [...new Set(rows.flatMap((row) => Object.keys(row)))]
    const cells = rows.map((row) => columns.map((column) => String(row[column] ?? '-')))
    if (rows.length > 0) console.log(`${textTable([columns, ...cells])}\n`)
  }
if (values.save) {
  const path = saveResults(
    ['cluster', ...(nodes === 3 ? [] : [nodes]), ...(values.kinds.includes(',') ? [] : [values.kinds])].join('-'),
    {
      command: `npm run -s bench:cluster -- ${process.argv.slice(2).join(' ')}`,
      settings,
      lines,
    },
  )
  console.error(`saved ${path}`)
}
