/** Neighbouring trials differ by at least this factor. */
const stepMin = 1.07

/** If the host of a virtual machine takes this much of the cores, it alone can delay 1 % of the requests. */
export const stolenPercentMax = 1

/** `spoiled`: it has failed while the host took `stolenPercentMax` or more. */
export type Outcome = 'passed' | 'failed' | 'spoiled'

interface Tried {
  readonly share: number
  readonly hasPassed: boolean
}

/**
 * Finds the highest share of a rate at which trials pass, or 0. It steps up after a pass and down after a failure, and
 * halves its step at each turn. Unlike a bisection, it recovers from a trial that one stall has failed, because all
 * trials count for the result. A spoiled trial is repeated, but after `trials` of them there is no
 * result.
 */
export async function highestShare(
  trials: number,
  tryShare: (share: number) => Promise<Outcome>,
  first = 0.45,
): Promise<number | undefined> {
  const tried: Tried[] = []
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
  return limitOf(tried)
}

/** How much the limit varies from trial to trial, as a logarithm, and how many trials a stall fails at any rate. */
const [blur, stallShare] = [0.1, 0.1]

/** Fits a logistic curve to all trials, by maximum likelihood. The result is at most the highest share that passed. */
function limitOf(tried: readonly Tried[]): number {
  const likelihoodOf = (limit: number): number =>
    tried.reduce((product, { share, hasPassed }) => {
      const passes = (1 - stallShare) / (1 + (share / limit) ** (1 / blur))
      return product * (hasPassed ? passes : 1 - passes)
    }, 1)
  let best = Math.max(0, ...tried.flatMap(({ share, hasPassed }) => (hasPassed ? share : [])))
  for (let thousandths = Math.floor(1000 * best); thousandths > 0; thousandths--)
    if (likelihoodOf(thousandths / 1000) > likelihoodOf(best)) best = thousandths / 1000
  return best
}
