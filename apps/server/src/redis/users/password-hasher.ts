import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { requireSpareFiles } from '@caskade/engine/internal'
import { startWorker } from '../../installed-files.js'

const waitingMax = 256
const waitingInQueueMax = 4
/** Idle time after which the worker thread is terminated. */
const idleMs = 10_000

interface Job {
  readonly salt: string
  readonly digest: string
  resolve(hash: string): void
  reject(error: unknown): void
}

/**
 * Computes scrypt hashes in a dedicated worker thread, one at a time. `Users` calls it for logins and password changes.
 * Logins are queued by client address and user, and the queues are served round-robin, so a client with many failed
 * logins does not starve the others.
 */
export class PasswordHasher {
  /** The waiting jobs by queue key. The map's order is the round-robin order. */
  readonly #queues = new Map<string, Job[]>()
  /** Pending hashes by salt and digest. The connections of a pool log in concurrently, and share one computation. */
  readonly #results = new Map<string, Promise<string>>()
  #worker: Worker | undefined
  #isWorking = false
  #idle: NodeJS.Timeout | undefined

  /** Returns whether another `hash` call would exceed the limit of this queue or of all queues together. */
  isFull(queueKey: string, salt: string, digest: string): boolean {
    if (this.#results.has(salt + digest)) return false
    return this.#results.size >= waitingMax || (this.#queues.get(queueKey)?.length ?? 0) >= waitingInQueueMax
  }

  /** Computes the stored form of a password. `digest` is the password's SHA-256, in hexadecimal. */
  hash(queueKey: string, salt: string, digest: string): Promise<string> {
    const known = this.#results.get(salt + digest)
    if (known !== undefined) return known
    const result = new Promise<string>((resolve, reject) => {
      this.#queues.getOrInsert(queueKey, []).push({ salt, digest, resolve, reject })
    })
    this.#results.set(salt + digest, result)
    if (!this.#isWorking) void this.#work()
    return result
  }

  async #work(): Promise<void> {
    this.#isWorking = true
    clearTimeout(this.#idle)
    // Reinserting a queue moves it to the end of the map, so the iteration visits it again after the others.
    for (const [queueKey, [job, ...rest]] of this.#queues) {
      this.#queues.delete(queueKey)
      if (rest.length > 0) this.#queues.set(queueKey, rest)
      await this.#compute(job!).then(job!.resolve, job!.reject)
      this.#results.delete(job!.salt + job!.digest)
    }
    this.#isWorking = false
    this.#worker?.unref()
    this.#idle = setTimeout(() => this.#endWorker(), idleMs).unref()
  }

  async #compute({ salt, digest }: Job): Promise<string> {
    try {
      if (this.#worker === undefined) requireSpareFiles('start the thread that checks passwords')
      this.#worker ??= startWorker(new URL('./password-worker.js', import.meta.url), { execArgv: [] })
      this.#worker.ref()
      this.#worker.postMessage({ salt, digest })
      return (await once(this.#worker, 'message'))[0]
    } catch (error) {
      this.#endWorker()
      throw error
    }
  }

  #endWorker(): void {
    void this.#worker?.terminate()
    this.#worker = undefined
  }
}
