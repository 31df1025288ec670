import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import {
  medianBy,
  medianRatio,
  option,
  ratiosOf,
  rounded,
  spreadPercent,
  startBench,
  sum,
  temporaryDirectory,
} from '../runner/index.js'
import { type BucketKind, type CaskadeCluster, startCaskadeCluster, withHotKey } from './caskade-cluster.js'
import { valueBytes } from './cluster-load.js'
import { counterTrials } from './counter-trials.js'
import { cpuSplit } from './cpu-split.js'
import { startEtcdCluster } from './etcd-cluster.js'
import type { MeasuredCluster } from './measured-cluster.js'
import { startRedisCluster } from './redis-cluster.js'
import {
  cpuUsOfRound,
  forSeconds,
  type LoadShape,
  load,
  type Round,
  runTrials,
  type Subject,
  type Trial,
} from './rounds.js'

const { options, report, progress, save } = startBench('cluster', {
  rows: option.someOf(['leaders', 'any', 'transaction'], 'see above'),
  replicas: option.flag('instead of these rows, compares a standalone node with 1, 3 and 5 replicas'),
  buckets: option.flag('instead of these rows, compares multi-master buckets with a strong one'),
  rules: option.someOf(['lww', 'siblings'], 'with --buckets, of the multi-master buckets'),
  loads: option.someOf(
    ['leaders', 'any', 'http', 'batch', 'hot'],
    'with --buckets; only the first has all --pipelines',
  ),
  conditions: option.flag('instead of these rows, compares a conditional multi-master write with a read and a write'),
  counters: option.flag(
    'instead of these rows, compares a script with INCR, and a hot multi-master counter with a strong one',
  ),
  nodes: option.count(3, 'only three are compared with Redis Cluster and etcd', 3),
  keys: option.count(0, 'default 1000000, with more than three nodes 200000', 1000),
  seconds: option.amount(2, 'of a round'),
  rounds: option.count(5, 'of which the median counts'),
  warmUp: option.amountOrZero(10, 'seconds of load before the first round, and before each new kind of load'),
  compactions: option.count(2, 'of each node before the rounds; with 0, rows have only those in their rounds', 0),
  pipelines: option.counts([1, 16, 64], 'operations that a client sends at once'),
  connections: option.count(16, 'for each node'),
  distributions: option.someOf(['uniform', 'zipfian'], 'of the keys; with zipfian, most operations are for few'),
  kinds: option.someOf(['strong', 'multi-master'], 'of buckets; multi-master has R=W=2, and the latest write wins'),
  peers: option.someOf<string>(['redis-cluster', 'etcd'], 'to compare with'),
  alone: option.flag('without peers'),
  against: option.checkout('which takes turns too'),
  etcd: option.text('etcd', 'its program'),
  split: option.flag('adds a run with a profiler, which shows what the nodes use their processor time for'),
  profiles: option.text('', 'with --split, writes TEXT-BENCH-n1.cpuprofile and so on'),
})
const comparison = (['replicas', 'buckets', 'conditions', 'counters'] as const).find((name) => options[name])
const rows = comparison === undefined ? options.rows : []
const { nodes, seconds, rounds, compactions, pipelines, distributions, kinds, against } = options
const keys = options.keys || (nodes > 3 ? 200_000 : 1_000_000)
const connections = options.connections * nodes
const peers = options.alone ? [] : options.peers
const settings: Record<string, string> = {
  caskade: `${nodes} nodes, defaults (durability interval)`,
  load: `${connections} clients, ${valueBytes}-byte values of which half compresses, ${keys} keys, 70 % reads`,
}

const wants = (...some: typeof rows) => some.some((row) => rows.includes(row))
const isOwn = ({ name }: Subject) => name === 'caskade'
const isRelease = (subject: Subject) => isOwn(subject) || subject.name === 'against'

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
    // With three replicas, each write goes to two more nodes.
    ...(round.frames > 0 && !options.replicas && { recordsPerFrame: rounded((2 * round.writes) / round.frames) }),
    ...round.tableReads,
  })
}

