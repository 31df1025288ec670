import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { requireSpareFiles } from '@caskade/engine/internal'
import { BackupError, codeOf } from './errors.js'
import { type JobName, type JobResponse, jobs } from './jobs.js'

/** The worker's script. Bundled builds replace this URL with the worker's source text. */
const script: URL | string = new URL('./job-worker.js', import.meta.url)
/** Jobs with less input run on the calling thread, because they take less time than starting a thread. */
const threadBytesMin = 512 << 10

/**
 * Runs jobs on up to `size` worker threads, which are started on demand. The queue is unbounded, so callers must limit
 * how many jobs they submit.
 */
export class JobPool implements AsyncDisposable {
  readonly size: number
  readonly #idle: Worker[] = []
  readonly #waiting: (() => void)[] = []
  #running = 0

  constructor(size: number) {
    this.size = size
  }

  run<Name extends JobName>(
    name: Name,
    input: Parameters<(typeof jobs)[Name]>[0],
    inputBytes: number,
  ): ReturnType<(typeof jobs)[Name]> {
    return (inputBytes < threadBytesMin ? jobs[name](input as never) : this.#runQueued(name, input as never)) as never
  }

  async #runQueued(name: JobName, input: never): Promise<unknown> {
    if (this.#running++ >= this.size) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      const worker = this.#idle.pop() ?? startWorker()
      if (worker === undefined) return await jobs[name](input)
      worker.postMessage({ name, input })
      // `once` rejects if the worker thread dies with an error.
      const [response] = (await once(worker, 'message')) as [JobResponse]
      this.#idle.push(worker)
      if ('result' in response) return response.result
      throw response.isDamage ? new BackupError('CASKADE_CORRUPTION', response.error.message) : response.error
    } finally {
      this.#running--
      this.#waiting.shift()?.()
    }
  }

  /** Terminates the idle threads. Call it only when no job is running. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((worker) => worker.terminate()))
  }
}

/** Starts a worker thread. Returns `undefined` if the process's permissions or resource limits do not allow one. */
function startWorker(): Worker | undefined {
  try {
    requireSpareFiles('start a thread')
    return new Worker(script, { eval: typeof script === 'string', workerData: {}, execArgv: [] })
  } catch (error) {
    if (!['ERR_ACCESS_DENIED', 'ERR_WORKER_INIT_FAILED', 'CASKADE_EXHAUSTED'].includes(String(codeOf(error))))
      throw error
    return undefined
  }
}
