import { durationText } from '../../number-text.js'
import type { Output } from '../command-context.js'

export interface Progress {
  /** Reports progress. `done` and `total` may be in any common unit. A `total` of 0 means unknown. */
  update(done: number, total: number, records: number): void
  stop(): void
}

const plainEveryMs = 2000
/** Rates are averaged over about this time. */
const windowMs = 60_000

interface Sample {
  readonly atMs: number
  readonly done: number
  readonly records: number
}

/**
 * Estimates the rate and the remaining time. It measures from the first update, so that work resumed from an
 * interrupted run does not inflate the rate.
 */
class RateEstimator {
  #samples: Sample[] = []

  add(sample: Sample): void {
    // Restart the rate estimate when a new phase or a new full backup begins. The record count shows this: it either
    // decreases, or rises from 0.
    const last = this.#samples.at(-1) ?? sample
    if (sample.records < last.records || (last.records === 0 && sample.records > 0)) this.#samples = []
    const samples = this.#samples
    if (samples.length === 0 || sample.atMs - samples.at(-1)!.atMs >= 1000) samples.push(sample)
    while (samples.length > 2 && sample.atMs - samples[1]!.atMs >= windowMs) samples.shift()
  }

  /** Formats the record count and, once they can be estimated, the rate and the remaining time. */
  stats({ atMs, done, records }: Sample, total: number): string[] {
    const first = this.#samples[0]!
    const seconds = (atMs - first.atMs) / 1000
    const stats = [`${records.toLocaleString('en-US')} records`]
    if (seconds <= 0) return stats
    stats.push(`${Math.round((records - first.records) / seconds).toLocaleString('en-US')}/s`)
    if (done > first.done && done < total)
      stats.push(`${durationText(1000 * Math.ceil((seconds * (total - done)) / (done - first.done)))} left`)
    return stats
  }
}

/** Reports progress as a plain line every two seconds. */
export function lineProgress(verb: string, err: Output, clock: () => number): Progress {
  const rate = new RateEstimator()
  let last = clock()
  return {
    update(done, total, records) {
      const sample = { atMs: clock(), done, records }
      rate.add(sample)
      if (sample.atMs - last < plainEveryMs) return
      last = sample.atMs
      // Omit the percentage if `done` exceeds `total`. That can happen because `total` may be an estimate of just one
      // node's keys, which also leaves out multi-master buckets.
      const percentText = total === 0 || done > total ? '' : ` ${Math.floor((100 * done) / total)} %,`
      err.write(`${verb}:${percentText} ${rate.stats(sample, total).join(', ')}\n`)
    },
    stop() {},
  }
}

/**
 * Reports progress as a bar on a terminal, and otherwise as a line every two seconds. `clock` returns monotonic
 * milliseconds.
 */
export async function createProgress(
  verb: string,
  err: Output & NodeJS.WritableStream,
  shown: boolean,
  clock: () => number,
): Promise<Progress> {
  if (!shown) return { update() {}, stop() {} }
  if (err.isTTY !== true) return lineProgress(verb, err, clock)
  const rate = new RateEstimator()
  const { default: cliProgress } = await import('cli-progress')
  const bar = new cliProgress.SingleBar({
    stream: err,
    format: `${verb} {bar} {percentage} % | {figures}`,
    barCompleteChar: '█',
    barIncompleteChar: '░',
    hideCursor: true,
    clearOnComplete: true,
  })
  bar.start(1, 0, { figures: '0 records' })
  return {
    update(done, total, records) {
      const sample = { atMs: clock(), done, records }
      rate.add(sample)
      bar.setTotal(Math.max(1, total))
      bar.update(Math.min(done, Math.max(1, total)), { figures: rate.stats(sample, total).join(' | ') })
    },
    stop() {
      bar.stop()
    },
  }
}
