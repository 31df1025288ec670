import { viewOf } from '../bytes/bytes.js'
import { noBytes } from '../bytes/copy-bytes.js'
import { closedError } from '../errors/closed-error.js'
import { CaskadeError, CorruptionError, FilesLostError } from '../errors/errors.js'
import { InvariantError, invariant } from '../errors/invariant.js'
import { checkValueLength } from '../interface/arguments.js'
import type { BorrowedBytes, PlacedRecord, RecordLog } from '../interface/record-log.js'
import type { StoreEvent, VerifyReport } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage, StorageLock, Witness } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { guardedRunner } from '../jobs/guarded-runner.js'
import { type JobRunner, resultOf } from '../jobs/job-runner.js'
import { allocationBytesMin } from '../log/allocation-policy.js'
import { blankSegment } from '../log/blank-segment.js'
import { DiskSpace, fileBytesFor } from '../log/disk-space.js'
import { GroupSync, syncSegments } from '../log/group-sync.js'
import { openLocked, uncertainError } from '../log/log-store.js'
import { openSynced } from '../log/replay.js'
import {
  align8,
  frameBytes,
  frameEnd,
  frameHeaderBytes,
  framesStart,
  recordHeaderBytes,
  valueLengthAt,
} from '../log/segment-format.js'
import { verifyHeader } from '../log/segment-jobs.js'
import { SegmentPreallocator } from '../log/segment-preallocator.js'
import { ReadWindow, truncateAfter } from '../log/segment-reader.js'
import { recordEnd, type SegmentBytes } from '../log/segment-record.js'
import { nextFrame } from '../log/segment-salvage.js'
import { segmentPath } from '../manifest/file-names.js'
import { LiveFiles } from '../manifest/live-files.js'
import type { ManifestEdit } from '../manifest/manifest-state.js'
import { FrameCache } from './frame-cache.js'
import type { GatheredRecord, GatherJob, PieceList, SourceSegment } from './gather-run.js'
import { RecordChain } from './record-chain.js'
import { firstPosition, RecordFile, segmentNumberEnd } from './record-file.js'
import { RecordSegment } from './record-segment.js'
import { type RecoveredLog, recover } from './recovery.js'

/**
 * If several byte ranges of a record are read in quick succession, and the record lies within this many bytes of the
 * log's end, its checksum is verified only once.
 */
const recentBytes = 1 << 20

export interface StoredRecordLogOptions {
  segmentBytes: number
  /** Returns a random 32-bit salt, which must not be predictable from the data. */
  salt: () => number
  onEvent: (event: StoreEvent) => void
  /** See `RecordLogOptions.onDamage`. */
  onDamage?: ((error: CorruptionError) => void) | undefined
  /** Schedules a function for a later event loop turn. */
  later: (run: () => void) => void
}

export interface RecordLogRunners {
  /** Runs the jobs that preallocate segment space ahead of the writer. */
  allocator: JobRunner
  /** Runs the jobs that delete files. */
  remover: JobRunner
  /** Runs the jobs of `gather`. */
  builder: JobRunner
}

/** What the logs of `openRecordLog` offer Caskade's own packages. */
export type GatheringLog = RecordLog & Pick<StoredRecordLog, 'gather' | 'lendSegments'>

/** A commit checks whether to preallocate disk space only if this many bytes were written since the last check. */
const prepareEveryBytes = 64 << 10

/**
 * The implementation of `RecordLog`, created by `openRecordLog`. It owns the directory lock, the manifest and the
 * segments. Segments use the format of a store's write-ahead log: a record is a put without a key, and each commit is
 * one checksummed frame. It needs no index, because a log position determines the segment and offset.
 *
 * Before the first record is written, the manifest names a *witness*: a shared memory cell that holds the end of the
 * last commit, from which the next open detects lost commits. After a storage failure, the log rejects writes until it
 * is reopened. See docs/internals/engine/record-log.md.
 */
