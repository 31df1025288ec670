import { median } from '../runner/turns.js'

/** Neighbouring trials differ by at least this factor. */
const stepMin = 1.07

/** If the host of a virtual machine takes this much of the cores, it alone can delay 1 % of the requests. */
export const stolenPercentMax = 1

/** `spoiled`: it has failed while the host took `stolenPercentMax` or more. */
export type Outcome = 'passed' | 'failed' | 'spoiled'

/**
 * Finds the highest share of a rate at which trials pass, or 0. It steps up after a pass and down after a failure, and
 * halves its step at each turn. Unlike a bisection, it recovers from a trial that one stall has spoiled: the result is
 * the passed share that the most trials agree with. A spoiled trial is repeated, but after `trials` of them there is no
 * result.
 */
export async function highestShare(
  trials: number,
  tryShare: (share: number) => Promise<Outcome>,
  first = 0.45,
): Promise<number | undefined> {
  const tried: { share: number; hasPassed: boolean }[] = []
  for (let share = first, step = 1.4, spoiled = 0; tried.length < trials;) {
    const outcome = await tryShare(share)
    if (outcome === 'spoiled') {
      if (++spoiled === trials) return undefined
      continue
    }
    const hasPassed = outcome === 'passed'
    if (hasPassed === !(tried.at(-1)?.hasPassed ?? hasPassed)) step = Math.max(stepMin, Math.sqrt(step))
    tried.push({ share, hasPassed })
    share = Math.min(1, Math.round(1000 * (hasPassed ? share * step : share / step)) / 1000)
  }
  const agreeing = (limit: number): number =>
    tried.filter(({ share, hasPassed }) => hasPassed === share <= limit).length
  const passed = tried.flatMap(({ share, hasPassed }) => (hasPassed ? share : []))
  return passed.sort((a, b) => agreeing(b) - agreeing(a) || a - b)[0] ?? 0
}

/**
 * The speed of a virtual machine changes by a quarter within minutes. The returned function measures the CPU time of an
 * operation again, and returns the speed relative to `firstUs`, by the median of the last three times.
 */
export function speedGauge(firstUs: number, measureUs: () => Promise<number>): () => Promise<number> {
  const timesUs: number[] = []
  return async () => {
    do timesUs.push(await measureUs())
    while (timesUs.length < 3)
    return firstUs / median(timesUs.slice(-3))
  }
}
