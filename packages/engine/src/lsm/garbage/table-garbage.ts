import { hashKey } from '../../bytes/key-hash.js'
import { CaskadeError, CorruptionError } from '../../errors/errors.js'
import type { RecordLoader } from '../../interface/store.js'
import { type JobRunner, resultOf } from '../../jobs/job-runner.js'
import { kindPut, RecordView } from '../../log/record.js'
import { tablePath } from '../../manifest/file-names.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { withPlainReads } from '../../store-parts/plain-reads.js'
import { nextTurn } from '../../tools/real-timers.js'
import { expiresSoon } from '../compaction/compaction-policy.js'
import { hasDeletions } from '../compaction/policy-tables.js'
import type { SampledRecord, SampleJob } from '../lsm-jobs.js'
import type { MemtableLog } from '../memtable-log.js'
import type { SnapshotSequences } from '../snapshot-sequences.js'
import type { LiveTable } from '../version/live-table.js'
import type { VersionSet } from '../version-set.js'
import { type GarbageSample, sampleCountFor } from './garbage-policy.js'

export interface TableGarbageDeps {
  readonly directory: string
  readonly log: MemtableLog
  readonly versionSet: VersionSet
  readonly snapshots: SnapshotSequences
  readonly loader: Pick<RecordLoader, 'load'>
  readonly sampler: JobRunner
  readonly clock: () => number
  /**
   * Whether the application deletes records by overwriting them with much smaller ones. See `OpenOptions.softDeletes`.
   */
  readonly softDeletes?: boolean
  readonly isSpaceShort: () => boolean
  /** Whether the store has become idle after writes, and its live data limits its garbage. */
  readonly isIdleAfterWrites: () => boolean
}

/**
 * Returns the factor by which an overwrite must shrink a record to count as a deletion. Such overwrites are treated as
 * deletions because they, too, add too few bytes to trigger regular compactions.
 *
 * With `softDeletes`, the application deletes by writing its own tombstone records. Those are hardly smaller than small
 * values, so the factor is lower. If the disk is also nearly full, any overwrite with a smaller record counts. An
 * idle store has time to count all but those of about the same size.
 */
function shrinkFactorFor({ softDeletes, isSpaceShort, isIdleAfterWrites }: TableGarbageDeps): number {
  if (softDeletes === true && isSpaceShort()) return 1
  if (isIdleAfterWrites()) return 1.25
  return softDeletes === true ? 4 : 16
}

interface TableSamples {
  /** The sampled records that were still live when they were last looked up. */
  live: readonly SampledRecord[]
  readonly garbage: SampledRecord[]
}

/**
 * Estimates for `Reclaimer` where the tables hold garbage: tombstones, and deleted or expired records that no snapshot
 * needs. A worker thread samples each table once. Later checks only search for newer versions of the sampled keys.
 */
export class TableGarbage {
  readonly #deps: TableGarbageDeps
  readonly #tables = new Map<number, TableSamples>()
  readonly #foundRecord = new RecordView()
  /**
   * The value of `#state` at the start of the last complete garbage check. Comparing the two shows whether the store
   * has changed since then.
   */
  #checkedState = ''
  /** The earliest time at which a sampled record that is still live will expire. */
  #nextExpiry = Infinity

  constructor(deps: TableGarbageDeps) {
    this.#deps = deps
  }

  get liveSampleCount(): number {
    return this.#tables.values().reduce((sum, { live }) => sum + live.length, 0)
  }

