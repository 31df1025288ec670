import { sharedBuffersIn } from './shared-memory.js'

/** The memory of a background thread. */
export interface ThreadMemory {
  /** The size of its ArrayBuffers, dead or alive. */
  bufferBytes(): number
  collect(): void
  /** Drops what the thread keeps for its next job. */
  dropCaches(): void
}

/**
 * Frees what finished jobs leave in a thread that never ends. V8 would wait for 64 MiB of dead buffers in each thread, and does
 * not count shared buffers, which stay allocated until every thread that has seen them has collected.
 */
export class ThreadGarbage {
  readonly #memory: ThreadMemory
  readonly #bytesMax: number
  readonly #idleMs: number
  #idle: NodeJS.Timeout | undefined
  /** Shared bytes that jobs have used since the last collection. */
  #sharedBytes = 0

  constructor(memory: ThreadMemory, bytesMax: number, idleMs: number) {
    this.#memory = memory
    this.#bytesMax = bytesMax
    this.#idleMs = idleMs
  }

  /** `data`: the job and its result. */
  afterJob(data: unknown): void {
    for (const { byteLength } of sharedBuffersIn(data)) this.#sharedBytes += byteLength
    // In the next turn, because the caller still refers to the job.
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
