import { CaskadeError, CorruptionError, isDiskFull } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { type JobRunner, resultOf } from '../jobs/job-runner.js'
import { firstAllocation } from '../log/allocation-policy.js'
import { BackgroundWork, type BackgroundWorkOptions } from '../log/background-work.js'
import type { StoreRunners } from '../log/log-store.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import { inNextTurn, setImmediate } from '../real-timers.js'
import { type KeyInterval, successor } from '../scan-range.js'
import type { CompactOptions } from '../store.js'
import { chooseCompaction, chooseCovered, chooseExpired, nextExpiry } from './compaction/compaction-policy.js'
import { independentRanges, ManualCompaction, spanOfRange } from './compaction/manual-compaction.js'
import { chooseOwed, hasManySmallTables, owedBytesMax } from './compaction/owed-policy.js'
import type { CompactionChoice, Levels, PolicyOptions } from './compaction/policy-tables.js'
import { type Subcompaction, splitCompaction } from './compaction/subcompactions.js'
import { overlap, spanOf, union } from './compaction/table-span.js'
import type { RunningCompaction } from './ingest/ingest-policy.js'
import { chooseSegmentsToDrop } from './lsm-changes.js'
import type { CompactJob, FlushJob, OutputFile, SalvageJob, SalvageResult, WrittenTable } from './lsm-jobs.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { TableOptions } from './table/table-format.js'
import { openedBytesPerStep } from './table-opener.js'
import type { PreparedEdit, VersionEdit, VersionSet } from './version-set.js'

export interface LsmBackgroundOptions extends BackgroundWorkOptions {
  directory: string
  storage: Storage
  tables: TableOptions
  policy: () => PolicyOptions
  /** Flushed segments are kept for `changes`, up to so many bytes. */
  changesBytes: number
  /** Size at which compaction begins a new table. */
  tableBytes: number
  /** What to do if a compaction finds damage: see `OpenOptions`. */
  damagedTables: 'stop' | 'set-aside'
  /** Whether writers wait for space: then small compactions that give some back go first. */
  isSpaceShort: () => boolean
  /** Updates `isSpaceShort`. */
  checkSpace: () => void
  /** Whether the open waits for the flush of the replayed memtables. */
  owesFlushes: boolean
  /** See `OpenOptions`. */
  beforeFlush?: (() => Promise<void>) | undefined
}

/** The new tables of a compaction, while they are opened step by step. */
interface PendingInstall {
  step: () => void
  abandon: () => void
}

type ManualCompactionOptions = Pick<CompactOptions, 'signal' | 'onProgress'> & Pick<CompactJob, 'rebuildsDictionaries'>
type JobOptions = Pick<CompactJob, 'aborted' | 'rebuildsDictionaries'>

