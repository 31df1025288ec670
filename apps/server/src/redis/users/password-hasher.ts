import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

const waitingMax = 256
const waitingInQueueMax = 4
/** The thread ends when it has had no work for so long. */
const idleMs = 10_000

interface Job {
  readonly salt: string
  readonly digest: string
  resolve(hash: string): void
  reject(error: unknown): void
}

/** Computes scrypt in one thread of its own. Lanes take turns, so that a client with many wrong logins delays no other. */
export class PasswordHasher {
  /** The next one first. */
  readonly #queues = new Map<string, Job[]>()
  /** By salt and digest: the connections of a pool log in at the same time. */
  readonly #results = new Map<string, Promise<string>>()
  #worker: Worker | undefined
  #isWorking = false
  #idle: NodeJS.Timeout | undefined

  /** Whether `hash` would make too many wait, in this lane or in all. */
  isFull(queueKey: string, salt: string, digest: string): boolean {
    if (this.#results.has(salt + digest)) return false
    return this.#results.size >= waitingMax || (this.#queues.get(queueKey)?.length ?? 0) >= waitingInQueueMax
  }

  /** A password as it is kept. `digest`: its SHA-256, in hexadecimal. */
  hash(queueKey: string, salt: string, digest: string): Promise<string> {
    const known = this.#results.get(salt + digest)
    if (known !== undefined) return known
    const result = new Promise<string>((resolve, reject) => {
      this.#queues.set(queueKey, [...(this.#queues.get(queueKey) ?? []), { salt, digest, resolve, reject }])
    })
    this.#results.set(salt + digest, result)
    if (!this.#isWorking) void this.#work()
    return result
  }

  async #work(): Promise<void> {
    this.#isWorking = true
    clearTimeout(this.#idle)
    // A lane that is set again comes again, after the others.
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
      this.#worker ??= new Worker(new URL('./password-worker.js', import.meta.url), { execArgv: [] })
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
