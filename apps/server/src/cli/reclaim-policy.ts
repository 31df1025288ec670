/** A measurement of the server process. */
export interface MemorySample {
  readonly nowMs: number
  /** Resident memory without mapped files. */
  readonly anonymousBytes: number
  readonly heapBytes: number
  /** The total time for which the event loop has been busy. */
  readonly activeMs: number
}

/** `collect`: start a garbage collection, and trim after it. `trim`: only return malloc's free pages to the system. */
export type Reclaim = 'collect' | 'trim' | undefined

/** Above this share of its limit, the process is under memory pressure. */
const pressureShare = 1 / 2
/** Under pressure, it collects whenever it has grown by this share of the room that was left, and by this share of the limit. */
const [headroomShare, growthShare] = [1 / 4, 1 / 16]
/** Collections are a second apart for each 32 MiB of heap, which bounds their share of the CPU time. */
const pauseMsPerHeapByte = 1000 / (32 << 20)
/** Above this share of the limit, collections may be so many times as frequent, and the process trims between them. */
const [urgentShare, urgentFactor] = [3 / 4, 4]
/** The process is idle if its event loop was busy for less than this share of a period. */
const [idleShare, periodMs] = [0.05, 10_000]
/** An idle process collects if it has worked for so long, or grown by so much, since it last did. */
const [idleAfterActiveMs, idleAfterBytes] = [5000, 8 << 20]

/** Decides when a server gives unused memory back: under pressure and when idle, but never while it is busy and has room. */
export class ReclaimPolicy {
  readonly #limitBytes: number
  #collected: MemorySample
  #periodStart: MemorySample
  /** The lowest memory use since the last collection. */
  #lowBytes: number

  constructor(limitBytes: number, first: MemorySample) {
    this.#limitBytes = limitBytes
    this.#collected = first
    this.#periodStart = first
    this.#lowBytes = first.anonymousBytes
  }

  next(sample: MemorySample): Reclaim {
    const { nowMs, anonymousBytes, heapBytes, activeMs } = sample
    const elapsedMs = nowMs - this.#periodStart.nowMs
    const endsPeriod = elapsedMs >= periodMs
    const isIdle = endsPeriod && activeMs - this.#periodStart.activeMs < idleShare * elapsedMs
    if (endsPeriod) this.#periodStart = sample
    this.#lowBytes = Math.min(this.#lowBytes, anonymousBytes)

    const grownBytes = anonymousBytes - this.#lowBytes
    const hasPressure = anonymousBytes > pressureShare * this.#limitBytes
    const growthBytesMax = Math.max(headroomShare * (this.#limitBytes - this.#lowBytes), growthShare * this.#limitBytes)
    const hasGarbage = isIdle
      ? grownBytes > idleAfterBytes || activeMs - this.#collected.activeMs > idleAfterActiveMs
      : hasPressure && grownBytes > growthBytesMax
    const isUrgent = anonymousBytes > urgentShare * this.#limitBytes
    const pauseMs = (pauseMsPerHeapByte * heapBytes) / (isUrgent ? urgentFactor : 1)
    if (hasGarbage && nowMs - this.#collected.nowMs >= pauseMs) {
      this.#collected = sample
      this.#lowBytes = anonymousBytes
      return 'collect'
    }
    // Young collections and background threads free memory at their own times.
    return isIdle || isUrgent ? 'trim' : undefined
  }
}
