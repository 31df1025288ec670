const loadsPerSample = 32
/**
 * After an eviction from the page cache has been observed, every `LsmLoader.load` call checks whether its table block
 * is still cached. Once this many calls in a row have found no eviction, checking goes back to a sample of the calls.
 */
const checkedLoads = 1 << 18

/**
 * Decides when `LsmLoader` asks the operating system whether a memory-mapped table block is still in the page cache.
 * Even a block that was read before may have been evicted, for example by reads of unmapped tables. Asking costs a
 * system call, so it is done for every read only while evictions are being observed, and otherwise for a sample of the
 * reads.
 */
export class ResidencyPolicy {
  #untilSample = 0
  #checksLeft = 0

  get isEvicting(): boolean {
    return this.#checksLeft > 0
  }

  /**
   * Returns whether the current `LsmLoader.load` call should check that its block is still in the page cache. Call it
   * once per `load` call.
   */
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
