import type { ProbedNode } from './probed-node.js'

const timeoutMs = 60_000
/** Rounds after a reply, for the work that it does not wait for, such as that of the third replica. */
const trailingRounds = 2

/**
 * Runs paused nodes one at a time, in a fixed order, until `reply` has settled. Each node thus finds the same messages
 * together in every run, however busy the machine is.
 */
export async function inLockstep<Reply>(nodes: readonly ProbedNode[], reply: Promise<Reply>): Promise<Reply> {
  let isSettled = false
  const settle = (): boolean => (isSettled = true)
  reply.then(settle, settle)
  const round = async (): Promise<void> => {
    for (const node of nodes) await node.step()
  }
  for (const deadlineMs = performance.now() + timeoutMs; !isSettled; await round())
    if (performance.now() > deadlineMs)
      throw new Error(`no reply within ${timeoutMs / 1000} s: the request may wait for a timer, and those are stopped`)
  if (nodes.length > 1) for (let i = 0; i < trailingRounds; i++) await round()
  return reply
}
