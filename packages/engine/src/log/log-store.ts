import { resolve } from 'node:path'
import { ownedCopy } from '../bytes/copy-bytes.js'
import { closedError } from '../errors/closed-error.js'
import { CaskadeError, FilesLostError, isDiskFull, isPassing } from '../errors/errors.js'
import { InvariantError } from '../errors/invariant.js'
import {
  checkBatchType,
  checkedStamp,
  checkKey,
  checkRange,
  checkValue,
  checkWriteOptions,
} from '../interface/arguments.js'
import type { Batches } from '../interface/batches.js'
import type {
  AbortOptions,
  BatchOperation,
  BorrowedRecord,
  Changes,
  ChangesOptions,
  CompactOptions,
  Durability,
  KeyRange,
  ReadOptions,
  Store,
  StoreEvent,
  VerifyReport,
  WriteOptions,
} from '../interface/store.js'
import type { Storage, StorageLock } from '../io/storage.js'
import { guardedRunner } from '../jobs/guarded-runner.js'
import { type Job, type JobRunner, resultOf } from '../jobs/job-runner.js'
import { writeCheckpoint } from '../manifest/checkpoint-run.js'
import { clockPath, lockPath } from '../manifest/file-names.js'
import { LiveFiles } from '../manifest/live-files.js'
import type { ManifestLog } from '../manifest/manifest-log.js'
import type { SegmentEntry } from '../manifest/manifest-state.js'
import { type SequenceJumpInputs, skippedSequences } from '../manifest/sequence-jump-policy.js'
import { AsyncReads, notLoaded, type PinnedRecords } from '../store-parts/async-reads.js'
import { ExpiryClock } from '../store-parts/expiry-clock.js'
import { abortable, checkedSignal, LongOperations } from '../store-parts/long-operations.js'
import { markedHash, PutMarks } from '../store-parts/put-marks.js'
import type { StoreFeatures } from '../store-parts/store-features.js'
import { clockStepMinMs, type StoreTime } from '../tools/store-time.js'
import { type StartOptions, transientErrorEvents } from './background-work.js'
import { type ClockFile, writeClockFile } from './clock-file.js'
import { DiskSpace, releaseReserve, type SpaceConsumer } from './disk-space.js'
import { GroupSync, syncSegments, syncSegmentsAtExit } from './group-sync.js'
import type { LogChanges } from './log-changes.js'
import { verifyFile, verifySegment } from './segment-jobs.js'
import type { SegmentLog } from './segment-log.js'
import { SegmentPreallocator } from './segment-preallocator.js'
import type { SegmentWriter } from './segment-writer.js'
import { isOversized } from './sizing-policy.js'
import type { SizingOptions, StoreSizer } from './store-sizer.js'
import type { WriteThrottle } from './write-throttle.js'

export interface LogStoreOptions extends StartOptions, SizingOptions {
  durability: Durability
  syncIntervalMs: number
  readOnly: boolean
  /**
   * The error that writes throw if the store is read-only although the caller did not ask for that, as when it opens a
   * cluster member's directory.
   */
  refusal?: CaskadeError
  uniqueVersions?: boolean
  segmentGrowth?: number
  staggersFlushes?: boolean
  clock: () => number
  time?: StoreTime | undefined
  isMember?: boolean
  /** Returns a random integer below 2^32 that cannot be predicted from the stored data. */
  salt: () => number
  onEvent: (event: StoreEvent) => void
}

/** A store's job runners. Each kind of work has its own, so that it does not queue behind the other kinds. */
export interface StoreRunners {
  /** Flushes sealed segments, so that recovery need not replay them. */
  flusher: JobRunner
  /** Runs LSM compactions or Bitcask merges. */
  compactor: JobRunner
  /** Preallocates segments and disk space ahead of the writer. */
  allocator: JobRunner
  /** Deletes obsolete files. */
  remover: JobRunner
  /** Runs the jobs that API calls request: verification, checkpoint copies and bulk ingest. */
  onDemand: JobRunner
  /**
   * Builds tables for a bulk ingest while the `onDemand` runner is busy. It also samples tables to estimate how many of
   * their records are obsolete.
   */
  builder: JobRunner
  /** Finds and repairs corruption while the store is open, for `StoreHealing`. */
  healer: JobRunner
  /** Loads mapped tables into memory. */
  warmer: JobRunner
}

