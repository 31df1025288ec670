import { expect, test } from 'vitest'
import { RequestDeadline } from './request-deadline.js'

/** Partition 1 is down. The request timeout is 1000 ms. */
function deadlineAfterStall(stallMs: number) {
  const node = { heldUpMs: () => stallMs, strong: { works: (partition: number) => partition !== 1 } }
  return new RequestDeadline({ node, runtime: { nowMs: () => 0 } } as never, 1000)
}

test.each([
  [0, 1000],
  [300.5, 700],
  [5000, 500],
])('an event loop stall of %s ms leaves a timeout of %s ms', (stallMs, timeoutMs) => {
  expect(deadlineAfterStall(stallMs).timeoutMs).toBe(timeoutMs)
})

test.each([
  [400, false, [600, 600]],
  [999, true, [50, 50]],
  [1000, false, [50, 0]],
  [1000, true, [0, 0]],
])('commands that waited %s ms (timed out again: %s) get the timeouts %j', (waitedMs, hasTimedOutAgain, timeouts) => {
  const deadline = deadlineAfterStall(0)
  deadline.beginSubmitting(waitedMs, hasTimedOutAgain)
  expect([deadline.timeoutMsFor(0), deadline.timeoutMsFor(1)]).toEqual(timeouts)
})

test('the timeouts of one Redis connection do not affect later requests', () => {
  const deadline = deadlineAfterStall(0)
  deadline.beginSubmitting(2000, true)
  deadline.endSubmitting()
  expect([deadline.timeoutMs, deadline.isOverdue, deadline.isDown(0)]).toEqual([1000, false, false])
})
