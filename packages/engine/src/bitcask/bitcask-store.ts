import { keptCopy } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { slotOfKey, slotOfPrefix } from '../bytes/key-slot.js'
import { closedError } from '../errors/closed-error.js'
import { CaskadeError, isPassing } from '../errors/errors.js'
import {
  checkClear,
  checkDeletedRange,
  checkExpiresAt,
  checkedSnapshot,
  checkKey,
  checkKeyLength,
  checkRange,
  checkScan,
  checkStamp,
  checkTag,
  checkValue,
  checkValueLength,
} from '../interface/arguments.js'
import type {
  AbortOptions,
  BatchOperation,
  BorrowedEntry,
  BorrowedRecord,
  CompactOptions,
  Entry,
  IngestRecord,
  KeyRange,
  ReadOptions,
  Scan,
  ScanOptions,
  Snapshot,
  Store,
  StoreCapabilities,
  StoreStats,
  VerifyReport,
} from '../interface/store.js'
import type { Storage, StorageLock } from '../io/storage.js'
import { removeQuietly } from '../io/write-whole.js'
import type { Job } from '../jobs/job-runner.js'
import { keysWithin, scanRange } from '../keys/scan-range.js'
import { type WakeLater, wakeLater } from '../log/background-work.js'
import { blankSegment } from '../log/blank-segment.js'
import { ClockFile } from '../log/clock-file.js'
import { fileBytesFor } from '../log/disk-space.js'
import type { LogChanges } from '../log/log-changes.js'
import { LogStore, type LogStoreOptions, openLocked, type StoreRunners, sequenceJumpInputs } from '../log/log-store.js'
import { kindDelete, kindPut, newBorrowed, RecordView } from '../log/record.js'
import { framesStart } from '../log/segment-format.js'
import { ReadWindow } from '../log/segment-reader.js'
import { readRecord, recordKeyEquals } from '../log/segment-record.js'
import { StoreSizer, sizingDefaults } from '../log/store-sizer.js'
import { WriteThrottle } from '../log/write-throttle.js'
import { hintPath, keydirPath } from '../manifest/file-names.js'
import type { KeydirEntry } from '../manifest/manifest-state.js'
import type { PinnedRecords } from '../store-parts/async-reads.js'
import { type CensusScope, type KeyCount, runKeyCensus } from '../store-parts/key-census.js'
import type { Steps } from '../store-parts/listing.js'
import { abortable } from '../store-parts/long-operations.js'
import { OpenSnapshots } from '../store-parts/open-snapshots.js'
import { reads } from '../store-parts/plain-reads.js'
import { scanFromIterator } from '../store-parts/scan-iterator.js'
import { settleTime } from '../store-parts/settle-time.js'
import { inNextTurn } from '../tools/real-timers.js'
import { ActiveFile } from './active-file.js'
import { bareCatalogOf } from './bare-catalog.js'
import { BitcaskBackground } from './bitcask-background.js'
import { bitcaskCensus } from './bitcask-census.js'
import { bitcaskChanges } from './bitcask-changes.js'
import type { VerifyDataJob } from './bitcask-jobs.js'
import { FileTable } from './file-table.js'
import { Keydir } from './keydir/keydir.js'
import { KeydirLog } from './keydir-log.js'
import { compareInKeydirOrder, KeydirScan } from './keydir-scan.js'
import { writeKeydirSnapshot } from './keydir-snapshot.js'
import { defaultMergePolicy, type MergePolicyOptions, mergeDelayPerMiB, sizedMergePolicy } from './merge-policy.js'
import { PinnedKeys } from './pinned-keys.js'
import { ReadView } from './read-view.js'
import { type RecoveredStore, recover } from './recovery.js'

export interface BitcaskOptions extends LogStoreOptions {
  dataFileBytes: number
  changesBytes: number
  tableMemoryBytes: number
  policy: Partial<MergePolicyOptions>
  /**
   * Minimum number of keys for which `close` writes a keydir snapshot. With fewer keys, loading the hints is just as
   * fast.
   */
  snapshotKeysMin: number
  retryMs: number
  later: (run: () => void) => void
  wakeLater: WakeLater
}

