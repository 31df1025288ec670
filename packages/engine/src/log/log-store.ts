import { resolve } from 'node:path'
import { checkBatchType, checkedStamp, checkKey, checkRange, checkValue, checkWriteOptions } from '../arguments.js'
import type { Batches } from '../batches.js'
import { CaskadeError, FilesLostError, isDiskFull, isPassing } from '../errors.js'
import { ExpiryClock } from '../expiry-clock.js'
import type { Storage, StorageLock } from '../io/storage.js'
import { type Job, type JobRunner, resultOf } from '../jobs/job-runner.js'
import { abortable, checkedSignal, LongOperations } from '../long-operations.js'
import { writeCheckpoint } from '../manifest/checkpoint-run.js'
import { clockPath, lockPath } from '../manifest/file-names.js'
import { LiveFiles } from '../manifest/live-files.js'
import type { ManifestLog } from '../manifest/manifest-log.js'
import type { SegmentEntry } from '../manifest/manifest-state.js'
import { type SequenceJumpInputs, skippedSequences } from '../manifest/sequence-jump-policy.js'
import { markedHash, PutMarks } from '../put-marks.js'
import { clearInterval, setInterval } from '../real-timers.js'
import type {
  AbortOptions,
  BatchOperation,
  Changes,
  ChangesOptions,
  CompactOptions,
  Durability,
  KeyRange,
  Store,
  StoreEvent,
  VerifyReport,
  WriteOptions,
} from '../store.js'
import type { StoreFeatures } from '../store-features.js'
import { type StartOptions, transientErrorEvents } from './background-work.js'
import { type ClockFile, writeClockFile } from './clock-file.js'
import { DiskSpace, releaseReserve, type SpaceConsumer } from './disk-space.js'
import { GroupSync, syncSegments } from './group-sync.js'
import type { LogChanges } from './log-changes.js'
import { verifyFile, verifySegment } from './segment-jobs.js'
import type { SegmentLog } from './segment-log.js'
import { SegmentPreallocator } from './segment-preallocator.js'
import type { SegmentWriter } from './segment-writer.js'
import type { WriteThrottle } from './write-throttle.js'

export interface LogStoreOptions extends StartOptions {
  durability: Durability
  syncIntervalMs: number
  readOnly: boolean
  /** Why it is `readOnly`, if the caller has not asked for that. */
  refusal?: CaskadeError
  uniqueVersions?: boolean
  segmentGrowth?: number
  staggersFlushes?: boolean
  clock: () => number
  /** A number from 0 up to 2^32, not guessable from the data. */
  salt: () => number
  onEvent: (event: StoreEvent) => void
}

/** Queues of background jobs, each for work that must not wait for the others'. */
export interface StoreRunners {
  /** Takes sealed segments out of the log. */
  flusher: JobRunner
  /** Compacts or merges. */
  compactor: JobRunner
  /** Allocates space ahead of the writer. */
  allocator: JobRunner
  /** Removes files. */
  remover: JobRunner
  /** Does what a caller asked for: verify, copy, ingest. */
  onDemand: JobRunner
  /** Writes a table of an ingest while `onDemand` is busy, and samples tables. */
  builder: JobRunner
  /** Finds and removes damage for `StoreHealing`. */
  healer: JobRunner
  /** Loads mapped tables into memory. */
  warmer: JobRunner
}

/** What decides on background work. */
export interface Background {
  /** Starts whatever is due. */
  schedule(): void
  /** Handles finished jobs without the event loop. */
  pump(): void
  /** Blocks the thread until a job has ended, or the time is over. */
  wait(timeoutMs: number): void
  /** Resolves when nothing that is sealed now is needed as log any more. */
  flushed(): Promise<void>
  beginClose(): void
  stop(): Promise<void>
}

/** A deletion on a full disk waits two seconds at most for each queue of background jobs. */
const deletionWaitMs = 100
const deletionWaitsMax = 20
/** A clock that is further behind the time of the store is reported. */
const clockBehindMsMax = 1000

/**
 * What both backends do alike: the forms of a write, batches, durability, failure, checkpoints, verification and
 * closing. A backend adds its index, and with it reading, compaction and statistics.
 */
