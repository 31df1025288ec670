import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { defaultWriteSizes, type RecordRequest, type RecordResponse, runLarge } from '@caskade/cluster/internal'
import { realRuntime } from '@caskade/engine/internal'
import { collectFloods } from '../../../buffer-floods.js'
import { watchAnonymousBytes } from '../../../resident-memory.js'
import type { NodeCalls, ThreadData, ThreadJob, ThreadMessage } from './thread-messages.js'
import { ThreadNode } from './thread-node.js'
import { WorkClock } from './work-clock.js'

/**
 * Results of at least this size are transferred instead of copied. Their buffers are not shared with anything that this
 * thread still needs.
 */
const movedBytesMin = 256 << 10
/**
 * Time added to a script's time limit for each record that this worker thread fetches from a leader. It compensates for
 * JIT warm-up, during which a record takes up to this much longer to process than on a standalone node.
 */
const extraMsPerRecord = 0.2

const { port, responseFlag, memoryLimitBytes } = workerData as ThreadData
const anonymousBytes = memoryLimitBytes === undefined ? undefined : watchAnonymousBytes()
const collectDropped = anonymousBytes && collectFloods(memoryLimitBytes!, anonymousBytes)
let clock = new WorkClock()

function callNode(message: ThreadMessage): unknown {
  const startMs = realRuntime.nowMs()
  parentPort!.postMessage(message)
  while (Atomics.exchange(responseFlag, 0, 0) === 0) Atomics.wait(responseFlag, 0, 0)
  clock.waited(realRuntime.nowMs() - startMs)
  return receiveMessageOnPort(port)!.message
}

function fetchRecords(request: RecordRequest): RecordResponse {
  const records = callNode(request) as RecordResponse
  clock.allow(extraMsPerRecord * records.count)
  return records
}

const calls = new Proxy({} as NodeCalls, {
  get:
    (_, name: keyof NodeCalls) =>
    (...args: unknown[]) =>
      callNode({ kind: 'call', name, args }),
})

parentPort!.on('message', (job: ThreadJob) => {
  clock = new WorkClock()
  const node = new ThreadNode(job, calls, clock.now)
  const { partitionOf, newId } = node
  const rules = { ...defaultWriteSizes, partitionOf, newId, bytesMax: 4 * job.limits.outputBytesMax }
  const result = runLarge(job, rules, fetchRecords, (store) => node.run(store))
  node.cursors.share()
  const all = result.kind === 'done' ? [result.reply, ...result.staged.map(({ writes }) => writes)] : []
  const moved = all.filter(({ length }) => length >= movedBytesMin).map(({ buffer }) => buffer as ArrayBuffer)
  parentPort!.postMessage({ ...result, ...node.deferred } satisfies ThreadMessage, moved)
  // The fetched records are dead now, and an idle thread would keep them while the reply is sent.
  if (collectDropped !== undefined) realRuntime.soon(collectDropped)
})
