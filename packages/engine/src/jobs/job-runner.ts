import { CaskadeError } from '../errors/errors.js'

/**
 * A unit of background work as plain data, which is posted to a worker thread or run inline. `R` is its result type,
 * and `answer` exists only to carry that type.
 */
export interface Job<R = unknown> {
  readonly type: string
  readonly answer?: R
  /**
   * Estimated bytes that the job reads and writes. Set it if the job may be small enough to run without a worker
   * thread.
   */
  readonly bytes?: number
}

/** Receives a job's outcome: `result` on success, in which case `error` is `undefined`. */
export type JobCallback<R> = (error: CaskadeError | undefined, result: R | undefined) => void

/** Runs jobs one at a time, and calls their callbacks in submission order. */
export interface JobRunner {
  readonly busy: boolean
  run<R>(job: Job<R>, callback: JobCallback<R>): void
  /** Runs the callbacks of finished jobs without waiting for the event loop. */
  pump(): void
  /** Blocks this thread until a job finishes or `timeoutMs` elapses, and then runs callbacks like `pump`. */
  wait(timeoutMs: number): void
  /** Fails all running and queued jobs. The next open deletes any files that they were writing. */
  stop(): Promise<void>
}

/** Aborts a job if its runner's flag in shared memory says that the store is closing. */
export function throwIfStopping(stopping: Int32Array | undefined): void {
  if (stopping !== undefined && Atomics.load(stopping, 0) !== 0)
    throw new CaskadeError('CASKADE_ABORTED', 'the store is closing')
}

export function resultOf<R>(runner: JobRunner, job: Job<R>): Promise<R> {
  return new Promise((resolve, reject) => {
    runner.run(job, (error, result) => (error === undefined ? resolve(result as R) : reject(error)))
  })
}