/** The scheduler of a store's flushes and compactions. */
export interface Background {
  /** Starts all background work that is due. */
  schedule(): void
  /** Handles finished jobs without waiting for the event loop. */
  pump(): void
  /** Blocks the thread until a job finishes or the timeout elapses. */
  wait(timeoutMs: number): void
  /** Resolves once all currently sealed segments are flushed. */
  flushed(): Promise<void>
  /** Stops all work permanently, because an invariant has broken. Callers that wait for progress get `error`. */
  abort(error: InvariantError): void
  beginClose(): void
  stop(): Promise<void>
}

/**
 * On a full disk, a delete waits for background jobs to free space, and is then retried. One wait lasts at most
 * `deletionWaitMs` per busy job runner, and a delete waits at most `deletionWaitsMax` times (two seconds per runner).
 */
const deletionWaitMs = 100
const deletionWaitsMax = 20
/**
 * After this many timed fsyncs of one huge page, the segment is sealed. Otherwise a few small writes after a burst
 * would each write 2 MiB to the disk.
 */
const slowSyncsMax = 10

/**
 * Base class of `LsmStore` and `BitcaskStore`. It implements the write API, atomic batches, durability, failure
 * handling, checkpoints, verification and closing. Each backend adds its index, reads, compaction and statistics.
 *
 * It owns the directory lock, the live files, the job runners, the expiry clock and the disk space checks. Every write
 * must first pass `admitWrite`, and every put `admitPut`. After a storage failure or a broken invariant, the store
 * stays read-only until it is reopened.
 */
export abstract class LogStore<S extends SegmentWriter> {
  onRead: Store['onRead'] = undefined
  writeListener: Store['writeListener'] = undefined
  isJournaled = false
  readonly directory: string
  readonly clock: ExpiryClock
  readonly asyncReads: AsyncReads = new AsyncReads({
    isInAtomic: () => this.log.inAtomic,
    pin: (keys, options) => this.pinRecords(keys, options),
  })
  readonly #clockFile: ClockFile
  #stopTimer: (() => void) | undefined
  /**
   * Lets `WATCH` detect writes to a key that does not exist. It maps each key to a number (a mark) that changes when
   * the key is put. Created by the first `putMark` call.
   */
  protected marks: PutMarks | undefined
  protected readonly storage: Storage
  protected readonly live: LiveFiles
  protected readonly runners: StoreRunners
  protected readonly warmup: { stop(): Promise<void> } | undefined
  protected readonly preallocator: SegmentPreallocator
  protected readonly operations = new LongOperations()
  readonly #space: DiskSpace
  declare readonly catalog?: StoreFeatures
  protected abstract readonly log: SegmentLog<S>
  protected abstract readonly background: Background
  protected abstract readonly throttle: WriteThrottle
  protected abstract readonly sizer: StoreSizer
  protected abstract readonly feed: LogChanges
  /** The error with which all writes are rejected, or `undefined` while the store is writable. */
  protected readOnlyReason: CaskadeError | undefined
  protected isClosed = false
  readonly #options: LogStoreOptions
  readonly #lock: StorageLock
  #reportedBehindMs: number
  /** The sequence number at which the time was last persisted. */
  #timedSequence = 0
  /** The latest time that was persisted because a record had expired. */
  #expiryKeptMs = 0
  #isSealingEarly = false
  #groupSync: GroupSync | undefined
  #stopSyncTimer: (() => void) | undefined
  #slowSyncs = 0
  #closing: Promise<void> | undefined

