import os from 'node:os'
import { workerData } from 'node:worker_threads'
import { startGarbageCollection } from './io/garbage-collection.js'
import { sizeForMemory } from './io/memory-limit.js'
import { runPostedJob } from './job-run.js'
import { enableCpuYield } from './jobs/cpu-yield.js'
import { ThreadGarbage } from './jobs/thread-garbage.js'
import type { PostedJob, ThreadStart } from './jobs/worker-pool.js'
import { dropKernel } from './kernel/kernel.js'
import type { HashIndexData } from './lsm/table/hash-index.js'

// Entry point of a background worker thread, which runs posted jobs one at a time.

/** At this nice value, the kernel gives a thread about a tenth of the CPU time of a competing thread at nice 0. */
const niceness = 10
/** Maximum bytes of unreachable buffers that a thread may accumulate before collecting them, when memory is ample. */
const garbageBytesMax = 64 << 20

const { port, done, queue, dedicatedBytes, idleMs } = workerData as ThreadStart
const isDedicated = dedicatedBytes !== undefined

// Lower the priority of a server's background threads, so that reads and writes on the main thread go first on a busy machine.
// Write throttling keeps these threads from starving. Two kinds of thread keep their priority: online repair, because
// reads and writes may be waiting for it, and the cache warm-up, because unthrottled reads of a cold store would starve
// it. A library's threads keep their priority too, because its writers wait for them once garbage builds up. Only Linux
// has per-thread priorities: elsewhere the call would affect the entire process.
const isBackground = isDedicated && queue !== 'healing' && queue !== 'warmup' && process.platform === 'linux'
if (isBackground) enableCpuYield()
try {
  // Only ever raise the nice value. Lowering it needs a privilege, and a higher inherited value is deliberate.
  if (isBackground && os.getPriority() < niceness) os.setPriority(niceness)
} catch {
  // A sandbox may forbid the call. The lower priority is optional, so ignore the error.
}

function bufferBytes(): number {
  try {
    return process.memoryUsage().arrayBuffers
  } catch {
    // `memoryUsage` opens a file in /proc, which fails when file descriptors run out.
    return 0
  }
}

const memory = { bufferBytes, collect: startGarbageCollection, dropCaches: dropKernel }
const garbage = isDedicated
  ? new ThreadGarbage(memory, sizeForMemory(garbageBytesMax, dedicatedBytes), idleMs)
  : undefined

port.on('message', (posted: PostedJob) => {
  const response = runPostedJob(posted)
  // A hash index is moved, because copying a large one would stall the main thread.
  const index = posted.job.type === 'hash-index' ? (response.result as HashIndexData | undefined) : undefined
  port.postMessage(response, index ? [index.cells.buffer as ArrayBuffer] : [])
  // Increment the counter only after posting, so that a thread waiting on the counter finds the response in its port.
  Atomics.add(done, 0, 1)
  Atomics.notify(done, 0)
  garbage?.afterJob([posted.job, response.result])
})
