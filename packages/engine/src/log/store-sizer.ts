import { invariant } from '../errors/invariant.js'
import {
  allowedGarbageFor,
  defaultSizingLimits,
  garbageDelayPerMiB,
  isIdleRate,
  rateBytesOf,
  type SizingLimits,
  segmentBytesFor,
  segmentGarbageFor,
} from './sizing-policy.js'

/** A backend's estimate of what its files hold. All sizes are before compression. */
export interface StoreUsage {
  readonly liveBytes: number
  /** Bytes that flushes, compactions or merges can free. */
  readonly garbageBytes: number
  /** A running total of the growth of the live data. Only its changes are meaningful. */
  readonly grownBytes: number
  /** Whether the store has reached the size that `largeBytesFor` returns. */
  readonly isLarge: boolean
}

export interface SizingOptions extends SizingLimits {
  /** Whether the user has set the size of a segment, which must then be used as it is. */
  isSegmentSizeSet: boolean
  /** Returns milliseconds since any fixed moment. */
  monotonicMs: () => number
}

export const sizingDefaults = {
  ...defaultSizingLimits,
  isSegmentSizeSet: true,
  monotonicMs: (): number => performance.now(),
} as const satisfies SizingOptions

export interface SizerDeps extends SizingOptions {
  readonly log: { readonly bytesWritten: number; readonly sequence: number }
  /** The garbage that one segment may hold, as a fraction of the live data. */
  readonly liveShare: number
  readonly usage: () => StoreUsage
  /** Returns the size of a segment if garbage does not limit it. */
  readonly fullBytes: () => number
}

/** The write rate is measured without a tick after this long, because a synchronous writer lets no timer fire. */
const untickedMsMax = 1500
/** No record is smaller. It bounds the count of writes, because sequence numbers can jump. */
const recordBytesMin = 16
/**
 * Each write of a replica counts this many times. Replication takes most of its time, so it is at full speed with that
 * many times fewer writes a second, and should then have full-size segments too.
 */
const replicaWriteWeight = 16

/**
 * Applies `sizing-policy.ts` to a running store. It measures the write rate and the share of writes that are new data,
 * and derives the segment size and the write delay for garbage. Each backend owns one, and `LogStore` drives it.
 */
export class StoreSizer {
  /** Whether the store belongs to a replica. See `replicaWriteWeight`. */
  isReplica = false
  readonly #deps: SizerDeps
  /** The log's position when the current measurement of the write rate began. */
  #second: { atMs: number; bytes: number; sequence: number }
  /** The recent write rate, as returned by `rateBytesOf`. */
  #pastRateBytes = 0
  /** The totals at the start of the previous segment and of the active one. */
  #segmentStarts: readonly { written: number; grown: number }[]
  #allowedBytes = Infinity
  /** The result of the last `measure` call, on which the getters are based. */
  usage: StoreUsage

  constructor(deps: SizerDeps) {
    this.#deps = deps
    this.usage = deps.usage()
    this.#second = { atMs: deps.monotonicMs(), bytes: 0, sequence: deps.log.sequence }
    this.#segmentStarts = [{ written: 0, grown: this.usage.grownBytes }]
  }

  measure(): StoreUsage {
    this.usage = this.#deps.usage()
    return this.usage
  }

  /** Whether the live data limits the store's garbage. */
  get isLimiting(): boolean {
    return this.#deps.garbageRatio !== Infinity && !this.usage.isLarge
  }

  /** Whether the live data also decides the size of segments. */
  get isResizing(): boolean {
    return !this.#deps.isSegmentSizeSet && this.isLimiting
  }

  /** Whether little or nothing has been written for at least a second. */
  get isIdle(): boolean {
    return isIdleRate(this.#rateBytes, this.#deps)
  }

  /** The garbage that a segment of this store may hold while it is idle. Valid only if `isLimiting`. */
  get idleSegmentGarbage(): number {
    return segmentGarbageFor(this.usage.liveBytes, this.#deps.liveShare, this.#deps)
  }

  /** The garbage that a segment may hold at the current write rate. */
  get segmentGarbage(): number {
    return Math.min(this.#wantedGarbage, this.#deps.fullBytes())
  }

  get #wantedGarbage(): number {
    return this.isResizing ? Math.max(this.idleSegmentGarbage, this.#rateBytes) : this.#deps.fullBytes()
  }

  /** The size of new segments. */
  get segmentBytes(): number {
    const bytes = this.isResizing ? segmentBytesFor(this.#wantedGarbage, this.#growthShare, this.#deps) : Infinity
    return Math.min(bytes, this.#deps.fullBytes())
  }

  /** Call it whenever the log starts a new segment. */
  onSegment(): void {
    const last = this.#segmentStarts.at(-1)!
    const start = { written: this.#deps.log.bytesWritten, grown: this.measure().grownBytes }
    if (start.written > last.written) this.#segmentStarts = [last, start]
  }

  /** The fraction of the last two segments' bytes that are new data. It is 1 before the first write. */
  get #growthShare(): number {
    const { log } = this.#deps
    const { written, grown } = this.#segmentStarts[0]!
    if (log.bytesWritten === written) return 1
    return Math.min(Math.max((this.usage.grownBytes - grown) / (log.bytesWritten - written), 0), 1)
  }

  /** Ends a measurement of the write rate. Call it every second. The rate falls by half at most, unless writes stop. */
  tick(): void {
    const { log, monotonicMs } = this.#deps
    const atMs = monotonicMs()
    this.measure()
    const rateBytes = this.#rateBytesOver(Math.max((atMs - this.#second.atMs) / 1000, 1))
    this.#pastRateBytes = rateBytes === 0 ? 0 : Math.max(rateBytes, this.#pastRateBytes / 2)
    this.#second = { atMs, bytes: log.bytesWritten, sequence: log.sequence }
  }

  get #rateBytes(): number {
    return Math.max(this.#pastRateBytes, this.#rateBytesOver(1))
  }

  #rateBytesOver(seconds: number): number {
    const { bytesWritten, sequence } = this.#deps.log
    const bytes = bytesWritten - this.#second.bytes
    invariant(bytes >= 0, 'the bytes that a log has written must not fall, but fell by %s', -bytes)
    const writes = Math.min(Math.max(sequence - this.#second.sequence, 0), bytes / recordBytesMin)
    const weight = this.isReplica ? replicaWriteWeight : 1
    return rateBytesOf(bytes / seconds, (weight * writes) / seconds, this.#deps)
  }

  /**
   * Returns the write delay for garbage, in milliseconds per MiB. It is 0 unless a job is removing garbage
   * (`isJobRunning`), because waiting would gain nothing.
   */
  delayPerMiB(isJobRunning: boolean): number {
    const { fullBytes, monotonicMs } = this.#deps
    if (monotonicMs() - this.#second.atMs > untickedMsMax) this.tick()
    const { liveBytes, garbageBytes } = this.measure()
    if (!this.isLimiting) {
      this.#allowedBytes = Infinity
      return 0
    }
    const wanted = allowedGarbageFor(liveBytes, Math.min(this.#wantedGarbage, 2 * fullBytes()), this.#deps)
    // The limit falls only as fast as the garbage does, so a slow writer does not pay for an earlier burst.
    this.#allowedBytes = Math.max(wanted, Math.min(this.#allowedBytes, garbageBytes + wanted / 4))
    return isJobRunning ? garbageDelayPerMiB(garbageBytes, this.#allowedBytes) : 0
  }
}
