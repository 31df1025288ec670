import { expect, test } from 'vitest'
import { RequestTimeouts } from '../request/request-timeouts.js'

/** Partition 1 is down. The request timeout is 1000 ms. */
function timeoutsAfterStall(stallMs: number) {
  const node = { heldUpMs: () => stallMs, strong: { works: (partition: number) => partition !== 1 } }
  const partitionOf = (key: Uint8Array) => key[0]
  return new RequestTimeouts({ node, partitionOf, runtime: { nowMs: () => 7 } } as never, 1000)
}

test.each([
  [0, 1000],
  [300.5, 700],
  [5000, 500],
])('an event loop stall of %s ms leaves a timeout of %s ms', (stallMs, timeoutMs) => {
  expect(timeoutsAfterStall(stallMs).deadline()).toMatchObject({ timeoutMs, atMs: 7 + timeoutMs, isOverdue: false })
})

test.each([
  [400, false, [600, 600]],
  [999, true, [50, 50]],
  [1000, false, [50, 0]],
  [1000, true, [0, 0]],
])('commands that waited %s ms (timed out again: %s) get the timeouts %j', (waitedMs, hasTimedOutAgain, timeouts) => {
  const deadline = timeoutsAfterStall(0).deadlineAfter({ nowMs: 7, waitedMs, hasTimedOutAgain })
  expect([deadline.timeoutMsFor(0), deadline.timeoutMsFor(1)]).toEqual(timeouts)
  expect([0, 1].map((partition) => deadline.refuses(Uint8Array.of(partition)))).toEqual(timeouts.map((ms) => ms === 0))
})

test('the timeouts of one Redis connection do not affect later requests', () => {
  const timeouts = timeoutsAfterStall(0)
  timeouts.deadlineAfter({ nowMs: 7, waitedMs: 2000, hasTimedOutAgain: true })
  const deadline = timeouts.deadline()
  expect([deadline.timeoutMsFor(1), deadline.isOverdue, deadline.refuses(Uint8Array.of(0))]).toEqual([
    1000,
    false,
    false,
  ])
})
