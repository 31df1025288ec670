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
import { type CompactionPiece, splitCompaction } from './compaction/compaction-pieces.js'
import { chooseCompaction, chooseCovered, chooseExpired, nextExpiry } from './compaction/compaction-policy.js'
import { chooseOwed, hasManySmallTables, owedBytesMax } from './compaction/owed-policy.js'
import type { CompactionChoice, Levels, PolicyOptions } from './compaction/policy-tables.js'
import { independentRanges, RangeCompaction, spanOfRange } from './compaction/range-compaction.js'
import { overlap, spanOf, union } from './compaction/table-span.js'
import type { RunningCompaction } from './ingest/ingest-policy.js'
import { chooseDropped } from './lsm-changes.js'
import type { CompactJob, FlushJob, OutputFile, Salvaged, SalvageJob, WrittenTable } from './lsm-jobs.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { TableOptions } from './table/table-format.js'
import { openedBytesPerStep } from './table-opener.js'
import type { PreparedChange, Tree, TreeChange } from './tree.js'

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
interface Installation {
  step: () => void
  abandon: () => void
}

type RangeOptions = Pick<CompactOptions, 'signal' | 'onProgress'> & Pick<CompactJob, 'renewsDictionaries'>
type JobOptions = Pick<CompactJob, 'aborted' | 'renewsDictionaries'>

