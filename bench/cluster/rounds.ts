import { setTimeout as delay } from 'node:timers/promises'
import { inTurns, rounded, spreadsToFirst, sum, type TableReads, tableReadsBetween } from '../runner/index.js'
import { chooseFrom, closedLoop, type Distribution, type Load, type LoadClient, openLoop } from './cluster-load.js'
import { type MachineUse, watchMachine } from './machine-use.js'
import type { MeasuredCluster } from './measured-cluster.js'

export interface Subject {
  readonly name: string
  readonly cluster: MeasuredCluster
  /** What its other threads take for a write in the long run. 0: not measured. */
  threadsUsPerWrite: number
}

export interface LoadShape {
  readonly pipeline: number
  readonly connections: number
  /** Clients go to any node, not to the leaders of their keys. */
  readonly isAnywhere?: boolean
  readonly distribution?: Distribution
  /** Operations are due at this rate. Absent: as many as the cluster answers. */
  readonly perSecond?: number
  /** See `openLoop`. */
  readonly stepMs?: number
  /** The load runs this long before the round begins. Its latencies do not count, but its operations and CPU time do. */
  readonly leadInSeconds?: number
  /** Default 0.7. */
  readonly reads?: number | undefined
  readonly isTogether?: boolean
  readonly isConditional?: boolean
  readonly command?: Load['command']
  readonly isHttp?: boolean
  readonly onAnswer?: Load['onAnswer']
}

/** One row of the results. */
export interface Trial {
  readonly bench: string
  readonly subject: Subject
  readonly shape: LoadShape
}

/** Loads the cluster while `during` runs. */
export async function load(
  cluster: MeasuredCluster,
  shape: LoadShape,
  during: (clients: readonly LoadClient[]) => Promise<unknown>,
): Promise<LoadClient[]> {
  const { pipeline, distribution = 'uniform', perSecond, reads = 0.7, isTogether = false, isHttp = false } = shape
  const targets = shape.isAnywhere ? cluster.anywhere : cluster.leaders
  const next = targets.map((target) => chooseFrom(target.keys, distribution))
  const clients = Array.from({ length: shape.connections }, (_, i) => {
    const index = i % targets.length
    return cluster.connect(targets[index]!.port, {
      pipeline,
      next: next[index]!,
      reads,
      isTogether,
      isConditional: shape.isConditional,
      command: shape.command,
      isHttp,
      onAnswer: shape.onAnswer,
    })
  })
  // Connecting is no part of the latency.
  if (perSecond !== undefined) await delay(50)
  const end = perSecond === undefined ? closedLoop(clients) : openLoop(clients, perSecond / pipeline, shape.stepMs)
  await during(clients)
  end()
  await Promise.all(clients.map((client) => client.stop()))
  const failure = clients.find((client) => client.failure !== '')?.failure
  if (failure !== undefined) throw new Error(`an operation has failed: ${failure}`)
  return clients
}

export const forSeconds = (seconds: number) => (): Promise<void> => delay(seconds * 1000)

/** What one round of a trial has found. Times are for one operation. */
export interface Round {
  readonly n: number
  readonly writes: number
  /** Reads that found no value. */
  readonly absent: number
  readonly opsPerSec: number
  readonly percentilesUs: readonly [p50: number, p99: number, p999: number]
  readonly maxUs: number
  /** How long after it was due a pipeline was sent. */
  readonly lateP99Us: number
  readonly machine: MachineUse
  readonly mainUs: number
  readonly threadsUs: number
  readonly rssBytes: number
  readonly frames: number
  /** Empty for a load without reads, whatever the nodes read for their own purposes. */
  readonly tableReads: TableReads
}

export async function runRound(
  cluster: MeasuredCluster,
  shape: LoadShape,
  during: () => Promise<unknown>,
): Promise<Round> {
  const readsBefore = shape.reads === 0 ? undefined : await cluster.readCounts?.()
  const before = await cluster.usage()
  const machineUse = watchMachine()
  const startMs = performance.now()
  let skipped: number[] = []
  const clients = await load(cluster, shape, async (running) => {
    if (shape.leadInSeconds !== undefined) {
      await delay(1000 * shape.leadInSeconds)
      skipped = running.map(({ lateness }) => lateness.length)
    }
    await during()
  })
  const elapsedMs = performance.now() - startMs
  const machine = machineUse()
  const after = await cluster.usage()
  const readsAfter = readsBefore && (await cluster.readCounts?.())
  const n = sum(clients.map(({ done }) => done))
  const sorted = (field: 'latencies' | 'lateness'): Float64Array =>
    Float64Array.from(clients.flatMap((client, i) => client[field].slice(skipped[i]))).sort()
  const [latencies, lateness] = [sorted('latencies'), sorted('lateness')]
  const percentile = (share: number, all = latencies) => Math.round(all[Math.floor(all.length * share)]!)
  const mainUs = (after.mainUs - before.mainUs) / n
  return {
    n,
    writes: sum(clients.map(({ written }) => written)),
    absent: sum(clients.map(({ absent }) => absent)),
    opsPerSec: (n / elapsedMs) * 1000,
    percentilesUs: [percentile(0.5), percentile(0.99), percentile(0.999)],
    maxUs: Math.round(latencies.at(-1)!),
    lateP99Us: percentile(0.99, lateness),
    machine,
    mainUs,
    threadsUs: Math.max(0, (after.cpuUs - before.cpuUs) / n - mainUs),
    rssBytes: after.rssBytes,
    frames: (after.frames ?? 0) - (before.frames ?? 0),
    tableReads: tableReadsBetween(readsBefore, readsAfter),
  }
}

/** The row of an open loop, with what tells whether its latency is that of the servers. */
export function latencyStats(round: Round): Record<string, number> {
  const { opsPerSec, percentilesUs, maxUs, lateP99Us, machine } = round
  const [p50Us, p99Us, p999Us] = percentilesUs
  const serverCores = rounded((cpuUsOfRound(round) * opsPerSec) / 1e6)
  return { opsPerSec: Math.round(opsPerSec), p50Us, p99Us, p999Us, maxUs, lateP99Us, serverCores, ...machine }
}

/**
 * Flushes and compactions fall into few rounds or none, and a median would leave them out. So each round gets the mean of
 * the other threads in all rounds, or their time for its writes in the long run, if that is more.
 */
export function withThreadsSpread(rounds: readonly Round[], threadsUsPerWrite: number): Round[] {
  const meanUs = sum(rounds.map(({ n, threadsUs }) => n * threadsUs)) / sum(rounds.map(({ n }) => n))
  return rounds.map((round) => ({
    ...round,
    threadsUs: Math.max(meanUs, (threadsUsPerWrite * round.writes) / round.n),
  }))
}

/** A first, shorter turn does not count. */
export async function runTrials(
  trials: readonly Trial[],
  rounds: number,
  seconds: number,
): Promise<Map<Trial, Round[]>> {
  for (const { subject, shape } of trials) await load(subject.cluster, shape, forSeconds(seconds / 3))
  const found = await inTurns(trials, { rounds, spreadsOf: spreadsToFirst(mainUsOf) }, ({ subject, shape }) =>
    runRound(subject.cluster, shape, forSeconds(seconds)),
  )
  return new Map(trials.map((trial, i) => [trial, withThreadsSpread(found[i]!, trial.subject.threadsUsPerWrite)]))
}

export const mainUsOf = ({ mainUs }: Round): number => mainUs
export const cpuUsOfRound = ({ mainUs, threadsUs }: Round): number => mainUs + threadsUs
