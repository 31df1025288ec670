import { expect, test } from 'vitest'
import type { Session } from '../../sessions/session.js'
import { LongPoll } from './long-poll.js'

test.each([
  ['nothing', false],
  ['wake', true],
  ['input', true],
  ['earlier input', true],
])('after %s, a poll ends with the turn: %s', async (event, endsEarly) => {
  const [soon, timers] = [[] as (() => void)[], new Map<number, () => void>()]
  const runtime = {
    soon: (run: () => void) => soon.push(run),
    after(ms: number, run: () => void) {
      timers.set(ms, run)
      return () => timers.delete(ms)
    },
  }
  const link = { stats: () => ({ queryBytes: Number(/ input/.test(event)) }) }
  const session = { node: { router: { runtime } }, link } as unknown as Session
  const poll = new LongPoll(session)
  poll.wake()
  let hasEnded = false
  void poll.wait().then(() => (hasEnded = true))
  const endsAfter = (callbacks: Iterable<() => void>) => {
    for (const run of callbacks) run()
    return new Promise(setImmediate).then(() => hasEnded)
  }
  if (event === 'wake') poll.wake()
  if (event === 'input') session.onInput!()
  expect([await endsAfter([]), [...timers.keys()]]).toEqual([false, [250]])
  expect([await endsAfter(soon), await endsAfter(timers.values())]).toEqual([endsEarly, true])
  expect([timers.size, session.onInput]).toEqual([0, undefined])
})
