import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { defaultWriteSizes, runLarge, type Supply } from '@caskade/cluster/internal'
import type { NodeCalls, ThreadData, ThreadJob, ThreadMessage } from './thread-messages.js'
import { ThreadNode } from './thread-node.js'

/** Longer memory is not shared with anything that this thread still needs, so it moves without a copy. */
const movedBytesMin = 256 << 10

const { port, answered } = workerData as ThreadData
let waitedMs = 0

function ask(message: ThreadMessage): unknown {
  const startMs = performance.now()
  parentPort!.postMessage(message)
  while (Atomics.exchange(answered, 0, 0) === 0) Atomics.wait(answered, 0, 0)
  waitedMs += performance.now() - startMs
  return receiveMessageOnPort(port)!.message
}

const calls = new Proxy({} as NodeCalls, {
  get:
    (_, name: keyof NodeCalls) =>
    (...args: unknown[]) =>
      ask({ kind: 'call', name, args }),
})

parentPort!.on('message', (job: ThreadJob) => {
  // Waiting does not count for the time of a script.
  const node = new ThreadNode(job, calls, () => performance.now() - waitedMs)
  const { partitionOf, newId } = node
  const rules = { ...defaultWriteSizes, partitionOf, newId, bytesMax: 4 * job.limits.outputBytesMax }
  const result = runLarge(
    job,
    rules,
    (wants) => ask(wants) as Supply,
    (store) => node.run(store),
  )
  const all = result.kind === 'done' ? [result.reply, ...result.staged.map(({ writes }) => writes)] : []
  const moved = all.filter(({ length }) => length >= movedBytesMin).map(({ buffer }) => buffer as ArrayBuffer)
  parentPort!.postMessage({ ...result, ...node.aftermath } satisfies ThreadMessage, moved)
})
