/**
 * Returns the number of rounds for a long test: `all`, or only `few` in `npm test` and CI, which set
 * `CASKADE_TEST_SHORT`.
 */
export const rounds = (all: number, few: number): number => (process.env.CASKADE_TEST_SHORT === '1' ? few : all)

const isCi = (): boolean => process.env.CASKADE_TEST_CI === '1'

/**
 * Returns the cases that a parameterized test should run. In CI (`.ci/run`), these are only the cases at the indexes
 * `inCi`, where -1 means the last case. Elsewhere all cases run.
 */
export function ciCases<Case>(all: readonly Case[], ...inCi: [number, ...number[]]): Case[] {
  if (inCi.some((index) => all.at(index) === undefined)) throw new RangeError(`${all.length} cases lack one of ${inCi}`)
  return isCi() ? inCi.map((index) => all.at(index)!) : [...all]
}

/**
 * Returns false in CI (`.ci/run`), and true elsewhere. Use it as the condition for declaring a test that CI skips.
 *
 * Each argument names another test that checks the same behavior and does run in CI, in the form
 * `end/of/path.test.ts: words of its title`. test/tiers.test.ts checks these names.
 */
export const beyondCi = (..._coveringTests: [string, ...string[]]): boolean => !isCi()
