import { readFileSync } from 'node:fs'
import { expect } from 'vitest'

/**
 * Property tests run the same cases each time, so that only a change of the code can make them fail. To search for new
 * cases, set `CASKADE_TEST_SEED` to `random` or a number. A failing property prints its seed and path.
 */
const seed = process.env.CASKADE_TEST_SEED ?? '20260101'
if (seed !== 'random') {
  if (!/^-?\d{1,10}$/.test(seed))
    throw new Error(`CASKADE_TEST_SEED is an integer or "random", not ${JSON.stringify(seed)}`)
  // Loading fast-check takes longer than most test files. Properties are in test files and in suites.
  if (/fast-check|Suite\b/.test(readFileSync(expect.getState().testPath!, 'utf8'))) {
    const fc = await import('fast-check')
    fc.configureGlobal({ seed: Number(seed) })
  }
}
