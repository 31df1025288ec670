import { InvariantError, onBrokenInvariant } from './invariant.js'

let latest: InvariantError | undefined
onBrokenInvariant((error) => {
  latest = error
})

/** Returns a mark for `brokenSince`. */
export const invariantMark = (): unknown => latest

/**
 * Returns the latest invariant that has broken in this thread since `mark` was taken, even if its error was caught.
 * Only synchronous code may run in between, or the invariant could belong to other work.
 */
export const brokenSince = (mark: unknown): InvariantError | undefined => (latest === mark ? undefined : latest)

/** Runs synchronous code. If an invariant breaks in it, throws that error, even if the code caught or replaced it. */
export function exposingInvariants<T>(action: () => T): T {
  const mark = invariantMark()
  let result: T
  try {
    result = action()
  } catch (error) {
    throw brokenSince(mark) ?? error
  }
  const broken = brokenSince(mark)
  if (broken !== undefined) throw broken
  return result
}

/**
 * Attributes broken invariants to one store or record log, which then becomes read-only. Other stores of the process
 * are unaffected. See docs/internals/engine/durability.md#invariants.
 */
export class InvariantGuard {
  /** Makes the store read-only. */
  readonly report: (error: InvariantError) => void

  constructor(report: (error: InvariantError) => void) {
    this.report = report
  }

  /** Reports `error` if it is a broken invariant, and otherwise throws it. For cleanups, whose result nobody needs. */
  absorb(error: unknown): void {
    if (!(error instanceof InvariantError)) throw error
    this.report(error)
  }

  /** Runs synchronous code that has no caller to throw to, and reports any invariant that breaks in it. */
  contain(action: () => void): void {
    try {
      exposingInvariants(action)
    } catch (error) {
      this.absorb(error)
    }
  }
}
