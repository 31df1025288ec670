import { availableParallelism } from 'node:os'
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { dedicatedMemoryBytes, isProcessDedicated } from '../dedicated-process.js'
import { CaskadeError } from '../errors.js'
import { clearTimeout, inNextTurn, setTimeout } from '../real-timers.js'
import { type JobError, unpackError } from './job-error.js'
import type { Job, JobCallback, JobRunner } from './job-runner.js'
import { countSharedMemory } from './shared-memory.js'

/** How a thread is started: jobs arrive at `port`, and each is answered there with a `JobResponse`. */
export interface ThreadStart {
  port: MessagePort
  /** Number of jobs that all threads have answered. The main thread can wait for it without its event loop. */
  done: Int32Array
  /** Where a thread without a file of its own finds koffi. */
  url: string
  queue: JobQueue
  /** See `dedicatedMemoryBytes`. */
  dedicatedBytes: number | undefined
  /** A thread that never ends frees its memory after so long without a job. */
  idleMs: number
}

/** A job as it is posted to a thread. */
export interface PostedJob {
  job: Job
  mmap: 'auto' | 'off'
  /** Of an encrypted store: its `KeyRing`. */
  keys?: unknown
  /** Shared memory; not 0: the store is closing, and nobody wants the result. */
  stopping: Int32Array
}

export interface JobResponse {
  result?: unknown
  error?: JobError
}

/** Runs a job as a thread would, in the calling one. */
export type RunInPlace = (posted: PostedJob) => JobResponse

/**
 * `writers`: short jobs that writers may come to wait for. `background`: long ones. `healing`: the removal of damage, for
 * which a cluster may wait. `warmup`: jobs that do not keep the process alive. No lane waits for the jobs of another.
 */
export type JobQueue = 'writers' | 'background' | 'healing' | 'warmup'

/**
 * An idle thread ends after this time, and its memory goes back to the system. Starting another takes some 50 ms, and
 * compiling its code again some 200 ms of a core.
 */
const idleMsMax = 15_000
/** Jobs create much garbage and keep little. V8's default of 48 MiB for each thread would only stay resident longer. */
const youngGenerationMbMax = 6
/** A job with no more bytes than this takes less time than the start of a thread. */
const inPlaceBytesMax = 64 << 10
/** So long a process that exits waits for its threads to leave their jobs. */
const exitWaitMsMax = 5000

interface Thread {
  readonly queue: JobQueue
  readonly worker: Worker
  readonly port: MessagePort
  /** Whose job it runs. */
  runner: PooledRunner | undefined
  idle: NodeJS.Timeout | undefined
}

/**
 * The threads that run the background jobs of all stores in a process. They are started when needed and end when idle,
 * except in a server. Small jobs run in place while there is no thread.
 */
export class WorkerPool {
  readonly #script: URL | string
  readonly runInPlace: RunInPlace
  readonly #idleMs: number
  readonly #threadsMax: Record<JobQueue, number>
  readonly #threads: Thread[] = []
  readonly #waiting: Record<JobQueue, PooledRunner[]> = { writers: [], background: [], healing: [], warmup: [] }
  readonly #done = new Int32Array(new SharedArrayBuffer(4))

  /** `script`: the program of a thread, its file or its text. */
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
    this.#threadsMax = { ...threadsMax, healing: 2, warmup: 1 }
  }

  /** A queue of its own: its jobs run one after the other, on any thread of the lane. */
  runner(queue: JobQueue, mmap: 'auto' | 'off', keys?: unknown): JobRunner {
    return new PooledRunner(this, queue, mmap, keys)
  }

  /** Number of threads there are. */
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

  /** False: a thread has its job already, and keeps the process alive until it answers. */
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
        // Out of descriptors, threads or memory.
        const message = `cannot start a background thread: ${(error as Error).message}`
        runner.complete({ error: { message, code: 'CASKADE_EXHAUSTED' } })
        continue
      }
      clearTimeout(thread.idle)
      thread.runner = runner
      // The thread, not its port: if the thread dies, the process must live on until it has noticed.
      if (queue !== 'warmup') thread.worker.ref()
      thread.port.postMessage(runner.posted())
    }
  }

  #start(queue: JobQueue): Thread {
    const { port1, port2 } = new MessageChannel()
    // A program bundled as CommonJS has no `import.meta.url`.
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
    // A job catches its own errors. What arrives here has ended the thread: out of memory, say.
    worker.on('error', (error) => this.#onThreadLost(thread, error))
    worker.on('exit', () => this.#onThreadLost(thread, new Error('its thread exited')))
    port1.on('message', (response: JobResponse) => this.#onResponse(thread, response))
    port1.unref()
    if (this.#threads.push(thread) === 1) process.on('exit', this.#beforeExit)
    return thread
  }

  /** Node terminates the threads at the exit. One that is in koffi then, or loads it, would abort the process. */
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
   * Without its port a thread has nothing to wait for, and exits. `terminate` could abort the process in native code.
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
    // Before the answer is handled, or the thread would be given the next job.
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

  /** Takes the answers that have arrived, without the event loop. */
  drain(): void {
    for (const thread of [...this.#threads]) {
      const received = receiveMessageOnPort(thread.port)
      if (received !== undefined) this.#onResponse(thread, received.message)
    }
  }

  get completedCount(): number {
    return Atomics.load(this.#done, 0)
  }

  /** Blocks the calling thread until any thread has answered since `completedCount` was read, or the time is over: `false`. */
  waitForResponse(completedCount: number, timeoutMs: number): boolean {
    return Atomics.wait(this.#done, 0, completedCount, timeoutMs) !== 'timed-out'
  }
}

interface QueuedJob {
  job: Job
  callback: JobCallback<unknown>
}

class PooledRunner implements JobRunner {
  readonly queue: JobQueue
  readonly #pool: WorkerPool
  readonly #mmap: 'auto' | 'off'
  readonly #keys: unknown
  readonly #stopping = new Int32Array(new SharedArrayBuffer(4))
  /** The first one is running, or waits for a thread. */
  readonly #jobs: QueuedJob[] = []
  #response: JobResponse | undefined
  /** The first job is to be run in the calling thread. */
  #isInPlace = false
  #onStopped: (() => void) | undefined

  constructor(pool: WorkerPool, queue: JobQueue, mmap: 'auto' | 'off', keys: unknown) {
    this.#pool = pool
    this.queue = queue
    this.#mmap = mmap
    this.#keys = keys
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

  /** Runs the first job in the calling thread: when the event loop turns, or in `pump` or `wait` before that. */
  scheduleInPlace(): void {
    this.#isInPlace = true
    inNextTurn(() => this.#deliver())
  }

  /**
   * Keeps the answer until the caller asks for it, or the event loop turns. A callback never runs inside another
   * store's call.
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
      callback(stoppedError(), undefined)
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
    // Under fake timers the deadline never comes.
    for (let hasTimedOut = false; ; ) {
      const { completedCount } = this.#pool
      this.#pool.drain()
      const leftMs = deadline - performance.now()
      if (this.#response !== undefined || this.#isInPlace || leftMs <= 0 || hasTimedOut) break
      hasTimedOut = !this.#pool.waitForResponse(completedCount, leftMs)
    }
    this.#deliver()
  }

  /** Tells the running job that nobody wants its result. */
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
    this.#response = undefined
    for (const { callback } of this.#jobs.splice(0)) callback(stoppedError(), undefined)
  }
}

const stoppedError = () => new CaskadeError('CASKADE_ABORTED', 'the store was closed before the job ended')