/** Decides when to flush and compact, has workers do it, and installs the results in the tree. */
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
  /** Number of steps of `compactRanges` that wait for the compactor. */
  #manualStepsWaiting = 0
  /**
   * Tables in which a compaction found damage. They are not compacted before another range has been deleted, which may
   * cover the damage.
   */
  readonly #quarantined = new Set<number>()
  #quarantinedAtSequence = 0
  /** Writes up to this sequence may leave the log: a call of `beforeFlush` covers them. */
  #flushableSequence: number
  #beforeFlushCall: Promise<void> | undefined
  /** How many compactions found the disk full. */
  #diskFullCount = 0
  /** The inputs of the largest of them. 0: the disk has had room for that since. */
  #diskFullInputBytes = 0
  /** A flush has met damage, and waits for `flushReadable`. */
  #isFlushBlocked = false
  /** Memtables up to this one are flushed without their damaged frames. */
  #salvagedThrough = 0
  /** Hears of damage. See `StoreHealing.onDamage`. */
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

  /** Starts whatever is due. Call after anything that may have made something due. */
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

  /** Regular compactions take turns with the steps of `compactRanges`, unless level 0 is far behind. */
  get #yieldsToManual(): boolean {
    return this.#manualStepsWaiting > 0 && this.#levels[0]!.length < 4 * this.#policy.level0Tables
  }

  /** Whether the writes up to `sequence` may leave the log. */
  mayFlush(sequence: number): boolean {
    return sequence <= this.#flushableSequence
  }

  /** Resolves when the writes up to `sequence` may leave the log. */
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

  /** Afterwards the writes made before the call may leave the log. */
  async callBeforeFlush(): Promise<void> {
    const { beforeFlush } = this.#options
    if (beforeFlush === undefined) return
    // Requested in the middle of an atomic batch: wait until it is whole.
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
   * While space is short, level 0 goes down table by table: that needs the least space. If even that is too much, all of
   * level 0 is tried, whose newer tables may delete what the older ones have: then the outputs are small. The two take
   * turns, since neither succeeds always. And runs are merged sooner, which frees overwritten records.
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

  /** The disk space that one job may take. The rest is for writers and flushes. */
  get #outputBytesMax(): number {
    const { storage, directory } = this.#options
    return storage.space(directory).free / 3
  }

  get #compacting(): boolean {
    return this.#compactor.busy || this.#installing !== undefined
  }

  /** Drops tables whose records have all expired, or all lie in deleted ranges, without reading them. */
  #dropObsolete(now: number): void {
    const levels = this.#levels
    const expired = chooseExpired(levels, now)
    const covered = chooseCovered(levels, this.#versionSet.version.rangeTombstones, this.#snapshots.distinct)
    const dropTables = [...new Set([...expired, ...covered])]
    if (dropTables.length === 0) return
    try {
      this.#versionSet.apply({ dropTables })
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

  /** A caller that never yields to the event loop runs the next step itself. */
  #pumpCompactor(): void {
    if (this.#installing === undefined) this.#compactor.pump()
    else this.#installing.step()
  }

  /** Blocks the thread until the flusher answers, or the time is over. */
  wait(timeoutMs: number): void {
    this.#pumpCompactor()
    this.#flusher.wait(timeoutMs)
  }

  /**
   * Resolves when every memtable that is sealed now is in a table. Rejects if the store fails first, or the disk is
   * full.
   */
  async flushed(): Promise<void> {
    const sealed = this.#log.sealed
    while (sealed.some((memtable) => this.#log.sealed.includes(memtable))) {
      if (this.#isFlushBlocked) throw new CaskadeError('CASKADE_CORRUPTION', 'a segment of the log is damaged')
      await this.progress()
    }
  }

  /** As `flushed`, but blocks the thread. */
  flushNow(): void {
    while (this.#log.sealed.length > 0) {
      this.schedule()
      this.throwIfHalted()
      this.#flusher.wait(1000)
    }
  }

  /** The compaction whose output is not in the tree yet. */
  get runningCompaction(): RunningCompaction | undefined {
    return this.#running
  }

  get independentRanges(): KeyInterval[] {
    return independentRanges(this.#levels, this.#options.policy())
  }

  /** Whether a compaction of the range would have to read a table that is set aside. */
  hasDamageIn(range: KeyInterval): boolean {
    const damaged = [...this.#quarantined].flatMap((number) => this.#versionSet.table(number)?.meta ?? [])
    return damaged.some((table) => table.level === 0 || overlap(spanOf(table), spanOfRange(range)))
  }

  /** Rewrites the tables of the ranges, which are in key order, into the last level. */
  async compactRanges(ranges: readonly KeyInterval[], options: ManualCompactionOptions): Promise<void> {
    await this.flushed()
    const steps = new ManualCompaction(ranges, this.#versionSet.version.largestSequence)
    const choose = () => steps.next(this.#levels, this.#policy)
    do {
      const doneBytes = steps.chosenBytes
      options.onProgress?.({ doneBytes, totalBytes: doneBytes + steps.bytesLeft(this.#levels) })
    } while (await this.#compactNext(choose, options))
  }

  /** Runs a compaction as soon as no other one runs. Returns whether there was one to run. */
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
   * Returns the keys of a table's damaged blocks. A table with the other blocks takes its place. That waits
   * for no compaction: of two jobs with the same input, the later one is discarded. The caller pins the file.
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
      this.#versionSet.apply({ dropTables: [number], addTables: written.map((each) => ({ ...each, level })) })
      return lost
    } finally {
      this.#discard(written)
    }
  }

  /** Call it when the damage has been removed: no table is set aside any more. */
  onHealed(): void {
    this.#quarantined.clear()
    this.changed()
  }

  /** As `flushed`, but records in damaged frames are left out. */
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
      // A snapshot that sees all of the memtable, or nothing of it, needs no older records.
      snapshots: this.#snapshots.distinct.filter(
        (sequence) => sequence >= smallestSequence && sequence < largestSequence,
      ),
      output: this.#outputFile(),
      // Read often and rewritten soon: compression would cost more than it saves.
      tables: { ...tables, compression: 'none' },
      retainsSegment: this.#options.changesBytes > 0,
      ...(memtable.number <= this.#salvagedThrough && { salvageSalt: memtable.salt }),
    }
    this.#releasePages(memtable)
    this.#flusher.run(job, (error, written = []) => {
      try {
        // `clear` may have dropped the memtable meanwhile. Then nobody needs its table, and an error does not matter.
        if (!this.#log.sealed.includes(memtable)) this.#discard(written)
        else if (
          error?.code === 'CASKADE_CORRUPTION' &&
          job.salvageSalt === undefined &&
          this.reportDamage(error, true)
        )
          this.#isFlushBlocked = memtable.number > this.#salvagedThrough
        // A job with `retainsSegment` syncs the segment, and a failed sync must not be repeated.
        else if (error !== undefined && !job.retainsSegment) this.onJobError(error)
        else if (error !== undefined) throw error
        else {
          this.#versionSet.apply({
            sequence: largestSequence,
            addTables: written.map((table) => ({ ...table, level: 0 })),
            dropSegments: [memtable.number],
            ...this.#retentionEdit(memtable),
          })
          this.#log.drop([memtable])
          this.#log.pooledCells.recycle(memtable.cells)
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

  /** Releases the memtable's pages step by step while it is flushed. To unmap them all at once would block writers. */
  #releasePages(memtable: Memtable): void {
    setImmediate(() => {
      if (this.#log.sealed.includes(memtable) && memtable.file.releasePages(memtable.end)) this.#releasePages(memtable)
    }).unref()
  }

  /** Decides whether a flushed segment is kept for `changes`, and which older ones are removed. */
  #retentionEdit({ number, salt, end, file, smallestSequence, largestSequence }: Memtable): VersionEdit {
    const { changesBytes } = this.#options
    // One without records would look like a gap in the changes. A write larger than the segment leaves such a one.
    if (largestSequence === 0) return {}
    const retained = [...this.#versionSet.retainedSegments]
    // A segment of an earlier process is open for reading only, and does not tell how much of it is allocated.
    const bytes = Math.max(file.allocated, end, firstAllocation(file.capacity))
    const segment = { number, salt, end, bytes, smallestSequence, largestSequence }
    const dropKept = new Set(chooseSegmentsToDrop([...retained, segment], changesBytes))
    if (dropKept.delete(number)) return dropKept.size === 0 ? {} : { dropKept: [...dropKept] }
    return { addKept: [segment], dropKept: [...dropKept] }
  }

  #compact(choice: CompactionChoice, jobOptions: JobOptions = {}, done?: (error: unknown) => void): void {
    const { outputLevel } = choice
    const inputs = choice.inputs.map((number) => this.#versionSet.table(number)!.meta)
    if (choice.isTrivialMove) {
      try {
        this.#versionSet.apply({
          dropTables: choice.inputs,
          addTables: inputs.map((meta) => ({ ...meta, level: outputLevel })),
        })
        this.counters.moves++
      } catch (error) {
        this.onError(error)
      }
      return
    }
    this.#running = { span: inputs.map(spanOf).reduce(union), outputLevel }
    const { free } = this.#options.storage.space(this.#options.directory)
    if (free > 2 * this.#diskFullInputBytes) this.#diskFullInputBytes = 0
    const subcompactions = splitCompaction(inputs, outputLevel, this.#outputBytesMax)
    const end = (failure: unknown) => {
      this.#running = undefined
      this.changed()
      done?.(failure)
    }
    const runNext = () => {
      const subcompaction = subcompactions.shift()
      if (subcompaction === undefined) end(undefined)
      else
        this.#runSubcompaction(choice, subcompaction, jobOptions, (failure) =>
          failure === undefined ? runNext() : end(failure),
        )
    }
    runNext()
  }

  #runSubcompaction(
    choice: CompactionChoice,
    subcompaction: Subcompaction,
    jobOptions: JobOptions,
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
    // A merge within level 0 writes one table, and as a flush does.
    const isInLevel0 = choice.outputLevel === 0
    const outputCount = isInLevel0 ? 1 : Math.ceil(bytes / tableBytes) + splitKeys.length + 2
    const job: CompactJob = {
      type: 'compact',
      inputs: inputs.map(({ number, sequenceShift = 0 }) => ({
        number,
        path: tablePath(directory, number),
        sequenceShift,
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
        return this.#installInSteps(choice.outputLevel, subcompaction, written, areInputsLive, end)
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
        // A short-lived process gets no later attempt, so its open also tries the two ways of `#policy` that need less space.
        if (this.awaitsOwed && this.#diskFullCount <= 2 && bytes > this.#outputBytesMax) {
          this.#options.checkSpace()
          return end(error)
        }
      }
      this.onJobError(error)
      end(error)
    })
  }

  /** Opens the new tables in steps. Until all are open, reads use the inputs, and no other compaction begins. */
  #installInSteps(
    outputLevel: number,
    { obsolete }: Subcompaction,
    written: readonly WrittenTable[],
    areInputsLive: () => boolean,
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
        try {
          if (areInputsLive()) {
            prepared ??= this.#versionSet.prepare({
              dropTables: obsolete.map(({ number }) => number),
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
        finish()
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
    // The sound inputs must stay free, or level 0 could have no level to go to.
    const file = error instanceof CorruptionError ? error.file : undefined
    const damagedInputs = inputs.filter((number) => tablePath(this.#options.directory, number) === file)
    for (const number of damagedInputs.length > 0 ? damagedInputs : inputs) this.#quarantined.add(number)
    // Plain reads trust the mapped blocks that were checked before.
    for (const { meta, reader } of this.#versionSet.version.tables())
      if (this.#quarantined.has(meta.number)) reader.distrust()
    this.#quarantinedAtSequence = this.#versionSet.version.rangeTombstones.largestSequence
    this.#options.onEvent({ level: 'error', name: 'tables-set-aside', details: { reason: error.message } })
  }

  /** Removes new tables that did not get into the tree. */
  #discard(written: readonly WrittenTable[]): void {
    try {
      for (const { number } of written)
        if (!this.#versionSet.has(number)) this.#options.storage.remove(tablePath(this.#options.directory, number))
    } catch (error) {
      this.onError(error)
    }
  }
}