export abstract class LogStore<S extends SegmentWriter> {
  onRead: Store['onRead'] = undefined
  readonly directory: string
  readonly clock: ExpiryClock
  readonly #clockFile: ClockFile
  #stopTimer: (() => void) | undefined
  /** Absent until somebody asks for a mark. */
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
  protected abstract readonly feed: LogChanges
  /** Why the store takes no writes. */
  protected readOnlyReason: CaskadeError | undefined
  protected isClosed = false
  readonly #options: LogStoreOptions
  readonly #lock: StorageLock
  #isClockBehind = false
  #groupSync: GroupSync | undefined
  #syncTimer: NodeJS.Timeout | undefined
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
    this.clock = new ExpiryClock(options.clock, clockFile)
    this.storage = storage
    this.directory = directory
    this.#options = options
    this.#lock = lock
    this.runners = runners
    if (options.readOnly)
      this.readOnlyReason =
        options.refusal ??
        new CaskadeError('CASKADE_READ_ONLY', `${directory} was opened with readOnly: to write, open it without`)
    const consumer: SpaceConsumer = {
      neededBytes: () => this.backgroundBytes(),
      debtBytes: () => this.debtBytes(),
      writtenBytes: () => this.log.bytesWritten,
      isFreeingSpace: () => runners.flusher.busy || runners.compactor.busy || runners.remover.busy,
    }
    this.#space = new DiskSpace(storage, directory, options.onEvent, consumer)
    this.live = new LiveFiles(manifest, runners.remover, (error) => this.fail(error))
    this.preallocator = new SegmentPreallocator(storage, directory, segmentBytes, runners.allocator, {
      manifest,
      growth: options.segmentGrowth,
      stagger: options.staggersFlushes === true ? () => options.salt() / 2 ** 32 : undefined,
      onFailure: (error) => this.fail(error),
      onWarning: ({ message }) =>
        options.onEvent({ level: 'warn', name: 'segment-not-prepared', details: { message } }),
    })
  }

  /** Call at the end of the constructor. Writes up to `durableSequence` are on disk. */
  protected begin(durableSequence: number): void {
    const { durability, readOnly, syncIntervalMs } = this.#options
    const groupSync = new GroupSync(() => this.#syncLog(), durableSequence)
    this.#groupSync = groupSync
    this.#warnIfClockBehind()
    if (readOnly) return
    this.#space.reserve(false)
    this.#stopTimer = this.storage.everySecond(() => {
      this.clock.persistNow()
      this.#clockFile.flush(durability !== 'os')
      this.#warnIfClockBehind()
      this.restoreReserve()
      if (this.readOnlyReason === undefined) this.reclaim()
    })
    if (durability !== 'interval') return
    this.#syncTimer = setInterval(() => {
      groupSync.syncTo(this.log.sequence)?.catch(() => {})
    }, syncIntervalMs)
    this.#syncTimer.unref()
  }

  /** Called each second: starts the background work that frees the space of deleted records. */
  protected abstract reclaim(): void

  /** Once for each time that the clock falls behind. */
  #warnIfClockBehind(): void {
    const { behindMs, latestMs } = this.clock
    const wasBehind = this.#isClockBehind
    this.#isClockBehind = behindMs > clockBehindMsMax
    if (wasBehind || !this.#isClockBehind) return
    const message =
      'the clock is behind the time that this store has reached, so nothing expires until it is there. ' +
      `If that time was wrong, close the store and remove ${clockPath(this.directory)}`
    this.#options.onEvent({ level: 'warn', name: 'clock-behind', details: { behindMs, timeMs: latestMs, message } })
  }

  get logged(): NonNullable<Store['logged']> {
    return this.log
  }

  putMark(key: Uint8Array): number {
    checkKey(key)
    this.marks ??= new PutMarks()
    return this.marks.markOf(markedHash(key, 0, key.length))
  }

  /** See `StoreStats`. */
  protected get writes(): number {
    const { sequence } = this.log
    return sequence - skippedSequences(this.live.manifest.state.leap, sequence)
  }

  // Writing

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

  /** Bytes that background work may need before it gives space back. */
  protected abstract backgroundBytes(): number

  /** See `SpaceConsumer`. */
  protected debtBytes(): number {
    return 0
  }

  /** Throws if no value can be taken. Call before each put. */
  protected admitPut(): void {
    this.admitWrite()
    if (this.isSpaceShort && this.#isSpaceStillShort() && !this.#space.isInMargin) throw this.#space.refusal
    this.#space.reserve(false)
  }

  /** Creates the reserve file again if it was used and there is room, before values or another program take that. */
  protected restoreReserve(): void {
    if (this.isClosed || this.readOnlyReason !== undefined) return
    if (this.isSpaceShort) this.#space.check()
    else this.#space.reserve(false)
  }

  keepMargin(): (checksNow?: boolean) => CaskadeError | undefined {
    this.#space.hasMargin = true
    return (checksNow) => {
      if (this.isClosed) return undefined
      if (checksNow === true && !this.log.inAtomic) this.checkSpace()
      return this.isSpaceShort && this.#isSpaceStillShort() ? this.#space.refusal : undefined
    }
  }

  /** After a deletion failed with `error`: whether to try again, with the space that is kept for that. */
  protected canRetry(error: unknown): boolean {
    return this.#space.release(error)
  }

  /**
   * Repeats a deletion that failed with `error`, with the space of the reserve file. If there is none, waits for
   * background work, which may free some.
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

  /** False: nothing runs, or the answers must not be handled now. */
  #waitForBackground(): boolean {
    const { flusher, compactor, remover } = this.runners
    const busy = this.log.inAtomic ? [] : [flusher, compactor, remover].filter((runner) => runner.busy)
    for (const runner of busy) runner.wait(deletionWaitMs)
    return busy.length > 0
  }

  /** Throws if no write can be taken. Call before each. */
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
    this.preallocator.prepare(log.active.file, log.active.end)
  }

  protected checkSpace(): void {
    if (!this.#space.check()) return
    const { message } = this.#space.refusal!
    this.#options.onEvent({ level: 'warn', name: 'values-refused', details: { message } })
    this.rotateForSpace()
  }

  /**
   * If space is short, begins a new segment: only when deletions have left the log can a compaction drop what they
   * delete.
   */
  protected rotateForSpace(): void {
    if (this.isSpaceShort) this.#tryToRotate()
  }

  #tryToRotate(): void {
    try {
      this.log.rotate()
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
    }
  }

  /** Also starts background work that may free space: deletions do not start it. */
  #isSpaceStillShort(): boolean {
    this.background.schedule()
    this.#space.check()
    return this.isSpaceShort
  }

  protected get isSpaceShort(): boolean {
    return this.#space.refusal !== undefined
  }

  /** Why values are refused now, if they are. */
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

  changes(since: number, options: ChangesOptions = {}): Changes {
    if (this.isClosed) throw closedError()
    return this.feed.changes(since, options)
  }

  // Durability

  durable(): Promise<void> | undefined {
    return this.#options.durability === 'sync' ? this.syncToDisk() : undefined
  }

  async sync(): Promise<void> {
    if (this.isClosed) throw closedError()
    await this.syncToDisk()
  }

  /** `undefined`: everything written so far is on disk. */
  protected syncToDisk(): Promise<void> | undefined {
    const groupSync = this.#groupSync!
    if (this.readOnlyReason !== undefined && groupSync.durableSequence < this.log.sequence)
      return Promise.reject(uncertainError(this.readOnlyReason))
    const { log } = this
    if (log.active.file.isSlowToSync && !log.inAtomic && groupSync.durableSequence < log.sequence) this.#tryToRotate()
    return groupSync.syncTo(this.log.sequence)
  }

  async #syncLog(): Promise<number> {
    // Requested in the middle of an atomic batch: wait until it is whole.
    if (this.log.inAtomic) await null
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
   * Stops all writing. After a failed sync nobody knows what is on disk, and a second one would succeed without it:
   * the kernel has marked the pages clean.
   */
  protected fail(error: unknown): void {
    this.live.halt()
    this.catalog?.discardWitness()
    const reason = error instanceof Error ? error.message : String(error)
    const { onEvent } = this.#options
    if (error instanceof FilesLostError) this.#clockFile.stop()
    if (this.readOnlyReason !== undefined) return
    if (this.isClosed) {
      onEvent({ level: 'warn', name: 'close-failed', details: { reason } })
      return
    }
    this.readOnlyReason = new CaskadeError(
      'CASKADE_READ_ONLY',
      `the store takes no more writes because of a failure: ${reason}. Mend its cause, then open the store again`,
      { cause: error },
    )
    onEvent({ level: 'error', name: 'read-only', details: { reason } })
    if (error instanceof FilesLostError) onEvent({ level: 'error', name: 'files-lost', details: { reason } })
  }

  // Segments

  /** A new segment that the manifest lists, with space for `capacityMin` bytes. Throws with nothing changed. */
  protected createSegment(capacityMin: number, make: (number: number, file: S['file'], salt: number) => S): S {
    return this.preallocator.begin(capacityMin, this.log?.active.end, this.#options.salt, make)
  }

  /** A segment was created and will not be used. If it stays listed, later segments would seem to follow a hole. */
  protected dropUnused({ number, file }: S): void {
    if (number === 0) return
    try {
      this.live.apply({ dropSegments: [number] }, [file.path])
    } catch (error) {
      this.fail(error)
    }
  }

  // Maintenance

  protected admitMaintenance(operation: string): void {
    this.admitWrite()
    if (this.log.inAtomic)
      throw new TypeError(`${operation}() cannot be part of an atomic batch: call it before or after`)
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

  /** The first step of `compactRange`. A compaction of all keys also frees the space that is allocated for later writes. */
  protected flushForCompaction(options: CompactOptions): Promise<void> {
    checkRange(options)
    this.admitMaintenance('compactRange')
    if (options.gte === undefined && options.lt === undefined) this.preallocator.discardPrepared()
    return this.flush(options)
  }

  async raiseFormat(version?: 2 | 3 | 4 | 5): Promise<void> {
    this.admitMaintenance('raiseFormat')
    this.live.raiseFormat(version)
  }

  raiseFormatSync(): void {
    this.admitWrite()
    this.live.raiseFormat()
  }

  get isFormatRaised(): boolean {
    return this.live.manifest.state.format > 1
  }

  async checkpoint(directory: string, options?: AbortOptions): Promise<void> {
    if (this.isClosed) throw closedError()
    if (!this.#options.readOnly) this.admitMaintenance('checkpoint')
    return this.operations.run(options, (signal) => this.#checkpoint(resolve(directory), signal))
  }

  /** Everything written so far is in files that no longer change: these get a second name. */
  async #checkpoint(target: string, signal: AbortSignal): Promise<void> {
    const { log, live } = this
    if (!this.#options.readOnly) log.rotate()
    const { sealed } = log
    const { state } = live.manifest
    const segments = new Map<number, SegmentEntry>(state.segments)
    segments.delete(log.active.number)
    for (const { number, salt, end } of sealed) segments.set(number, { number, salt, end })
    const copied = { ...state, sequence: log.sequence, tables: new Map(state.tables), segments, kept: new Map() }
    this.clock.persistNow()
    const { persistedMs } = this.clock
    const addClock = () => {
      if (persistedMs > 0) writeClockFile(this.storage, target, persistedMs)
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

  /** Jobs that together read every byte outside of the log. Files keep their names while they run. */
  protected abstract verifyJobs(): Job<VerifyReport>[]

  async verify(options?: AbortOptions): Promise<VerifyReport> {
    if (this.isClosed) throw closedError()
    const signal = checkedSignal(options)
    const report: VerifyReport = { files: 0, bytes: 0, records: 0, errors: this.live.checkManifest(), unusable: [] }
    for (const { salt, file, end, isEmpty } of [...this.log.sealed, this.log.active].filter(
      ({ number }) => number !== 0,
    )) {
      verifyFile(report, () => verifySegment(this.storage, { path: file.path, salt, end }, () => report.records++))
      // The figures are of the files that have records.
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

  // Closing

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { log, live, runners } = this
    const { durability, readOnly, onEvent } = this.#options
    this.background.beginClose()
    clearInterval(this.#syncTimer)
    this.#stopTimer?.()
    live.manifest.checkFiles()
    this.feed.close()
    this.catalog?.stop()
    const warmupStopped = this.warmup?.stop()
    await this.operations.stop(closedError())
    try {
      // What has left the log needs no replay. What cannot be flushed now is still in the log.
      if (this.readOnlyReason === undefined) await this.flush()
      if (durability !== 'os') await this.#groupSync!.syncTo(log.sequence)
    } catch (error) {
      onEvent({ level: 'warn', name: 'closed-unflushed', details: { reason: String(error) } })
    }
    this.isClosed = true
    this.catalog?.close(this.readOnlyReason === undefined && log.sealed.length === 0 && log.active.isEmpty)
    await Promise.all([
      this.background.stop(),
      runners.allocator.stop(),
      runners.onDemand.stop(),
      runners.builder.stop(),
      runners.healer.stop(),
      warmupStopped,
    ])
    this.preallocator.close()
    this.clock.persistNow()
    await this.#clockFile.close()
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

  /** If that is not possible now, the segment stays: the next open removes it. */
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

  /** The active segment is empty, and the store is closing: the next open needs none of it. */
  protected abstract dropActive(): Promise<void>

  /** Releases everything that is open for reading or writing. */
  protected abstract closeFiles(): void

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * Opens a store under the lock of its directory. On a full disk it tries again with the space that the store has kept
 * for that.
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

/** What recovery needs to choose a leap of the sequence. Not by the option `clock`: a test may give two opens one time. */
export const sequenceJumpInputs = (
  options: LogStoreOptions,
): Pick<SequenceJumpInputs, 'nowMs' | 'random'> | undefined =>
  options.uniqueVersions === true && !options.readOnly ? { nowMs: Date.now(), random: options.salt() } : undefined

export const closedError = () => new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')

export const uncertainError = (cause: unknown) =>
  new CaskadeError(
    'CASKADE_UNCERTAIN',
    `the write may or may not be on disk: ${cause instanceof Error ? cause.message : String(cause)}`,
    { cause },
  )