  constructor(
    storage: Storage,
    directory: string,
    options: LogStoreOptions,
    lock: StorageLock,
    manifest: ManifestLog,
    runners: StoreRunners,
    segmentBytes: number,
    clockFile: ClockFile,
  ) {
    this.#clockFile = clockFile
    this.clock = new ExpiryClock(options, clockFile)
    this.#reportedBehindMs = this.clock.offsetMs
    this.storage = storage
    this.directory = directory
    this.#options = options
    this.#lock = lock
    this.live = new LiveFiles(manifest, runners.remover, (error) => this.fail(error))
    const guarded = (runner: JobRunner): JobRunner => guardedRunner(runner, this.live.guard)
    this.runners = {
      flusher: guarded(runners.flusher),
      compactor: guarded(runners.compactor),
      allocator: guarded(runners.allocator),
      // `LiveFiles` submits all jobs of this runner, and guards them itself.
      remover: runners.remover,
      onDemand: guarded(runners.onDemand),
      builder: guarded(runners.builder),
      healer: guarded(runners.healer),
      warmer: guarded(runners.warmer),
    }
    if (options.readOnly)
      this.readOnlyReason =
        options.refusal ??
        new CaskadeError(
          'CASKADE_READ_ONLY',
          `${directory} was opened with readOnly: to write, open it without that option`,
        )
    const consumer: SpaceConsumer = {
      neededBytes: () => this.backgroundBytes(),
      debtBytes: () => this.debtBytes(),
      writtenBytes: () => this.log.bytesWritten,
      isFreeingSpace: () => runners.flusher.busy || runners.compactor.busy || runners.remover.busy,
    }
    this.#space = new DiskSpace(storage, directory, options.onEvent, consumer)
    this.preallocator = new SegmentPreallocator(storage, directory, segmentBytes, this.runners.allocator, {
      manifest,
      growth: options.segmentGrowth,
      stagger: options.staggersFlushes === true ? () => options.salt() / 2 ** 32 : undefined,
      onFailure: (error) => this.fail(error),
      onWarning: ({ message }) =>
        options.onEvent({ level: 'warn', name: 'segment-not-prepared', details: { message } }),
    })
  }