export class StoredRecordLog implements RecordLog {
  readonly directory: string
  readonly lostUnsynced: boolean
  readonly #storage: Storage
  readonly #options: StoredRecordLogOptions
  readonly #lock: StorageLock
  readonly #allocator: JobRunner
  readonly #builder: JobRunner
  readonly #window: ReadWindow
  readonly #frames: FrameCache
  readonly #live: LiveFiles
  readonly #preallocator: SegmentPreallocator
  readonly #space: DiskSpace
  readonly #groupSync: GroupSync
  readonly #chain: RecordChain
  /** The readable segments, oldest first. */
  readonly #files: RecordFile[]
  /** The log's end position (`end`) from when it is opened until this process appends its first record. */
  #openedEnd: number
  readonly #borrowed: BorrowedBytes = { bytes: noBytes, start: 0, end: 0 }
  /** The error that writes throw once the log has failed or been closed. */
  #refusal: CaskadeError | undefined
  /** Whether the manifest records that this process may have unsynced commits. */
  #isUnsyncedRecorded = false
  /** Shared memory cell that holds the end position of the last commit. */
  #witness: Witness | undefined
  #prepareAt = 0
  /** An upper bound on the capacity of the prepared next segment. */
  #preparedBytesMax: number
  /** The oversized active segment that `resize` is about to replace, and whether its successor has been created. */
  #shrinking: { readonly segment: RecordSegment; isReady: boolean } | undefined
  /** Dropped segments that are still mapped. Each one's `unpin` allows its file to be deleted. */
  readonly #dropped: { file: RecordFile; unpin: () => void }[] = []
  #closing: Promise<void> | undefined

