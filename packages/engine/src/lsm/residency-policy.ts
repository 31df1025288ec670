const loadsPerSample = 32
/**
 * After a block is found to have been evicted from the page cache, every `LsmLoader.load` call checks whether its block
 * is cached. That ends once this many consecutive calls have found no evicted block.
 */
const checkedLoads = 1 << 18

/**
 * Decides when `LsmLoader` asks the operating system whether a mapped block that was read before is still in the page
 * cache. Reads of unmapped tables can evict such blocks. Each check is a system call, so every read is checked only
 * while evictions are being observed. At other times, only a sample of the reads is checked.
 */
export class ResidencyPolicy {
  #untilSample = 0
  #checksLeft = 0

  get isEvicting(): boolean {
    return this.#checksLeft > 0
  }

  /** Returns whether this load should check page cache residency. Call it once per load. */
  shouldCheck(): boolean {
    if (this.#checksLeft > 0) this.#checksLeft--
    else if (this.#untilSample-- > 0) return false
    this.#untilSample = loadsPerSample - 1
    return true
  }

  recordEviction(): void {
    this.#checksLeft = checkedLoads
  }
}
