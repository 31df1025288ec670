import type { MutantCoverage } from '@stryker-mutator/api/core'

/**
 * Reduces the tests of each mutant to the quickest ones that together take `msMax`, and at least one. Hundreds of tests
 * reach a central line, so a single survivor would otherwise take minutes.
 *
 * Stryker runs all tests for a mutant that is reached while modules load. Here that applies only if no test reaches it.
 */
export function quickestCoverage(
  coverage: MutantCoverage,
  tests: readonly { readonly id: string; readonly timeSpentMs: number }[],
  msMax: number,
): MutantCoverage {
  const spentMs = new Map<string, number>()
  const perTest: MutantCoverage['perTest'] = {}
  for (const { id, timeSpentMs } of tests.toSorted((a, b) => a.timeSpentMs - b.timeSpentMs))
    for (const [mutant, hits] of Object.entries(coverage.perTest[id] ?? {})) {
      const totalMs = (spentMs.get(mutant) ?? 0) + timeSpentMs
      if (spentMs.has(mutant) && totalMs > msMax) continue
      spentMs.set(mutant, totalMs)
      perTest[id] ??= {}
      // Stryker derives its limit on loops from the hits.
      perTest[id][mutant] = hits + (coverage.static[mutant] ?? 0)
    }
  return { perTest, static: Object.fromEntries(Object.entries(coverage.static).filter(([id]) => !spentMs.has(id))) }
}
