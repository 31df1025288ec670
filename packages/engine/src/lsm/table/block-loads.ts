/**
 * So many blocks are waited for at a time. Each takes one of libuv's four threads, which also sync the log. The disk still
 * works on all: the kernel has begun to read each block when it was found missing.
 */
const runningMax = 2
/** At least so many of the latest loads are remembered. */
const rememberedMin = 4096

/** The blocks that are on their way from the disk, by a number that differs for each block of a store. */
export class BlockLoads {
  /** Since the store was opened. */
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
   * Returns `undefined` if the block has just been loaded. It may have left the memory again, or be unreadable. But a caller
   * that asks again after each load must come to an end, so its read waits this time.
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
    // The read of the block reports what is wrong with it.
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
