import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { saveResults } from '../results-writer.js'
import { textTable } from '../text-table.js'
import { startBareHttp } from './bare-http.js'
import { type BucketKind, type CaskadeCluster, startCaskadeCluster } from './caskade-cluster.js'
import { type Distribution, valueBytes } from './cluster-load.js'
import { cpuSplit } from './cpu-split.js'
import { startEtcdCluster } from './etcd-cluster.js'
import { type MeasuredCluster, sum } from './measured-cluster.js'
import { startRedisCluster } from './redis-cluster.js'
import {
  cpuUsOfRound,
  forSeconds,
  inTurns,
  load,
  medianBy,
  medianRatio,
  type Round,
  runRound,
  type Subject,
  type Trial,
  type Way,
} from './rounds.js'

const usage = `npm run -s bench:cluster -- [options]

Measures a cluster on this machine (Linux): 70 % GET and 30 % SET of 100-byte values, three copies of each record. Processor
time is that of all nodes together, with all their threads, for each operation of a client. With three nodes, Redis Cluster and
etcd take turns with it, if their programs are there. A row is the median round, and a ratio the median of the pairs of rounds.

  --rows LIST           default all of these:
                          leaders       clients at the leaders of their keys
                          any           clients at any node, compared with leaders
                          open          leaders, at 70 % of the highest rate
                          transaction   two keys in one MSET, compared with two SETs
                          fixed-rate    latency at --rate, while each server compacts once
                          cluster-http  GET and PUT over HTTP, compared with a bare node:http server
                          http          the same with a node alone
  --nodes N             default 3
  --keys N              default 1,000,000, with more than three nodes 200,000
  --seconds N           how long each round takes, default 2
  --rounds N            default 5
  --warm-up N           seconds of load before the first round, and before each new kind of load, default 10
  --compactions N       first writes until each node has compacted so often, default 2. All rows then include the time
                        of the other threads for a write in that run. With 0 they have only what falls into their rounds
  --pipelines LIST      default 1,16,64
  --connections N       for each node, default 16
  --distributions LIST  which keys the operations are for, default uniform,zipfian (most are for few keys)
  --kinds LIST          of buckets, default strong,multi-master (R=W=2, the latest write wins)
  --rate N              operations a second of fixed-rate, default 10,000
  --rate-seconds N      how long it takes, default 60
  --peers LIST          default redis-cluster,etcd,node-http
  --alone               without peers
  --against DIRECTORY   a built checkout of another release, which takes turns too
  --etcd PATH           default etcd
  --split               also measures what the nodes use their processor time for
  --profiles PATH       with --split, writes PATH-BENCH-n1.cpuprofile and so on
  --json                one JSON object per line instead of the tables
  --save                writes bench/results/cluster.json; another number of nodes, or a single kind, is added to the name

In a comparison, ratio (of rates) and cpuRatio are above 1 if Caskade is ahead. cpuTimes is its processor time divided by the other's.
`

const allRows = ['leaders', 'any', 'open', 'transaction', 'fixed-rate', 'cluster-http', 'http']
const allPeers = ['redis-cluster', 'etcd', 'node-http']
const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: allRows.join() },
    nodes: { type: 'string', default: '3' },
    keys: { type: 'string' },
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '5' },
    'warm-up': { type: 'string', default: '10' },
    compactions: { type: 'string', default: '2' },
    pipelines: { type: 'string', default: '1,16,64' },
    connections: { type: 'string', default: '16' },
    distributions: { type: 'string', default: 'uniform,zipfian' },
    kinds: { type: 'string', default: 'strong,multi-master' },
    rate: { type: 'string', default: '10000' },
    'rate-seconds': { type: 'string', default: '60' },
    peers: { type: 'string', default: allPeers.join() },
    alone: { type: 'boolean', default: false },
    against: { type: 'string' },
    etcd: { type: 'string', default: 'etcd' },
    split: { type: 'boolean', default: false },
    profiles: { type: 'string', default: '' },
    json: { type: 'boolean', default: false },
    save: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const rows = values.rows.split(',')
