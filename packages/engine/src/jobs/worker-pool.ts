import { availableParallelism } from 'node:os'
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { CaskadeError } from '../errors/errors.js'
import { requireSpareFiles } from '../io/open-files.js'
import { dedicatedMemoryBytes, isProcessDedicated } from '../tools/dedicated-process.js'
import { clearTimeout, inNextTurn, setTimeout } from '../tools/real-timers.js'
import { type JobError, unpackError } from './job-error.js'
import type { Job, JobCallback, JobRunner } from './job-runner.js'
import { countSharedMemory } from './shared-memory.js'

/**
 * The `workerData` of a worker thread. The thread receives jobs on `port`, and replies there with one `JobResponse`
 * each.
 */
export interface ThreadStart {
  port: MessagePort
  /**
   * Shared counter of the jobs that all threads have completed. The main thread can block on it with `Atomics.wait`.
   */
  done: Int32Array
  /** Module URL from which a thread that was started from source text resolves koffi. */
  url: string
  queue: JobQueue
  /** The server's memory limit, or `undefined` outside a server. See `dedicatedMemoryBytes`. */
  dedicatedBytes: number | undefined
  /** Idle time after which a server's permanent thread frees its memory. */
  idleMs: number
}

/** A job as it is posted to a thread. */
export interface PostedJob {
  job: Job
  mmap: 'auto' | 'off'
  /** The store's `KeyRing`, if it is encrypted. */
  keys?: unknown
  /**
   * Cancellation flag in shared memory. A non-zero value means that the store is closing and the result is not needed.
   */
  stopping: Int32Array
}

export interface JobResponse {
  result?: unknown
  error?: JobError
}

/** Runs a job synchronously in the calling thread instead of a worker. */
export type RunInPlace = (posted: PostedJob) => JobResponse

/**
 * The job queues. Each has its own threads, so it never waits for another queue's jobs. In a server, those of a queue with
 * `isLowPriority` let the main thread go first.
 */
export const jobQueues = {
  /** Short jobs that can stall writes. Write throttling keeps them from starving, like those of `background`. */
  writers: { isLowPriority: true, keepsProcessAlive: true },
  /** Long jobs. */
  background: { isLowPriority: true, keepsProcessAlive: true },
  /** Jobs that only speed up reads. */
  optional: { isLowPriority: true, keepsProcessAlive: false },
  /** Online repair, for which reads and writes may be waiting. */
  healing: { isLowPriority: false, keepsProcessAlive: true },
  /** The warm-up of a cold store, whose unthrottled reads would starve it at a low priority. */
  warmup: { isLowPriority: false, keepsProcessAlive: false },
} as const

export type JobQueue = keyof typeof jobQueues
/** A queue for all jobs, or the function that returns each job's. */
type QueueChoice = JobQueue | ((job: Job) => JobQueue)

/**
 * Idle time after which a thread exits and releases its memory. Starting a new thread takes about 50 ms, and
 * recompiling its code about 200 ms of CPU time.
 */
const idleMsMax = 15_000
/**
 * Young generation size of a worker's heap. Jobs create much garbage and retain little, so V8's far larger default
 * would only increase resident memory.
 */
const youngGenerationMbMax = 6
/** Maximum size of a job that may run in the calling thread. Such a job takes less time than starting a worker. */
const inPlaceBytesMax = 64 << 10
/** Maximum time that an exiting process waits for its threads to abandon their jobs. */
const exitWaitMsMax = 5000

interface Thread {
  readonly queue: JobQueue
  readonly worker: Worker
  readonly port: MessagePort
  /** The `JobRunner` whose job this thread is running, or `undefined` if the thread is idle. */
  runner: PooledRunner | undefined
  idle: NodeJS.Timeout | undefined
}

/**
 * Owns the worker threads that run the background jobs of all stores and record logs in a process, which submit jobs
 * through `runner`.
 *
 * Each thread serves one `JobQueue` and runs one job at a time. Threads start on demand and exit when idle, except in a
 * server, where they stay alive. While a queue has no thread, its small jobs run in the calling thread.
 */
