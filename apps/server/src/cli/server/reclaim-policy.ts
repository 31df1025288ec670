/** One sample of the server process's memory use and activity. */
export interface MemorySample {
  readonly nowMs: number
  /** Resident memory without mapped files. */
  readonly anonymousBytes: number
  readonly heapBytes: number
  /** The total time for which the event loop has been busy. */
  readonly activeMs: number
}

/** `collect`: start a GC, then trim. `trim`: only return malloc's free pages to the operating system. */
export type Reclaim = 'collect' | 'trim' | undefined

/** The process is under memory pressure when it uses more than this fraction of its memory limit. */
const pressureShare = 1 / 2
/**
 * Under memory pressure, a GC starts once memory use has grown both by `headroomShare` of the space left below the
 * limit, and by `growthShare` of the limit.
 */
const [headroomShare, growthShare] = [1 / 4, 1 / 16]
/** Minimum time between GCs: one second per 32 MiB of heap, which bounds their share of the CPU time. */
const pauseMsPerHeapByte = 1000 / (32 << 20)
/**
 * When memory use exceeds `urgentShare` of the limit, GCs may be `urgentFactor` times as frequent, and malloc's free
 * pages are returned to the operating system between them.
 */
const [urgentShare, urgentFactor] = [3 / 4, 4]
/** The process counts as idle if its event loop was busy for less than `idleShare` of a `periodMs` interval. */
const [idleShare, periodMs] = [0.05, 10_000]
/**
 * An idle process starts a GC if, since the last GC, it has been busy for `idleAfterActiveMs` or its memory use has
 * grown by `idleAfterBytes`.
 */
const [idleAfterActiveMs, idleAfterBytes] = [5000, 8 << 20]
/**
 * A process that is busy for less than `lightShare` starts a GC once it has grown by `lightAfterBytes`. A member's
 * heartbeats and a few requests are enough to keep it from being idle.
 */
const [lightShare, lightAfterBytes] = [0.25, 32 << 20]

/**
 * Decides when a server returns unused memory to the operating system: under memory pressure and at light load, but never
 * while it is busy and has headroom. It does no I/O: `reclaimMemory` feeds it samples and carries out its decisions.
 */
export class ReclaimPolicy {
  readonly #limitBytes: number
  #collected: MemorySample
  #periodStart: MemorySample
  /** The lowest memory use since this policy last started a GC. */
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
    const busyShare = endsPeriod ? (activeMs - this.#periodStart.activeMs) / elapsedMs : 1
    const isIdle = busyShare < idleShare
    if (endsPeriod) this.#periodStart = sample
    this.#lowBytes = Math.min(this.#lowBytes, anonymousBytes)

    const grownBytes = anonymousBytes - this.#lowBytes
    const hasPressure = anonymousBytes > pressureShare * this.#limitBytes
    const growthBytesMax = Math.max(headroomShare * (this.#limitBytes - this.#lowBytes), growthShare * this.#limitBytes)
    const hasGarbage = isIdle
      ? grownBytes > idleAfterBytes || activeMs - this.#collected.activeMs > idleAfterActiveMs
      : (hasPressure && grownBytes > growthBytesMax) || (busyShare < lightShare && grownBytes > lightAfterBytes)
    const isUrgent = anonymousBytes > urgentShare * this.#limitBytes
    const pauseMs = (pauseMsPerHeapByte * heapBytes) / (isUrgent ? urgentFactor : 1)
    if (hasGarbage && nowMs - this.#collected.nowMs >= pauseMs) {
      this.#collected = sample
      this.#lowBytes = anonymousBytes
      return 'collect'
    }
    // Return malloc's free pages even without a full GC, because young GCs and background threads free memory at any
    // time.
    return isIdle || isUrgent ? 'trim' : undefined
  }
}
