import { WorkerPool } from '../jobs/worker-pool.js'

/** Until it is disposed, no warm-up job of this thread begins, as on a very slow disk. Dispose it before its store closes. */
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
