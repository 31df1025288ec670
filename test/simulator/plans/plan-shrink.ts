import type { Violation } from '@caskade/cluster/internal/checking'
import type { Plan } from './plan.js'

export interface ShrunkPlan {
  readonly plan: Plan
  readonly runs: number
}

/**
 * Removes faults and operations from a plan as long as the same checker reports a violation. `run` returns the
 * violations of a plan. There are two rounds, because fewer operations may make further faults unnecessary. Takes at
 * most about `runsMax` runs.
 */
export async function shrinkPlan(
  plan: Plan,
  checker: string,
  run: (plan: Plan) => Promise<readonly Violation[]>,
  runsMax: number,
): Promise<ShrunkPlan> {
  let runs = 0
  const fails = async (candidate: Plan) => {
    runs++
    return (await run(candidate)).some((violation) => violation.checker === checker)
  }
  let least = plan
  for (let round = 0; round < 2; round++) {
    const share = runsMax / 4
    const faults = await shrinkList(least.faults, (faults) => fails({ ...least, faults }), share)
    least = { ...least, faults }
    const operations = await shrinkList(least.operations, (operations) => fails({ ...least, operations }), share)
    least = { ...least, operations }
  }
  return { plan: least, runs }
}

/**
 * Delta debugging (Zeller and Hildebrandt, 2002): looks for a minimal list for which `stillFails` is true, by removing
 * smaller and smaller parts. Makes at most `attemptsMax` attempts.
 */
export async function shrinkList<T>(
  list: readonly T[],
  stillFails: (candidate: readonly T[]) => Promise<boolean>,
  attemptsMax: number,
): Promise<readonly T[]> {
  let kept = list
  let attempts = 0
  for (
    let chunkSize = Math.ceil(list.length / 2);
    chunkSize >= 1;
    chunkSize = chunkSize === 1 ? 0 : Math.ceil(chunkSize / 2)
  ) {
    // Parts are removed from the end first, because the causes are usually near the start.
    for (let end = kept.length; end > 0; end -= chunkSize) {
      if (++attempts > attemptsMax) return kept
      const candidate = [...kept.slice(0, Math.max(0, end - chunkSize)), ...kept.slice(end)]
      if (candidate.length < kept.length && (await stillFails(candidate))) kept = candidate
    }
  }
  return kept
}
