import { CaskadeError, CorruptionError, isDiskFull } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import type { CompactOptions } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { type JobRunner, resultOf } from '../jobs/job-runner.js'
import { type KeyInterval, successor } from '../keys/scan-range.js'
import { firstAllocation } from '../log/allocation-policy.js'
import { BackgroundWork, type BackgroundWorkOptions } from '../log/background-work.js'
import type { StoreRunners } from '../log/log-store.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import { inNextTurn, setImmediate } from '../tools/real-timers.js'
import { checkCompaction } from './compaction/compaction-invariants.js'
import { chooseCompaction, chooseCovered, chooseExpired, nextExpiry } from './compaction/compaction-policy.js'
import { independentRanges, ManualCompaction, spanOfRange } from './compaction/manual-compaction.js'
import { chooseOwed, hasManySmallTables, owedBytesMax } from './compaction/owed-policy.js'
import type { CompactionChoice, Levels, PolicyOptions } from './compaction/policy-tables.js'
import { type Subcompaction, splitCompaction } from './compaction/subcompactions.js'
import { contains, overlap, spanOf, union } from './compaction/table-span.js'
import type { RunningCompaction } from './ingest/ingest-policy.js'
import { chooseSegmentsToDrop } from './lsm-changes.js'
import type { CompactJob, FlushJob, OutputFile, SalvageJob, SalvageResult, WrittenTable } from './lsm-jobs.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'
import { digestMismatchMessage } from './open-table.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { TableOptions } from './table/table-format.js'
import { openedBytesPerStep } from './table-opener.js'
import type { PreparedEdit, VersionEdit, VersionSet } from './version-set.js'

export interface LsmBackgroundOptions extends BackgroundWorkOptions {
  directory: string
  storage: Storage
  tables: TableOptions
  policy: () => PolicyOptions
  /** Maximum total size of the flushed log segments that are retained for the `changes` feed. */
  changesBytes: number
  /** See `LookupMemory.forgetRowsOf`. */
  forgetRowsOf(cells: Uint32Array): () => void
  /** Size at which a compaction starts a new output table. */
  tableBytes: number
  /**
   * What to do when a compaction finds a corrupt table: `'stop'` makes the store read-only, and `'set-aside'` excludes
   * the table from compactions. See `OpenOptions.damagedTables`.
   */
  damagedTables: 'stop' | 'set-aside'
  /** Whether the disk is so full that puts are rejected. Small compactions that free space then take priority. */
  isSpaceShort: () => boolean
  /** Measures the free disk space again, so that `isSpaceShort` returns a current result. */
  checkSpace: () => void
  /** Whether opening the store must wait until the memtables replayed from the log are flushed. */
  owesFlushes: boolean
  /** Awaited before a flush, so that the application can fsync its own journal first. See `OpenOptions.beforeFlush`. */
  beforeFlush?: (() => Promise<void>) | undefined
}

/** A finished compaction whose output tables are being opened in steps, before they are installed. */
interface PendingInstall {
  step: () => void
  abandon: () => void
}

type ManualCompactionOptions = Pick<CompactOptions, 'signal' | 'onProgress'> & Pick<CompactJob, 'rebuildsDictionaries'>
type JobOptions = Pick<CompactJob, 'aborted' | 'rebuildsDictionaries'>

/**
 * Schedules the flushes and compactions of an LSM store, runs them as jobs in worker threads, and installs their
 * results in the `VersionSet`. It also tracks the quarantined (corrupt) tables. `LsmStore` owns it. `Reclaimer`
 * requests compactions from it, and `LsmHealing` requests repairs of corrupt files.
 *
 * At most one flush and one compaction run at a time, and memtables are flushed oldest first. A job's output is
 * discarded if its inputs were dropped while it ran.
 */