function reportRatio(bench: string, bestPeer: string, ours: readonly Round[], others: readonly Round[]): void {
  const ratio = medianRatio(ours, others, ({ opsPerSec }) => opsPerSec)
  const times = medianRatio(ours, others, cpuUsOfRound)
  const spread = spreadPercent(ratiosOf(ours, others, cpuUsOfRound))
  const ofCpu = { cpuRatio: rounded(1 / times, 3), cpuTimes: rounded(times) }
  report({ bench, subject: 'caskade', bestPeer, ratio: rounded(ratio, 3), ...ofCpu, spreadPercent: spread })
}

/** The processor time of a trial, by what it was used for. It runs again, so that profiles do not change its figures. */
async function reportSplit({ bench, subject, shape }: Trial, { mainUs, threadsUs }: Round): Promise<void> {
  const cluster = subject.cluster as CaskadeCluster
  const path = options.profiles === '' ? join(temporaryDirectory().path, bench) : `${options.profiles}-${bench}`
  const profiles = await cluster.profile(path, () => load(cluster, shape, forSeconds(seconds)))
  const parts = Object.entries(cpuSplit(profiles)).map(([part, share]) => [`${part}Us`, rounded(share * mainUs)])
  report({ bench, subject: 'caskade', ...Object.fromEntries(parts), threadsUs: rounded(threadsUs) })
}

/** Runs the trials in turns. Each of ours is compared with the others of its bench, and with our first one. */
async function compare(trials: readonly Trial[]): Promise<void> {
  progress(trials[0]!.bench)
  const found = await runTrials(trials, rounds, seconds)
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
    if (options.split) await reportSplit(ours, medianOf(ours))
  }
}

async function warmUp(subjects: readonly Subject[], shape: LoadShape): Promise<void> {
  // Only JavaScript becomes faster.
  for (const { cluster, name } of subjects)
    if (name !== 'redis-cluster' && name !== 'etcd') await load(cluster, shape, forSeconds(options.warmUp))
}

/**
 * Writes until our nodes have compacted often enough, and as many records to the others. The time of the other threads
 * counts from the end of the first compaction, if there is a second. Before that, most of it is V8 compiling the program.
 */
async function measureLongRun(bench: string, subjects: readonly Subject[]): Promise<void> {
  const shape = { pipeline: 64, connections, reads: 0 }
  /** The writes of our nodes up to each compaction. */
  const wanted: number[] = []
  for (const subject of compactions === 0 ? [] : subjects.filter(({ name }) => name !== 'etcd')) {
    const { cluster, name } = subject
    let n = keys
    let start = { n: 0, us: 0 }
    for (let count = 1; count <= compactions; count++) {
      const isDone = async () =>
        isRelease(subject) ? (await cluster.usage()).compactions! >= count : n >= wanted[count]!
      while (!(await isDone())) n += sum((await load(cluster, shape, forSeconds(0.5))).map(({ written }) => written))
      wanted[count] ??= n
      const { cpuUs, mainUs } = await cluster.usage()
      if (n > start.n) subject.threadsUsPerWrite = Math.max(0, cpuUs - mainUs - start.us) / (n - start.n)
      if (count === 1) start = { n, us: cpuUs - mainUs }
    }
    report({ bench, subject: name, writes: n, threadsUsPerWrite: rounded(subject.threadsUsPerWrite!) })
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
        return able.map((subject) => ({ bench, subject, shape: { pipeline, connections, distribution, isAnywhere } }))
      }
      await compare([...trialsOf(false), ...(wants('any') ? trialsOf(true) : [])])
    }
}

