import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { MeasuredCluster } from '../cluster/measured-cluster.js'
import { forSeconds, type LoadShape, latencyStats, type Round, runRound } from '../cluster/rounds.js'
import type { SteadyRun } from '../cluster/steady-run.js'
import { rounded } from '../runner/index.js'
import { traceCore } from './core-trace.js'
import { favourMainThread, pin } from './cores.js'
import { residentPercent } from './large-store.js'
import type { NodeSubject, Subject } from './subjects.js'
import { delaysOf, latencyMsMax, type Request, tailCauses } from './tail-causes.js'

/** Records that a member stores for an operation of its own clients: 30 % writes, three copies. */
const recordsPerOp = 0.9

/** Gives the subject a core of its own while `run` runs. */
async function pinned<T>({ pids, peerPids = [] }: Subject, run: () => Promise<T>): Promise<T> {
  const others = [process.pid, ...peerPids]
  for (const pid of pids) pin(pid, 'measured')
  for (const pid of others) pin(pid, 'others')
  others.forEach(favourMainThread)
  const result = await run()
  for (const pid of [...pids, ...others]) pin(pid, 'all')
  return result
}

async function checkedRound(subject: Subject, shape: LoadShape, during: () => Promise<unknown>): Promise<Round> {
  const round = await runRound(subject, shape, during)
  if (round.absent > 0) throw new Error(`${round.absent} reads of ${subject.name} have found no value`)
  return round
}

/** A closed loop. Without pipelines, more connections are needed to saturate the core. */
export const atFullSpeed = (
  subject: Subject,
  seconds: number,
  pipeline = 16,
  isHttp = false,
  reads?: number,
): Promise<Round> =>
  pinned(subject, () =>
    checkedRound(subject, { pipeline, isHttp, reads, connections: pipeline === 1 ? 64 : 16 }, forSeconds(seconds)),
  )

/** Gives V8 the time to compile the code for a load: it sends so many requests or pipelines, however long that takes. */
export async function untilServed(cluster: MeasuredCluster, shape: LoadShape, requests: number): Promise<void> {
  for (let left = requests * shape.pipeline; left > 0;) left -= (await runRound(cluster, shape, forSeconds(0.5))).n
}

export async function untilWarm({ node }: NodeSubject): Promise<void> {
  while ((await node.ask()).details['lsm.warmupBytesLeft']) await delay(100)
}

/** Writes until the journal has been trimmed, so that the node keeps entries for the peer that has fallen behind. */
export async function untilBacklog(subject: NodeSubject): Promise<void> {
  const shape = { pipeline: 64, connections: 8, reads: 0 }
  while (!existsSync(join(subject.node.directory, 'cluster/backlog'))) await runRound(subject, shape, forSeconds(0.5))
}

export interface LatencyTrial {
  readonly perSecond: number
  readonly seconds: number
  /** Lets V8 compile the code for this load, and the connections settle. Default: a twelfth of `seconds`. */
  readonly leadInSeconds?: number
  /** Single HTTP requests instead of Redis pipelines of 16. */
  readonly isHttp?: boolean
  /** Also finds the causes of slow requests. Otherwise the trial ends as soon as it cannot pass. */
  readonly traces?: boolean
}

export interface LatencyResult {
  readonly hasPassed: boolean
  readonly figures: Record<string, number>
  readonly causes: object[]
}

export type Measure = (trial: LatencyTrial) => Promise<LatencyResult>

/** An HTTP connection has one request in flight, so there must be enough for all that are due within 10 ms. */
const shapeOf = ({ perSecond, seconds, leadInSeconds = seconds / 12, isHttp = false }: LatencyTrial): LoadShape => ({
  ...(isHttp ? { pipeline: 1, connections: 256 } : { pipeline: 16, connections: 48 }),
  isHttp,
  perSecond,
  stepMs: 0.5,
  leadInSeconds,
})

/** An open loop. It passes if p99 is below `latencyMsMax`. */
export function measureLatency(subject: Subject, trial: LatencyTrial): Promise<LatencyResult> {
  const { perSecond, seconds, traces } = trial
  const shape = shapeOf(trial)
  const slowMax = traces ? Number.POSITIVE_INFINITY : (0.01 * seconds * perSecond) / shape.pipeline
  const failure = new AbortController()
  // Plain numbers, so that garbage collections do not delay the sender.
  const times: number[] = []
  let [startMs, count, slow] = [Number.POSITIVE_INFINITY, 0, 0]
  function onAnswer(dueMs: number, sentMs: number, answeredMs: number): void {
    if (dueMs < startMs) return
    count++
    if (traces) times.push(dueMs, sentMs, answeredMs)
    if (answeredMs - dueMs > latencyMsMax && ++slow > slowMax) failure.abort()
  }
  return pinned(subject, async () => {
    let round!: Round
    const run = async (): Promise<void> => {
      round = await checkedRound(subject, { ...shape, onAnswer }, () => {
        startMs = performance.now()
        return delay(1000 * seconds, 0, failure).catch(() => {})
      })
    }
    const delays = delaysOf(traces ? await traceCore(subject.pids[0]!, run) : ((await run()) ?? []))
    const requests = Array.from(
      { length: times.length / 3 },
      (_, i): Request => ({ dueMs: times[3 * i]!, sentMs: times[3 * i + 1]!, answeredMs: times[3 * i + 2]! }),
    )
    const percentOf = (part: number): number => rounded((100 * part) / count)
    return {
      hasPassed: !failure.signal.aborted && round.percentilesUs[1] < 1000 * latencyMsMax,
      figures: {
        ...latencyStats(round),
        seconds: rounded((count * shape.pipeline) / round.opsPerSec, 1),
        slowPercent: percentOf(slow),
        mainUsPerOp: rounded(round.mainUs),
        ...round.tableReads,
      },
      causes: tailCauses(requests, delays).map(({ cause, requests, places }) => ({
        cause,
        slowPercent: percentOf(requests),
        places: places.slice(0, 8).join('; '),
      })),
    }
  })
}

/** As `measureLatency`. Early in the trial the memtable is flushed, which begins a compaction of level 0. */
export async function measureNodeLatency(
  subject: NodeSubject,
  run: SteadyRun,
  trial: LatencyTrial,
): Promise<LatencyResult> {
  const { node } = subject
  const { perSecond, seconds } = trial
  await run.approachCompaction((recordsPerOp * perSecond * seconds) / 6)
  const before = (await node.ask()).details
  const result = await measureLatency(subject, trial)
  const after = (await node.ask()).details
  for (const name of ['flushes', 'compactions', 'recordsCompacted'])
    result.figures[name] = after[`lsm.${name}`]! - before[`lsm.${name}`]!
  result.figures.residentPercent = residentPercent(node.directory)
  return result
}
