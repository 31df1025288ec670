import os from 'node:os'
import { workerData } from 'node:worker_threads'
import { startGarbageCollection } from './io/garbage-collection.js'
import { sizeForMemory } from './io/memory-limit.js'
import { runPostedJob } from './job-run.js'
import { ThreadGarbage } from './jobs/thread-garbage.js'
import { jobQueues, type PostedJob, type ThreadStart } from './jobs/worker-pool.js'
import { dropKernel } from './kernel/kernel.js'
import type { HashIndexData } from './lsm/table/hash-index.js'
import { enableCpuYield } from './tools/cpu-yield.js'

// Entry point of a background worker thread, which runs posted jobs one at a time.

/** At this nice value, the kernel gives a thread about a tenth of the CPU time of a competing thread at nice 0. */
const niceness = 10
/** Maximum bytes of unreachable buffers that a thread may accumulate before collecting them, when memory is ample. */
const garbageBytesMax = 64 << 20

const { port, done, queue, dedicatedBytes, idleMs } = workerData as ThreadStart
const isDedicated = dedicatedBytes !== undefined

// A library's threads keep their priority, because its writers wait for them once garbage builds up. Only Linux has
// per-thread priorities: elsewhere the call would affect the entire process.
const givesWay = isDedicated && process.platform === 'linux'
if (givesWay) enableCpuYield()
try {
  // Only ever raise the nice value. Lowering it needs a privilege, and a higher inherited value is deliberate.
  if (givesWay && jobQueues[queue].isLowPriority && os.getPriority() < niceness) os.setPriority(niceness)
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
