import { expect, test } from 'vitest'
import { RequestClock } from './request-clock.js'

/** The store's clock is at 100. */
function clockWith(clusterClock: object | undefined, more: object = {}): RequestClock {
  const clock = { now: () => 100, hasExpired: (expiresAt: number) => expiresAt <= 100 }
  return new RequestClock({ node: { records: { clock }, clusterClock, ...more } } as never)
}

test.each([
  ['without a cluster clock', undefined, true, 100],
  ['that knows the time', { isKnown: true }, true, 100],
  ['with a later guess', { isKnown: false, guessMs: 200 }, false, 200],
  ['with an earlier guess', { isKnown: false, guessMs: 50 }, false, 100],
])('requests of a node %s use the later of the guess and the stored time', (_, clusterClock, isKnown, nowMs) => {
  const clock = clockWith(clusterClock)
  expect([clock.isKnown, clock.now(), clock.hasExpired(nowMs), clock.hasExpired(nowMs + 1)]).toEqual([
    isKnown,
    nowMs,
    true,
    false,
  ])
})

test('ready() rejects with the refusal of a request that has waited until its deadline', async () => {
  const awaitTime = async (needsPeer: boolean, deadlineMs: number) =>
    needsPeer ? { message: `no time at ${deadlineMs}` } : undefined
  const clock = clockWith(undefined, { awaitTime })
  await expect(clock.ready(false, 5)).resolves.toBeUndefined()
  await expect(clock.ready(true, 5)).rejects.toMatchObject({ code: 'CASKADE_UNAVAILABLE', message: 'no time at 5' })
})
