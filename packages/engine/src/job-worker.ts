import os from 'node:os'
import { workerData } from 'node:worker_threads'
import { answerJob } from './job-run.js'
import { beginGivingWay } from './jobs/give-way.js'
import type { PostedJob, ThreadStart } from './jobs/worker-pool.js'

// A background thread: runs one job after the other.

/** The kernel gives such a thread a tenth of the CPU time of one at 0 when both want to run. */
const niceness = 10

const { port, done, lane, isDedicated } = workerData as ThreadStart

// On a busy machine, reads and writes on the main thread go first. The write throttle keeps this thread from starving.
// Healing keeps its priority, because reads and writes may be waiting for it. So does the warm-up: a cold store
// keeps the main thread busy, and nothing throttles reads.
// Only Linux has a priority for each thread: elsewhere this would set that of the whole process.
const isBackground = lane !== 'healing' && lane !== 'warmup' && process.platform === 'linux'
if (isBackground && isDedicated) beginGivingWay()
try {
  // Lowering the niceness needs a privilege, and whoever started the process with a higher one meant it.
  if (isBackground && os.getPriority() < niceness) os.setPriority(niceness)
} catch {
  // A sandbox may forbid the call. The priority is only a wish.
}

port.on('message', (posted: PostedJob) => {
  port.postMessage(answerJob(posted))
  // Only after the message: a thread that waits for this count then finds the answer in its port.
  Atomics.add(done, 0, 1)
  Atomics.notify(done, 0)
})
