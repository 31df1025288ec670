// Loaded into a node with `--import`. It counts the blocks that the main thread executes. At its parent's first message
// it stops the clock, and from then on the thread runs only when it is ordered to.
import { readSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { Readable } from 'node:stream'
import { setImmediate as nextIteration } from 'node:timers/promises'
import { isMainThread } from 'node:worker_threads'
import { orders } from './probe-orders.js'
import { installStoppableClock } from './stoppable-clock.js'

/** Iterations of the event loop in a step. A node defers its work by a few, to wait for more input. */
const stepIterations = 10
const ownFolder = new URL('.', import.meta.url).href

const answer = (message: object): Promise<unknown> => new Promise((resolve) => process.send!(message, resolve))

/** Blocks the thread until the next order. Ends the process if the parent is gone. */
function nextOrder(): string {
  const byte = Buffer.alloc(1)
  if (readSync(0, byte) === 0) process.kill(process.pid, 'SIGKILL')
  return byte.toString()
}

async function takeCoverage(session: Session): Promise<Profiler.ScriptCoverage[]> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  return result.filter(({ url }) => url.startsWith('file:') && !url.startsWith(ownFolder))
}

async function followOrders(session: Session): Promise<never> {
  await answer([])
  for (;;) {
    if (nextOrder() === orders.takeCoverage) await answer(await takeCoverage(session))
    else {
      for (let i = 0; i < stepIterations; i++) await nextIteration()
      await answer([])
    }
  }
}

if (isMainThread) {
  // The real stream would make the descriptor of the orders non-blocking.
  Object.defineProperty(process, 'stdin', { value: Readable.from([]) })
  const stopClock = installStoppableClock()
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  process.once('message', () => {
    stopClock()
    void followOrders(session)
  })
}
