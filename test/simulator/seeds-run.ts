import { Worker } from 'node:worker_threads'
import type { SeedRunOptions, SeedSummary } from './seed-run.js'
import { allSituations, type Situation } from './world/situations.js'

export interface SeedsReport {
  seeds: number
  violations: number
  failingSeeds: number[]
  /** The sums of the counts of all runs. */
  counts: Record<string, number>
  /** How many runs have reached each situation. */
  situations: Record<Situation, number>
}

/** Most objects of a run live for a short time. With more room for them, fewer are copied. */
const resourceLimits = { maxYoungGenerationSizeMb: 96 }

/** Runs the seeds on several threads. `onSeed` is called after each run, in any order. */
export async function seedsRun(
  seeds: readonly number[],
  threads: number,
  options: SeedRunOptions,
  onSeed: (summary: SeedSummary) => void,
): Promise<SeedsReport> {
  const situations = Object.fromEntries(allSituations.map((name) => [name, 0])) as SeedsReport['situations']
  const report: SeedsReport = { seeds: 0, violations: 0, failingSeeds: [], counts: {}, situations }
  let next = 0
  const work = async () => {
    const worker = new Worker(new URL('./sim-worker.js', import.meta.url), { workerData: options, resourceLimits })
    try {
      while (next < seeds.length) {
        const summary = await ask(worker, seeds[next++]!)
        tally(report, summary)
        onSeed(summary)
      }
    } finally {
      await worker.terminate()
    }
  }
  await Promise.all(Array.from({ length: Math.min(threads, seeds.length) }, work))
  report.failingSeeds.sort((a, b) => a - b)
  return report
}

function ask(worker: Worker, seed: number): Promise<SeedSummary> {
  return new Promise((resolve, reject) => {
    const died = (error: Error) => reject(new Error(`seed ${seed}: ${error.message}`, { cause: error }))
    worker.once('error', died)
    worker.once('message', (summary: SeedSummary) => {
      worker.off('error', died)
      resolve(summary)
    })
    worker.postMessage(seed)
  })
}

function tally(report: SeedsReport, { seed, violations, counts, situations }: SeedSummary): void {
  for (const name of situations) report.situations[name]++
  report.seeds++
  report.violations += violations.length
  if (violations.length > 0) report.failingSeeds.push(seed)
  for (const [name, count] of Object.entries(counts)) report.counts[name] = (report.counts[name] ?? 0) + count
}
