/**
 * Maximum number of table blocks that are loaded concurrently. Each load occupies one of libuv's four threads, and the
 * others must stay free to fsync the log. A queued load still makes progress, because the OS began reading its block
 * when the lookup missed the page cache.
 */
const runningMax = 2
/** Minimum number of recently loaded blocks that `begin` remembers. */
const rememberedMin = 4096

/**
 * Tracks a store's in-flight block reads from disk, and limits their concurrency. Blocks are identified by a number
 * that is unique across the store's tables.
 */
export class BlockLoads {
  /** Number of loads started since the store was opened. */
  count = 0
  readonly #pending = new Map<number, Promise<void>>()
  readonly #waiting: (() => void)[] = []
  #running = 0
  #loaded = new Set<number>()
  #loadedBefore = new Set<number>()

  pending(block: number): Promise<void> | undefined {
    return this.#pending.size === 0 ? undefined : this.#pending.get(block)
  }

  /**
   * Starts loading a block asynchronously. If the block was already loaded recently, it returns `undefined` instead,
   * and the caller does a blocking read.
   *
   * This prevents an endless loop in a caller that retries its read after each load, since the block may be unreadable
   * or be evicted again each time.
   */
  begin(block: number, load: () => Promise<void>): Promise<void> | undefined {
    if (this.#loaded.has(block) || this.#loadedBefore.has(block)) return undefined
    const pending = this.#run(block, load)
    this.#pending.set(block, pending)
    this.count++
    return pending
  }

  async #run(block: number, load: () => Promise<void>): Promise<void> {
    if (this.#running < runningMax) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    // Ignore errors here, because the subsequent read of the block reports them.
    await load().catch(() => {})
    const next = this.#waiting.shift()
    if (next === undefined) this.#running--
    else next()
    this.#pending.delete(block)
    if (this.#loaded.add(block).size < rememberedMin) return
    this.#loadedBefore = this.#loaded
    this.#loaded = new Set()
  }
}
