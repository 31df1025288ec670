import { CaskadeError } from '../errors/errors.js'
import type { Storage } from '../io/storage.js'
import { runJob, type StoreJob } from '../job-run.js'
import { packError, unpackError } from '../jobs/job-error.js'
import type { Job, JobCallback, JobRunner } from '../jobs/job-runner.js'
import type { StoreRunners } from '../log/log-store.js'

/**
 * A deterministic `JobRunner` that runs background jobs on the calling thread, on any storage. Each job is scheduled
 * through the `later` function, by default as a microtask. `pump` and `wait` run all queued jobs immediately.
 */
export class InlineJobs implements JobRunner {
  readonly #storage: Storage
  readonly #queue: { job: StoreJob; callback: JobCallback<unknown> }[] = []
  readonly #later: (run: () => void) => void
  #stopped = false

  constructor(storage: Storage, later: (run: () => void) => void = queueMicrotask) {
    this.#storage = storage
    this.#later = later
  }

  get busy(): boolean {
    return this.#queue.length > 0
  }

  run<R>(job: Job<R>, callback: JobCallback<R>): void {
    this.#queue.push({ job: job as StoreJob, callback: callback as JobCallback<unknown> })
    this.#later(() => this.pump())
  }

  pump(): void {
    while (this.#queue.length > 0 && !this.#stopped) this.#runFirst()
  }

  wait(): void {
    this.pump()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    for (const { callback } of this.#queue.splice(0))
      callback(new CaskadeError('CASKADE_ABORTED', 'the store was closed before the job ended'), undefined)
  }

  #runFirst(): void {
    const { job, callback } = this.#queue[0]!
    const response = this.#execute(job)
    this.#queue.shift()
    callback(response.error, response.result)
  }

  /** Runs a job. An error is serialized and deserialized, as if it came from a worker thread. */
  #execute(job: StoreJob) {
    try {
      return { error: undefined, result: runJob(this.#storage, job) }
    } catch (error) {
      return { error: unpackError(packError(error)), result: undefined }
    }
  }
}

export function inlineRunners(storage: Storage, later?: (run: () => void) => void): StoreRunners {
  const newRunner = () => new InlineJobs(storage, later)
  return {
    flusher: newRunner(),
    compactor: newRunner(),
    allocator: newRunner(),
    remover: newRunner(),
    healer: newRunner(),
    warmer: newRunner(),
    onDemand: newRunner(),
    builder: newRunner(),
  }
}