  private constructor(
    storage: Storage,
    directory: string,
    options: StoredRecordLogOptions,
    lock: StorageLock,
    window: ReadWindow,
    { manifest, files, lostUnsynced }: RecoveredLog,
    { allocator, remover, builder }: RecordLogRunners,
  ) {
    this.directory = directory
    this.lostUnsynced = lostUnsynced
    this.#storage = storage
    this.#options = options
    this.#lock = lock
    this.#window = window
    this.#frames = new FrameCache(storage)
    this.#files = files
    this.#openedEnd = firstPosition(manifest.state.nextFile)
    this.#live = new LiveFiles(manifest, remover, (error) => this.#fail(error))
    this.#allocator = guardedRunner(allocator, this.#live.guard)
    this.#builder = guardedRunner(builder, this.#live.guard)
    this.#preallocator = new SegmentPreallocator(storage, directory, options.segmentBytes, this.#allocator, {
      manifest,
      onFailure: (error) => this.#fail(error),
      onWarning: (error) => this.#warn('segment-not-prepared', error),
    })
    this.#preparedBytesMax = options.segmentBytes
    this.#space = new DiskSpace(storage, directory, options.onEvent)
    this.#space.reserve(false)
    this.#groupSync = new GroupSync(() => this.#syncChain(), this.#openedEnd)
    const host = {
      create: (capacityMin: number) => this.#create(capacityMin),
      discard: (segment: RecordSegment) => this.#discard(segment),
      // Fsync when a segment is sealed, to limit both the unsynced data and the replay at the next open.
      onSealed: () => void this.#groupSync.syncTo(this.#committedEnd)?.catch(() => {}),
    }
    this.#chain = new RecordChain(host, new RecordSegment(0, blankSegment(directory), 0, window), [])
  }

  static async open(
    storage: Storage,
    directory: string,
    options: StoredRecordLogOptions,
    runners: RecordLogRunners,
  ): Promise<StoredRecordLog> {
    const { onEvent, onDamage } = options
    storage.makeDirectory(directory)
    const segmentBytes = fileBytesFor(storage.space(directory), options.segmentBytes)
    return openLocked(storage, directory, { readOnly: false, onEvent }, async (lock) => {
      const window = new ReadWindow()
      const recovered = await recover(storage, directory, window, onEvent, onDamage !== undefined)
      return new StoredRecordLog(storage, directory, { ...options, segmentBytes }, lock, window, recovered, runners)
    })
  }

  // Appending and committing records

  append(source: Uint8Array, start: number, end: number): number {
    if (this.#refusal !== undefined) throw this.#refusal
    const length = end - start
    checkValueLength(length)
    const bytes = frameBytes(0, length, 0)
    if (!this.#chain.active.hasRoom(bytes)) this.#chain.makeRoom(bytes)
    return this.#chain.active.add(source, start, end)
  }

  extend(source: Uint8Array, start: number, end: number): boolean {
    if (this.#refusal !== undefined) throw this.#refusal
    return this.#chain.active.extend(source, start, end)
  }

  #create(capacityMin: number): RecordSegment {
    const { manifest } = this.#live
    if (!this.#isUnsyncedRecorded && !this.lostUnsynced) {
      this.#recordUnsynced(0)
      // Fsync the manifest's note that unsynced commits may exist before writing any record. Otherwise a power loss
      // could drop records undetected.
      this.#orFail(() => manifest.sync())
    }
    const make = (number: number, file: RecordSegment['file'], salt: number) => {
      if (number < segmentNumberEnd) return new RecordSegment(number, file, salt, this.#window)
      throw new CaskadeError(
        'CASKADE_EXHAUSTED',
        `${this.directory} has used up its segment numbers: use a new directory`,
      )
    }
    const segment = this.#preallocator.begin(capacityMin, this.#chain.active.end, this.#options.salt, make)
    this.#space.reserve(false)
    const { reader, file } = this.#chain.active
    reader.allocatedBytes = file.allocated
    this.#files.push(segment.reader)
    this.#preparedBytesMax = this.#preallocator.capacityMax
    this.#prepareAt = prepareEveryBytes
    return segment
  }

  /**
   * Drops a segment that was created but not used. If the manifest kept listing it, recovery would see a gap before
   * later segments.
   */
  #discard({ number, file, reader }: RecordSegment): void {
    if (number === 0) return
    this.#files.pop()
    reader.release()
    this.#orFail(() => this.#live.apply({ dropSegments: [number] }, [file.path]))
  }

  /**
   * Stores `end`, the position up to which this process has committed, in a shared memory cell, and names that cell in
   * the manifest. The next open uses it to detect lost commits.
   */
  #recordUnsynced(end: number): void {
    this.#witness ??= this.#storage.witnesses.create()
    this.#witness?.set(end)
    this.#live.manifest.append({ recordLog: { unsyncedIn: this.#witness?.id ?? '' } })
    this.#isUnsyncedRecorded = true
  }

  #removeWitness(): void {
    const witness = this.#witness
    if (witness === undefined) return
    this.#witness = undefined
    witness.close()
    this.#storage.witnesses.remove(witness.id)
  }

  commit(): void {
    const { active } = this.#chain
    if (active.openFrameStart === 0) return
    if (this.#refusal !== undefined) throw this.#refusal
    active.commitFrame()
    if (this.#isUnsyncedRecorded) this.#witness?.set(this.#committedEnd)
    else this.#clearLoss()
    if (active.end >= this.#prepareAt) {
      this.#prepareAt = active.end + prepareEveryBytes
      this.#preallocator.prepare(active.file, active.end)
    }
  }

  /**
   * Clears the manifest's evidence of lost commits, so that later opens stop reporting `lostUnsynced`. It runs at the
   * first commit after an open that reported such a loss. If the disk is full, the next commit retries.
   */
  #clearLoss(): void {
    try {
      this.#recordUnsynced(this.#committedEnd)
    } catch (error) {
      this.#warn('loss-still-noted', error)
    }
  }

  /**
   * Copies pieces of `source` into new segments of this log in a background thread, and resolves once those are durable.
   * This process must not `append` to the log, nor run two calls at once. Pieces in corrupt frames are left out, and
   * reported to the `onDamage` of `source`.
   *
   * After a crash or a failure, the next open may find some of the records.
   */
  async gather(source: GatheringLog, lists: readonly PieceList[], recordBytes: number): Promise<GatheredRecord[]> {
    if (this.#refusal !== undefined) throw this.#refusal
    invariant(this.#chain.active.number === 0, 'a record log that gathers must have no active segment')
    const { manifest } = this.#live
    manifest.beginIfDue()
    const { segmentBytes, salt } = this.#options
    const number = manifest.allocateFile()
    using lent = source.lendSegments()
    const { directory } = this
    const { sources } = lent
    const job: GatherJob = {
      type: 'gather',
      sources,
      lists,
      recordBytes,
      directory,
      segmentBytes,
      number,
      salt: salt(),
    }
    const { segments, records, unreadable } = await resultOf(this.#builder, job)
    if (unreadable !== undefined)
      lent.onDamage?.(new CorruptionError(unreadable.path, unreadable.offset, 'a frame does not match its checksum'))
    if (this.#refusal !== undefined) throw this.#refusal
    manifest.state.nextFile = Math.max(manifest.state.nextFile, number + segments.length)
    this.#openedEnd = firstPosition(manifest.state.nextFile)
    // The manifest accepts the end only of a segment that it lists. A crash between the edits leaves them to be replayed.
    this.#live.apply({ addSegments: segments.map(({ end: _, ...segment }) => segment) })
    this.#live.apply({ addSegments: segments })
    for (const segment of segments) {
      const { source: file } = openSynced(this.#storage, segmentPath(directory, segment.number), segment)
      this.#files.push(new RecordFile(segment, file, this.#window, segment))
    }
    await this.#live.sync()
    return records
  }

  /** Describes the committed records for a background job. No file is deleted until the result is disposed. */
  lendSegments(): Disposable & Pick<StoredRecordLogOptions, 'onDamage'> & { sources: SourceSegment[] } {
    if (this.#closing !== undefined) throw closedError()
    const sources = this.#files.map((file) => ({
      path: file.path,
      salt: file.salt,
      end: this.#committedOffset(file),
      base: file.positionOf(0),
    }))
    return { sources, onDamage: this.#options.onDamage, [Symbol.dispose]: this.#live.pin() }
  }

  // Reading and verifying records

  #fileWith(position: number): RecordFile | undefined {
    const files = this.#files
    let i = files.length - 1
    while (i > 0 && position < files[i]!.start) i--
    return files[i]
  }

  read(position: number, from?: number, to?: number): BorrowedBytes {
    const file = this.#fileWith(position)
    const offset = file?.offsetOf(position) ?? 0
    if (file === undefined || !(offset > framesStart && offset + recordHeaderBytes <= file.end))
      throw this.#noRecord(position)
    try {
      const isCached = !file.isResident && (from !== undefined || this.#storage.encryptedOn !== undefined)
      const cached = isCached ? this.#frames.load(file, offset) : undefined
      if (cached !== undefined) return fillBorrowed(cached, offset, this.#borrowed)
      return fillBorrowed(
        file,
        from === undefined ? file.loadVerified(offset) : this.#loadPart(file, offset, from, to),
        this.#borrowed,
      )
    } catch (error) {
      if (error instanceof CorruptionError) this.#options.onDamage?.(error)
      throw error
    }
  }

  verifyPart(position: number, from: number, to: number): void {
    // Only a file that is read in place from memory needs this range verified. For any other file, `read` has already
    // copied and verified the entire commit.
    if (this.#fileWith(position)?.isResident === true) this.read(position, from, to)
  }

  /**
   * Loads a record and verifies its bytes from `from` to `to`. The byte ranges of a recently written record are usually
   * all read at about the same time. So such a record is verified in full, and not again until pending microtasks have
   * run.
   */
  #loadPart(file: RecordFile, offset: number, from: number, to: number | undefined): number {
    if (file !== this.#chain.active.reader || file.end - offset > recentBytes)
      return file.loadVerified(offset, from, to)
    const verified = file.verifiedInTurn
    if (verified.has(offset)) return offset
    file.loadVerified(offset)
    if (verified.add(offset).size === 1) void Promise.resolve().then(() => verified.clear())
    return offset
  }

  #noRecord(position: number): Error {
    if (this.#closing !== undefined) return closedError()
    return new RangeError(`there is no record at log position ${position}: it was trimmed, or never written`)
  }

  *records(from = 0): Generator<PlacedRecord, undefined> {
    let file = this.#files[0]
    while (file !== undefined) {
      const { number, end } = file
      if (file.positionOf(end) > from) yield* this.#recordsOf(file, from)
      // Search again by number, because segments may have been added or dropped while the generator was suspended.
      file = this.#files.find((each) => each.number > number)
    }
    // `close` empties `#files`, which ends the loop above early. Throw, or the caller would think that it has read all
    // records.
    if (this.#closing !== undefined) throw closedError()
  }

  *#recordsOf(file: RecordFile, from: number): Generator<PlacedRecord, undefined> {
    const { salt, path } = file
    const record: PlacedRecord = { place: 0, bytes: noBytes, start: 0, end: 0 }
    file.retain()
    try {
      const segment =
        file.isResident && file.isReadable(0, file.end)
          ? { bytes: file.bytes, view: file.view }
          : this.#readWholeFile(file)
      const { bytes, view } = segment
      for (let frame = framesStart; frame < this.#committedOffset(file);) {
        const end = frame + frameHeaderBytes + view.getUint32(frame + 4, true)
        if (file.positionOf(end) > from) {
          if (frameEnd(view, bytes, salt, frame) !== end) {
            const error = new CorruptionError(path, frame, 'a frame does not match its checksum')
            const { onDamage } = this.#options
            if (onDamage === undefined) throw error
            onDamage(error)
            frame = nextFrame(segment, salt, frame + 8, this.#committedOffset(file))
            continue
          }
          for (let offset = frame + frameHeaderBytes; offset < end; offset = recordEnd(view, offset)) {
            record.place = file.positionOf(offset)
            if (record.place < from) continue
            fillBorrowed(segment, offset, record)
            yield record
          }
        }
        frame = align8(end)
      }
    } finally {
      this.#release(file)
    }
  }

  #release(file: RecordFile): void {
    this.#live.guard.contain(() => file.release())
  }

  verifyStructure(): VerifyReport['errors'] {
    if (this.#refusal !== undefined) throw this.#refusal
    const errors = this.#live.checkManifest()
    for (const file of this.#files)
      try {
        if (this.#committedOffset(file) > framesStart) verifyHeader(this.#storage, file)
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error
        this.#options.onDamage?.(error)
        errors.push({ file: error.file, offset: error.offset, message: error.message })
      }
    return errors
  }

  #readWholeFile({ path, end }: RecordFile): SegmentBytes {
    const bytes = readWhole(forSalvage(this.#storage), path, end)
    return { bytes, view: viewOf(bytes) }
  }

  /** Returns the file offset at which the committed records end. */
  #committedOffset(file: RecordFile): number {
    const { active } = this.#chain
    return file === active.reader ? active.committedEnd : file.end
  }

  get end(): number {
    const { active } = this.#chain
    return active.number === 0 ? this.#openedEnd : active.reader.positionOf(active.end)
  }

  get #committedEnd(): number {
    const { active } = this.#chain
    return active.number === 0 ? this.#openedEnd : active.reader.positionOf(active.committedEnd)
  }

  get bytes(): number {
    const { active } = this.#chain
    let bytes = active.file.allocated - (active.number === 0 ? 0 : active.end)
    for (const { end } of this.#files) bytes += end
    return bytes
  }

  // Fsyncing the log, and handling storage failures

  get syncedEnd(): number {
    return this.#groupSync.durableSequence
  }

  async sync(): Promise<void> {
    const end = this.#committedEnd
    if (this.#refusal !== undefined && this.syncedEnd < end) throw uncertainError(this.#refusal)
    await this.#groupSync.syncTo(end)
  }

  async #syncChain(): Promise<number> {
    const end = this.#committedEnd
    const { sealed, active } = this.#chain
    try {
      await syncSegments(this.#live, [...sealed, active], ({ reader }) => {
        reader.retain()
        return () => this.#release(reader)
      })
    } catch (error) {
      this.#fail(error)
      throw uncertainError(error)
    }
    try {
      this.#recordSyncedSegments()
    } catch (error) {
      // The segments stay in the list of unsynced segments (`#chain`), so the next sync retries the manifest update.
      // Failing that, the next open replays them.
      this.#warn('segments-not-listed', error)
    }
    return end
  }

  /**
   * Records the end offsets of finished, fsynced segments in the manifest, so that the next open need not replay them.
   * Also removes them from `#chain`, which holds the segments still to be synced.
   */
  #recordSyncedSegments(): void {
    const synced = this.#chain.sealed.filter(({ syncedEnd, end }) => syncedEnd === end)
    if (synced.length === 0) return
    this.#live.apply({ addSegments: synced.map(({ number, salt, end }) => ({ number, salt, end })) })
    this.#chain.drop(synced)
    // Without mmap, switch the readers to the files. Otherwise the write buffer of every segment would stay in memory.
    if (this.#storage.mapped) return
    for (const { reader } of synced) {
      reader.finalize(this.#storage.open(reader.path))
      reader.closeRetired()
    }
  }

  /**
   * Makes the log read-only after a storage failure or a broken invariant. After a failed fsync, for example, the state
   * on disk is unknown.
   */
  #fail(error: unknown): void {
    this.#live.halt(error)
    // Delete the shared memory cell with the log's end position, so that the next open assumes that commits were lost.
    // That open could not detect a loss by comparing the position with the files, because the page cache may keep
    // showing records that never reached the disk.
    this.#removeWitness()
    if (this.#refusal !== undefined) return
    const reason = Error.isError(error) ? error.message : String(error)
    this.#refusal = new CaskadeError(
      'CASKADE_READ_ONLY',
      error instanceof InvariantError
        ? `the log is read-only until it is opened again. The cause is a ${reason}`
        : `the log is read-only because of a failure: ${reason}. Fix its cause, then open the log again`,
      { cause: error },
    )
    this.#options.onEvent({ level: 'error', name: 'read-only', details: { reason } })
    if (error instanceof FilesLostError)
      this.#options.onEvent({ level: 'error', name: 'files-lost', details: { reason } })
  }

  #orFail(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.#fail(error)
      throw error
    }
  }

  #warn(name: string, error: unknown): void {
    if (!(error instanceof CaskadeError)) throw error
    this.#options.onEvent({ level: 'warn', name, details: { message: error.message } })
  }

  async raiseFormat(version?: 2 | 3 | 4 | 5 | 6 | 7 | 8): Promise<void> {
    if (this.#refusal !== undefined) throw this.#refusal
    this.#live.raiseFormat(version)
  }

  // Truncating the front of the log

  rotate(): void {
    if (this.#refusal !== undefined) throw this.#refusal
    this.commit()
    this.#chain.rotate()
  }

  resize(segmentBytes: number): void {
    if (!(segmentBytes >= allocationBytesMin))
      throw new RangeError(`segmentBytes must be at least ${allocationBytesMin}, got ${segmentBytes}`)
    if (this.#refusal !== undefined) throw this.#refusal
    const bytes = Math.min(8 * Math.floor(segmentBytes / 8), this.#options.segmentBytes)
    this.#preallocator.capacityMax = bytes
    if (this.#preparedBytesMax > 2 * bytes) {
      this.#preallocator.discardPrepared()
      this.#preparedBytesMax = bytes
      this.#shrinking = undefined
    } else this.#preparedBytesMax = Math.max(this.#preparedBytesMax, bytes)
    const { active } = this.#chain
    if (active.file.capacity <= 2 * bytes || active.isEmpty) this.#shrinking = undefined
    // On a full disk, keep the segment: its preallocated space may be all that is left for the next records.
    else if (this.#storage.space(this.directory).free >= bytes) this.#shrink(active)
  }

  /** Replaces the active segment in two steps, so that the fsyncs for its successor run in the background. */
  #shrink(active: RecordSegment): void {
    if (this.#shrinking?.segment !== active) {
      const shrinking = { segment: active, isReady: false }
      this.#shrinking = shrinking
      void this.#preallocator.prepareSmall(active.end).then(() => {
        shrinking.isReady = true
      })
    } else if (this.#shrinking.isReady && active.openFrameStart === 0) this.#chain.rotate()
  }

  bytesBefore(position: number): number {
    return this.#filesBefore(position).reduce((sum, { end, allocatedBytes }) => sum + Math.max(end, allocatedBytes), 0)
  }

  #filesBefore(position: number): RecordFile[] {
    const firstKept = this.#files.findIndex((_, i, files) => this.#startAfter(files[i + 1]) > position)
    return this.#files.slice(0, firstKept < 0 ? undefined : firstKept)
  }

  dropBefore(position: number): void {
    if (this.#refusal !== undefined) throw this.#refusal
    const obsolete = this.#filesBefore(position)
    if (obsolete.length === 0) return
    const dropped = obsolete.map((file) => ({ file, unpin: this.#live.pin() }))
    try {
      this.#apply({ dropSegments: obsolete.map(({ number }) => number) }, obsolete)
    } catch (error) {
      for (const { unpin } of dropped) unpin()
      throw error
    }
    this.#files.splice(0, obsolete.length)
    this.#chain.drop(this.#chain.sealed.filter(({ reader }) => obsolete.includes(reader)))
    if (this.#dropped.push(...dropped) === dropped.length) this.#options.later(() => this.#closeDropped())
  }

  /**
   * Returns the log position at which a segment's records must end, given the segment that follows it (`next`). For the
   * last segment, that is the log's end if this process has not written yet, and otherwise infinity.
   */
  #startAfter(next: RecordFile | undefined): number {
    return next?.start ?? (this.#chain.active.number === 0 ? this.#openedEnd : Infinity)
  }

  /** Applies a manifest edit. On a full disk, it deletes the file that reserves emergency space, and retries. */
  #apply(edit: ManifestEdit, obsolete: readonly RecordFile[] = []): void {
    const paths = obsolete.map(({ path }) => path)
    try {
      this.#live.apply(edit, paths)
    } catch (error) {
      if (!this.#space.release(error)) throw error
      this.#live.apply(edit, paths)
    }
  }

  /**
   * Unmaps dropped segments one at a time, in small steps, and only then allows their deletion. Unmapping or deleting a
   * large mapped file in one call takes the kernel milliseconds.
   */
  #closeDropped(): void {
    const [next] = this.#dropped
    if (next === undefined) return
    if (!next.file.releasePages()) {
      this.#dropped.shift()
      this.#release(next.file)
      next.unpin()
    }
    if (this.#dropped.length > 0) this.#options.later(() => this.#closeDropped())
  }

  // Sealing the last segment and releasing the directory

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { active } = this.#chain
    const hasFailed = this.#refusal !== undefined
    let isClean = false
    try {
      if (!hasFailed) {
        this.commit()
        this.#refusal = closedError()
        isClean = await this.#sealAll()
      }
    } catch (error) {
      this.#warn('closed-unsynced', error)
    }
    this.#refusal ??= closedError()
    await Promise.all([this.#allocator.stop(), this.#builder.stop()])
    this.#preallocator.close()
    await this.#groupSync.idle()
    for (const { file, unpin } of this.#dropped.splice(0)) {
      file.release()
      unpin()
    }
    try {
      if (!hasFailed) await this.#live.drain()
    } finally {
      this.#removeWitness()
      this.#frames.clear()
      for (const file of this.#files.splice(0)) file.release()
      if (isClean) this.#truncate(active)
      await this.#live.close()
      this.#lock.release()
    }
  }

  /**
   * Fsyncs the log and records a clean shutdown in the manifest, so that the next open has nothing to replay. Resolves
   * to `false` if this process has written no records.
   */
  async #sealAll(): Promise<boolean> {
    const { active } = this.#chain
    if (active.number === 0) return false
    active.seal()
    await this.#groupSync.syncTo(this.#committedEnd)
    const { number, salt, end } = active
    this.#apply({ addSegments: [{ number, salt, end }], ...(this.#isUnsyncedRecorded && { recordLog: {} }) })
    return true
  }

  /** Truncates the segment to release its preallocated space. */
  #truncate({ file, end }: RecordSegment): void {
    try {
      truncateAfter(this.#storage, file.path, end)
    } catch (error) {
      this.#warn('segment-not-cut', error)
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * Points `borrowed` at the value of the record at offset `at`. The value directly follows the header, because these
 * records have no key or timestamps.
 */
function fillBorrowed<T extends BorrowedBytes>({ bytes, view }: SegmentBytes, at: number, borrowed: T): T {
  borrowed.bytes = bytes
  borrowed.start = at + recordHeaderBytes
  borrowed.end = borrowed.start + view.getUint32(at + valueLengthAt, true)
  return borrowed
}