export class WorkerPool {
  readonly #script: URL | string
  readonly runInPlace: RunInPlace
  readonly #idleMs: number
  readonly #threadsMax: Record<JobQueue, number>
  readonly #threads: Thread[] = []
  readonly #waiting: Record<JobQueue, PooledRunner[]> = {
    writers: [],
    background: [],
    optional: [],
    healing: [],
    warmup: [],
  }
  readonly #done = new Int32Array(new SharedArrayBuffer(4))

  /** `script` is the worker's program, as a file URL or as source text. */
  constructor(
    script: URL | string,
    runInPlace: RunInPlace,
    idleMs = idleMsMax,
    threadsMax: Record<'writers' | 'background', number> = {
      writers: 2,
      background: Math.max(2, availableParallelism() - 1),
    },
  ) {
    this.#script = script
    this.runInPlace = runInPlace
    this.#idleMs = idleMs
    this.#threadsMax = { ...threadsMax, optional: 1, healing: 2, warmup: 1 }
  }

  /** Creates a runner, whose jobs run one at a time on any thread of their queue. */
  runner(queue: QueueChoice, mmap: 'auto' | 'off', keys?: unknown): JobRunner {
    return new PooledRunner(this, queue, mmap, keys)
  }

  /** Current number of threads. */
  get size(): number {
    return this.#threads.length
  }

  runsInPlace(queue: JobQueue, { bytes = Infinity }: Job): boolean {
    return bytes <= inPlaceBytesMax && !this.#threads.some((thread) => thread.queue === queue)
  }

  enqueue(runner: PooledRunner): void {
    this.#waiting[runner.queue].push(runner)
    this.#dispatch(runner.queue)
  }

  /**
   * Removes a `JobRunner` that waits for a thread from its queue. Returns `false` if its job is already running, in
   * which case the job's thread keeps the process alive until it responds.
   */
  dequeue(runner: PooledRunner): boolean {
    const waiting = this.#waiting[runner.queue]
    const at = waiting.indexOf(runner)
    if (at >= 0) waiting.splice(at, 1)
    else this.#threads.find((thread) => thread.runner === runner)?.worker.ref()
    return at >= 0
  }

  #dispatch(queue: JobQueue): void {
    const waiting = this.#waiting[queue]
    while (waiting.length > 0) {
      const queueThreads = this.#threads.filter((thread) => thread.queue === queue)
      let thread = queueThreads.find(({ runner }) => runner === undefined)
      if (thread === undefined && queueThreads.length >= this.#threadsMax[queue]) return
      const runner = waiting.shift()!
      try {
        thread ??= this.#start(queue)
      } catch (error) {
        // The process is out of descriptors, threads or memory.
        const message = `cannot start a background thread: ${(error as Error).message}`
        runner.complete({ error: { message, code: 'CASKADE_EXHAUSTED' } })
        continue
      }
      clearTimeout(thread.idle)
      thread.runner = runner
      // Ref the worker rather than its port. If the thread dies, the process then stays alive long enough to handle the
      // worker's `error` or `exit` event.
      if (jobQueues[queue].keepsProcessAlive) thread.worker.ref()
      thread.port.postMessage(runner.posted())
    }
  }

  #start(queue: JobQueue): Thread {
    requireSpareFiles('open its files')
    const { port1, port2 } = new MessageChannel()
    // `url` falls back to `__filename`, because a program bundled as CommonJS has no `import.meta.url`.
    const workerData: ThreadStart = {
      port: port2,
      done: this.#done,
      url: import.meta.url ?? __filename,
      queue,
      dedicatedBytes: dedicatedMemoryBytes(),
      idleMs: this.#idleMs,
    }
    const worker = new Worker(this.#script, {
      eval: typeof this.#script === 'string',
      workerData,
      transferList: [port2],
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: youngGenerationMbMax },
    })
    worker.unref()
    const thread: Thread = { queue, worker, port: port1, runner: undefined, idle: undefined }
    // Jobs catch their own errors, so this event means that the thread has died, for example from running out of
    // memory.
    worker.on('error', (error: Error) => this.#onThreadLost(thread, error))
    worker.on('exit', () => this.#onThreadLost(thread, new Error('the worker thread exited')))
    port1.on('message', (response: JobResponse) => this.#onResponse(thread, response))
    port1.unref()
    if (this.#threads.push(thread) === 1) process.on('exit', this.#beforeExit)
    return thread
  }

  /**
   * Cancels running jobs and waits for them at process exit. Node then terminates the threads, which would abort the
   * process if one were calling or loading koffi.
   */
  readonly #beforeExit = (): void => {
    let busy = this.#threads.filter(({ runner }) => runner !== undefined)
    for (const { runner } of busy) runner!.cancel()
    for (let waitedMs = 0; waitedMs < exitWaitMsMax; waitedMs += 50) {
      const { completedCount } = this
      busy = busy.filter(({ port }) => receiveMessageOnPort(port) === undefined)
      if (busy.length === 0) return
      this.waitForResponse(completedCount, 50)
    }
  }

  #onResponse(thread: Thread, response: JobResponse): void {
    const { runner } = thread
    thread.runner = undefined
    thread.worker.unref()
    if (!isProcessDedicated()) thread.idle = setTimeout(() => this.#end(thread), this.#idleMs).unref()
    this.#dispatch(thread.queue)
    runner?.complete(response)
  }

  /**
   * Stops a thread by closing its port, which leaves its event loop empty. `terminate` could abort the process if the
   * thread is in native code.
   */
  #end(thread: Thread): void {
    this.#remove(thread)
    thread.port.close()
  }

  #remove(thread: Thread): void {
    clearTimeout(thread.idle)
    const at = this.#threads.indexOf(thread)
    if (at >= 0) this.#threads.splice(at, 1)
    if (this.#threads.length === 0) process.off('exit', this.#beforeExit)
  }

  #onThreadLost(thread: Thread, error: Error): void {
    if (!this.#threads.includes(thread)) return
    const last = receiveMessageOnPort(thread.port)
    // Remove the thread before handling its last response, or the next job would be dispatched to it.
    this.#end(thread)
    if (last !== undefined) {
      this.#onResponse(thread, last.message)
      return
    }
    const { runner } = thread
    thread.runner = undefined
    const { code } = error as NodeJS.ErrnoException
    const exhausted = code === 'ERR_WORKER_INIT_FAILED' || code === 'EMFILE' || code === 'ENFILE'
    runner?.complete({
      error: {
        message: `background work failed: ${error.message}`,
        code: exhausted ? 'CASKADE_EXHAUSTED' : 'CASKADE_ABORTED',
      },
    })
    this.#dispatch(thread.queue)
  }

  /** Handles the responses that have arrived, without waiting for the event loop. */
  drain(): void {
    for (const thread of [...this.#threads]) {
      const received = receiveMessageOnPort(thread.port)
      if (received !== undefined) this.#onResponse(thread, received.message)
    }
  }

  get completedCount(): number {
    return Atomics.load(this.#done, 0)
  }

  /** Blocks until any thread has completed a job since `completedCount` was read. Returns `false` on timeout. */
  waitForResponse(completedCount: number, timeoutMs: number): boolean {
    return Atomics.wait(this.#done, 0, completedCount, timeoutMs) !== 'timed-out'
  }
}

interface QueuedJob {
  job: Job
  callback: JobCallback<unknown>
}

/** A `JobRunner` that queues its jobs and submits them to a `WorkerPool` one at a time. */
class PooledRunner implements JobRunner {
  readonly #queue: QueueChoice
  readonly #pool: WorkerPool
  readonly #mmap: 'auto' | 'off'
  readonly #keys: unknown
  readonly #stopping = new Int32Array(new SharedArrayBuffer(4))
  /** Unfinished jobs in submission order. The first is running or waiting for a thread. */
  readonly #jobs: QueuedJob[] = []
  #response: JobResponse | undefined
  /** Whether the first job is scheduled to run in the calling thread. */
  #isInPlace = false
  #onStopped: (() => void) | undefined

  constructor(pool: WorkerPool, queue: QueueChoice, mmap: 'auto' | 'off', keys: unknown) {
    this.#pool = pool
    this.#queue = queue
    this.#mmap = mmap
    this.#keys = keys
  }

  /** The queue of the first job. */
  get queue(): JobQueue {
    return typeof this.#queue === 'string' ? this.#queue : this.#queue(this.#jobs[0]!.job)
  }

  get busy(): boolean {
    return this.#jobs.length > 0
  }

  run<R>(job: Job<R>, callback: JobCallback<R>): void {
    this.#jobs.push({ job, callback: callback as JobCallback<unknown> })
    if (this.#jobs.length === 1) this.#begin()
  }

  #begin(): void {
    if (this.#stopping[0] !== 0) this.complete({ error: { message: 'the store is closed', code: 'CASKADE_ABORTED' } })
    else if (this.#pool.runsInPlace(this.queue, this.#jobs[0]!.job)) this.scheduleInPlace()
    else this.#pool.enqueue(this)
  }

  posted(): PostedJob {
    return { job: this.#jobs[0]!.job, mmap: this.#mmap, keys: this.#keys, stopping: this.#stopping }
  }

  /**
   * Schedules the first job to run in the calling thread, in the next event loop turn or an earlier `pump` or `wait`.
   */
  scheduleInPlace(): void {
    this.#isInPlace = true
    inNextTurn(() => this.#deliver())
  }

  /**
   * Stores a job's response until the next `pump`, `wait` or event loop turn, so that its callback never runs inside
   * another store's call.
   */
  complete(response: JobResponse): void {
    this.#response = response
    inNextTurn(() => this.#deliver())
  }

  #deliver(): void {
    if (this.#isInPlace) {
      this.#isInPlace = false
      this.#response = this.#pool.runInPlace(this.posted())
    }
    const response = this.#response
    if (response === undefined) return
    this.#response = undefined
    const { job, callback } = this.#jobs.shift()!
    if (isProcessDedicated()) countSharedMemory([job, response.result])
    if (this.#onStopped !== undefined) {
      callback(errorAfterStop(response), undefined)
      this.#onStopped()
      return
    }
    if (this.busy) this.#begin()
    const { error, result } = response
    callback(error && unpackError(error), result)
  }

  pump(): void {
    if (!this.busy) return
    this.#pool.drain()
    this.#deliver()
  }

  wait(timeoutMs: number): void {
    const deadline = performance.now() + timeoutMs
    // Track the timeout separately, because under fake timers the clock never reaches the deadline.
    for (let hasTimedOut = false; ;) {
      const { completedCount } = this.#pool
      this.#pool.drain()
      const leftMs = deadline - performance.now()
      if (this.#response !== undefined || this.#isInPlace || leftMs <= 0 || hasTimedOut) break
      hasTimedOut = !this.#pool.waitForResponse(completedCount, leftMs)
    }
    this.#deliver()
  }

  /** Signals the running job to stop, because its result is not needed. */
  cancel(): void {
    Atomics.store(this.#stopping, 0, 1)
  }

  async stop(): Promise<void> {
    this.cancel()
    if (this.busy && !this.#isInPlace && this.#response === undefined && !this.#pool.dequeue(this))
      await new Promise<void>((resolve) => {
        this.#onStopped = resolve
      })
    this.#onStopped = undefined
    this.#isInPlace = false
    const response = this.#response
    this.#response = undefined
    for (const [i, { callback }] of this.#jobs.splice(0).entries())
      callback(errorAfterStop(i === 0 ? response : undefined), undefined)
  }
}

/** Returns the error for a job of a stopped runner. Its `response` is discarded, unless an invariant has broken. */
const errorAfterStop = (response: JobResponse | undefined): CaskadeError =>
  response?.error?.broken === undefined
    ? new CaskadeError('CASKADE_ABORTED', 'the store was closed before the job ended')
    : unpackError(response.error)
