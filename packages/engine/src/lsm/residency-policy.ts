const loadsPerSample = 32
/** After an evicted block was found, this many loads in a row must find none before sampling resumes. */
const checkedLoads = 1 << 18

/**
 * Decides when the loader asks the system whether a block of a warm table is still in memory. Unmapped tables compete with
 * mapped ones for the page cache, but a system call for every read pays only while pages are really being evicted.
 */
export class ResidencyPolicy {
  #untilSample = 0
  #checksLeft = 0

  get isEvicting(): boolean {
    return this.#checksLeft > 0
  }

  /** Call it once for each load. */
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
