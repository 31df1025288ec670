import type { RecordLoader } from '../../interface/store.js'

/**
 * Thrown when a request needs a page that is still being loaded from disk. The request must be aborted without effect
 * and retried.
 */
export const pageNotLoaded: unique symbol = Symbol('a page is being loaded')

/**
 * Number of B-tree searches after which a request switches from asynchronous to synchronous page reads. A request runs
 * again from the start after each asynchronous read, which is too wasteful once it has done this much work.
 */
const searchesMax = 64
/**
 * Maximum number of commands whose random numbers are saved while they wait for pages from disk. A retried command
 * reuses its numbers, so that it picks the same random members again.
 */
const savedDrawsMax = 1024

/**
 * Tracks the asynchronous page reads of the running request, so that a cache miss does not block the event loop. The
 * server brackets each retryable request with `begin` and `end`. In between, a miss starts a read and throws
 * `pageNotLoaded`, and the server retries the request once the reads finish. See
 * docs/internals/engine/collections.md#pages-on-disk.
 */
export class PageLoads {
  /**
   * Measures the work that the running request would have to repeat if it were restarted to wait for a page from disk.
   * The unit is one B-tree search, and other kinds of work are converted to that unit.
   */
  searches = 0
  #loader: RecordLoader | undefined
  #pending: Promise<void>[] = []
  /**
   * Random numbers drawn by the running request's commands. `#savedDraws` keeps those of commands that are waiting for
   * pages.
   */
  readonly #draws: [command: string, numbers: number[]][] = []
  readonly #savedDraws: [command: string, numbers: number[]][] = []

  /** Starts a request that can be retried, and may therefore wait for pages. */
  begin(loader: RecordLoader): void {
    this.#loader = loader
    this.searches = 0
  }

  /**
   * Ends the client request that `begin` started. Returns a promise for the disk reads of B-tree pages that the request
   * started, or `undefined` if there are none.
   */
  end(): Promise<unknown> | undefined {
    this.#loader = undefined
    const draws = this.#draws.length === 0 ? undefined : this.#draws.splice(0)
    if (this.#pending.length === 0) return undefined
    if (draws !== undefined)
      this.#savedDraws.splice(0, this.#savedDraws.push(...draws.slice(0, searchesMax)) - savedDrawsMax)
    return Promise.all(this.#pending.splice(0))
  }

  /**
   * Returns a random number source for a command that picks random members. A command that had to wait for B-tree pages
   * from disk runs again, and then gets the same numbers as before. It therefore needs the same pages, which are now
   * loaded.
   */
  repeatableRandom(command: string, random: () => number): () => number {
    const at = this.#savedDraws.findIndex(([each]) => each === command)
    const numbers = at < 0 ? [] : this.#savedDraws.splice(at, 1)[0]![1]
    this.#draws.push([command, numbers])
    let used = 0
    return () => {
      if (!this.mayWait) return random()
      numbers[used] ??= random()
      return numbers[used++]!
    }
  }

  get hasBegun(): boolean {
    return this.#loader !== undefined
  }

  /**
   * Records that a Lua script has done substantial computation. An asynchronous page read would restart the script and
   * repeat that work. It therefore counts as half of `searchesMax`, the limit beyond which pages are read
   * synchronously.
   */
  recordWork(): void {
    this.searches += searchesMax / 2
  }

  get mayWait(): boolean {
    return this.#loader !== undefined && (this.searches <= searchesMax || this.#pending.length > 0)
  }

  /**
   * Starts loading the record `key[0, end)` if reading it would block on the disk. Returns whether the record is being
   * loaded. Call it only while `mayWait` is true.
   */
  startLoading(key: Uint8Array, end: number): boolean {
    const loading = this.#loader!.load(key, 0, end)
    if (loading !== undefined && loading !== this.#pending.at(-1)) this.#pending.push(loading)
    return loading !== undefined
  }

  throwIfWaiting(): void {
    if (this.#pending.length > 0) throw pageNotLoaded
  }
}