export class LsmBackground extends BackgroundWork {
  readonly #log: MemtableLog
  readonly #snapshots: SnapshotSequences
  readonly #versionSet: VersionSet
  readonly #flusher: JobRunner
  readonly #compactor: JobRunner
  readonly #healer: JobRunner
  readonly #options: LsmBackgroundOptions
  #running: RunningCompaction | undefined
  #installing: PendingInstall | undefined
  /** Number of manual compaction jobs that are waiting for the running compaction to finish. */
  #manualStepsWaiting = 0
  /**
   * Tables in which a compaction has found corruption. They are excluded from compactions until they are repaired, or
   * until a newer range tombstone is flushed, which may cover the corrupt blocks.
   */
  readonly #quarantined = new Set<number>()
  /** Sequence of the newest range tombstone in the tables when a table was last quarantined. */
  #quarantinedAtSequence = 0
  /**
   * The highest sequence number that may be flushed. A write may be flushed only once the application's `beforeFlush`
   * hook has been called after that write and has resolved.
   */
  #flushableSequence: number
  #beforeFlushCall: Promise<void> | undefined
  /** Number of compactions that have failed because the disk was full. */
  #diskFullCount = 0
  /** Input size of the largest compaction that failed on a full disk. Reset to 0 once twice that much space is free. */
  #diskFullInputBytes = 0
  /** Whether flushing is suspended until `flushReadable`, because a flush has found a corrupt segment. */
  #isFlushBlocked = false
  /**
   * The file number of the newest memtable that `flushReadable` was asked to flush. Flushes of memtables up to that
   * number skip records with a bad checksum instead of failing.
   */
  #salvagedThrough = 0
  /**
   * Called when a flush or compaction finds corruption. Returns true if the application will repair the corruption, so
   * that the store should keep accepting writes. See `StoreHealing.onDamage`.
   */
  reportDamage: (error: Error, isInLog?: boolean) => boolean = () => false
  readonly counters = {
    flushes: 0,
    compactions: 0,
    moves: 0,
    bytesFlushed: 0,
    bytesCompacted: 0,
    recordsFlushed: 0,
    recordsCompacted: 0,
    recordsByKernel: 0,
  }

  constructor(
    log: MemtableLog,
    versionSet: VersionSet,
    snapshots: SnapshotSequences,
    { flusher, compactor, healer }: StoreRunners,
    options: LsmBackgroundOptions,
  ) {
    super(options)
    this.#log = log
    this.#snapshots = snapshots
    this.#versionSet = versionSet
    this.#flusher = flusher
    this.#compactor = compactor
    this.#healer = healer
    this.#options = options
    this.#flushableSequence = options.beforeFlush === undefined || options.readOnly !== undefined ? Infinity : 0
  }

