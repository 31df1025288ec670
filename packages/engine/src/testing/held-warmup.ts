import { WorkerPool } from '../jobs/worker-pool.js'

/**
 * Holds back all of this thread's warm-up jobs, which read table files in the background, until the result is disposed.
 * This simulates a very slow disk. Dispose the result before closing the store.
 */
export function holdWarmup(): Disposable {
  const { enqueue } = WorkerPool.prototype
  const held: (() => void)[] = []
  WorkerPool.prototype.enqueue = function (runner) {
    if (runner.queue === 'warmup') held.push(() => enqueue.call(this, runner))
    else enqueue.call(this, runner)
  }
  return {
    [Symbol.dispose]() {
      WorkerPool.prototype.enqueue = enqueue
      for (const begin of held.splice(0)) begin()
    },
  }
}
