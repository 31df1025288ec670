import { randomInt } from 'node:crypto'

const given = process.env.CASKADE_TEST_SEED ?? '20260101'
if (!/^(random|-?\d{1,10})$/.test(given))
  throw new Error(`CASKADE_TEST_SEED is an integer or "random", not ${JSON.stringify(given)}`)

/**
 * Generated tests run the same cases each time, so that only a change of the code can make them fail. To search for new
 * cases, set `CASKADE_TEST_SEED` to `random` or a number. A failed test prints the number.
 */
export const testSeed: number = given === 'random' ? randomInt(2 ** 31) : Number(given)
