import { sharedBuffersIn } from './shared-memory.js'

/** Access to a worker thread's memory statistics and garbage collection. */
export interface ThreadMemory {
  /** Total size of the thread's ArrayBuffers, including unreachable ones. */
  bufferBytes(): number
  collect(): void
  /** Drops the caches that the thread keeps between jobs. */
  dropCaches(): void
}

/**
 * Triggers garbage collection in a server's permanent worker thread, after large jobs and when the thread is idle. Left
 * alone, V8 would let 64 MiB of dead buffers accumulate per thread. V8 also ignores the size of shared buffers, which
 * are freed only after every thread that received them has run a collection.
 */
export class ThreadGarbage {
  readonly #memory: ThreadMemory
  readonly #bytesMax: number
  readonly #idleMs: number
  #idle: NodeJS.Timeout | undefined
  /** Bytes of shared buffers that jobs have used since the last collection. */
  #sharedBytes = 0

  constructor(memory: ThreadMemory, bytesMax: number, idleMs: number) {
    this.#memory = memory
    this.#bytesMax = bytesMax
    this.#idleMs = idleMs
  }

  /** Schedules garbage collection after a job has finished. `data` holds the job and its result. */
  afterJob(data: unknown): void {
    for (const { byteLength } of sharedBuffersIn(data)) this.#sharedBytes += byteLength
    // Defer the collection to the next event loop turn, because the caller still references the job.
    if (this.#sharedBytes + this.#memory.bufferBytes() > this.#bytesMax) setImmediate(this.#collect)
    clearTimeout(this.#idle)
    this.#idle = setTimeout(this.#onIdle, this.#idleMs).unref()
  }

  readonly #collect = (): void => {
    this.#sharedBytes = 0
    this.#memory.collect()
  }

  readonly #onIdle = (): void => {
    this.#memory.dropCaches()
    this.#collect()
  }
}