async function measureTransaction(subject: Subject): Promise<void> {
  const puts = { pipeline: 2, connections, isAnywhere: true, reads: 0 }
  const trials = [
    { bench: 'cluster-two-puts', subject, shape: puts },
    { bench: 'cluster-transaction', subject, shape: { ...puts, isTogether: true } },
  ]
  for (const { shape } of trials) await warmUp([subject], shape)
  await compare(trials)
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
  async addReleases(kind: BucketKind): Promise<void> {
    await this.add('caskade', startCaskadeCluster(nodes, keys, { kind }))
    if (against === undefined) return
    await this.add('against', startCaskadeCluster(nodes, keys, { kind, checkout: against }))
    const head = spawnSync('git', ['rev-parse', '--short=12', 'HEAD'], { cwd: against, encoding: 'utf8' })
    settings.against = `Caskade ${head.stdout?.trim() || 'of an unknown commit'}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ cluster }) => cluster[Symbol.asyncDispose]()))
  }
}

if (options.replicas) {
  await using subjects = new Subjects()
  const names = ['standalone', '1 replica on 3 nodes', '3 replicas on 3 nodes', '5 replicas on 5 nodes']
  await subjects.add('caskade', startCaskadeCluster(1, keys))
  for (const replicas of [1, 3, 5])
    await subjects.add('caskade', startCaskadeCluster(Math.max(replicas, 3), keys, { replicas }))
  for (const [i, subject] of subjects.all.entries()) await measureLongRun(`${names[i]}, long run`, [subject])
  const shape = { pipeline: 16, connections }
  await warmUp(subjects.all, shape)
  await compare(subjects.all.map((subject, i) => ({ bench: names[i]!, subject, shape })))
  settings.caskade = 'defaults (durability interval), pipeline 16'
}

if (options.buckets) {
  await using subjects = new Subjects()
  await subjects.add('caskade', startCaskadeCluster(nodes, keys))
  const all: { kind: BucketKind; subject: Subject }[] = [{ kind: 'strong', subject: subjects.all[0]! }]
  for (const rule of options.rules) {
    const kind = rule === 'lww' ? 'multi-master' : rule
    await subjects.addReleases(kind)
    all.push(...subjects.all.slice(all.length).map((subject) => ({ kind, subject }) as const))
  }
  const trialsOf = (name: string, shape: LoadShape): Trial[] =>
    all.map(({ kind, subject }) => ({ bench: `cluster-${kind}-${name}`, subject, shape }))
  const usual = { pipeline: 16, connections }
  await warmUp(subjects.all, usual)
  if (options.loads.includes('leaders'))
    for (const pipeline of pipelines) await compare(trialsOf(`p${pipeline}`, { pipeline, connections }))
  const others = [
    ['any', 'p16-any', { ...usual, isAnywhere: true }],
    ['http', 'http', { pipeline: 1, connections, isAnywhere: true, isHttp: true }],
    ['batch', 'http-batch100', { pipeline: 100, connections: 4 * nodes, isAnywhere: true, isHttp: true }],
  ] as const
  for (const [, name, shape] of others.filter(([each]) => options.loads.includes(each))) {
    // A single PUT replaces siblings only with the context of a read.
    const trials = trialsOf(name, shape).filter(({ bench }) => bench !== 'cluster-siblings-http')
    await warmUp(
      trials.map(({ subject }) => subject),
      shape,
    )
    await compare(trials)
  }
  if (options.loads.includes('hot')) {
    // The time of a hot key's leader, against that of all nodes for uniform strong keys.
    const hot = [
      ...trialsOf('p16-hot', usual),
      ...trialsOf('p16-hot-reads', { ...usual, reads: 1 }),
      trialsOf('p16-hot-reads-any', { ...usual, reads: 1, isAnywhere: true })[0]!,
    ].map(({ subject, ...trial }) => ({
      ...trial,
      subject: { ...subject, cluster: withHotKey(subject.cluster as CaskadeCluster) },
    }))
    for (const { subject, shape } of hot) await load(subject.cluster, shape, forSeconds(options.warmUp / 3))
    await compare([trialsOf('p16-uniform', usual)[0]!, ...hot])
  }
}

if (options.conditions) {
  await using subjects = new Subjects()
  await subjects.add('caskade', startCaskadeCluster(nodes, keys, { kind: 'multi-master' }))
  const subject = subjects.all[0]!
  const loads = { read: { reads: 1 }, write: { reads: 0 }, conditional: { reads: 0, isConditional: true } }
  for (const each of Object.values(loads))
    await warmUp([subject], { pipeline: 16, connections, isAnywhere: true, ...each })
  for (const pipeline of pipelines)
    for (const isAnywhere of [false, true]) {
      const suffix = `p${pipeline}${isAnywhere ? '-any' : ''}`
      const trials = Object.entries(loads).map(([name, each]) => ({
        bench: `cluster-${name}-${suffix}`,
        subject,
        shape: { pipeline, connections, isAnywhere, ...each },
      }))
      const found = await runTrials(trials, rounds, seconds)
      const medians = trials.map((trial) => medianBy(found.get(trial)!, cpuUsOfRound))
      const [readUs, writeUs, conditionalUs] = medians.map(cpuUsOfRound)
      const times = { readUs: rounded(readUs!), writeUs: rounded(writeUs!), conditionalUs: rounded(conditionalUs!) }
      report({
        bench: `cluster-multi-master-${suffix}`,
        subject: 'caskade',
        ...times,
        cpuTimes: rounded(conditionalUs! / (readUs! + writeUs!)),
        ...medians[0]!.tableReads,
      })
      if (options.split) await reportSplit(trials[2]!, found.get(trials[2]!)![0]!)
    }
  settings.load = settings.load!.replace(', 70 % reads', '')
}

if (options.counters) {
  await using subjects = new Subjects()
  await subjects.add('caskade', startCaskadeCluster(nodes, keys, { kind: 'multi-master' }))
  const pairs = await counterTrials(subjects.all[0]!, connections, pipelines)
  for (const { subject, shape } of pairs.flat()) await load(subject.cluster, shape, forSeconds(options.warmUp))
  for (const pair of pairs) await compare(pair)
  settings.load = `${connections} clients on ${keys} counters, or 50 callers on one`
}

const hasRespRows = wants('leaders', 'any')
if (kinds.includes('strong') && rows.length > 0) {
  await using subjects = new Subjects()
  await subjects.addReleases('strong')
  const releases = [...subjects.all]
  const redisSetup = '3 masters and 3 replicas, appendfsync everysec, WAIT 1 after writes'
  if (nodes === 3 && hasRespRows && hasPeer('redis-cluster', 'redis-server', redisSetup))
    await subjects.add('redis-cluster', startRedisCluster(keys))
  if (nodes === 3 && hasRespRows && hasPeer('etcd', options.etcd, '3 nodes'))
    await subjects.add('etcd', startEtcdCluster(options.etcd, keys))
  await measureLongRun('cluster-long-run', subjects.all)
  await warmUp(releases, { pipeline: 16, connections })
  if (hasRespRows) await measureStrong(subjects.all)
  if (wants('transaction')) await measureTransaction(releases[0]!)
}

if (kinds.includes('multi-master') && wants('leaders')) {
  await using subjects = new Subjects()
  await subjects.addReleases('multi-master')
  await measureLongRun('cluster-multi-master-long-run', subjects.all)
  await warmUp(subjects.all, { pipeline: 16, connections })
  for (const pipeline of pipelines)
    await compare(
      subjects.all.map((subject) => ({
        bench: `cluster-multi-master-p${pipeline}`,
        subject,
        shape: { pipeline, connections },
      })),
    )
}

const part = !kinds.includes('strong') && 'multi-master'
save(settings, comparison || (nodes > 3 ? `${nodes}` : part))
