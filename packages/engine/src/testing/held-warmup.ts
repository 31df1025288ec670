import { WorkerPool } from '../jobs/worker-pool.js'

/**
 * Holds back all of this thread's warm-up jobs, which read table files in the background, until the result is disposed.
 * This simulates a very slow disk. A store that closes meanwhile drops its job.
 */
export function holdWarmup(): Disposable {
  const { enqueue, dequeue } = WorkerPool.prototype
  const held = new Map<unknown, () => void>()
  WorkerPool.prototype.enqueue = function (runner) {
    if (runner.queue === 'warmup') held.set(runner, () => enqueue.call(this, runner))
    else enqueue.call(this, runner)
  }
  WorkerPool.prototype.dequeue = function (runner) {
    return held.delete(runner) || dequeue.call(this, runner)
  }
  return {
    [Symbol.dispose]() {
      Object.assign(WorkerPool.prototype, { enqueue, dequeue })
      for (const begin of held.values()) begin()
      held.clear()
    },
  }
}
