import { prefixSuccessor } from '@caskade/engine'
import { bytesOf } from '@caskade/engine/internal'
import { entriesPartition, newSkipBudget, type RecordVisitor, type VisitedRange } from '../../store/replica-store.js'
import { decodeExpiry } from '../replication/index-entry-format.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { LocalIndex } from '../replication/replica-indexes.js'

/** Limit of one step, which runs in a single event loop turn. */
const stepEntriesMax = 1024
/** An entry stays for so long after it has expired by every clock, because a request takes time to arrive. */
const graceMs = 1000
/** The pause after a pass grows with the entries that it has kept, so that passes take about 1 % of a core. */
const pauseMsPerEntry = 0.1
const pauseMsMin = 500
const slowRangesMax = 64

/** A range of one index's entries that remains to be swept. */
interface Sweep {
  readonly entryPrefix: string
  readonly isPass: boolean
  range: VisitedRange
  kept: number
}

/**
 * Removes expired index entries, which would otherwise stay until repair has purged their records
 * (docs/internals/cluster/bucket-indexes.md#expired-entries). The server calls `begin` and `step` from a throttled task.
 */
export class ExpirySweep {
  readonly #deps: MultiMasterDeps
  readonly #sweeps: Sweep[] = []
  #throughMs = 0
  #hasMetEarlierClock = false

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  /** Whether `begin` would find work at this time. */
  isDue(wallMs: number): boolean {
    return this.#hasMetEarlierClock || this.hasWork || this.#deps.local.indexes.all.some((each) => isDue(each, wallMs))
  }

  get hasWork(): boolean {
    return this.#sweeps.length > 0
  }

  /** Whether the index still has all entries that are unexpired at a request's time. */
  covers(index: LocalIndex, wallMs: number): boolean {
    const isCovered = wallMs >= index.sweptMs
    this.#hasMetEarlierClock ||= !isCovered
    return isCovered
  }

  /** Asks for an early sweep of a range in which a query has skipped many entries. */
  request({ shape: { entryPrefix } }: LocalIndex, range: VisitedRange): void {
    if (this.#sweeps.length < slowRangesMax) this.#sweeps.unshift({ entryPrefix, isPass: false, range, kept: 0 })
  }

  /**
   * Starts the passes that are due. `earliestMs` is the time of the earliest clock of all live members. If entries that
   * are gone have not expired by that clock, the indexes are built again.
   */
  begin(earliestMs: number): void {
    const { indexes } = this.#deps.local
    this.#hasMetEarlierClock = false
    this.#throughMs = earliestMs - graceMs
    if (indexes.all.some(({ sweptMs }) => sweptMs > earliestMs)) indexes.rebuild()
    for (const index of indexes.all) {
      const { entryPrefix } = index.shape
      if (!isDue(index, earliestMs) || this.#sweeps.some((each) => each.isPass && each.entryPrefix === entryPrefix))
        continue
      index.firstExpiryMs = Number.POSITIVE_INFINITY
      const gte = bytesOf(entryPrefix)
      const range = { gte, lt: prefixSuccessor(gte)!, reverse: false }
      this.#sweeps.push({ entryPrefix, isPass: true, range, kept: 0 })
    }
  }

  /**
   * Visits a bounded number of entries, and returns how many it has removed, or `undefined` if the store needs a pause.
   *
   * @throws the store's errors. A later step tries again.
   */
  step(): number | undefined {
    const { store, local } = this.#deps
    const { indexes } = local
    indexes.settle()
    if (indexes.isLosingWrites || store.isThrottled() || store.prepareScan?.() === false) return undefined
    const sweep = this.#sweeps[0]!
    const index = indexes.all.find(({ shape }) => shape.entryPrefix === sweep.entryPrefix)
    if (index === undefined) {
      this.#sweeps.shift()
      return 0
    }
    const expired: Uint8Array[] = []
    let [left, sweptMs] = [stepEntriesMax, index.sweptMs]
    const visitor: RecordVisitor = (key, value) => {
      const expiresAt = decodeExpiry(value)
      if (expiresAt > this.#throughMs) index.firstExpiryMs = Math.min(index.firstExpiryMs, expiresAt)
      else {
        expired.push(Buffer.from(key))
        sweptMs = Math.max(sweptMs, expiresAt)
      }
      return --left > 0
    }
    const last = indexes.read(() => store.visitRange(entriesPartition, sweep.range, visitor, newSkipBudget()))
    if (expired.length > 0) {
      index.sweptMs = sweptMs
      store.atomic(() => {
        indexes.saveStates()
        for (const key of expired) store.removeBlindly(entriesPartition, key)
      })
    }
    sweep.kept += stepEntriesMax - left - expired.length
    if (last !== undefined) sweep.range = { ...sweep.range, gte: Uint8Array.of(...last, 0) }
    else {
      this.#sweeps.shift()
      if (sweep.isPass) index.nextPassMs = this.#throughMs + Math.max(pauseMsMin, pauseMsPerEntry * sweep.kept)
    }
    return expired.length
  }
}

const isDue = ({ unbuilt, firstExpiryMs, nextPassMs }: LocalIndex, wallMs: number): boolean =>
  unbuilt.size === 0 && Math.max(firstExpiryMs, nextPassMs) <= wallMs - graceMs
