import type { StoreEvent } from '../../interface/store.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import type { LsmBackground } from '../lsm-background.js'
import { estimateGarbage } from './garbage-estimate.js'
import {
  chooseGarbageRanges,
  type GarbageSample,
  garbageBytesOf,
  owedRanges,
  type SizedRange,
  secondsBetweenChecks,
} from './garbage-policy.js'
import type { SkippedKeys } from './skipped-keys.js'
import { TableGarbage, type TableGarbageDeps } from './table-garbage.js'

export interface ReclaimerDeps extends TableGarbageDeps {
  readonly background: LsmBackground
  readonly skipped: SkippedKeys
  readonly garbageBytesMin: number
  /** Returns the free disk space if a shortage should lower the threshold for garbage, and otherwise Infinity. */
  readonly freeBytes: () => number
  /** Flushes the memtables. */
  readonly flush: (signal: AbortSignal) => Promise<void>
  readonly onEvent: (event: StoreEvent) => void
}

const secondsAfterFailure = 30
/**
 * `open` does not sample records for garbage in a store with more tables than this, because that would take seconds
 * with a cold page cache.
 */
const sampledTablesMax = 24

/**
 * Reclaims the space of deleted and expired records when regular compactions would not. It collects garbage samples
 * from the tables (`TableGarbage`) and from scans (`SkippedKeys`), then flushes the memtables and compacts the ranges
 * that `chooseGarbageRanges` selects.
 *
 * `LsmStore` calls `tick` once per second and `finishOwed` during the open. At most one round of this work runs at a
 * time.
 */
export class Reclaimer {
  /** Number of ranges compacted so far. */
  count = 0
  /** The garbage check or compaction in progress, if any. This promise never rejects. */
  running: Promise<void> | undefined
  readonly #deps: ReclaimerDeps
  readonly #tableGarbage: TableGarbage
  readonly #stopped = new AbortController()
  #secondsToCheck = secondsBetweenChecks(0)
  #hasFailed = false

  constructor(deps: ReclaimerDeps) {
    this.#deps = deps
    this.#tableGarbage = new TableGarbage(deps)
  }

  /** Starts checking for garbage and compacting it, unless that is already in progress. Call this once per second. */
  tick(): void {
    this.running ??= this.#run().finally(() => {
      this.running = undefined
    })
  }

  /**
   * Compacts overdue garbage while the store opens, because a short-lived process would exit before the first periodic
   * garbage check. Does nothing if such a check (`tick`) is already running. `hasCompacted` says whether opening the
   * store has already run a compaction.
   */
  async finishOwed(hasCompacted: boolean): Promise<void> {
    if (this.running !== undefined) return
    const owed = this.#reclaimOwed(hasCompacted)
    this.running = owed.catch(() => {})
    await owed.finally(() => {
      this.running = undefined
    })
  }

  /**
   * Finds and compacts garbage while the store opens. It first estimates the garbage from table metadata. That needs no
   * reads, but overlooks a few large deleted values among many small ones.
   *
   * In a store with few tables, it then also samples the records, provided that the estimate has found garbage or that
   * opening the store has already run a compaction (`hasCompacted`).
   */
  async #reclaimOwed(hasCompacted: boolean): Promise<void> {
    const { versionSet, clock, garbageBytesMin } = this.#deps
    const { signal } = this.#stopped
    if (versionSet.bytes < garbageBytesMin) return
    const { metasByLevel, rangeTombstones } = versionSet.version
    const bytesIn = ({ number }: { number: number }, range: KeyInterval): number =>
      versionSet.table(number)!.reader.approximateSize(range)
    let due = this.#dueRanges(estimateGarbage(metasByLevel, rangeTombstones.fragments, bytesIn, clock()))
    const hasFewTables = metasByLevel.flat().length <= sampledTablesMax
    if (hasFewTables && (due.length > 0 || hasCompacted) && this.#tableGarbage.isCheckDue) {
      // Replace the estimate from table metadata with one from sampled records. The metadata overstates the garbage if
      // tombstones delete keys that were never written to a table.
      await this.#tableGarbage.check(signal, true)
      due = this.#dueRanges(this.#tableGarbage.samples)
    }
    await this.#compact(owedRanges(due), signal)
  }

  stop(): void {
    this.#stopped.abort()
  }

  async #run(): Promise<void> {
    const { versionSet, skipped, snapshots, garbageBytesMin, onEvent } = this.#deps
    const { signal } = this.#stopped
    const checksTables = --this.#secondsToCheck <= 0
    if (signal.aborted || (!checksTables && (this.#hasFailed || !skipped.hasNewSamples))) return
    this.#hasFailed = false
    skipped.hasNewSamples = false
    try {
      if (checksTables) {
        if (versionSet.bytes >= garbageBytesMin && this.#tableGarbage.isCheckDue) await this.#tableGarbage.check(signal)
        this.#secondsToCheck = secondsBetweenChecks(this.#tableGarbage.liveSampleCount)
      }
      signal.throwIfAborted()
      await this.#compact(
        this.#dueRanges([...this.#tableGarbage.samples, ...skipped.droppable(snapshots.oldest)]),
        signal,
      )
    } catch (error) {
      this.#hasFailed = true
      this.#secondsToCheck = secondsAfterFailure
      if (!signal.aborted) onEvent({ level: 'warn', name: 'space-not-reclaimed', details: { message: String(error) } })
    }
  }

  #dueRanges(samples: readonly GarbageSample[]): SizedRange[] {
    const { versionSet, background, garbageBytesMin } = this.#deps
    if (garbageBytesOf(samples) < garbageBytesMin) return []
    const ranges = background.independentRanges.map((range) => ({
      ...range,
      bytes: versionSet.version.approximateSize(range),
    }))
    const due = chooseGarbageRanges(ranges, samples, garbageBytesMin, this.#deps.freeBytes())
    return due.filter((range) => !background.hasDamageIn(range))
  }

  async #compact(ranges: readonly KeyInterval[], signal: AbortSignal): Promise<void> {
    if (ranges.length === 0) return
    const { background, skipped, flush } = this.#deps
    await flush(signal)
    await background.compactRanges(ranges, { signal })
    this.count += ranges.length
    for (const range of ranges) skipped.removeRange(range)
  }
}
