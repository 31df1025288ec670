import { inTurns, medianBy, ratiosOf, spreadPercent } from '@caskade/bench'

/** One line of the report. Figures that do not apply to the benchmark are absent. */
export interface Measurement {
  bench: string
  subject: string
  n: number
  opsPerSec?: number
  p50Us?: number
  p99Us?: number
  p999Us?: number
  maxUs?: number
  cpuUsPerOp?: number
  rssBytes?: number
  /**
   * The part of `rssBytes` that is not mapped files: heap, buffers, stacks. The kernel can take pages of files back.
   */
  anonymousBytes?: number
  diskBytes?: number
  tableReadPercent?: number
}

export interface Comparison {
  bench: string
  subject: string
  bestPeer: string
  /** Above 1: ours is better. */
  ratio: number
  spreadPercent?: number
}

/** The main figure of a benchmark, as a number that is higher for a better store. */
function mainMetric({ bench, opsPerSec, diskBytes, rssBytes, maxUs }: Measurement): number {
  if (bench === 'disk') return 1 / diskBytes!
  if (bench === 'memory') return 1 / rssBytes!
  if (bench === 'reopen') return 1 / maxUs!
  return opsPerSec!
}

/** Compares each of our stores with the best of the others, for every benchmark that both have run. */
export function compare(
  measurements: readonly Measurement[],
  isOurs: (subject: string) => boolean,
  score = mainMetric,
): Comparison[] {
  return measurements
    .filter(({ subject }) => isOurs(subject))
    .flatMap((ours) => {
      const others = measurements.filter(({ bench, subject }) => bench === ours.bench && !isOurs(subject))
      if (others.length === 0) return []
      const best = others.reduce((leader, other) => (score(other) > score(leader) ? other : leader))
      const ratio = Number((score(ours) / score(best)).toFixed(3))
      return [{ bench: ours.bench, subject: ours.subject, bestPeer: best.subject, ratio }]
    })
}

/** A line of a store and benchmark. */
const nameOf = ({ bench, subject }: Pick<Measurement, 'bench' | 'subject'>): string => `${bench} ${subject}`

/**
 * Measures the stores in turns, and compares them. `measure` returns the lines of one round. `summarize` makes one line
 * of all rounds of a store and benchmark, by default the one with the median score.
 */
export async function compareInTurns<Line extends Measurement>(
  stores: readonly string[],
  {
    rounds,
    isOurs,
    score = mainMetric,
    summarize = (lines) => medianBy(lines, score),
  }: {
    rounds: number
    isOurs: (subject: string) => boolean
    score?: (line: Measurement) => number
    summarize?: (lines: Line[]) => Line
  },
  measure: (store: string) => Line[] | Promise<Line[]>,
): Promise<{ lines: Line[]; comparisons: Comparison[] }> {
  function resultOf(found: Line[][][]): { lines: Line[]; comparisons: Comparison[] } {
    const byName = Map.groupBy(found.flat(2), nameOf)
    const lines = Array.from(byName.values(), (all) => summarize(all))
    const comparisons = compare(lines, isOurs, score).map((comparison) => {
      const others = byName.get(nameOf({ ...comparison, subject: comparison.bestPeer }))!
      // A store that failed in some round has fewer.
      const ours = byName.get(nameOf(comparison))!.slice(0, others.length)
      if (ours.length === 1) return comparison
      return { ...comparison, spreadPercent: spreadPercent(ratiosOf(ours, others, score)) }
    })
    return { lines, comparisons }
  }
  const spreadsOf = (found: Line[][][]): number[] =>
    resultOf(found).comparisons.flatMap((each) => each.spreadPercent ?? [])
  return resultOf(await inTurns(stores, { rounds, spreadsOf }, measure))
}