/** Decides when to flush and compact, has workers do it, and installs the results in the tree. */
export class LsmBackground extends BackgroundWork {
  readonly #log: MemtableLog
  readonly #snapshots: SnapshotSequences
  readonly #tree: Tree
  readonly #flusher: JobRunner
  readonly #compactor: JobRunner
  readonly #healer: JobRunner
  readonly #options: LsmBackgroundOptions
  #running: RunningCompaction | undefined
  #installing: Installation | undefined
  /** Number of steps of `compactRanges` that wait for the compactor. */
  #stepsWaiting = 0
  /**
   * Tables in which a compaction found damage. They are not compacted before another range has been deleted, which may
   * cover the damage.
   */
  readonly #aside = new Set<number>()
  #asideSince = 0
  /** Writes up to this sequence may leave the log: a call of `beforeFlush` covers them. */
  #coveredSequence: number
  #covering: Promise<void> | undefined
  /** How many compactions found the disk full. */
  #disksFull = 0
  /** The inputs of the largest of them. 0: the disk has had room for that since. */
  #refusedBytes = 0
  /** A flush has met damage, and waits for `flushReadable`. */
  #isFlushHeld = false
  /** Memtables up to this one are flushed without their damaged frames. */
  #salvagedThrough = 0
  /** Hears of damage. See `StoreHealing.onDamage`. */
  willHeal: (error: Error, isInLog?: boolean) => boolean = () => false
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
    tree: Tree,
    snapshots: SnapshotSequences,
    { flusher, compactor, healer }: StoreRunners,
    options: LsmBackgroundOptions,
  ) {
    super(options)
    this.#log = log
    this.#snapshots = snapshots
    this.#tree = tree
    this.#flusher = flusher
    this.#compactor = compactor
    this.#healer = healer
    this.#options = options
    this.#coveredSequence = options.beforeFlush === undefined || options.readOnly !== undefined ? Infinity : 0
  }

  /** Starts whatever is due. Call after anything that may have made something due. */
  schedule(): void {
    if (this.#options.isSpaceShort()) this.#tree.closeSome(Infinity)
    if (this.isHalted) return
    const oldest = this.#log.sealed[0]
    if (oldest !== undefined && !this.#flusher.busy && !this.#isFlushHeld) {
      if (this.covers(oldest.largestSequence)) this.#flush(oldest)
      else this.cover(oldest.largestSequence).catch(() => {})
    }
    const now = this.#options.clock()
    if (!this.#compacting) this.#dropObsolete(now)
    if (this.#aside.size > 0 && this.#tree.version.ranges.latest > this.#asideSince) this.#aside.clear()
    for (const number of this.#aside) if (!this.#tree.has(number)) this.#aside.delete(number)
    const { allowedCompactions } = this
    while (allowedCompactions !== 'none' && !this.#compacting && !this.isHalted && !this.#yieldsToStep) {
      const choose = allowedCompactions === 'all' ? chooseCompaction : chooseOwed
      const choice = choose(this.#levels, this.#aside, this.#policy, this.#snapshots.oldest, now)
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
  get #yieldsToStep(): boolean {
    return this.#stepsWaiting > 0 && this.#levels[0]!.length < 4 * this.#policy.level0Tables
  }

  /** Whether the writes up to `sequence` may leave the log. */
  covers(sequence: number): boolean {
    return sequence <= this.#coveredSequence
  }

  /** Resolves when the writes up to `sequence` may leave the log. */
  async cover(sequence: number): Promise<void> {
    while (!this.covers(sequence)) {
      this.#covering ??= this.#coverAll()
      await this.#covering
    }
  }

  async #coverAll(): Promise<void> {
    try {
      await this.callBeforeFlush()
    } catch (error) {
      this.retryLater(error, 'before-flush-failed')
      throw error
    } finally {
      this.#covering = undefined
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
    this.#coveredSequence = Math.max(this.#coveredSequence, sequence)
  }

  get #levels(): Levels {
    return this.#tree.version.metas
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
    if (!this.#options.isSpaceShort()) return { ...policy, isTableByTable: this.#refusedBytes > 0 }
    return {
      ...policy,
      isTableByTable: true,
      growth: Math.max(policy.growth, 10),
      level0Tables: 1,
      level0InputsMax: this.#disksFull % 2 === 0 ? 1 : Infinity,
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
    const covered = chooseCovered(levels, this.#tree.version.ranges, this.#snapshots.distinct)
    const dropTables = [...new Set([...expired, ...covered])]
    if (dropTables.length === 0) return
    try {
      this.#tree.apply({ dropTables })
    } catch (error) {
      this.onError(error)
    }
  }

  pump(): void {
    this.#log.spareCells.clearSome()
    this.#tree.closeSome()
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
      if (this.#isFlushHeld) throw new CaskadeError('CASKADE_CORRUPTION', 'a segment of the log is damaged')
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
    const damaged = [...this.#aside].flatMap((number) => this.#tree.table(number)?.meta ?? [])
    return damaged.some((table) => table.level === 0 || overlap(spanOf(table), spanOfRange(range)))
  }

  /** Rewrites the tables of the ranges, which are in key order, into the last level. */
  async compactRanges(ranges: readonly KeyInterval[], options: RangeOptions): Promise<void> {
    await this.flushed()
    const steps = new RangeCompaction(ranges, this.#tree.version.largestSequence)
    const choose = () => steps.next(this.#levels, this.#policy)
    do {
      const doneBytes = steps.chosenBytes
      options.onProgress?.({ doneBytes, totalBytes: doneBytes + steps.bytesLeft(this.#levels) })
    } while (await this.#compactNext(choose, options))
  }

  /** Runs a compaction as soon as no other one runs. Returns whether there was one to run. */
  async #compactNext(
    choose: () => CompactionChoice | undefined,
    { signal, renewsDictionaries = false }: RangeOptions,
  ): Promise<boolean> {
    this.#stepsWaiting++
    try {
      while (this.#compacting) await this.progress()
    } finally {
      this.#stepsWaiting--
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
      this.#compact(choice, { aborted, renewsDictionaries }, (error) =>
        error === undefined ? resolve() : reject(error),
      )
    }).finally(() => signal?.removeEventListener('abort', onAbort))
    return true
  }

  /**
   * Returns the keys of a table's damaged blocks. A table with the other blocks takes its place. That waits
   * for no compaction: of two jobs with the same input, the later one is discarded. The caller pins the file.
   */
  async salvage(number: number): Promise<Salvaged['lost']> {
    const { directory, tables } = this.#options
    this.throwIfHalted()
    const table = this.#tree.table(number)
    if (table === undefined) return []
    const { sections, sequenceShift } = table.reader.contents
    const { index, dictionary, properties } = sections
    const { smallestKey, largestKey, baseStamp, ranges } = properties
    const job: SalvageJob = {
      type: 'salvage',
      input: { number, path: tablePath(directory, number), sequenceShift },
      outline: { index, dictionary, smallestKey, largestKey, baseStamp, ranges: ranges.fragments },
      output: this.#outputFile(),
      tables,
    }
    const { written, lost } = await resultOf(this.#healer, job)
    try {
      const level = this.#tree.table(number)?.meta.level
      if (level === undefined) return []
      if (this.failure !== undefined) throw this.failure
      this.#tree.apply({ dropTables: [number], addTables: written.map((each) => ({ ...each, level })) })
      return lost
    } finally {
      this.#discard(written)
    }
  }

  /** Call it when the damage has been removed: no table is set aside any more. */
  healed(): void {
    this.#aside.clear()
    this.changed()
  }

  /** As `flushed`, but records in damaged frames are left out. */
  flushReadable(): Promise<void> {
    this.#salvagedThrough = this.#log.sealed.at(-1)?.number ?? 0
    this.#isFlushHeld = false
    return this.flushed()
  }

  async stop(): Promise<void> {
    this.halt()
    this.#installing?.abandon()
    await Promise.all([this.#flusher.stop(), this.#compactor.stop()])
    this.#tree.closeSome(Infinity)
    this.changed()
  }

  #outputFile(): OutputFile {
    const number = this.#tree.allocateFile()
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
      ranges: memtable.ranges.fragments,
      // A snapshot that sees all of the memtable, or nothing of it, needs no older records.
      snapshots: this.#snapshots.distinct.filter(
        (sequence) => sequence >= smallestSequence && sequence < largestSequence,
      ),
      output: this.#outputFile(),
      // Read often and rewritten soon: compression would cost more than it saves.
      tables: { ...tables, compression: 'none' },
      keep: this.#options.changesBytes > 0,
      ...(memtable.number <= this.#salvagedThrough && { salvageSalt: memtable.salt }),
    }
    this.#releasePages(memtable)
    this.#flusher.run(job, (error, written = []) => {
      try {
        // `clear` may have dropped the memtable meanwhile. Then nobody needs its table, and an error does not matter.
        if (!this.#log.sealed.includes(memtable)) this.#discard(written)
        else if (error?.code === 'CASKADE_CORRUPTION' && job.salvageSalt === undefined && this.willHeal(error, true))
          this.#isFlushHeld = memtable.number > this.#salvagedThrough
        // A job with `keep` syncs the segment, and a failed sync must not be repeated.
        else if (error !== undefined && !job.keep) this.onJobError(error)
        else if (error !== undefined) throw error
        else {
          this.#tree.apply({
            sequence: largestSequence,
            addTables: written.map((table) => ({ ...table, level: 0 })),
            dropSegments: [memtable.number],
            ...this.#keep(memtable),
          })
          this.#log.drop([memtable])
          this.#log.spareCells.give(memtable.cells)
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
  #keep({ number, salt, end, file, smallestSequence, largestSequence }: Memtable): TreeChange {
    const { changesBytes } = this.#options
    // One without records would look like a gap in the changes. A write larger than the segment leaves such a one.
    if (largestSequence === 0) return {}
    const kept = [...this.#tree.keptSegments]
    // A segment of an earlier process is open for reading only, and does not tell how much of it is allocated.
    const bytes = Math.max(file.allocated, end, firstAllocation(file.capacity))
    const segment = { number, salt, end, bytes, smallestSequence, largestSequence }
    const dropKept = new Set(chooseDropped([...kept, segment], changesBytes))
    if (dropKept.delete(number)) return dropKept.size === 0 ? {} : { dropKept: [...dropKept] }
    return { addKept: [segment], dropKept: [...dropKept] }
  }

  #compact(choice: CompactionChoice, jobOptions: JobOptions = {}, done?: (error: unknown) => void): void {
    const { outputLevel } = choice
    const inputs = choice.inputs.map((number) => this.#tree.table(number)!.meta)
    if (choice.move) {
      try {
        this.#tree.apply({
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
    if (free > 2 * this.#refusedBytes) this.#refusedBytes = 0
    const pieces = splitCompaction(inputs, outputLevel, this.#outputBytesMax)
    const end = (failure: unknown) => {
      this.#running = undefined
      this.changed()
      done?.(failure)
    }
    const runNext = () => {
      const piece = pieces.shift()
      if (piece === undefined) end(undefined)
      else this.#runPiece(choice, piece, jobOptions, (failure) => (failure === undefined ? runNext() : end(failure)))
    }
    runNext()
  }

  #runPiece(
    choice: CompactionChoice,
    piece: CompactionPiece,
    jobOptions: JobOptions,
    end: (failure: unknown) => void,
  ): void {
    const { directory, tables, tableBytes, clock } = this.#options
    const { inputs, from, to } = piece
    const isWanted = () => inputs.every(({ number }) => this.#tree.has(number))
    if (!isWanted()) {
      end(undefined)
      return
    }
    const span = inputs.map(spanOf).reduce(union)
    const bytes = inputs.reduce((sum, { fileBytes }) => sum + fileBytes, 0)
    const { cuts = [] } = choice
    // A merge within level 0 writes one table, and as a flush does.
    const isInLevel0 = choice.outputLevel === 0
    const outputCount = isInLevel0 ? 1 : Math.ceil(bytes / tableBytes) + cuts.length + 2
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
      cuts,
      bottom: choice.bottom,
      snapshots: this.#snapshots.distinct,
      deleted: this.#tree.version.ranges.within(span.lower, span.upper && successor(span.upper)).fragments,
      now: clock(),
      tables: isInLevel0 ? { ...tables, compression: 'none' } : tables,
      buildsIndexes: true,
      ...jobOptions,
    }
    this.#compactor.run(job, (error, written = []) => {
      if (error === undefined) return this.#installInSteps(choice.outputLevel, piece, written, isWanted, end)
      if (job.aborted?.[0] === 1) return end(error)
      if (!isWanted()) return end(undefined)
      if (
        error.code === 'CASKADE_CORRUPTION' &&
        (this.willHeal(error) || this.#options.damagedTables === 'set-aside')
      ) {
        this.#setAside(choice, error)
        return end(error)
      }
      if (isDiskFull(error)) {
        this.#disksFull++
        this.#refusedBytes = Math.max(this.#refusedBytes, bytes)
        // A short-lived process gets no later attempt, so its open also tries the two ways of `#policy` that need less space.
        if (this.awaitsOwed && this.#disksFull <= 2 && bytes > this.#outputBytesMax) {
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
    { obsolete }: CompactionPiece,
    written: readonly WrittenTable[],
    isWanted: () => boolean,
    end: (failure: unknown) => void,
  ): void {
    let prepared: PreparedChange | undefined
    const over = (failure?: unknown) => {
      this.#installing = undefined
      if (failure !== undefined) this.onError(failure)
      end(failure)
    }
    const installation: Installation = {
      step: () => {
        try {
          if (isWanted()) {
            prepared ??= this.#tree.prepare({
              dropTables: obsolete.map(({ number }) => number),
              addTables: written.map((table) => ({ ...table, level: outputLevel })),
            })
            if (!this.#tree.openTables(prepared, openedBytesPerStep)) return
            this.#tree.install(prepared)
            this.counters.compactions++
            for (const { fileBytes, entries, byKernel } of written) {
              this.counters.bytesCompacted += fileBytes
              this.counters.recordsCompacted += entries
              if (byKernel) this.counters.recordsByKernel += entries
            }
          } else {
            if (prepared !== undefined) this.#tree.abandon(prepared)
            this.#discard(written)
          }
        } catch (failure) {
          this.#discard(written)
          return over(failure)
        }
        over()
      },
      abandon: () => {
        if (prepared !== undefined) this.#tree.abandon(prepared)
        over(this.failure)
      },
    }
    this.#installing = installation
    const run = () => {
      if (this.#installing !== installation) return
      installation.step()
      if (this.#installing === installation) inNextTurn(run)
    }
    run()
  }

  #setAside({ inputs }: CompactionChoice, error: CaskadeError): void {
    // The sound inputs must stay free, or level 0 could have no level to go to.
    const file = error instanceof CorruptionError ? error.file : undefined
    const named = inputs.filter((number) => tablePath(this.#options.directory, number) === file)
    for (const number of named.length > 0 ? named : inputs) this.#aside.add(number)
    // Plain reads trust the mapped blocks that were checked before.
    for (const { meta, reader } of this.#tree.version.tables()) if (this.#aside.has(meta.number)) reader.distrust()
    this.#asideSince = this.#tree.version.ranges.latest
    this.#options.onEvent({ level: 'error', name: 'tables-set-aside', details: { reason: error.message } })
  }

  /** Removes new tables that did not get into the tree. */
  #discard(written: readonly WrittenTable[]): void {
    try {
      for (const { number } of written)
        if (!this.#tree.has(number)) this.#options.storage.remove(tablePath(this.#options.directory, number))
    } catch (error) {
      this.onError(error)
    }
  }
}
