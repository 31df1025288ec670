import os from 'node:os'
import { workerData } from 'node:worker_threads'
import { startGarbageCollection } from './io/garbage-collection.js'
import { sizeForMemory } from './io/memory-limit.js'
import { runPostedJob } from './job-run.js'
import { enableCpuYield } from './jobs/cpu-yield.js'
import { ThreadGarbage } from './jobs/thread-garbage.js'
import type { PostedJob, ThreadStart } from './jobs/worker-pool.js'
import { dropKernel } from './kernel/kernel.js'

// A background thread: runs one job after the other.

/** The kernel gives such a thread a tenth of the CPU time of one at 0 when both want to run. */
const niceness = 10
/** The dead buffers that a thread may keep where memory is ample. */
const garbageBytesMax = 64 << 20

const { port, done, queue, dedicatedBytes, idleMs } = workerData as ThreadStart
const isDedicated = dedicatedBytes !== undefined

// On a busy machine, reads and writes on the main thread go first. The write throttle keeps this thread from starving.
// Healing keeps its priority, because reads and writes may be waiting for it. So does the warm-up: a cold store
// keeps the main thread busy, and nothing throttles reads.
// Only Linux has a priority for each thread: elsewhere this would set that of the whole process.
const isBackground = queue !== 'healing' && queue !== 'warmup' && process.platform === 'linux'
if (isBackground && isDedicated) enableCpuYield()
try {
  // Lowering the niceness needs a privilege, and whoever started the process with a higher one meant it.
  if (isBackground && os.getPriority() < niceness) os.setPriority(niceness)
} catch {
  // A sandbox may forbid the call. The priority is only a wish.
}

function bufferBytes(): number {
  try {
    return process.memoryUsage().arrayBuffers
  } catch {
    // The call opens a file in /proc, which fails when descriptors run out.
    return 0
  }
}

const memory = { bufferBytes, collect: startGarbageCollection, dropCaches: dropKernel }
const garbage = isDedicated
  ? new ThreadGarbage(memory, sizeForMemory(garbageBytesMax, dedicatedBytes), idleMs)
  : undefined

port.on('message', (posted: PostedJob) => {
  const response = runPostedJob(posted)
  port.postMessage(response)
  // Only after the message: a thread that waits for this count then finds the answer in its port.
  Atomics.add(done, 0, 1)
  Atomics.notify(done, 0)
  garbage?.afterJob([posted.job, response.result])
})
