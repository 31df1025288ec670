import { execFileSync, spawnSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { caskadePath } from '@caskade/server/processes'
import { NodeProcess, programOf, startCaskadeCluster, withBucket } from '../cluster/caskade-cluster.js'
import { cpuUsOfRound, mainUsOf, type Round, withThreadsSpread } from '../cluster/rounds.js'
import { keysMax } from '../cluster/scale-records.js'
import { SteadyRun } from '../cluster/steady-run.js'
import { inTurns, median, medianBy, medianRatio, option, rounded, startBench } from '../runner/index.js'
import {
  atFullSpeed,
  type Measure,
  measureLatency,
  measureNodeLatency,
  untilBacklog,
  untilServed,
  untilWarm,
} from './capacity-run.js'
import { traceFlags } from './core-trace.js'
import { buildStore, dropFromPageCache, residentPercent } from './large-store.js'
import { highestShare, type Outcome, stolenPercentMax } from './rate-search.js'
import { requestCosts } from './request-costs.js'
import { type Baseline, measureBaseline } from './speed-gauge.js'
import {
  firstNodeOf,
  type NodeSetup,
  type NodeSubject,
  type Subject,
  startMember,
  startRedisCopies,
  startStandalone,
} from './subjects.js'

const { options, report, progress, save, refuse } = startBench('capacity', {
  rows: option.someOf(['alone', 'frames', 'member', 'redis'], 'see above'),
  loads: option.flag('instead of the rows: the rate with p99 below 10 ms for each mode, with pipelines and HTTP'),
  modes: option.someOf(['multi-master', 'strong'], 'with --loads; a saved result needs both'),
  keys: option.count(
    50_000_000,
    'records of the node; each needs 400 bytes of disk and 200 of memory',
    10_000,
    keysMax,
  ),
  nodes: option.count(10, 'of the cluster', 4),
  partitions: option.count(1024, 'of the cluster', 16, 1024),
  memtableMib: option.count(256, 'the size to which the memtable may grow', 1, 1024),
  seconds: option.amount(60, 'of a latency trial; all other times follow it'),
  trials: option.count(
    8,
    'of the search for the highest rate with p99 below 10 ms; with --loads, half as many with all peers',
    0,
  ),
  trace: option.amountOrZero(
    0,
    'adds a trial at this share of the highest rate, which finds the causes of slow requests',
  ),
  against: option.checkout('which takes turns too'),
})
const rows = options.loads ? [] : options.rows
const { keys, nodes, partitions, seconds, trials, trace, against } = options
if (options.modes.length < 2 && options.save) refuse('--save needs both modes')
const { bavail, bsize } = statfsSync(tmpdir())
if (bavail * bsize < keys * 400) refuse(`${tmpdir()} needs ${Math.ceil((keys * 400) / 1e9)} GB of free space`)
const isMissing = (command: string, flag = '--version'): boolean => spawnSync(command, [flag]).status !== 0
for (const command of ['taskset', rows.includes('redis') ? 'redis-server' : [], trace > 0 ? 'perf' : []].flat())
  if (isMissing(command)) refuse(`${command} is not on the PATH`)

const sizeArgs = `size --keys ${keys} --ops 1 --record-bytes 112 --machine-count 3 --output json`.split(' ')
const { memoryBytes } = JSON.parse(
  execFileSync(process.execPath, [caskadePath, ...sizeArgs], { encoding: 'utf8' }),
).each
const memtableBytesMax = options.memtableMib * 2 ** 20
const memtableBytes = Math.min(64 << 20, memtableBytesMax)
const config = { memoryLimitBytes: memoryBytes, memtableBytes, memtableBytesMax, partitions, scrubIntervalSeconds: 0 }
const runOf = (node: NodeProcess): SteadyRun => new SteadyRun(node, keys, memtableBytesMax)
const flags = trace > 0 ? traceFlags : []
const small: NodeSetup = {
  name: 'caskade',
  program: programOf(),
  config,
  flags,
  keys: Math.min(300_000, Math.floor(keys / 4)),
}

// The other release builds the store, so that both can open it.
const builder = new NodeProcess(programOf(against), config)
const large = { ...small, keys, store: builder.directory }

const warmUpRequests = Math.min(100_000, keys / 20)
const framesOf = ({ frames, n }: Round): number => frames / n
const rateOf = (rounds: readonly Round[]): number => Math.round(median(rounds.map(({ opsPerSec }) => opsPerSec)))
const warmUp = (subject: Subject): Promise<Round> => atFullSpeed(subject, seconds / 4)
const roundsOf = (subjects: readonly Subject[], pipeline = 16, isHttp = false): Promise<Round[][]> =>
  inTurns(subjects, { rounds: 5, alternates: true }, (subject) => atFullSpeed(subject, seconds / 30, pipeline, isHttp))

function reportRounds(
  bench: string,
  subject: string,
  rounds: readonly Round[],
  more: object,
  threadsUsPerWrite = 0,
): void {
  report({
    bench: `capacity-${bench}`,
    subject,
    opsPerSec: rateOf(rounds),
    mainUsPerOp: rounded(median(rounds.map(mainUsOf))),
    cpuUsPerOp: rounded(median(withThreadsSpread(rounds, threadsUsPerWrite).map(cpuUsOfRound))),
    ...more,
    ...medianBy(rounds, mainUsOf).tableReads,
  })
}

function reportTimes(bench: string, bestPeer: string, times: number): void {
  report({
    bench: `capacity-${bench}`,
    subject: 'caskade',
    bestPeer,
    times: rounded(times),
    ratio: rounded(1 / times, 3),
  })
}

const storeStats = ({ node }: NodeSubject): object => ({ keys, residentPercent: residentPercent(node.directory) })

async function measureStandalone(): Promise<void> {
  await using few = await startStandalone(small)
  await warmUp(few)
  dropFromPageCache(large.store)
  await using many = await startStandalone(large)
  await atFullSpeed(many, seconds / 2)
  for (const bench of ['alone-after-start', 'alone-warm']) {
    const figures = storeStats(many)
    const [ofMany, ofFew] = await roundsOf([many, few])
    if (bench === 'alone-warm') reportRounds('alone-few-keys', 'caskade', ofFew!, { keys: small.keys })
    reportRounds(bench, 'caskade', ofMany!, figures)
    reportTimes(bench, 'few keys', medianRatio(ofMany!, ofFew!, mainUsOf))
    await untilWarm(many)
  }
}

async function measureFrames(): Promise<void> {
  await using three = await startMember(small, 3)
  await using member = await startMember(small, nodes)
  for (const subject of [three, member]) await warmUp(subject)
  const [ofThree, ofMember] = await roundsOf([three, member])
  const figures = ({ peers }: NodeSubject, rounds: Round[]): object => ({
    keys: small.keys,
    peers,
    framesPerOp: rounded(median(rounds.map(framesOf)), 4),
  })
  reportRounds('member-of-three-few-keys', 'caskade', ofThree!, figures(three, ofThree!))
  reportRounds('member-few-keys', 'caskade', ofMember!, figures(member, ofMember!))
  reportTimes('frames', 'three nodes', medianRatio(ofMember!, ofThree!, framesOf))
}

/** `rounds` ran at full speed. `coreShare` is the part of a core that the rate found would take at their CPU time. */
async function searchRate(
  subject: string,
  rounds: readonly Round[],
  measure: Measure,
  { count = trials, first }: { count?: number; first?: number | undefined } = {},
): Promise<number> {
  const highestPerSec = rateOf(rounds)
  let tableReadPercent: number | undefined
  const tryShare = async (share: number): Promise<Outcome> => {
    progress(`${subject} at ${share} of its highest rate`)
    const { hasPassed, figures } = await measure({ perSecond: share * highestPerSec, seconds })
    report({ bench: 'capacity-trial', subject, share, ...figures })
    if (hasPassed) tableReadPercent = figures.tableReadPercent
    // A single trial is no search, so its failure stands.
    return hasPassed ? 'passed' : count > 1 && figures.stolenPercent! >= stolenPercentMax ? 'spoiled' : 'failed'
  }
  const share =
    (await highestShare(count, tryShare, first)) ??
    refuse(`The host of this virtual machine has taken its cores in ${count} trials. Measure when it is less busy`)
  const cpuUs = median(withThreadsSpread(rounds, 0).map(cpuUsOfRound))
  const coreShare = rounded((share * highestPerSec * cpuUs) / 1e6)
  if (trials > 0)
    report({
      bench: 'capacity-below-10-ms',
      subject,
      highestPerSec,
      share,
      coreShare,
      opsPerSec: Math.round(share * highestPerSec),
      ...(tableReadPercent !== undefined && { tableReadPercent }),
    })
  return share
}

const measureOn =
  (subject: NodeSubject, run = runOf(subject.node)): Measure =>
  (trial) =>
    measureNodeLatency(subject, run, trial)

async function traceTail(subject: string, rounds: readonly Round[], measure: Measure): Promise<void> {
  if (trace === 0) return
  const { figures, causes } = await measure({ perSecond: trace * rateOf(rounds), seconds, traces: true })
  report({ bench: 'capacity-traced', subject, share: trace, ...figures })
  for (const cause of causes) report({ bench: 'capacity-tail', subject, ...cause })
}

async function warmUpLoads(subject: Subject): Promise<void> {
  await untilServed(subject, { pipeline: 16, connections: 16 }, warmUpRequests / 3)
  await untilServed(subject, { pipeline: 1, connections: 16, isHttp: true }, warmUpRequests)
}

/** Finds the rates of pipelines and of single HTTP requests, first with all peers, and then after `losePeer`. */
async function searchLoads(
  mode: string,
  subject: Subject,
  measure: Measure,
  losePeer: () => Promise<Measure>,
): Promise<void> {
  const loads: (Baseline & { name: string; share: number })[] = []
  await using reference = await startStandalone({ ...small, flags: [], keys: Math.min(20_000, small.keys) })
  for (const server of [reference, subject]) await warmUpLoads(server)
  for (const isHttp of [false, true]) {
    const name = `${mode}, ${isHttp ? 'single HTTP requests' : 'pipelines'}`
    const baseline = { seconds: seconds / 8, isHttp, hasRealPeers: mode === 'multi-master' }
    const { rounds, scaled } = await measureBaseline(subject, reference, baseline)
    reportRounds('load', name, rounds, {})
    // `caskade size` uses only the rates with a dead peer.
    const share = await searchRate(name, rounds, scaled(measure), { count: Math.ceil(trials / 2) })
    loads.push({ name, rounds, scaled, share })
  }
  const measureLater = await losePeer()
  for (const { name, rounds, scaled, share } of loads) {
    await searchRate(`${name}, a dead peer`, rounds, scaled(measureLater), { first: share || undefined })
    await traceTail(`${name}, a dead peer`, rounds, scaled(measureLater))
  }
}

async function measureBucketLoads(): Promise<void> {
  // Its trials are not aligned with a compaction, so smaller memtables give each of them several flushes.
  const memtables = { memtableBytes: memtableBytes / 4, memtableBytesMax: memtableBytes / 4 }
  await using strong = await startCaskadeCluster(3, Math.min(100_000, keys), { ...config, ...memtables, flags })
  const bucket = await withBucket(strong, Math.min(3_000_000, Math.ceil(keys / 6)))
  const hasProxy = !isMissing('haproxy', '-v')
  report(
    ...(await requestCosts({ strong, 'multi-master': bucket }, { seconds: seconds / 12, warmUpRequests, hasProxy })),
  )
  const [, second, third] = strong.processes
  const subjectWith = (...peers: NodeProcess[]): Subject => firstNodeOf(strong, bucket.anywhere[0]!.keys, peers)
  // A trial that fails can end within a second. The long lead-in keeps one disturbance from spoiling several.
  const measureAt =
    (subject: Subject): Measure =>
    (trial) =>
      measureLatency(subject, { ...trial, leadInSeconds: seconds / 4 })
  const healthy = subjectWith(second!, third!)
  await searchLoads('multi-master', healthy, measureAt(healthy), async () => {
    await third!.stop()
    // The others find out, and take over its strong partitions.
    await delay(5000)
    const degraded = subjectWith(second!)
    // Hints take other code, which V8 must compile first.
    await warmUpLoads(degraded)
    return measureAt(degraded)
  })
}

async function measureStrongLoads(): Promise<void> {
  await using member = await startMember(large, nodes)
  await untilWarm(member)
  const measure = measureOn(member)
  await searchLoads('strong', member, measure, async () => {
    member.beginBacklog!()
    await untilBacklog(member)
    return measure
  })
}

async function compareReleases(member: NodeSubject): Promise<void> {
  await using other = await startMember({ ...large, name: 'against', program: programOf(against) }, nodes)
  // A release without a warm-up verifies each block at its first read.
  await atFullSpeed(other, seconds)
  const [ours, theirs] = await roundsOf([member, other])
  reportRounds('member-p16', 'against', theirs!, storeStats(other))
  reportTimes('member-p16', 'against', medianRatio(ours!, theirs!, mainUsOf))
  await traceTail(other.name, theirs!, measureOn(other))
}

async function measureMember(): Promise<void> {
  await using member = await startMember(large, nodes)
  await untilWarm(member)
  await warmUp(member)
  if (against !== undefined) await compareReleases(member)
  const run = runOf(member.node)
  const before = await run.settle()
  const figures = storeStats(member)
  const found = new Map<number, Round[]>()
  for (const pipeline of [16, 64, 1]) found.set(pipeline, (await roundsOf([member], pipeline))[0]!)
  await searchRate('caskade', found.get(16)!, measureOn(member, run))
  await traceTail('caskade', found.get(16)!, measureOn(member, run))
  member.beginBacklog!()
  await searchRate('caskade-backlog', found.get(16)!, measureOn(member, run))

  const after = await run.settle()
  const threadsUs = after.cpuUs - after.mainThreadUs - (before.cpuUs - before.mainThreadUs)
  const writes = after.sequence - before.sequence
  const growth = (name: string): number => after.details[name]! - before.details[name]!
  const written = growth('lsm.recordsFlushed') + growth('lsm.recordsCompacted')
  // For each write of its own clients, the node stores three.
  for (const [pipeline, rounds] of found)
    reportRounds(`member-p${pipeline}`, 'caskade', rounds, figures, (3 * threadsUs) / writes)
  if (written > 0)
    report({
      bench: 'capacity-background',
      subject: 'caskade',
      writes,
      written,
      threadsUsPerRecord: rounded(threadsUs / written),
    })
}

async function measureRedis(): Promise<void> {
  await using redis = await startRedisCopies(keys)
  const [rounds] = await roundsOf([redis])
  reportRounds('member-p16', 'redis', rounds!, { keys })
  await searchRate('redis', rounds!, (trial) => measureLatency(redis, trial))
}

if ((options.loads && options.modes.includes('strong')) || rows.includes('alone') || rows.includes('member')) {
  progress('building the store')
  await buildStore(await builder.start(), runOf(builder), keys)
}
const load = '12-byte keys, 100-byte values of which half compresses, uniform, 70 % reads'
if (options.loads) {
  if (options.modes.includes('multi-master')) await measureBucketLoads()
  if (options.modes.includes('strong')) await measureStrongLoads()
  save(
    { strong: `one of ${nodes} nodes, whose peers are stand-ins`, 'multi-master': 'one of three nodes', load },
    'loads',
  )
}
for (const row of rows) {
  progress(row)
  await { alone: measureStandalone, frames: measureFrames, member: measureMember, redis: measureRedis }[row]()
  // After each part, so that a failure loses little.
  save({
    caskade: `one of ${nodes} nodes, whose peers are stand-ins; durability interval; ${memoryBytes} bytes of memory`,
    redis: 'a master and two replicas, appendfsync everysec, no rewrites of the log, WAIT 1 after writes',
    load,
  })
}
