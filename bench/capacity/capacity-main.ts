import { execFileSync, spawnSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { caskadePath } from '@caskade/server/processes'
import { NodeProcess, programOf } from '../cluster/caskade-cluster.js'
import { cpuUsOfRound, type Round, withThreadsSpread } from '../cluster/rounds.js'
import { keysMax } from '../cluster/scale-records.js'
import { SteadyRun } from '../cluster/steady-run.js'
import { inTurns, median, medianBy, medianRatio, option, rounded, startBench } from '../runner/index.js'
import {
  atFullSpeed,
  highestShare,
  type LatencyResult,
  type LatencyTrial,
  measureLatency,
  measureNodeLatency,
  untilWarm,
} from './capacity-run.js'
import { traceFlags } from './core-trace.js'
import { buildStore, dropFromPageCache, residentPercent } from './large-store.js'
import {
  type NodeSetup,
  type NodeSubject,
  type Subject,
  startMember,
  startRedisCopies,
  startStandalone,
} from './subjects.js'

const { options, report, progress, save, refuse } = startBench('capacity', {
  rows: option.someOf(['alone', 'frames', 'member', 'redis'], 'see above'),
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
  trials: option.count(4, 'of the search for the highest rate with p99 below 10 ms', 0),
  trace: option.amountOrZero(
    0,
    'adds a trial at this share of the highest rate, which finds the causes of slow requests',
  ),
  against: option.checkout('which takes turns too'),
})
const { rows, keys, nodes, partitions, seconds, trials, trace, against } = options
const { bavail, bsize } = statfsSync(tmpdir())
if (bavail * bsize < keys * 400) refuse(`${tmpdir()} needs ${Math.ceil((keys * 400) / 1e9)} GB of free space`)
const isMissing = (command: string): boolean => spawnSync(command, ['--version']).status !== 0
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

const mainUsOf = ({ mainUs }: Round): number => mainUs
const framesOf = ({ frames, n }: Round): number => frames / n
const rateOf = (rounds: readonly Round[]): number => Math.round(median(rounds.map(({ opsPerSec }) => opsPerSec)))
const warmUp = (subject: Subject): Promise<Round> => atFullSpeed(subject, seconds / 4)
const roundsOf = (subjects: readonly Subject[], pipeline = 16): Promise<Round[][]> =>
  inTurns(subjects, { rounds: 5, alternates: true }, (subject) => atFullSpeed(subject, seconds / 30, pipeline))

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

type Measure = (trial: LatencyTrial) => Promise<LatencyResult>

async function searchRate(subject: string, highestPerSec: number, measure: Measure): Promise<void> {
  let best = {}
  const share = await highestShare(trials, async (share) => {
    progress(`${subject} at ${share} of its highest rate`)
    const { hasPassed, figures } = await measure({ perSecond: share * highestPerSec, seconds })
    report({ bench: 'capacity-trial', subject, share, ...figures })
    if (hasPassed) best = figures
    return hasPassed
  })
  if (trials > 0) report({ bench: 'capacity-below-10-ms', subject, highestPerSec, share, opsPerSec: 0, ...best })
}

async function traceTail(subject: NodeSubject, rounds: readonly Round[]): Promise<void> {
  if (trace === 0) return
  const trial = { perSecond: trace * rateOf(rounds), seconds, traces: true }
  const { figures, causes } = await measureNodeLatency(subject, runOf(subject.node), trial)
  report({ bench: 'capacity-traced', subject: subject.name, share: trace, ...figures })
  for (const cause of causes) report({ bench: 'capacity-tail', subject: subject.name, ...cause })
}

async function compareReleases(member: NodeSubject): Promise<void> {
  await using other = await startMember({ ...large, name: 'against', program: programOf(against) }, nodes)
  // A release without a warm-up verifies each block at its first read.
  await atFullSpeed(other, seconds)
  const [ours, theirs] = await roundsOf([member, other])
  reportRounds('member-p16', 'against', theirs!, storeStats(other))
  reportTimes('member-p16', 'against', medianRatio(ours!, theirs!, mainUsOf))
  await traceTail(other, theirs!)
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
  await searchRate('caskade', rateOf(found.get(16)!), (trial) => measureNodeLatency(member, run, trial))
  await traceTail(member, found.get(16)!)
  member.beginBacklog!()
  await searchRate('caskade-backlog', rateOf(found.get(16)!), (trial) => measureNodeLatency(member, run, trial))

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
  await searchRate('redis', rateOf(rounds!), (trial) => measureLatency(redis, trial))
}

if (rows.includes('alone') || rows.includes('member')) {
  progress('building the store')
  await buildStore(await builder.start(), runOf(builder), keys)
}
for (const row of rows) {
  progress(row)
  await { alone: measureStandalone, frames: measureFrames, member: measureMember, redis: measureRedis }[row]()
  // After each part, so that a failure loses little.
  save({
    caskade: `one of ${nodes} nodes, whose peers are stand-ins; durability interval; ${memoryBytes} bytes of memory`,
    redis: 'a master and two replicas, appendfsync everysec, no rewrites of the log, WAIT 1 after writes',
    load: '12-byte keys, 100-byte values of which half compresses, uniform, 70 % reads',
  })
}