  /** Starts any flush or compaction that is due. Call this after every change that may make one due. */
  schedule(): void {
    if (this.#options.isSpaceShort()) this.#versionSet.closeSome(Infinity)
    if (this.isHalted) return
    const oldest = this.#log.sealed[0]
    if (oldest !== undefined && !this.#flusher.busy && !this.#isFlushBlocked) {
      if (this.mayFlush(oldest.largestSequence)) this.#flush(oldest)
      else this.whenFlushable(oldest.largestSequence).catch(() => {})
    }
    const now = this.#options.clock()
    if (!this.#compacting) this.#dropObsolete(now)
    if (
      this.#quarantined.size > 0 &&
      this.#versionSet.version.rangeTombstones.largestSequence > this.#quarantinedAtSequence
    )
      this.#quarantined.clear()
    for (const number of this.#quarantined) if (!this.#versionSet.has(number)) this.#quarantined.delete(number)
    const { allowedCompactions } = this
    while (allowedCompactions !== 'none' && !this.#compacting && !this.isHalted && !this.#yieldsToManual) {
      const choose = allowedCompactions === 'all' ? chooseCompaction : chooseOwed
      const choice = choose(this.#levels, this.#quarantined, this.#policy, this.#snapshots.oldest, now)
      if (choice === undefined) break
      this.#compact(choice)
    }
    this.wakeAt(nextExpiry(this.#levels, now), now)
  }

  protected get hasManySmallFiles(): boolean {
    return hasManySmallTables(this.#levels, this.#options.policy())
  }

  protected async finishOwed(): Promise<void> {
    const awaitsCompaction = (): boolean => this.#compacting && this.counters.bytesCompacted < owedBytesMax
    const awaitsFlush = (): boolean => this.#options.owesFlushes && this.#flusher.busy
    this.schedule()
    while (this.awaitsOwed && (awaitsCompaction() || awaitsFlush())) await this.progress()
  }

  /**
   * Whether no regular compaction may start, because a manual compaction's job is waiting. This makes regular and
   * manual jobs alternate. If level 0 has far too many tables, regular compactions keep priority.
   */
  get #yieldsToManual(): boolean {
    return this.#manualStepsWaiting > 0 && this.#levels[0]!.length < 4 * this.#policy.level0Tables
  }

  /**
   * Whether the writes up to `sequence` may be flushed. If the application has a `beforeFlush` hook, the hook must
   * first have been called after those writes and have resolved.
   */
  mayFlush(sequence: number): boolean {
    return sequence <= this.#flushableSequence
  }

  /**
   * Resolves once the writes up to `sequence` may be flushed. If the application's `beforeFlush` hook has not been
   * called since those writes, this method calls the hook and waits for it.
   */
  async whenFlushable(sequence: number): Promise<void> {
    while (!this.mayFlush(sequence)) {
      this.#beforeFlushCall ??= this.#runBeforeFlush()
      await this.#beforeFlushCall
    }
  }

  async #runBeforeFlush(): Promise<void> {
    try {
      await this.callBeforeFlush()
    } catch (error) {
      this.retryLater(error, 'before-flush-failed')
      throw error
    } finally {
      this.#beforeFlushCall = undefined
      this.changed()
    }
  }

  /** Calls `beforeFlush`. Once the call has resolved, all writes made before it may be flushed. */
  async callBeforeFlush(): Promise<void> {
    const { beforeFlush } = this.#options
    if (beforeFlush === undefined) return
    // The caller may be in the middle of a synchronous atomic batch. Await once, so that the batch ends before the hook
    // is called.
    await null
    if (this.failure !== undefined) throw this.failure
    const { sequence } = this.#log
    await beforeFlush()
    this.#flushableSequence = Math.max(this.#flushableSequence, sequence)
  }

  get #levels(): Levels {
    return this.#versionSet.version.metasByLevel
  }

  /**
   * The compaction policy, adjusted for free disk space.
   *
   * While space is short, level 0 is compacted one table at a time, which needs the least space. If even that fills the
   * disk, the next compaction takes all of level 0: its newer tables may delete the older tables' records, leaving a
   * small output. Neither strategy always succeeds, so each disk-full failure switches to the other one.
   *
   * While space is short, the upper levels are also merged into the last level sooner, to free overwritten records.
   */
  get #policy(): PolicyOptions {
    const policy = {
      ...this.#options.policy(),
      jobBytesMax: this.#outputBytesMax,
      tableBytes: this.#options.tableBytes,
      unflushedSequence:
        this.#log.sealed.find(({ largestSequence }) => largestSequence > 0)?.smallestSequence ?? Infinity,
    }
    if (!this.#options.isSpaceShort()) return { ...policy, isTableByTable: this.#diskFullInputBytes > 0 }
    return {
      ...policy,
      isTableByTable: true,
      growth: Math.max(policy.growth, 10),
      level0Tables: 1,
      level0InputsMax: this.#diskFullCount % 2 === 0 ? 1 : Infinity,
    }
  }

  /** The disk space that one job may use. The remaining free space is left for writers and flushes. */
  get #outputBytesMax(): number {
    const { storage, directory } = this.#options
    return storage.space(directory).free / 3
  }

  get #compacting(): boolean {
    return this.#running !== undefined
  }

  /** Drops tables that are fully expired or fully covered by range tombstones, without reading them. */
  #dropObsolete(now: number): void {
    const levels = this.#levels
    const expired = chooseExpired(levels, now)
    const covered = chooseCovered(levels, this.#versionSet.version.rangeTombstones, this.#snapshots.distinct)
    const dropTables = [...new Set([...expired, ...covered])]
    if (dropTables.length === 0) return
    try {
      this.#versionSet.apply({ dropTables, keepsRows: true })
    } catch (error) {
      this.onError(error)
    }
  }

  pump(): void {
    this.#log.pooledCells.clearSome()
    this.#versionSet.closeSome()
    this.#flusher.pump()
    this.#pumpCompactor()
  }

  /**
   * Advances the running compaction or the installation of its output, for callers that never yield to the event loop.
   */
  #pumpCompactor(): void {
    if (this.#installing === undefined) this.#compactor.pump()
    else this.#installing.step()
  }

  /** Blocks the thread until the flusher responds or the timeout expires. */
  wait(timeoutMs: number): void {
    this.#pumpCompactor()
    this.#flusher.wait(timeoutMs)
  }

  /**
   * Resolves when all currently sealed memtables are flushed. Rejects if the store fails first, a segment is corrupt or
   * the disk is full.
   */
  async flushed(): Promise<void> {
    const sealed = this.#log.sealed
    while (sealed.some((memtable) => this.#log.sealed.includes(memtable))) {
      if (this.#isFlushBlocked) throw new CaskadeError('CASKADE_CORRUPTION', 'a segment of the log is damaged')
      await this.progress()
    }
  }

  /** Blocks the thread until all sealed memtables are flushed. */
  flushNow(): void {
    while (this.#log.sealed.length > 0) {
      this.schedule()
      this.throwIfHalted()
      this.#flusher.wait(1000)
    }
  }

  /** The compaction whose output is not yet installed, if any. */
  get runningCompaction(): RunningCompaction | undefined {
    return this.#running
  }

  /** Whether a running job is behind the writers, so that slowing them lets it catch up. */
  get isCatchingUp(): boolean {
    return this.#compacting || (this.#flusher.busy && this.#log.sealed.length > 1)
  }

  get independentRanges(): KeyInterval[] {
    return independentRanges(this.#levels, this.#options.policy())
  }

  /** Whether a compaction of the range would have to read a quarantined table. */
  hasDamageIn(range: KeyInterval): boolean {
    const damaged = [...this.#quarantined].flatMap((number) => this.#versionSet.table(number)?.meta ?? [])
    return damaged.some((table) => table.level === 0 || overlap(spanOf(table), spanOfRange(range)))
  }

  /** Rewrites the tables that overlap `ranges` into the last level. `ranges` must be in key order. */
  async compactRanges(ranges: readonly KeyInterval[], options: ManualCompactionOptions): Promise<void> {
    await this.flushed()
    const steps = new ManualCompaction(ranges, this.#versionSet.version.largestSequence)
    const choose = () => steps.next(this.#levels, this.#policy)
    do {
      const doneBytes = steps.chosenBytes
      options.onProgress?.({ doneBytes, totalBytes: doneBytes + steps.bytesLeft(this.#levels) })
    } while (await this.#compactNext(choose, options))
  }

  /**
   * Waits until the compactor is idle, then runs the compaction that `choose` returns. Returns false if there was none,
   * or if the signal was aborted before it started.
   */
  async #compactNext(
    choose: () => CompactionChoice | undefined,
    { signal, rebuildsDictionaries = false }: ManualCompactionOptions,
  ): Promise<boolean> {
    this.#manualStepsWaiting++
    try {
      while (this.#compacting) await this.progress()
    } finally {
      this.#manualStepsWaiting--
    }
    if (this.failure !== undefined) throw this.failure
    const choice = signal?.aborted ? undefined : choose()
    if (choice === undefined) {
      this.schedule()
      return false
    }
    const aborted = new Int32Array(new SharedArrayBuffer(4))
    const onAbort = () => Atomics.store(aborted, 0, 1)
    signal?.addEventListener('abort', onAbort)
    await new Promise<void>((resolve, reject) => {
      this.#compact(choice, { aborted, rebuildsDictionaries }, (error) =>
        error === undefined ? resolve() : reject(error),
      )
    }).finally(() => signal?.removeEventListener('abort', onAbort))
    return true
  }

  /**
   * Replaces a corrupt table with a copy of its intact blocks, and returns the key ranges of the corrupt blocks. The
   * caller must keep the file from being deleted meanwhile.
   *
   * This does not wait for a running compaction. If both jobs read the same table, the one that finishes last is
   * discarded.
   */
  async salvage(number: number): Promise<SalvageResult['lost']> {
    const { directory, tables } = this.#options
    this.throwIfHalted()
    const table = this.#versionSet.table(number)
    if (table === undefined) return []
    const { sections, sequenceShift } = table.reader.contents
    const { index, dictionary, properties } = sections
    const { smallestKey, largestKey, baseStamp, rangeTombstones } = properties
    const job: SalvageJob = {
      type: 'salvage',
      input: { number, path: tablePath(directory, number), sequenceShift },
      outline: { index, dictionary, smallestKey, largestKey, baseStamp, rangeTombstones: rangeTombstones.fragments },
      output: this.#outputFile(),
      tables,
    }
    const { written, lost } = await resultOf(this.#healer, job)
    try {
      const level = this.#versionSet.table(number)?.meta.level
      if (level === undefined) return []
      if (this.failure !== undefined) throw this.failure
      // Blocks of another store's table with the same number have valid checksums too.
      if (!written.every((each) => contains(spanOf(table.meta), spanOf(each))))
        throw new CorruptionError(job.input.path, 0, digestMismatchMessage)
      this.#versionSet.apply({ dropTables: [number], addTables: written.map((each) => ({ ...each, level })) })
      return lost
    } finally {
      this.#discard(written)
    }
  }

  /** Lets compactions read the quarantined (corrupt) tables again. Call this once the corruption has been removed. */
  onHealed(): void {
    this.#quarantined.clear()
    this.changed()
  }

  /** Flushes all sealed memtables like `flushed`, but omits the records whose checksums fail. */
  flushReadable(): Promise<void> {
    this.#salvagedThrough = this.#log.sealed.at(-1)?.number ?? 0
    this.#isFlushBlocked = false
    return this.flushed()
  }

  async stop(): Promise<void> {
    this.halt()
    this.#installing?.abandon()
    await Promise.all([this.#flusher.stop(), this.#compactor.stop()])
    this.#versionSet.closeSome(Infinity)
    this.changed()
  }

  #outputFile(): OutputFile {
    const number = this.#versionSet.allocateFile()
    return { number, path: tablePath(this.#options.directory, number) }
  }

  #flush(memtable: Memtable): void {
    const { directory, tables } = this.#options
    const { smallestSequence, largestSequence } = memtable
    const job: FlushJob = {
      type: 'flush',
      segment: segmentPath(directory, memtable.number),
      segmentNumber: memtable.number,
      end: memtable.end,
      bytes: memtable.end,
      cells: memtable.cells,
      rangeTombstones: memtable.rangeTombstones.fragments,
      // Omit snapshots that see all or none of the memtable, because they need no older versions from it.
      snapshots: this.#snapshots.distinct.filter(
        (sequence) => sequence >= smallestSequence && sequence < largestSequence,
      ),
      output: this.#outputFile(),
      // Level 0 tables are read often and rewritten soon, so compression would cost more than it saves.
      tables: { ...tables, compression: 'none' },
      retainsSegment: this.#options.changesBytes > 0,
      ...(memtable.number <= this.#salvagedThrough && { salvageSalt: memtable.salt }),
    }
    this.#releasePages(memtable)
    const forgetRows = this.#options.forgetRowsOf(memtable.cells)
    this.#flusher.run(job, (error, written = []) => {
      try {
        // `clear` may have dropped the memtable meanwhile. In that case, discard the table and ignore any error.
        if (!this.#log.sealed.includes(memtable)) this.#discard(written)
        else if (
          error?.code === 'CASKADE_CORRUPTION' &&
          job.salvageSalt === undefined &&
          this.reportDamage(error, true)
        )
          this.#isFlushBlocked = memtable.number > this.#salvagedThrough
        // Pass the error to `onJobError`, which may retry the flush, unless the job has `retainsSegment`. Such a job
        // also fsyncs the log segment, and a failed fsync must never be retried, so its error is thrown instead.
        else if (error !== undefined && !job.retainsSegment) this.onJobError(error)
        else if (error !== undefined) throw error
        else {
          // The edit declares all writes up to `largestSequence` as flushed.
          invariant(memtable === this.#log.sealed[0], 'flushed memtable %s must be the oldest one', memtable.number)
          forgetRows()
          this.#versionSet.apply({
            sequence: largestSequence,
            keepsRows: memtable.rangeTombstones.isEmpty,
            addTables: written.map((table) => ({ ...table, level: 0 })),
            dropSegments: [memtable.number],
            ...this.#retentionEdit(memtable),
          })
          this.#log.drop([memtable])
          if (memtable.indexPins === 0) this.#log.pooledCells.recycle(memtable.cells)
          memtable.release()
          this.counters.flushes++
          for (const { fileBytes, entries, byKernel } of written) {
            this.counters.bytesFlushed += fileBytes
            this.counters.recordsFlushed += entries
            if (byKernel) this.counters.recordsByKernel += entries
          }
        }
      } catch (failure) {
        this.#discard(written)
        this.onError(failure)
      }
      this.changed()
    })
  }

  /**
   * While a memtable is being flushed, releases the memory-mapped pages of its log segment, a few per event loop turn.
   * Unmapping all of them in one call would block writers.
   */
  #releasePages(memtable: Memtable): void {
    setImmediate(() => {
      if (this.#log.sealed.includes(memtable) && memtable.file.releasePages(memtable.end)) this.#releasePages(memtable)
    }).unref()
  }

  /**
   * Returns the manifest edit that retains a flushed log segment for the `changes` feed, if it fits, and drops older
   * retained segments beyond `changesBytes`.
   */
  #retentionEdit({ number, salt, end, file, smallestSequence, largestSequence }: Memtable): VersionEdit {
    const { changesBytes } = this.#options
    // Never retain an empty log segment, which would look like a gap in the change feed. A segment can be sealed empty
    // when its first write is too large for it.
    if (largestSequence === 0) return {}
    const retained = [...this.#versionSet.retainedSegments]
    // Determine the segment's size on disk. A segment written by an earlier process is open read-only and does not
    // report `allocated`, so the other two values serve as a lower bound.
    const bytes = Math.max(file.allocated, end, firstAllocation(file.capacity))
    const segment = { number, salt, end, bytes, smallestSequence, largestSequence }
    const dropKept = new Set(chooseSegmentsToDrop([...retained, segment], changesBytes))
    if (dropKept.delete(number)) return dropKept.size === 0 ? {} : { dropKept: [...dropKept] }
    return { addKept: [segment], dropKept: [...dropKept] }
  }

  #compact(choice: CompactionChoice, jobOptions: JobOptions = {}, done?: (error: unknown) => void): void {
    try {
      invariant(this.#running === undefined, 'a compaction must not start while another one runs')
      checkCompaction(this.#levels, choice)
    } catch (error) {
      this.onError(error)
      done?.(error)
      return
    }
    const { outputLevel } = choice
    const inputs = choice.inputs.map((number) => this.#versionSet.table(number)!.meta)
    if (choice.isTrivialMove) {
      try {
        this.#versionSet.apply({
          dropTables: choice.inputs,
          keepsRows: true,
          addTables: inputs.map((meta) => ({ ...meta, level: outputLevel })),
        })
        this.counters.moves++
      } catch (error) {
        this.onError(error)
      }
      return
    }
    const { free } = this.#options.storage.space(this.#options.directory)
    if (free > 2 * this.#diskFullInputBytes) this.#diskFullInputBytes = 0
    const { subcompactionBytesMax = Infinity } = this.#options.policy()
    const subcompactions = splitCompaction(inputs, outputLevel, Math.min(this.#outputBytesMax, subcompactionBytesMax))
    this.#running = { span: inputs.map(spanOf).reduce(union), outputLevel }
    const end = (failure: unknown) => {
      this.#running = undefined
      this.changed()
      done?.(failure)
    }
    const runNext = () => {
      const subcompaction = subcompactions.shift()
      if (subcompaction === undefined) end(undefined)
      else this.#runSubcompaction(choice, subcompaction, jobOptions, runNext, end)
    }
    runNext()
  }

  /**
   * Calls `next` once the subcompaction's output is installed. If the job fails, or an input is dropped meanwhile, it
   * calls `end` instead. The remaining subcompactions must not run then: the last one drops the upper levels' inputs,
   * whose records in this key range have not been copied.
   */
  #runSubcompaction(
    choice: CompactionChoice,
    subcompaction: Subcompaction,
    jobOptions: JobOptions,
    next: () => void,
    end: (failure: unknown) => void,
  ): void {
    const { directory, tables, tableBytes, clock } = this.#options
    const { inputs, from, to } = subcompaction
    const areInputsLive = () => inputs.every(({ number }) => this.#versionSet.has(number))
    if (!areInputsLive()) {
      end(undefined)
      return
    }
    const span = inputs.map(spanOf).reduce(union)
    const bytes = inputs.reduce((sum, { fileBytes }) => sum + fileBytes, 0)
    const { splitKeys = [] } = choice
    // An intra-level-0 compaction writes a single uncompressed table, like a flush.
    const isInLevel0 = choice.outputLevel === 0
    const outputCount = isInLevel0 ? 1 : Math.ceil(bytes / tableBytes) + splitKeys.length + 2
    const job: CompactJob = {
      type: 'compact',
      inputs: inputs.map(({ number, sequenceShift = 0, digest }) => ({
        number,
        path: tablePath(directory, number),
        sequenceShift,
        digest,
      })),
      bytes,
      from,
      to,
      outputs: Array.from({ length: outputCount }, () => this.#outputFile()),
      tableBytes,
      splitKeys,
      isBottommost: choice.isBottommost,
      snapshots: this.#snapshots.distinct,
      overlappingRangeTombstones: this.#versionSet.version.rangeTombstones.within(
        span.lower,
        span.upper && successor(span.upper),
      ).fragments,
      now: clock(),
      tables: isInLevel0 ? { ...tables, compression: 'none' } : tables,
      buildsIndexes: true,
      ...jobOptions,
    }
    this.#compactor.run(job, (error, written = []) => {
      if (error === undefined)
        return this.#installInSteps(choice.outputLevel, subcompaction, written, areInputsLive, next, end)
      if (job.aborted?.[0] === 1) return end(error)
      if (!areInputsLive()) return end(undefined)
      if (
        error.code === 'CASKADE_CORRUPTION' &&
        (this.reportDamage(error) || this.#options.damagedTables === 'set-aside')
      ) {
        this.#quarantine(choice, error)
        return end(error)
      }
      if (isDiskFull(error)) {
        this.#diskFullCount++
        this.#diskFullInputBytes = Math.max(this.#diskFullInputBytes, bytes)
        // While the store is opening, retry immediately, because a short-lived process would exit before the retry
        // timer fires. Two retries let `#policy` try both of its strategies for a full disk: compacting one level 0
        // table, or all of them.
        if (this.awaitsOwed && this.#diskFullCount <= 2 && bytes > this.#outputBytesMax) {
          this.#options.checkSpace()
          return end(error)
        }
      }
      this.onJobError(error)
      end(error)
    })
  }

  /**
   * Opens a compaction's output tables over several event loop turns, then installs them. Until then, reads use the
   * inputs and no other compaction starts.
   */
  #installInSteps(
    outputLevel: number,
    { obsolete }: Subcompaction,
    written: readonly WrittenTable[],
    areInputsLive: () => boolean,
    next: () => void,
    end: (failure: unknown) => void,
  ): void {
    let prepared: PreparedEdit | undefined
    const finish = (failure?: unknown) => {
      this.#installing = undefined
      if (failure !== undefined) this.onError(failure)
      end(failure)
    }
    const install: PendingInstall = {
      step: () => {
        const isLive = areInputsLive()
        try {
          if (isLive) {
            prepared ??= this.#versionSet.prepare({
              dropTables: obsolete.map(({ number }) => number),
              keepsRows: true,
              addTables: written.map((table) => ({ ...table, level: outputLevel })),
            })
            if (!this.#versionSet.openTables(prepared, openedBytesPerStep)) return
            this.#versionSet.install(prepared)
            this.counters.compactions++
            for (const { fileBytes, entries, byKernel } of written) {
              this.counters.bytesCompacted += fileBytes
              this.counters.recordsCompacted += entries
              if (byKernel) this.counters.recordsByKernel += entries
            }
          } else {
            if (prepared !== undefined) this.#versionSet.abandon(prepared)
            this.#discard(written)
          }
        } catch (failure) {
          this.#discard(written)
          return finish(failure)
        }
        if (!isLive) return finish()
        this.#installing = undefined
        next()
      },
      abandon: () => {
        if (prepared !== undefined) this.#versionSet.abandon(prepared)
        finish(this.failure)
      },
    }
    this.#installing = install
    const run = () => {
      if (this.#installing !== install) return
      install.step()
      if (this.#installing === install) inNextTurn(run)
    }
    run()
  }

  #quarantine({ inputs }: CompactionChoice, error: CaskadeError): void {
    // If the error names the corrupt table, quarantine only that table rather than all inputs. A quarantined table is
    // excluded from compactions, so quarantining the intact inputs too could block every compaction of level 0.
    const file = error instanceof CorruptionError ? error.file : undefined
    const damagedInputs = inputs.filter((number) => tablePath(this.#options.directory, number) === file)
    for (const number of damagedInputs.length > 0 ? damagedInputs : inputs) this.#quarantined.add(number)
    // Make reads verify the quarantined tables' blocks again. Ordinary client reads verify a memory-mapped block only
    // once, so they would miss corruption that occurred after that check.
    for (const { meta, reader } of this.#versionSet.version.tables())
      if (this.#quarantined.has(meta.number)) reader.distrust()
    this.#quarantinedAtSequence = this.#versionSet.version.rangeTombstones.largestSequence
    this.#options.onEvent({ level: 'error', name: 'tables-set-aside', details: { reason: error.message } })
  }

  /** Deletes a job's output tables unless they were installed. */
  #discard(written: readonly WrittenTable[]): void {
    try {
      for (const { number } of written)
        if (!this.#versionSet.has(number)) this.#options.storage.remove(tablePath(this.#options.directory, number))
    } catch (error) {
      this.onError(error)
    }
  }
}