  /**
   * Starts group commit and the periodic timers. A subclass calls it at the end of its constructor. Writes up to
   * `durableSequence` are already fsynced.
   */
  protected begin(durableSequence: number): void {
    const { durability, readOnly, syncIntervalMs } = this.#options
    this.#groupSync = new GroupSync(() => this.#syncLog(), durableSequence)
    this.log.guard = this.live.guard
    this.#timedSequence = this.log.sequence
    this.#warnIfClockBehind()
    if (readOnly) return
    this.#space.reserve(false)
    this.#stopTimer = this.storage.every(1000, () => {
      this.#persistTime(1000)
      // Only an expiry that a caller has seen needs an fsync, so an idle store makes none.
      this.#clockFile.flush(durability === 'os' ? 0 : this.clock.expiredMs)
      this.#warnIfClockBehind()
      this.#space.retryReserve()
      this.restoreReserve()
      if (this.readOnlyReason !== undefined) return
      this.sizer.tick()
      this.reclaim()
      this.#shrinkLog()
    })
    if (durability !== 'interval') return
    this.#stopSyncTimer = this.storage.every(
      syncIntervalMs,
      () => this.#syncOnTimer(),
      () => this.#syncAtExit(),
    )
  }

  get #owesSync(): boolean {
    return !this.isJournaled && this.#groupSync!.durableSequence < this.log.sequence
  }

  #syncOnTimer(): void {
    if (!this.#owesSync) return
    this.#slowSyncs = this.log.active.file.isSlowToSync === true ? this.#slowSyncs + 1 : 0
    if (this.#slowSyncs >= slowSyncsMax) this.#sealEarly()
    // `#syncLog` reports a failure.
    this.#groupSync!.syncTo(this.log.sequence)?.catch(() => {})
  }

  /** Fsyncs the writes of a program that ends without closing the store, for which the timer comes too late. */
  #syncAtExit(): void {
    if (!this.#owesSync) return
    try {
      syncSegmentsAtExit(this.live, [...this.log.sealed, this.log.active])
    } catch (error) {
      this.fail(error)
    }
  }

  /** Starts the background work that reclaims the space of deleted records. Called every second. */
  protected abstract reclaim(): void

  #sizeSegments(): void {
    const { sizer, preallocator } = this
    preallocator.capacityMax = sizer.segmentBytes
    preallocator.aheadBytesMax = sizer.isResizing ? sizer.segmentGarbage : Infinity
  }

  /** Gives back the space of log segments that were sized for more data, or for a burst of writes that has ended. */
  #shrinkLog(): void {
    const { log, preallocator } = this
    const { active } = log
    this.#sizeSegments()
    if (!this.sizer.isResizing || this.#isSealingEarly || this.isSpaceShort) return
    preallocator.discardOversized()
    if (isOversized(active.end, active.file.allocated, preallocator.capacityMax)) this.#sealEarly()
  }

  /** Starts a new log segment once a background job has created it, so that this thread waits for no fsync. */
  #sealEarly(): void {
    const { log, preallocator } = this
    const { active } = log
    if (this.#isSealingEarly || this.#closing !== undefined || this.readOnlyReason !== undefined) return
    this.#isSealingEarly = true
    void preallocator.prepareSmall(active.end).then(() => {
      this.#isSealingEarly = false
      if (this.#closing !== undefined || this.readOnlyReason !== undefined || log.active !== active) return
      // Unlike `rotate`, `makeRoom` also replaces an empty segment.
      this.live.guard.contain(() => unlessRefused(() => log.makeRoom(0)))
    })
  }

  #persistTime(passedMs = 0): void {
    const { isMember, time } = this.#options
    // A journal advances its times without writes. A member's other stores do not use the time.
    const isWritten = this.isJournaled || this.log.sequence !== this.#timedSequence
    this.#timedSequence = this.log.sequence
    if (this.clock.persistNow(isWritten && (isMember !== true || time !== undefined), passedMs))
      this.#expiryKeptMs = this.clock.latestMs
  }

  /** Reports `clock-behind` each time the clock has fallen further behind the store's time. */
  #warnIfClockBehind(): void {
    const { behindMs: pauseMs, offsetMs, latestMs: timeMs } = this.clock
    const [behindMs, reportedMs] = [pauseMs + offsetMs, this.#reportedBehindMs]
    this.#reportedBehindMs = behindMs
    if (behindMs <= reportedMs + clockStepMinMs) return
    this.#options.onEvent({ level: 'warn', name: 'clock-behind', details: { behindMs, timeMs } })
  }

  get logged(): NonNullable<Store['logged']> {
    return this.log
  }

  putMark(key: Uint8Array): number {
    checkKey(key)
    this.marks ??= new PutMarks()
    return this.marks.markOf(markedHash(key, 0, key.length))
  }

  /**
   * Number of writes since the store was created. It can be lower than the sequence number, because a reopened store
   * may skip sequence numbers, so that none is ever reused as a record version.
   */
  protected get writes(): number {
    const { sequence } = this.log
    return sequence - skippedSequences(this.live.manifest.state.leap, sequence)
  }

  // Asynchronous reads, which do not wait for the disk on the event loop.

  abstract getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined

  /** See `AsyncReadsHost.pin`. */
  protected abstract pinRecords(keys: readonly Uint8Array[], options: ReadOptions | undefined): PinnedRecords

  readonly #getSync = (key: Uint8Array, options: ReadOptions | undefined) => this.getSync(key, options)

  async get(key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined> {
    const value = this.asyncReads.now(this.#getSync, key, options)
    return value === notLoaded ? (await this.asyncReads.borrowLater([key], options, ownedValueOf))[0] : value
  }

  /** Implements `getMany` with the backend's synchronous `read` of one of the keys. */
  protected readMany(
    keys: readonly Uint8Array[],
    options: ReadOptions | undefined,
    read: (key: Uint8Array, index: number) => Uint8Array | undefined,
  ): (Uint8Array | undefined)[] | Promise<(Uint8Array | undefined)[]> {
    for (const key of keys) checkKey(key)
    return this.asyncReads.many(keys, read, (cold) => this.asyncReads.borrowLater(cold, options, ownedValueOf))
  }

  // The write API, with its checks for disk space, read-only state and throttling.

  abstract putFrom(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number

  abstract deleteFrom(source: Uint8Array, start: number, end: number): number

  abstract deleteRangeSync(range: KeyRange): number

  /** Temporary disk space that background work may need before it frees any. */
  protected abstract backgroundBytes(): number

  /** Additional disk space that due compactions would use. See `SpaceConsumer`. */
  protected debtBytes(): number {
    return 0
  }

  /** Throws if the store cannot accept a put, for example because disk space is short. Call it before each put. */
  protected admitPut(): void {
    this.admitWrite()
    if (this.isSpaceShort && this.#isSpaceStillShort() && !this.#space.isInMargin) throw this.#space.refusal
    this.#space.reserve(false)
  }

  /**
   * Recreates the reserve file (a placeholder that is deleted on a full disk) once there is space, before puts or
   * another program take that space.
   */
  protected restoreReserve(): void {
    if (this.isClosed || this.readOnlyReason !== undefined) return
    if (this.isSpaceShort) this.#space.check()
    else this.#space.reserve(false)
  }

  /** Whether `keepMargin` has been called. */
  protected get hasMargin(): boolean {
    return this.#space.hasMargin
  }

  keepMargin(): (checksNow?: boolean) => CaskadeError | undefined {
    this.#space.hasMargin = true
    this.sizer.isReplica = true
    return (checksNow) => {
      if (this.isClosed) return undefined
      if (checksNow === true && !this.log.inAtomic) this.checkSpace()
      return this.isSpaceShort && this.#isSpaceStillShort() ? this.#space.refusal : undefined
    }
  }

  /**
   * If a delete failed with a disk-full `error`, frees space by removing the reserve (placeholder) file. Returns
   * whether the delete should be retried.
   */
  protected canRetry(error: unknown): boolean {
    return this.#space.release(error)
  }

  /**
   * Retries a delete that failed with `error` on a full disk, after freeing space by removing the reserve (placeholder)
   * file. Without that file, it waits for background jobs, which may free space.
   */
  protected retryDelete<T>(error: unknown, apply: () => T): T {
    let failure = error
    for (let waits = 0; waits < deletionWaitsMax; waits++) {
      if (!this.canRetry(failure) && !(isDiskFull(failure) && this.#waitForBackground())) break
      try {
        return apply()
      } catch (next) {
        failure = next
      }
    }
    throw failure
  }

  /**
   * Blocks briefly on each running job that may free disk space. Returns `false` without waiting if no such job is
   * running, or if an atomic batch is open, during which job callbacks must not run.
   */
  #waitForBackground(): boolean {
    const { flusher, compactor, remover } = this.runners
    const busy = this.log.inAtomic ? [] : [flusher, compactor, remover].filter((runner) => runner.busy)
    for (const runner of busy) runner.wait(deletionWaitMs)
    return busy.length > 0
  }

  /** Throws if the store is closed or read-only, and applies write throttling. Call it before each write. */
  protected admitWrite(): void {
    if (this.isClosed) throw closedError()
    if (this.readOnlyReason !== undefined) throw this.readOnlyReason
    if (this.throttle.isDue(this.log.bytesWritten) && !this.log.inAtomic) this.#throttle()
  }

  #throttle(): void {
    const { log, runners } = this
    this.background.pump()
    runners.allocator.pump()
    runners.remover.pump()
    this.throttle.throttle(log.bytesWritten, this.#space.delayPerMiB)
    this.checkSpace()
    if (this.#space.refusal !== undefined) return
    this.#space.reserve(true)
    this.#sizeSegments()
    this.preallocator.prepare(log.active.file, log.active.end)
  }

  protected checkSpace(): void {
    if (this.#space.check()) this.rotateForSpace()
  }

  /**
   * If disk space is short, starts a new log segment so that the current one is flushed. Compactions can reclaim
   * deleted records only after their tombstones have been flushed.
   */
  protected rotateForSpace(): void {
    if (this.isSpaceShort) this.#tryToRotate()
  }

  #tryToRotate(): void {
    unlessRefused(() => this.log.rotate())
  }

  /**
   * Measures free disk space again, and returns whether it is still too low for puts. It also schedules background work
   * that may free space, because deletes alone do not trigger such work.
   */
  #isSpaceStillShort(): boolean {
    this.background.schedule()
    this.#space.check()
    return this.isSpaceShort
  }

  protected get isSpaceShort(): boolean {
    return this.#space.refusal !== undefined
  }

  /** The reason why puts are currently rejected, or `undefined` if they are accepted. */
  protected get writesRefused(): string | undefined {
    if (this.readOnlyReason === undefined && this.isSpaceShort) this.#isSpaceStillShort()
    return (this.readOnlyReason ?? this.#space.refusal)?.message
  }

  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number {
    checkKey(key)
    checkValue(value)
    if (options !== undefined) checkWriteOptions(options)
    return this.putFrom(
      key,
      0,
      key.length,
      value,
      0,
      value.length,
      options?.expiresAt ?? 0,
      options?.tag ?? 0,
      options === undefined ? 0 : checkedStamp(options),
    )
  }

  deleteSync(key: Uint8Array): number {
    checkKey(key)
    return this.deleteFrom(key, 0, key.length)
  }

  writeSync(batch: readonly BatchOperation[]): number {
    return this.atomic(() => {
      for (const operation of batch) {
        checkBatchType(operation)
        if (operation.type === 'delete') this.deleteSync(operation.key)
        else this.putSync(operation.key, operation.value, operation)
      }
      return this.log.sequence
    })
  }

  atomic<T>(apply: () => T): T {
    this.admitWrite()
    return this.log.atomic(apply)
  }

  get batches(): Batches {
    return this.log.batches
  }

  async put(key: Uint8Array, value: Uint8Array, options?: WriteOptions): Promise<number> {
    return this.#acknowledge(this.putSync(key, value, options))
  }

  async delete(key: Uint8Array): Promise<number> {
    return this.#acknowledge(this.deleteSync(key))
  }

  async deleteRange(range: KeyRange): Promise<number> {
    return this.#acknowledge(this.deleteRangeSync(range))
  }

  async write(batch: readonly BatchOperation[]): Promise<number> {
    return this.#acknowledge(this.writeSync(batch))
  }

  async #acknowledge(sequence: number): Promise<number> {
    await this.durable()
    await this.backpressure()
    return sequence
  }

  backpressure(): Promise<void> | undefined {
    return this.throttle.pause()
  }

  get writeDelayMs(): number {
    return this.throttle.owedMs
  }

  changes(since: number, options: ChangesOptions = {}): Changes {
    if (this.isClosed) throw closedError()
    this.live.beforeDrop ??= (segments) => this.feed.beforeDrop(segments)
    return this.feed.changes(since, options)
  }

  // Calls that fsync the log, and the handling of storage failures.

  durable(): Promise<void> | undefined {
    return this.#options.durability === 'sync' ? this.syncToDisk() : undefined
  }

  async sync(): Promise<void> {
    if (this.isClosed) throw closedError()
    await this.syncToDisk()
  }

  /** Fsyncs all writes made so far. Returns `undefined` if they are already durable. */
  protected syncToDisk(): Promise<void> | undefined {
    const groupSync = this.#groupSync!
    if (this.readOnlyReason !== undefined && groupSync.durableSequence < this.log.sequence)
      return Promise.reject(uncertainError(this.readOnlyReason))
    const { log } = this
    if (log.active.file.isSlowToSync && !log.inAtomic && groupSync.durableSequence < log.sequence) this.#tryToRotate()
    return groupSync.syncTo(this.log.sequence)
  }

  async #syncLog(): Promise<number> {
    const { sequence } = this.log
    try {
      await syncSegments(this.live, [...this.log.sealed, this.log.active], (segment) => this.retain(segment))
      return sequence
    } catch (error) {
      this.fail(error)
      throw uncertainError(error)
    }
  }

  /** Keeps the segment's file open until the returned function is called. */
  protected abstract retain(segment: S): () => void

  /**
   * Makes the store read-only after a storage failure or a broken invariant. After a failed fsync the disk's contents
   * are unknown, and a retry would falsely succeed, because the kernel has marked the pages clean.
   */
  protected fail(error: unknown): void {
    this.live.halt(error)
    if (error instanceof InvariantError) this.background?.abort(error)
    this.catalog?.discardWitness()
    const reason = Error.isError(error) ? error.message : String(error)
    const { onEvent } = this.#options
    if (error instanceof FilesLostError) this.#clockFile.stop()
    if (this.readOnlyReason !== undefined) return
    if (this.isClosed) {
      onEvent({ level: 'warn', name: 'close-failed', details: { reason } })
      return
    }
    this.readOnlyReason = new CaskadeError(
      'CASKADE_READ_ONLY',
      error instanceof InvariantError
        ? `the store is read-only until it is opened again. The cause is a ${reason}`
        : `the store is read-only because of a failure: ${reason}. Fix its cause, then open the store again`,
      { cause: error },
    )
    onEvent({ level: 'error', name: 'read-only', details: { reason } })
    if (error instanceof FilesLostError) onEvent({ level: 'error', name: 'files-lost', details: { reason } })
  }

  // Creation and removal of log segments, on behalf of the backends.

  /**
   * Creates a segment with at least `capacityMin` bytes allocated, and lists it in the manifest. A failed call has no
   * effect.
   */
  protected createSegment(capacityMin: number, make: (number: number, file: S['file'], salt: number) => S): S {
    if (this.log !== undefined) {
      this.sizer.onSegment()
      this.#sizeSegments()
    }
    return this.preallocator.begin(capacityMin, this.log?.active.end, this.#options.salt, make)
  }

  /**
   * Deletes a log segment that was created but never used. If it stayed in the manifest, recovery would assume that its
   * writes were lost, and see a gap before the later segments.
   */
  protected dropUnused({ number, file }: S): void {
    if (number === 0) return
    try {
      this.live.apply({ dropSegments: [number] }, [file.path])
    } catch (error) {
      this.fail(error)
    }
  }

  // Explicit maintenance calls: flushes, format upgrades, checkpoints and verification.

  protected admitMaintenance(operation: string): void {
    this.admitWrite()
    if (this.log.inAtomic)
      throw new TypeError(`${operation}() cannot be called inside an atomic batch: call it before or after`)
  }

  async flush(options?: AbortOptions): Promise<void> {
    checkedSignal(options)?.throwIfAborted()
    this.admitMaintenance('flush')
    this.log.rotate()
    await abortable(
      this.background.flushed().then(() => this.live.drain()),
      options,
    )
  }

  /**
   * Validates the options and flushes the log, as the first step of `compactRange`. A full-range compaction also frees
   * the preallocated segment.
   */
  protected flushForCompaction(options: CompactOptions): Promise<void> {
    checkRange(options)
    this.admitMaintenance('compactRange')
    if (options.gte === undefined && options.lt === undefined) this.preallocator.discardPrepared()
    return this.flush(options)
  }

  async raiseFormat(version?: 2 | 3 | 4 | 5 | 6 | 7 | 8): Promise<void> {
    this.admitMaintenance('raiseFormat')
    this.live.raiseFormat(version)
  }

  raiseFormatSync(version?: 2 | 8): void {
    this.admitWrite()
    this.live.raiseFormat(version)
  }

  get isFormatRaised(): boolean {
    return this.live.manifest.state.format > 1
  }

  async checkpoint(directory: string, options?: AbortOptions): Promise<void> {
    if (this.isClosed) throw closedError()
    if (!this.#options.readOnly) this.admitMaintenance('checkpoint')
    return this.operations.run(options, (signal) => this.#checkpoint(resolve(directory), signal))
  }

  /**
   * Seals the active segment, so that all writes so far are in immutable files, and hard-links those files into
   * `target`.
   */
  async #checkpoint(target: string, signal: AbortSignal): Promise<void> {
    const { log, live } = this
    if (!this.#options.readOnly) log.rotate()
    const { sealed } = log
    const { state } = live.manifest
    const segments = new Map<number, SegmentEntry>(state.segments)
    segments.delete(log.active.number)
    for (const { number, salt, end } of sealed) segments.set(number, { number, salt, end })
    const copied = { ...state, sequence: log.sequence, tables: new Map(state.tables), segments, kept: new Map() }
    this.#persistTime()
    const { saved } = this.clock
    const addClock = () => {
      if (saved.timeMs > 0) writeClockFile(this.storage, clockPath(target), saved)
    }
    const unpin = live.pin()
    const releases = sealed.map((segment) => this.retain(segment))
    try {
      const synced = this.syncFiles(sealed)
      const copy = (job: Job<void>) => resultOf(this.runners.onDemand, job)
      await writeCheckpoint(this.storage, this.directory, target, copied, synced, copy, addClock, signal)
    } finally {
      unpin()
      for (const release of releases) release()
    }
  }

  protected async syncFiles(segments: readonly S[]): Promise<void> {
    try {
      for (const { file, syncedEnd, end } of segments) if (syncedEnd < end) await file.syncLater()
    } catch (error) {
      this.fail(error)
      throw error
    }
  }

  /** Returns jobs that together verify every file outside the log. The caller pins the files while the jobs run. */
  protected abstract verifyJobs(): Job<VerifyReport>[]

  async verify(options?: AbortOptions): Promise<VerifyReport> {
    if (this.isClosed) throw closedError()
    const signal = checkedSignal(options)
    const report: VerifyReport = { files: 0, bytes: 0, records: 0, errors: this.live.checkManifest(), unusable: [] }
    for (const { salt, file, end, isEmpty } of [...this.log.sealed, this.log.active].filter(
      ({ number }) => number !== 0,
    )) {
      verifyFile(report, () => verifySegment(this.storage, { path: file.path, salt, end }, () => report.records++))
      // `verifyFile` has counted the segment, but the report's `files` must count only segments that contain records.
      if (isEmpty) report.files--
      else report.bytes += end
    }
    const jobs = this.verifyJobs()
    const unpin = this.live.pin()
    try {
      for (const job of jobs) {
        signal?.throwIfAborted()
        if (this.isClosed) throw closedError()
        const result = await abortable(resultOf(this.runners.onDemand, job), options)
        report.files += result.files
        report.bytes += result.bytes
        report.records += result.records
        report.errors.push(...result.errors)
        report.unusable.push(...result.unusable)
      }
      return report
    } finally {
      unpin()
    }
  }

  // Shutdown: flushing the log, stopping background work, and releasing the files and the lock.

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { log, live, runners } = this
    const { durability, readOnly, onEvent } = this.#options
    this.background.beginClose()
    this.#stopTimer?.()
    live.manifest.checkFiles()
    this.feed.close()
    this.catalog?.stop()
    const warmupStopped = this.warmup?.stop()
    await this.operations.stop(closedError())
    try {
      // Flush, so that the next open needs no replay. If the flush fails, the records remain in the log.
      if (this.readOnlyReason === undefined) await this.flush()
      if (durability !== 'os') await this.#groupSync!.syncTo(log.sequence)
    } catch (error) {
      onEvent({ level: 'warn', name: 'closed-unflushed', details: { reason: String(error) } })
    }
    this.#stopSyncTimer?.()
    this.isClosed = true
    this.catalog?.close(this.readOnlyReason === undefined && log.sealed.length === 0 && log.active.isEmpty)
    await Promise.all([
      this.background.stop(),
      runners.allocator.stop(),
      runners.onDemand.stop(),
      runners.builder.stop(),
      runners.healer.stop(),
      warmupStopped,
      this.asyncReads.idle(),
    ])
    this.preallocator.close()
    this.#persistTime()
    await this.#clockFile.close(Math.max(this.clock.expiredMs, this.#expiryKeptMs))
    await this.#groupSync!.idle()
    try {
      if (log.active.isEmpty && this.readOnlyReason === undefined) await this.#dropActive()
      if (!readOnly && !(this.readOnlyReason?.cause instanceof FilesLostError)) await live.drain()
    } finally {
      this.closeFiles()
      await live.close()
      this.#lock.release()
    }
  }

  /**
   * Drops the empty active segment when the store closes. If that fails with a transient error, such as a full disk,
   * the segment stays and is deleted when the store is next opened.
   */
  async #dropActive(): Promise<void> {
    if (this.log.active.number === 0) return
    try {
      await this.dropActive()
    } catch (error) {
      if (!isPassing(error)) throw error
      this.#options.onEvent({
        level: 'warn',
        name: transientErrorEvents[error.code]!,
        details: { message: error.message },
      })
    }
  }

  /**
   * Drops the empty active segment from the manifest while the store closes, so that the next open need not replay it.
   */
  protected abstract dropActive(): Promise<void>

  /** Closes all of the backend's open files. */
  protected abstract closeFiles(): void

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Starts a new log segment with `rotate`. If that fails, as on a full disk, the next write tries again. */
function unlessRefused(rotate: () => void): void {
  try {
    rotate()
  } catch (error) {
    if (!(error instanceof CaskadeError)) throw error
  }
}

/**
 * Locks a directory and calls `open`, releasing the lock if that fails. On a full disk, it frees space by removing the
 * reserve (placeholder) file, and retries once.
 */
export async function openLocked<T>(
  storage: Storage,
  directory: string,
  { readOnly, onEvent }: Pick<LogStoreOptions, 'readOnly' | 'onEvent'>,
  open: (lock: StorageLock) => Promise<T>,
): Promise<T> {
  const lock = storage.lock(lockPath(directory), readOnly ? 'shared' : 'exclusive')
  try {
    try {
      return await open(lock)
    } catch (error) {
      if (readOnly || !releaseReserve(storage, directory, error, onEvent)) throw error
      return await open(lock)
    }
  } catch (error) {
    lock.release()
    throw error
  }
}

/**
 * Returns the time and random number that decide how many sequence numbers the store skips after opening, or
 * `undefined` if it skips none. Skipping prevents the reuse of lost sequence numbers, which serve as record versions.
 *
 * The time comes from the system clock, because a test's `clock` option could return the same time at two opens.
 */
export const sequenceJumpInputs = (
  options: LogStoreOptions,
): Pick<SequenceJumpInputs, 'nowMs' | 'random'> | undefined =>
  options.uniqueVersions === true && !options.readOnly ? { nowMs: Date.now(), random: options.salt() } : undefined

const ownedValueOf = (record: BorrowedRecord | undefined): Uint8Array | undefined =>
  record && ownedCopy(record.bytes, record.valueStart, record.valueEnd)

export const uncertainError = (cause: unknown) =>
  new CaskadeError(
    'CASKADE_UNCERTAIN',
    `the write may or may not be on disk: ${Error.isError(cause) ? cause.message : String(cause)}`,
    { cause },
  )
