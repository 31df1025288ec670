/** Named counts of what a component holds for unfinished work, such as bytes of a budget, leases and locks. */
export type HeldCounts = () => Readonly<Record<string, number>>

/**
 * A hook for the test suite, which is unset in production. A component calls `expectZero` when its work has ended. The
 * test then fails unless each count returns to zero. The promise resolves once that is decided, and never rejects.
 */
export const leakCheck: { expectZero?: (owner: string, counts: HeldCounts) => Promise<void> } = {}
