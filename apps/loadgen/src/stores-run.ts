import { type Output, runLoadgen } from './loadgen-run.js'
import type { PhaseSummary } from './report-summary.js'
import type { Settings } from './settings.js'
import { StoreNode } from './store-node.js'

interface StoreRatio {
  bench: string
  phase: PhaseSummary['phase']
  subject: string
  bestPeer: string
  /** Operations per second of `subject` divided by those of `bestPeer`. */
  ratio: number
  /** 99th percentile latency of `subject` divided by that of `bestPeer`. */
  p99Ratio: number
}

/** Compares each later run with the first, phase by phase. */
export function compareStores([first, ...others]: readonly PhaseSummary[][]): StoreRatio[] {
  return others.flatMap((summaries) =>
    summaries.flatMap((summary) => {
      const base = first?.find(({ phase }) => phase === summary.phase)
      if (base === undefined) return []
      const [own, other] = [summary.latencies.all, base.latencies.all]
      if (own === undefined || other === undefined || other.opsPerSec === 0 || other.p99Us === 0) return []
      return [
        {
          bench: summary.bench,
          phase: summary.phase,
          subject: summary.subject,
          bestPeer: base.subject,
          ratio: rounded(own.opsPerSec / other.opsPerSec),
          p99Ratio: rounded(own.p99Us / other.p99Us),
        },
      ]
    }),
  )
}

const rounded = (ratio: number) => Number(ratio.toFixed(3))

export const ratioText = ({ phase, subject, bestPeer, ratio, p99Ratio }: StoreRatio) =>
  `${phase}: ${subject} does ${ratio.toFixed(2)} times the operations of ${bestPeer}; ` +
  `its p99 is ${p99Ratio.toFixed(2)} times as long`

/** Puts the same load on a new node of each backend, and compares them. Returns the worst exit code. */
export async function runOnStores(settings: Settings, output: Output, signal: AbortSignal): Promise<number> {
  const runs: PhaseSummary[][] = []
  let worst = 0
  for (const store of settings.stores) {
    if (signal.aborted) break
    await using node = await StoreNode.start(store)
    const target = settings.protocol === 'resp' ? node.resp : node.http
    const { code, summaries } = await runLoadgen(
      { ...settings, targets: [target], subject: `caskade-${store}` },
      output,
      signal,
    )
    worst = Math.max(worst, code)
    runs.push(summaries)
  }
  for (const ratio of compareStores(runs)) output.out(settings.json ? JSON.stringify(ratio) : ratioText(ratio))
  return worst
}
