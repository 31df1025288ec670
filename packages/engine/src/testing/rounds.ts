/**
 * How often a long test does its work: `all` rounds, or only `few` in `npm test` and in CI, which set `CASKADE_TEST_SHORT`.
 */
export const rounds = (all: number, few: number): number => (process.env.CASKADE_TEST_SHORT === '1' ? few : all)

const isCi = (): boolean => process.env.CASKADE_TEST_CI === '1'

/** The cases of one test. `.ci/run` has only those at these places, where -1 is the last. */
export function ciCases<Case>(all: readonly Case[], ...inCi: [number, ...number[]]): Case[] {
  if (inCi.some((index) => all.at(index) === undefined)) throw new RangeError(`${all.length} cases lack one of ${inCi}`)
  return isCi() ? inCi.map((index) => all.at(index)!) : [...all]
}

/**
 * False in `.ci/run`: the condition for declaring a test that it leaves out. Each argument names a test that has the rule
 * there, as `end/of/path.test.ts: words of its title`. test/tiers.test.ts checks them.
 */
export const beyondCi = (..._coveringTests: [string, ...string[]]): boolean => !isCi()
