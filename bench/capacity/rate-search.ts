/** Neighbouring trials differ by at least this factor. */
const stepMin = 1.07

/**
 * Finds the highest share of a rate at which trials pass, or 0. It steps up after a pass and down after a failure, and
 * halves its step at each turn. Unlike a bisection, it recovers from a trial that one stall has spoiled: the result is
 * the passed share that the most trials agree with.
 */
export async function highestShare(
  trials: number,
  passes: (share: number) => Promise<boolean>,
  first = 0.45,
): Promise<number> {
  const tried: { share: number; hasPassed: boolean }[] = []
  for (let share = first, step = 1.4; tried.length < trials;) {
    const hasPassed = await passes(share)
    if (hasPassed === !(tried.at(-1)?.hasPassed ?? hasPassed)) step = Math.max(stepMin, Math.sqrt(step))
    tried.push({ share, hasPassed })
    share = Math.min(1, Math.round(1000 * (hasPassed ? share * step : share / step)) / 1000)
  }
  const agreeing = (limit: number): number =>
    tried.filter(({ share, hasPassed }) => hasPassed === share <= limit).length
  const passed = tried.flatMap(({ share, hasPassed }) => (hasPassed ? share : []))
  return passed.sort((a, b) => agreeing(b) - agreeing(a) || a - b)[0] ?? 0
}
