import { expect, test } from 'vitest'
import { pause } from './pace.js'

test.each([2 ** 31, Infinity])('a pause of %d ms, which overflows a timer, does not end immediately', async (ms) => {
  await expect(pause(ms, AbortSignal.timeout(20))).rejects.toMatchObject({ name: 'TimeoutError' })
})
