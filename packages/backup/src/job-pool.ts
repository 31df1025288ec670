import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { BackupError, codeOf } from './errors.js'
import { type JobName, type JobResponse, jobs } from './jobs.js'

/** A bundle has the text of the worker in place of this URL. */
const script: URL | string = new URL('./job-worker.js', import.meta.url)
/** A smaller job takes less time than the start of a thread. */
const threadBytesMin = 128 << 10

/** Runs jobs in up to `size` threads, which start when they are needed. Callers bound how many jobs wait. */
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
      // It rejects if the thread ends with an error.
      const [response] = (await once(worker, 'message')) as [JobResponse]
      this.#idle.push(worker)
      if ('result' in response) return response.result
      throw response.isDamage ? new BackupError('CASKADE_CORRUPTION', response.error.message) : response.error
    } finally {
      this.#running--
      this.#waiting.shift()?.()
    }
  }

  /** Call it when no job runs. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((worker) => worker.terminate()))
  }
}

/** `undefined`: the permissions or limits of the process allow no thread. */
function startWorker(): Worker | undefined {
  try {
    return new Worker(script, { eval: typeof script === 'string', workerData: {}, execArgv: [] })
  } catch (error) {
    if (codeOf(error) !== 'ERR_ACCESS_DENIED' && codeOf(error) !== 'ERR_WORKER_INIT_FAILED') throw error
    return undefined
  }
}