const nodes = Number(values.nodes)
const keys = Number(values.keys ?? (nodes > 3 ? 200_000 : 1_000_000))
const seconds = Number(values.seconds)
const rounds = Number(values.rounds)
const warmUpSeconds = Number(values['warm-up'])
const compactions = Number(values.compactions)
const connections = Number(values.connections) * nodes
const pipelines = values.pipelines.split(',').map(Number)
const distributions = values.distributions.split(',') as Distribution[]
const kinds = values.kinds.split(',')
const rate = Number(values.rate)
const rateSeconds = Number(values['rate-seconds'])
const peers = values.alone ? [] : values.peers.split(',')
const against = values.against === undefined ? undefined : resolve(process.env.INIT_CWD ?? '', values.against)
const isValid =
  rows.every((each) => allRows.includes(each)) &&
  peers.every((each) => allPeers.includes(each)) &&
  kinds.every((each) => each === 'strong' || each === 'multi-master') &&
  nodes >= 3 &&
  keys >= 1000 &&
  [seconds, rounds, rate, rateSeconds].every((each) => each > 0) &&
  warmUpSeconds >= 0 &&
  compactions >= 0 &&
  connections >= nodes &&
  pipelines.every((pipeline) => pipeline >= 1) &&
  distributions.every((each) => each === 'uniform' || each === 'zipfian')
if (values.help || !isValid) {
  process.stdout.write(usage)
  process.exit(values.help ? 0 : 2)
}
if (against !== undefined && !existsSync(join(against, 'apps/server/dist/index.js'))) {
  console.error(`${against} is no built checkout of Caskade: run \`npm run build\` there`)
  process.exit(2)
}

