const loadsPerSample = 32
/**
 * Once a block is found to be evicted from the page cache, every load checks residency, until this many consecutive
 * loads find no evicted block.
 */
const checkedLoads = 1 << 18

/**
 * Decides when `LsmLoader` asks the operating system whether a block of a mapped, already read table is still in the
 * page cache. Reads of unmapped tables can evict such blocks, but a system call per read pays off only while pages are
 * actually being evicted. At other times, only a sample of the loads is checked.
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