export const bitcaskDefaults = {
  ...sizingDefaults,
  durability: 'interval',
  syncIntervalMs: 1000,
  dataFileBytes: 128 << 20,
  changesBytes: 0,
  tableMemoryBytes: 0,
  readOnly: false,
  policy: {},
  snapshotKeysMin: 100_000,
  retryMs: 1000,
  startDelayMs: 1000,
  later: inNextTurn,
  wakeLater,
} as const satisfies Partial<BitcaskOptions>

/** The initially empty structures that recovery fills. */
interface StoreContents {
  files: FileTable
  keydir: Keydir
  window: ReadWindow
}

const noBytes = new Uint8Array(0)
/** Number of keys that `getMany` looks up at a time. Their keydir entries and records fit in the L1 cache. */
const lookupBatchKeys = 64
/** Number of keys that `approximateSize` samples. */
const sampleKeys = 1000
/** The garbage that one data file may hold, as a fraction of the live data. */
const liveShare = 1 / 16

/**
 * The Bitcask backend, which `openStore` creates for `store: 'bitcask'`. Records live in append-only data files, and an
 * in-memory keydir locates each key's newest record. See docs/internals/engine/bitcask.md.
 *
 * This class owns the keydir, the open data files and the snapshots, and implements reads. It delegates writes to
 * `KeydirLog`, and finalizing and merging to `BitcaskBackground`. The keydir stores only hashes, so every lookup must
 * compare the key in the record.
 */
export class BitcaskStore extends LogStore<ActiveFile> implements Store {
  readonly capabilities: StoreCapabilities = { ordered: false, snapshots: true }
  readonly bareCatalog: Store['bareCatalog'] = bareCatalogOf(
    this.live,
    () => this.admitMaintenance('bareCatalog.change'),
    (error) => this.fail(error),
  )
  readonly #options: BitcaskOptions
  readonly #window: ReadWindow
  readonly #keydir: Keydir
  readonly #files: FileTable
  protected readonly log: KeydirLog
  protected readonly background: BitcaskBackground
  protected readonly throttle: WriteThrottle
  protected readonly sizer: StoreSizer
  protected readonly feed: LogChanges
  readonly #snapshots = new OpenSnapshots<ReadView>((view) => view.release())
  readonly #batchSlots = new Uint16Array(lookupBatchKeys)
  readonly #batchHashes = new Uint32Array(lookupBatchKeys)
  readonly #batchFiles = new Int16Array(lookupBatchKeys)
  readonly #batchOffsets = new Uint32Array(lookupBatchKeys)
  readonly #foundRecord = new RecordView()
  readonly #writeRecord = new RecordView()
  readonly #borrowed = newBorrowed()
  /** The store's sequence number when `reclaim` last checked whether a merge is due. */
  #reclaimedAt = 0

  private constructor(
    storage: Storage,
    directory: string,
    options: BitcaskOptions,
    lock: StorageLock,
    { files, keydir, window }: StoreContents,
    { manifest, unhinted, sequence, sequenceFloor }: RecoveredStore,
    runners: StoreRunners,
    clockFile: ClockFile,
  ) {
    super(storage, directory, options, lock, manifest, runners, options.dataFileBytes, clockFile)
    this.#options = options
    this.#files = files
    files.guard = this.live.guard
    this.#keydir = keydir
    this.#window = window
    const host = {
      create: (capacityMin: number) => this.#createActive(capacityMin),
      discard: (active: ActiveFile) => {
        files.release(active.data)
        this.dropUnused(active)
      },
      onSealed: () => this.background.schedule(),
    }
    try {
      const active = manifest.hasBegun ? this.#createActive(0) : this.#blankActive()
      this.log = new KeydirLog(host, keydir, files, active, sequence)
      this.log.sequenceFloor = sequenceFloor
    } catch (error) {
      for (const file of [...files]) files.release(file)
      manifest.close()
      throw error
    }
    const { dataFileBytes } = options
    const policy = {
      ...defaultMergePolicy,
      // A file counts as small if it is below an eighth of a full data file. Eight small files thus merge into one, so
      // such merges always reduce the number of files, and cannot repeat forever.
      smallBytes: (dataFileBytes - framesStart) / 8,
      copyBytesMax: 4 * dataFileBytes,
      ...options.policy,
    }
    this.background = new BitcaskBackground({ log: this.log, keydir, files, live: this.live }, this.runners, unhinted, {
      ...options,
      clock: this.clock.now,
      policy,
      sizedPolicy: () => this.#sized(policy),
      directory,
      storage,
      window,
      secret: manifest.state.bitcask!.secret,
      readOnly: this.readOnlyReason,
      isSpaceShort: () => this.isSpaceShort,
      isUnderLoad: () => this.log.bytesWritten >= dataFileBytes || this.isSpaceShort,
      beforeRetry: () => this.rotateForSpace(),
      onFailure: (error) => this.fail(error),
    })
    this.background.adviseAccess()
    const usage = () => this.background.usage
    this.sizer = new StoreSizer({ ...options, log: this.log, liveShare, usage, fullBytes: () => dataFileBytes })
    this.feed = bitcaskChanges(storage, manifest.state, files, this.log)
    this.throttle = new WriteThrottle({
      everyBytes: Math.min(64 << 10, dataFileBytes >>> 3),
      owedPauseMsMax: 4,
      delayPerMiB: () =>
        Math.max(
          this.sizer.delayPerMiB(this.background.isCatchingUp),
          mergeDelayPerMiB({ ...this.background.debt, dataFileBytes }),
        ),
      wait: (ms) => this.background.wait(ms),
    })
    this.begin(sequence)
  }