type Line = Record<string, string | number>
const lines: Line[] = []
const settings: Record<string, string> = {
  caskade: `${nodes} nodes, defaults (durability os)`,
  load: `${connections} clients, ${valueBytes}-byte values of which half compresses, ${keys} keys, 70 % reads`,
}
const directory = mkdtempSync(join(tmpdir(), 'caskade-cluster-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

const wants = (...some: string[]) => some.some((row) => rows.includes(row))
const rounded = (figure: number, digits = 2) => Number(figure.toFixed(digits))
const isOwn = ({ name }: Subject) => name === 'caskade'
const isRelease = (subject: Subject) => isOwn(subject) || subject.name === 'against'

function report(line: Line): void {
  lines.push(line)
  if (values.json) console.log(JSON.stringify(line))
}

function reportRound({ bench, subject }: Trial, round: Round): void {
  const [p50Us, p99Us, p999Us] = round.percentilesUs
  report({
    bench,
    subject: subject.name,
    n: round.n,
    opsPerSec: Math.round(round.opsPerSec),
    p50Us,
    p99Us,
    p999Us,
    cpuUsPerOp: rounded(cpuUsOfRound(round)),
    mainUsPerOp: rounded(round.mainUs),
    rssBytes: round.rssBytes,
    // Each write goes to two more nodes.
    ...(round.frames > 0 && { recordsPerFrame: rounded((2 * round.writes) / round.frames) }),
  })
}

function reportRatio(bench: string, bestPeer: string, ours: readonly Round[], others: readonly Round[]): void {
  const ratio = rounded(
    medianRatio(ours, others, ({ opsPerSec }) => opsPerSec),
    3,
  )
  const cpuTimes = medianRatio(ours, others, cpuUsOfRound)
  report({
    bench,
    subject: 'caskade',
    bestPeer,
    ratio,
    cpuRatio: rounded(1 / cpuTimes, 3),
    cpuTimes: rounded(cpuTimes),
  })
}

/** The processor time of a trial, by what it was used for. It runs again, so that profiles do not change its figures. */
async function reportSplit({ bench, subject, way }: Trial, { mainUs, threadsUs }: Round): Promise<void> {
  const cluster = subject.cluster as CaskadeCluster
  const path = values.profiles === '' ? join(directory, bench) : `${values.profiles}-${bench}`
  const profiles = await cluster.profile(path, () => load(cluster, way, forSeconds(seconds)))
  const parts = Object.entries(cpuSplit(profiles)).map(([part, share]) => [`${part}Us`, rounded(share * mainUs)])
  report({ bench, subject: 'caskade', ...Object.fromEntries(parts), threadsUs: rounded(threadsUs) })
}

/**
 * Runs the trials in turns. Each of ours is compared with the others of its bench, and with our first one. Returns the
 * median round of that.
 */
async function compare(trials: readonly Trial[]): Promise<Round> {
  const found = await inTurns(trials, rounds, seconds)
  const medianOf = (trial: Trial) => medianBy(found.get(trial)!, cpuUsOfRound)
  for (const trial of trials) reportRound(trial, medianOf(trial))
  const own = trials.filter(({ subject }) => isOwn(subject))
  for (const ours of own) {
    for (const other of trials)
      if (other !== ours && (other.bench === ours.bench || other === own[0]))
        reportRatio(
          ours.bench,
          other === own[0] ? other.bench : other.subject.name,
          found.get(ours)!,
          found.get(other)!,
        )
    if (values.split) await reportSplit(ours, medianOf(ours))
  }
  return medianOf(own[0]!)
}

async function warmUp(subjects: readonly Subject[], way: Way): Promise<void> {
  // Only JavaScript becomes faster.
  for (const { cluster, name } of subjects)
    if (name !== 'redis-cluster' && name !== 'etcd') await load(cluster, way, forSeconds(warmUpSeconds))
}

/**
 * Writes until our nodes have compacted often enough, and as many records to the others. The time of the other threads
 * counts from the start of the processes, because the first flushes are those of the filling.
 */
async function measureLongRun(bench: string, subjects: readonly Subject[]): Promise<void> {
  const way = { pipeline: 64, connections, reads: 0 }
  let wanted = 0
  for (const subject of compactions === 0 ? [] : subjects.filter(({ cluster }) => cluster.compactors !== undefined)) {
    const { cluster, name } = subject
    const isDone = async () => (isRelease(subject) ? (await cluster.usage()).compactions! >= compactions : n >= wanted)
    let n = keys
    while (!(await isDone())) n += sum((await load(cluster, way, forSeconds(0.5))).map(({ written }) => written))
    wanted ||= n
    const { cpuUs, mainUs } = await cluster.usage()
    subject.threadsUsPerWrite = Math.max(0, cpuUs - mainUs) / n
    report({ bench, subject: name, writes: n, threadsUsPerWrite: rounded(subject.threadsUsPerWrite) })
  }
}

/** Closed loops with every distribution and pipeline. */
async function measureStrong(subjects: readonly Subject[]): Promise<void> {
  if (wants('any')) await warmUp(subjects, { pipeline: 16, connections, isAnywhere: true })
  for (const distribution of distributions)
    for (const pipeline of pipelines) {
      const trialsOf = (isAnywhere: boolean): Trial[] => {
        const bench = `cluster-strong-p${pipeline}${isAnywhere ? '-any' : ''}${distribution === 'uniform' ? '' : `-${distribution}`}`
        const able = subjects.filter(({ cluster }) => !isAnywhere || cluster.anywhere.length > 0)
        return able.map((subject) => ({ bench, subject, way: { pipeline, connections, distribution, isAnywhere } }))
      }
      const { opsPerSec } = await compare([...trialsOf(false), ...(wants('any') ? trialsOf(true) : [])])
      if (!wants('open') || distribution !== 'uniform') continue
      const way = { pipeline, connections, perSecond: 0.7 * opsPerSec }
      const open = { bench: `cluster-open-p${pipeline}`, subject: subjects[0]!, way }
      reportRound(open, await runRound(open, forSeconds(seconds * rounds)))
    }
}

async function measureTransaction(subject: Subject): Promise<void> {
  const puts = { pipeline: 2, connections, isAnywhere: true, reads: 0 }
  const trials = [
    { bench: 'cluster-two-puts', subject, way: puts },
    { bench: 'cluster-transaction', subject, way: { ...puts, isTogether: true } },
  ]
  for (const { way } of trials) await warmUp([subject], way)
  await compare(trials)
}

/** A minute at this rate would not fill one memtable. So the servers are told to compact, one after the other. */
async function measureFixedRate(subjects: readonly Subject[]): Promise<void> {
  for (const subject of subjects) {
    const { cluster } = subject
    if (cluster.compactors === undefined) continue
    const { compactors } = cluster
    const trial = { bench: 'cluster-fixed-rate', subject, way: { pipeline: 1, connections, perSecond: rate } }
    await load(cluster, trial.way, forSeconds(seconds))
    const gapMs = (rateSeconds * 1000) / (compactors.length + 1)
    const compactAll = () =>
      Promise.all([
        delay(rateSeconds * 1000),
        ...compactors.map((compact, i) => delay((i + 0.5) * gapMs).then(compact)),
      ])
    reportRound(trial, await runRound(trial, compactAll))
  }
}

/** `prefix`: of the names of the rows. */
async function measureHttp(prefix: string, releases: readonly Subject[], bare: readonly Subject[]): Promise<void> {
  const subjects = [...releases, ...bare]
  await warmUp(subjects, { pipeline: 1, connections, isHttp: true })
  for (const [method, reads] of [['get', 1] as const, ['put', 0] as const]) {
    const [bench, way] = [`${prefix}-${method}`, { pipeline: 1, connections, isHttp: true, reads }]
    const trials: Trial[] = subjects.map((subject) => ({ bench, subject, way }))
    if (wants('any') && releases[0]!.cluster.anywhere.length > 1)
      trials.push({ bench: `${bench}-any`, subject: releases[0]!, way: { ...way, isAnywhere: true } })
    await compare(trials)
  }
}

/** Whether the peer is wanted, and its program is there. */
function hasPeer(name: string, command: string, setup: string): boolean {
  if (!peers.includes(name)) return false
  const version = spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout?.split('\n')[0]
  if (version === undefined) console.error(`${command} is not there: that part is left out`)
  else settings[name] = `${version}; ${setup}`
  return version !== undefined
}

/** Servers that are stopped together. They start one after the other: nodes that wait for a core lose their partitions. */
class Subjects implements AsyncDisposable {
  readonly all: Subject[] = []

  async add(name: string, starting: Promise<MeasuredCluster>): Promise<void> {
    this.all.push({ name, cluster: await starting, threadsUsPerWrite: 0 })
  }

  /** This release, and the one of `--against`. */
  async addReleases(name: string, count: number, kind: BucketKind): Promise<void> {
    await this.add('caskade', startCaskadeCluster(join(directory, name), count, keys, kind))
    if (against === undefined) return
    await this.add('against', startCaskadeCluster(join(directory, `${name}-against`), count, keys, kind, against))
    const head = spawnSync('git', ['rev-parse', '--short=12', 'HEAD'], { cwd: against, encoding: 'utf8' })
    settings.against = `Caskade ${head.stdout?.trim() || 'of an unknown commit'}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ cluster }) => cluster[Symbol.asyncDispose]()))
  }
}

const hasRespRows = wants('leaders', 'any', 'open')
await using bare = new Subjects()
if (
  kinds.includes('strong') &&
  wants('http', 'cluster-http') &&
  hasPeer('node-http', process.execPath, 'fixed answers')
)
  await bare.add('node-http', startBareHttp(keys))

if (kinds.includes('strong') && rows.some((row) => row !== 'http')) {
  await using subjects = new Subjects()
  await subjects.addReleases('strong', nodes, 'strong')
  const releases = [...subjects.all]
  const redisSetup = '3 masters and 3 replicas, appendfsync everysec, WAIT 1 after writes'
  if (nodes === 3 && (hasRespRows || wants('fixed-rate')) && hasPeer('redis-cluster', 'redis-server', redisSetup))
    await subjects.add('redis-cluster', startRedisCluster(join(directory, 'redis'), keys))
  if (nodes === 3 && hasRespRows && hasPeer('etcd', values.etcd, '3 nodes'))
    await subjects.add('etcd', startEtcdCluster(values.etcd, join(directory, 'etcd'), keys))
  await measureLongRun('cluster-long-run', subjects.all)
  await warmUp(releases, { pipeline: 16, connections })
  if (hasRespRows) await measureStrong(subjects.all)
  if (wants('fixed-rate')) await measureFixedRate(subjects.all)
  if (wants('transaction')) await measureTransaction(releases[0]!)
  if (wants('cluster-http')) await measureHttp('cluster-http', releases, bare.all)
}

if (kinds.includes('multi-master') && wants('leaders')) {
  await using subjects = new Subjects()
  await subjects.addReleases('multi-master', nodes, 'multi-master')
  await measureLongRun('cluster-multi-master-long-run', subjects.all)
  await warmUp(subjects.all, { pipeline: 16, connections })
  for (const pipeline of pipelines)
    await compare(
      subjects.all.map((subject) => ({
        bench: `cluster-multi-master-p${pipeline}`,
        subject,
        way: { pipeline, connections },
      })),
    )
}

if (kinds.includes('strong') && wants('http')) {
  await using subjects = new Subjects()
  await subjects.addReleases('alone', 1, 'strong')
  await measureLongRun('alone-long-run', subjects.all)
  await measureHttp('http', subjects.all, bare.all)
}

if (!values.json)
  for (const field of ['threadsUsPerWrite', 'n', 'ratio', 'threadsUs']) {
    const chosen = lines.filter((line) => field in line)
    const columns = [...new Set(chosen.flatMap((line) => Object.keys(line)))]
    const cells = chosen.map((line) => columns.map((column) => String(line[column] ?? '-')))
    if (chosen.length > 0) console.log(`${textTable([columns, ...cells])}\n`)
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