  /**
   * The sampled records that have turned out to be garbage so far, excluding those of tables that have since been
   * dropped.
   */
  get samples(): GarbageSample[] {
    for (const number of this.#tables.keys()) if (!this.#deps.versionSet.has(number)) this.#tables.delete(number)
    return [...this.#tables.values()].flatMap(({ garbage }) => garbage)
  }

  /**
   * Whether looking up the sampled records again could find new garbage. In a store with no deletions and no expired
   * records, it is true only if `softDeletes` is set or the store is idle.
   */
  get isCheckDue(): boolean {
    const { log, versionSet, clock } = this.#deps
    const now = clock()
    if (this.#state === this.#checkedState && now < this.#nextExpiry) return false
    if (this.#deps.softDeletes === true || this.#deps.isIdleAfterWrites()) return true
    const hasGarbage = (table: TableMeta): boolean =>
      hasDeletions(table) || (table.soonestExpiry !== 0 && table.soonestExpiry <= now)
    const { largestSequence, metasByLevel } = versionSet.version
    return log.lastDeletion > largestSequence || metasByLevel.some((tables) => tables.some(hasGarbage))
  }

  /**
   * A fingerprint of the store's writes, tables and snapshots. While it is unchanged, only expiry can create new
   * garbage.
   */
  get #state(): string {
    const { log, versionSet, snapshots, isIdleAfterWrites } = this.#deps
    return `${log.sequence} ${versionSet.bytes} ${snapshots.oldest} ${snapshots.distinct.length} ${isIdleAfterWrites()}`
  }

  /**
   * Checks which sampled records have become garbage, one table per event loop turn. Pass `isAwaited` while the store
   * is opening, so that no worker thread is started for the sampling.
   */
  async check(signal: AbortSignal, isAwaited = false): Promise<void> {
    const { versionSet } = this.#deps
    const state = this.#state
    let isComplete = true
    this.#nextExpiry = Infinity
    for (const { meta } of [...versionSet.version.tables()]) {
      await nextTurn()
      signal.throwIfAborted()
      try {
        if (versionSet.has(meta.number)) await this.#checkTable(meta, signal, isAwaited)
      } catch (error) {
        if (!(error instanceof CaskadeError)) throw error
        // Ignore corruption, which reads, compactions and scrubs report. Other errors are transient, as when a
        // compaction has just deleted the file, so the check is repeated later.
        if (!(error instanceof CorruptionError)) isComplete = false
      }
    }
    this.#checkedState = isComplete ? state : ''
  }

  async #checkTable(meta: TableMeta, signal: AbortSignal, isAwaited: boolean): Promise<void> {
    const { versionSet } = this.#deps
    const samples = this.#tables.get(meta.number) ?? (await this.#sample(meta, isAwaited))
    const garbage = new Set<SampledRecord>()
    for (const sample of samples.live) {
      const { key } = sample
      signal.throwIfAborted()
      const table = versionSet.table(meta.number)
      if (table === undefined) return
      const searchesTables = this.#mayHaveNewer(table, key)
      if (searchesTables) await this.#loadBlocks(key)
      signal.throwIfAborted()
      if (withPlainReads(true, () => this.#isGarbage(sample, meta, searchesTables))) garbage.add(sample)
      else if (sample.expiresAt !== 0) this.#nextExpiry = Math.min(this.#nextExpiry, sample.expiresAt)
    }
    samples.live = samples.live.filter((sample) => !garbage.has(sample))
    samples.garbage.push(...garbage)
  }

  /** Loads the key's block of each table that a lookup searches. One call of `load` fetches only the next one. */
  async #loadBlocks(key: Uint8Array): Promise<void> {
    const load = () => this.#deps.loader.load(key, 0, key.length)
    for (let loading = load(); loading !== undefined; loading = load()) await loading
  }

  async #sample({ number, fileBytes, sequenceShift = 0 }: TableMeta, isAwaited: boolean): Promise<TableSamples> {
    const { directory, versionSet, sampler } = this.#deps
    const input = { number, path: tablePath(directory, number), sequenceShift }
    const count = sampleCountFor(fileBytes, versionSet.bytes)
    const job: SampleJob = { type: 'sample', input, count, bytes: isAwaited ? 0 : fileBytes }
    const samples: TableSamples = { live: await resultOf(sampler, job), garbage: [] }
    this.#tables.set(number, samples)
    return samples
  }

  /**
   * Whether some table may hold a newer version of the sampled key, according to the Bloom filters. If not, the garbage
   * check needs to read no table block for this key.
   */
  #mayHaveNewer({ meta, reader }: LiveTable, key: Uint8Array): boolean {
    if (meta.olderVersions !== undefined) return true
    const hash = hashKey(key, 0, key.length)
    const candidates = this.#deps.versionSet.version.search.candidates(key, 0, key.length)
    return candidates.find((table) => table === reader || table.mayContain(hash)) !== reader
  }

  /**
   * Whether the sampled record is garbage. It may return true only if a compaction into the last level would really
   * drop the record. Otherwise an idle store would repeat that compaction endlessly.
   */
  #isGarbage(sample: SampledRecord, table: TableMeta, searchesTables: boolean): boolean {
    const { log, versionSet, snapshots, clock } = this.#deps
    const { key, sequence } = sample
    const now = clock()
    const hasExpired = ({ expiresAt }: { expiresAt: number }): boolean => expiresAt !== 0 && expiresAt <= now
    if (sample.kind !== kindPut) return sequence <= snapshots.oldest
    if (hasExpired(sample)) return !expiresSoon(table, now)
    // Check the record against the first snapshot taken after it was written. If the record is already deleted or
    // overwritten in that snapshot, no later snapshot or read can see it either.
    const sequenceMax = snapshots.distinct.find((snapshot) => snapshot >= sequence) ?? Infinity
    const { version } = versionSet
    if (
      [log.rangeTombstones, version.rangeTombstones].some(
        (rangeTombstones) => rangeTombstones.newestCovering(key, 0, key.length, sequenceMax) > sequence,
      )
    )
      return true
    const hash = hashKey(key, 0, key.length)
    const newest = this.#foundRecord
    const isFound =
      log.find(hash, key, 0, key.length, sequenceMax, newest) ||
      (searchesTables && version.find(hash, key, 0, key.length, sequenceMax, newest))
    if (!isFound || newest.sequence <= sequence) return false
    const newBytes = key.length + newest.valueEnd - newest.valueStart
    return newest.kind !== kindPut || hasExpired(newest) || shrinkFactorFor(this.#deps) * newBytes < sample.recordBytes
  }
}