  static async open(
    storage: Storage,
    directory: string,
    options: BitcaskOptions,
    runners: StoreRunners,
  ): Promise<BitcaskStore> {
    const { readOnly, onEvent, salt } = options
    if (!readOnly) storage.makeDirectory(directory)
    const dataFileBytes = fileBytesFor(storage.space(directory), options.dataFileBytes)
    return openLocked(storage, directory, options, async (lock) => {
      const clockFile = new ClockFile(storage, directory, readOnly, onEvent)
      const contents = { files: new FileTable(), keydir: new Keydir(), window: new ReadWindow() }
      const recovered = await recover(storage, directory, {
        ...contents,
        secret: () => [salt(), salt()],
        readOnly,
        jumpInputs: sequenceJumpInputs(options),
        onEvent,
      })
      const store = new BitcaskStore(
        storage,
        directory,
        { ...options, dataFileBytes },
        lock,
        contents,
        recovered,
        runners,
        clockFile,
      )
      await store.background.start()
      if (!readOnly)
        await settleTime(store, (reason) => onEvent({ level: 'warn', name: 'time-not-resumed', details: { reason } }))
      return store
    })
  }

  // Point reads, snapshots and scans

  prefetch(source: Uint8Array, bounds: Int32Array, count: number): void {
    const keydir = this.#keydir
    if (this.isClosed) return
    for (let i = 0; i < count; i++) {
      const start = bounds[2 * i]!
      const end = bounds[2 * i + 1]!
      if (keydir.find(slotOfKey(source, start, end), hashKey(source, start, end)))
        this.#files.at(keydir.file).prefetch(keydir.offset)
    }
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    if (!this.#find(source, start, end)) return undefined
    this.onRead?.(source, start, end)
    return this.#foundRecord.fillBorrowed(this.#borrowed)
  }

  /** Looks up a key, and returns whether it has an unexpired record. If so, the record is left in `#foundRecord`. */
  #find(source: Uint8Array, start: number, end: number, snapshot?: Snapshot, isPlain = reads.arePlain): boolean {
    if (this.isClosed) throw closedError()
    checkKeyLength(end - start)
    return this.#findHashed(
      slotOfKey(source, start, end),
      hashKey(source, start, end),
      source,
      start,
      end,
      snapshot,
      isPlain,
    )
  }

  /** Like `#find`, with the key's Redis hash slot and its hash already computed. */
  #findHashed(
    slot: number,
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    snapshot: Snapshot | undefined,
    isPlain: boolean,
  ): boolean {
    const keydir = this.#keydir
    const view = snapshot === undefined ? 0 : this.#snapshots.readViewOf(snapshot).keydirView
    if (!keydir.find(slot, hash, view)) return false
    do {
      if (this.#recordHasKey(keydir.file, keydir.offset, source, start, end, isPlain)) return this.#isVisible()
    } while (keydir.findNext())
    return false
  }

  /** Whether the record at `offset` of file `index` has the given key. If so, the record is left in `#foundRecord`. */
  #recordHasKey(
    index: number,
    offset: number,
    source: Uint8Array,
    start: number,
    end: number,
    isPlain: boolean,
  ): boolean {
    const file = this.#files.at(index)
    const position = isPlain ? file.load(offset) : file.loadVerified(offset)
    if (!recordKeyEquals(file, position, source, start, end)) return false
    readRecord(file, position, this.#foundRecord)
    return true
  }

  #isVisible(): boolean {
    const { expiresAt } = this.#foundRecord
    return expiresAt === 0 || !this.clock.hasExpired(expiresAt)
  }

  getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined {
    checkKey(key)
    if (!this.#find(key, 0, key.length, checkedSnapshot(options), !this.log.inAtomic)) return undefined
    return this.#foundRecord.ownedValue()
  }

  async getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    if (this.isClosed) throw closedError()
    const snapshot = checkedSnapshot(options)
    const isPlain = !this.log.inAtomic
    return this.readMany(keys, options, (key, index) => {
      const i = index % lookupBatchKeys
      if (i === 0) this.#locateBatch(keys, index, Math.min(keys.length - index, lookupBatchKeys), snapshot)
      const file = this.#batchFiles[i]!
      if (file < 0) return undefined
      const found = this.#recordHasKey(file, this.#batchOffsets[i]!, key, 0, key.length, isPlain)
        ? this.#isVisible()
        : this.#findHashed(this.#batchSlots[i]!, this.#batchHashes[i]!, key, 0, key.length, snapshot, isPlain)
      return found ? this.#foundRecord.ownedValue() : undefined
    })
  }

  /** Looks up a batch of keys in the keydir, and prefetches their records. */
  #locateBatch(keys: readonly Uint8Array[], from: number, count: number, snapshot: Snapshot | undefined): void {
    const keydir = this.#keydir
    const slots = this.#batchSlots
    const hashes = this.#batchHashes
    const files = this.#batchFiles
    const offsets = this.#batchOffsets
    const view = snapshot === undefined ? 0 : this.#snapshots.readViewOf(snapshot).keydirView
    for (let i = 0; i < count; i++) {
      const key = keys[from + i]!
      slots[i] = slotOfKey(key, 0, key.length)
      hashes[i] = hashKey(key, 0, key.length)
    }
    for (let i = 0; i < count; i++) {
      const found = keydir.find(slots[i]!, hashes[i]!, view)
      files[i] = found ? keydir.file : -1
      offsets[i] = found ? keydir.offset : 0
    }
    for (let i = 0; i < count; i++) if (files[i]! >= 0) this.#files.at(files[i]!).prefetch(offsets[i]!)
  }

  protected override pinRecords(keys: readonly Uint8Array[], options: ReadOptions | undefined): PinnedRecords {
    const snapshot = checkedSnapshot(options)
    let view = snapshot && this.#snapshots.readViewOf(snapshot).retain()
    // Only a store with a raised format can hold collections, whose pages have keys that are not known yet.
    if (this.isFormatRaised) view ??= this.#openView()
    return new PinnedKeys(this.#keydir, this.#files, this.clock, keys, view)
  }

  getEntry(key: Uint8Array, options?: ReadOptions): Entry | undefined {
    checkKey(key)
    if (!this.#find(key, 0, key.length, checkedSnapshot(options))) return undefined
    this.onRead?.(key, 0, key.length)
    return this.#foundRecord.ownedEntry(key)
  }

  snapshot(): Snapshot {
    if (this.isClosed) throw closedError()
    if (this.log.inAtomic)
      throw new TypeError('snapshot() cannot be called inside an atomic batch: call it before or after')
    return this.#snapshots.open(this.log.sequence, this.#openView())
  }

  #openView(): ReadView {
    return new ReadView(this.#keydir, this.#files, this.log.active, this.log.sequence)
  }

  compareKeys(a: Uint8Array, b: Uint8Array): number {
    return compareInKeydirOrder(a, b)
  }

  scan(options: ScanOptions & ReadOptions = {}): Scan {
    const { keysOnly = false } = options
    return scanFromIterator(this.#scan(options, (record) => record.copyEntry(keysOnly)))
  }

  borrowRange(
    options: ScanOptions & ReadOptions = {},
  ): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'loadStep'> {
    const { keysOnly = false } = options
    const borrowed = newBorrowed()
    const scan = this.#scan(options, (record) => record.fillBorrowedEntry(borrowed, keysOnly))
    return { [Symbol.iterator]: () => scan, prepareStep: () => scan.prepareStep(), loadStep: () => scan.loadStep() }
  }

  #scan<T extends object>(options: ScanOptions & ReadOptions, mapRecord: (record: RecordView) => T): KeydirScan<T> {
    checkScan(options)
    if (this.isClosed) throw closedError()
    const view =
      options.snapshot === undefined ? this.#openView() : this.#snapshots.readViewOf(options.snapshot).retain()
    return new KeydirScan(this.#keydir, view, {
      range: scanRange({ ...options, after: undefined }),
      slot: options.prefix && slotOfPrefix(options.prefix),
      after: options.after,
      reverse: options.reverse ?? false,
      limit: options.limit ?? Infinity,
      mapRecord,
      now: this.clock.now(),
      clock: this.clock,
      reads: this.asyncReads,
    })
  }

  /** Always returns `true`. Bitcask scans are not in key order, so there is nothing to sort. */
  prepareScan(): boolean {
    return true
  }

  /**
   * Estimates a range's size from the fraction of sampled keys that fall within it, assuming that all records have the
   * average size.
   */
  approximateSize(range: KeyRange): number {
    checkRange(range)
    if (this.isClosed) throw closedError()
    if (keysWithin(scanRange(range)) === undefined || this.#keydir.size === 0) return 0
    let sampled = 0
    let within = 0
    const { lower, upper } = scanRange(range)
    for (const { key } of this.scan({ limit: sampleKeys, keysOnly: true })) {
      sampled++
      if (lower !== undefined && Buffer.compare(key, lower) < 0) continue
      if (upper === undefined || Buffer.compare(key, upper) < 0) within++
    }
    let bytes = 0
    for (const { summary } of this.#files) bytes += summary.bytes
    return Math.ceil((bytes * within) / Math.max(sampled, 1))
  }

  // Puts, deletes and clearing the store

  override putFrom(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number {
    checkKeyLength(keyEnd - keyStart)
    checkValueLength(valueEnd - valueStart)
    if (expiresAt !== 0) checkExpiresAt(expiresAt)
    if (tag !== 0) checkTag(tag)
    if (stamp !== 0) checkStamp(stamp)
    this.admitPut()
    if (expiresAt !== 0) this.clock.observeExpiry(expiresAt)
    this.marks?.notePut(keySource, keyStart, keyEnd)
    this.writeListener?.onKey(keySource, keyStart, keyEnd, expiresAt)
    const record = this.#writeRecord
    record.keyBytes = keySource
    record.keyStart = keyStart
    record.keyEnd = keyEnd
    record.valueBytes = valueSource
    record.valueStart = valueStart
    record.valueEnd = valueEnd
    record.kind = kindPut
    record.expiresAt = expiresAt
    record.tag = tag
    record.stamp = stamp
    return this.log.write(slotOfKey(keySource, keyStart, keyEnd), hashKey(keySource, keyStart, keyEnd), record)
  }

  override deleteFrom(source: Uint8Array, start: number, end: number): number {
    checkKeyLength(end - start)
    this.admitWrite()
    this.writeListener?.onKey(source, start, end, 0)
    const record = this.#writeRecord
    record.keyBytes = source
    record.keyStart = start
    record.keyEnd = end
    record.valueBytes = noBytes
    record.valueStart = 0
    record.valueEnd = 0
    record.kind = kindDelete
    record.expiresAt = 0
    record.tag = 0
    record.stamp = 0
    const slot = slotOfKey(source, start, end)
    const hash = hashKey(source, start, end)
    try {
      return this.log.write(slot, hash, record)
    } catch (error) {
      return this.retryDelete(error, () => this.log.write(slot, hash, record))
    }
  }

  override deleteRangeSync(range: KeyRange): number {
    checkDeletedRange(range)
    return this.atomic(() => {
      for (const { key } of this.scan({ ...range, keysOnly: true })) this.deleteSync(key)
      return this.log.sequence
    })
  }

  async clear(...args: []): Promise<void> {
    checkClear(args)
    this.admitMaintenance('clear')
    this.writeListener?.onRange(noBytes)
    try {
      this.#dropAll()
    } catch (error) {
      this.retryDelete(error, () => this.#dropAll())
    }
    await this.live.drain()
    this.restoreReserve()
  }

  /** Drops all data files in one manifest edit. If it throws, no data has been dropped. */
  #dropAll(): void {
    this.log.rotate()
    const { active, sealed } = this.log
    const { segments } = this.live.manifest.state
    const dropped = [...this.#files].filter((file) => file !== active.data && segments.has(file.number))
    this.live.apply(
      { sequence: this.log.nextSequence, dropSegments: dropped.map(({ number }) => number) },
      dropped.flatMap(({ path, number }) => [path, hintPath(this.directory, number)]),
    )
    // A clear uses up a sequence number but logs no record. Readers of `changes` detect the missing number and get an
    // error.
    this.log.allocateSequence()
    this.background.onCleared()
    this.#keydir.clear()
    this.log.drop(sealed)
    for (const file of dropped) this.#files.release(file)
  }

  /** A merge needs temporary space, because it copies the live records before it deletes its inputs. */
  protected override backgroundBytes(): number {
    const { dataFileBytes, garbageRatio, segmentGarbageMin } = this.#options
    const liveBytes = garbageRatio === Infinity ? Infinity : this.sizer.usage.liveBytes
    return Math.min(2 * dataFileBytes, Math.ceil(liveBytes) + 2 * segmentGarbageMin)
  }

  get liveBytes(): number {
    if (this.isClosed) throw closedError()
    return Math.round(this.sizer.measure().liveBytes)
  }

  #sized(policy: MergePolicyOptions): MergePolicyOptions {
    const { sizer } = this
    const { liveBytes } = sizer.measure()
    if (!sizer.isLimiting) return policy
    const idleFileGarbage = sizer.isResizing ? sizer.idleSegmentGarbage : Infinity
    const { garbageRatio } = this.#options
    return sizedMergePolicy(policy, { liveBytes, garbageRatio, fileGarbage: sizer.segmentGarbage, idleFileGarbage })
  }

  protected override retain({ data }: ActiveFile): () => void {
    data.retain()
    return () => this.#files.release(data)
  }

  #createActive(capacityMin: number): ActiveFile {
    const index = this.#files.reserve()
    try {
      const active = this.createSegment(
        capacityMin,
        (number, file, salt) => new ActiveFile(number, index, file, salt, this.#window),
      )
      this.#files.add(active.data)
      return active
    } catch (error) {
      this.#files.free(index)
      throw error
    }
  }

  /** Returns a placeholder for the active file, which is used until the first write. */
  #blankActive(): ActiveFile {
    const active = new ActiveFile(0, this.#files.reserve(), blankSegment(this.directory), 0, this.#window)
    this.#files.add(active.data)
    return active
  }

  // Merging, ingesting, statistics and verification

  /**
   * Starts a merge if recent writes have made one due. Checking only when a data file fills up would free space too
   * late, because deletes write small tombstones, which fill a file slowly.
   */
  protected override reclaim(): void {
    if (this.log.sequence === this.#reclaimedAt) return
    this.#reclaimedAt = this.log.sequence
    this.background.schedule()
  }

  /** Merges all files regardless of the range, because any file may hold keys within it. */
  async compactRange(options: CompactOptions = {}): Promise<void> {
    await this.flushForCompaction(options)
    await abortable(this.background.compactAll(options), options)
    await this.live.drain()
  }

  /** Writes all records as one atomic batch, which must be smaller than 1 GiB. */
  async ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, options?: AbortOptions): Promise<number> {
    this.admitMaintenance('ingest')
    return this.operations.run(options, async (signal) => {
      const batch = new Map<string, BatchOperation>()
      for await (const { key, value, ...times } of records) {
        signal.throwIfAborted()
        checkKey(key)
        checkValue(value)
        const text = Buffer.from(key).toString('latin1')
        if (batch.has(text))
          throw new RangeError(`ingest() needs keys without duplicates, but got ${JSON.stringify(text)} twice`)
        batch.set(text, {
          type: 'put',
          key: keptCopy(key, 0, key.length),
          value: keptCopy(value, 0, value.length),
          ...times,
        })
      }
      if (batch.size === 0) return this.log.sequence
      this.admitMaintenance('ingest')
      this.log.ingest(() => this.writeSync([...batch.values()]))
      this.#endIngest()
      const { sequence } = this.log
      await this.sync()
      return sequence
    })
  }

  /**
   * Starts a new log segment after a bulk ingest. If the old segment was sealed but creating the new one fails with a
   * transient error, this only logs a warning, because the next write retries the creation.
   */
  #endIngest(): void {
    try {
      this.log.rotate()
    } catch (error) {
      if (!isPassing(error) || !this.log.active.isSealed) throw error
      const details = { message: error.message }
      this.#options.onEvent({ level: 'warn', name: 'segment-not-prepared', details })
    }
  }

  [runKeyCensus](scope: CensusScope): Steps<KeyCount[]> {
    return bitcaskCensus(this, [...this.#files], scope)
  }

  stats(): StoreStats {
    const files = [...this.#files]
    const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0)
    const { active, sealed, sequence, bytesWritten } = this.log
    const details: Record<string, number> = {
      'bitcask.files': files.length,
      'bitcask.logFiles': sealed.length + 1,
      'bitcask.keydir.keys': this.#keydir.size,
      'bitcask.keydir.bytes': this.#keydir.byteLength,
      'bitcask.recordBytes': sum(files.map(({ summary }) => summary.bytes)),
      'bitcask.liveBytes': sum(files.map(({ liveBytes }) => liveBytes)),
      'bitcask.keptDeadBytes': sum(
        this.background.retainedFiles().map(({ summary, liveBytes }) => Math.max(summary.bytes - liveBytes, 0)),
      ),
      'bitcask.pausedMs': this.throttle.pauses.totalMs,
      'bitcask.bytesWritten': bytesWritten,
    }
    for (const [name, value] of Object.entries(this.background.counters)) details[`bitcask.${name}`] = value
    return {
      sequence,
      writes: this.writes,
      keysEstimate: this.#keydir.size,
      diskBytes: sum(files.map(({ end }) => end)) + active.file.allocated - active.end,
      memoryBytes:
        this.#keydir.byteLength + sum(files.map(({ memoryBytes }) => memoryBytes)) + this.#window.bytes.length,
      readOnlyReason: this.readOnlyReason?.message,
      writesRefused: this.writesRefused,
      details,
    }
  }

  protected override verifyJobs(): Job<VerifyReport>[] {
    const { segments } = this.live.manifest.state
    return [...this.#files]
      .filter((file) => file.isFinalized && segments.has(file.number))
      .map(
        ({ path, number, salt, end }): VerifyDataJob => ({
          type: 'verify-data',
          data: { path, number, salt, end },
          hint: hintPath(this.directory, number),
        }),
      )
  }

  // Saving the keydir and releasing the files on close

  protected override async dropActive(): Promise<void> {
    const keydir = await this.#saveKeydir()
    const { number, file } = this.log.active
    this.live.apply({ dropSegments: [number], ...(keydir && { keydir }) }, [file.path])
  }

  protected override closeFiles(): void {
    this.#snapshots.closeAll()
    const { segments } = this.live.manifest.state
    // The store has already released the files that a merge or `clear` has dropped, even if a scan keeps them open.
    for (const file of [...this.#files])
      if (file === this.log.active.data || segments.has(file.number)) this.#files.release(file)
  }

  /**
   * Writes the keydir snapshot, from which the next open loads the keydir. Returns the snapshot's manifest entry, or
   * `undefined` if no snapshot was written. If the process crashes before the manifest lists that entry, the next open
   * deletes the snapshot file.
   */
  async #saveKeydir(): Promise<KeydirEntry | undefined> {
    const { manifest } = this.live
    const files = [...this.#files].filter((file) => file !== this.log.active.data)
    const isAllFinalized = files.every((file) => file.isFinalized && manifest.state.segments.has(file.number))
    if (this.#keydir.size < this.#options.snapshotKeysMin || !isAllFinalized) return undefined
    const entry = { number: manifest.allocateFile(), salt: this.#options.salt() }
    const path = keydirPath(this.directory, entry.number)
    try {
      await writeKeydirSnapshot(this.storage, path, this.#keydir, {
        ...entry,
        sequence: this.log.sequence,
        files,
      })
      return entry
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#options.onEvent({ level: 'warn', name: 'keydir-unsaved', details: { reason: error.message } })
      removeQuietly(this.storage, path)
      return undefined
    }
  }
}
