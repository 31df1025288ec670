import { compareBytes } from '../bytes/bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { closedError } from '../errors/closed-error.js'
import { CorruptionError, isPassing } from '../errors/errors.js'
import {
  checkClear,
  checkDeletedRange,
  checkExpiresAt,
  checkedStamp,
  checkKeyLength,
  checkStamp,
  checkTag,
  checkValueLength,
} from '../interface/arguments.js'
import { type BatchReads, batchReads } from '../interface/batch-reads.js'
import { type QueryStepRange, type QueryStepResult, type QueryStepSink, runQueryStep } from '../interface/query-step.js'
import type {
  AbortOptions,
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
import { lazyImport } from '../io/lazy-import.js'
import type { Storage, StorageLock } from '../io/storage.js'
import { type Job, resultOf } from '../jobs/job-runner.js'
import { derivedKeys, isDerivedKey } from '../keys/hidden-key-format.js'
import { keysWithin, scanRange } from '../keys/scan-range.js'
import { tagIs } from '../keys/spaces.js'
import { type WakeLater, wakeLater } from '../log/background-work.js'
import { blankSegment } from '../log/blank-segment.js'
import { ClockFile } from '../log/clock-file.js'
import { fileBytesFor } from '../log/disk-space.js'
import type { LogChanges } from '../log/log-changes.js'
import { LogStore, type LogStoreOptions, openLocked, type StoreRunners, sequenceJumpInputs } from '../log/log-store.js'
import { kindDelete, kindPut } from '../log/record.js'
import { type StoreSizer, sizingDefaults } from '../log/store-sizer.js'
import { WriteThrottle } from '../log/write-throttle.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import type { CatalogState } from '../manifest/manifest-state.js'
import type { PinnedRecords } from '../store-parts/async-reads.js'
import { type CensusScope, type KeyCount, runKeyCensus } from '../store-parts/key-census.js'
import type { Steps } from '../store-parts/listing.js'
import { abortable } from '../store-parts/long-operations.js'
import { withPlainReads } from '../store-parts/plain-reads.js'
import { prefetchPlainAt } from '../store-parts/prefetch-keys.js'
import { type PutRun, putRun } from '../store-parts/put-run.js'
import { settleTime } from '../store-parts/settle-time.js'
import type { AddFeatures, CommitHook, StoreFeatures } from '../store-parts/store-features.js'
import { nextTurn } from '../tools/real-timers.js'
import { LsmCensus } from './census/lsm-census.js'
import { defaultPolicy } from './compaction/compaction-policy.js'
import { owesFlushes } from './compaction/owed-policy.js'
import type { PolicyOptions } from './compaction/policy-tables.js'
import type { SpannedTable } from './compaction/table-span.js'
import { delayPerMiB } from './compaction/throttle-policy.js'
import { Reclaimer } from './garbage/reclaimer.js'
import { SkippedKeys } from './garbage/skipped-keys.js'
import { buildTables } from './ingest/build-tables.js'
import { ingestLevel } from './ingest/ingest-policy.js'
import { LookupMemory, type LookupMemoryOptions } from './lookup/lookup-memory.js'
import { LsmBackground } from './lsm-background.js'
import { lsmChanges } from './lsm-changes.js'
import type { BuildJob, OutputFile, VerifyJob, WrittenTable } from './lsm-jobs.js'
import { LsmLoader } from './lsm-loader.js'
import { lsmPlainWrites } from './lsm-plain-writes.js'
import { LsmQueryStep } from './lsm-query-step.js'
import { LsmReads } from './lsm-reads.js'
import { LsmSizes } from './lsm-sizes.js'
import { lsmStats } from './lsm-stats.js'
import { Memtable } from './memtable/memtable.js'
import type { PooledCells } from './memtable/memtable-index.js'
import { MemtableLog } from './memtable-log.js'
import { EmptyRanges } from './merge/empty-ranges.js'
import { type RecoveredStore, recover } from './recovery.js'
import { LsmHealing } from './repair/lsm-healing.js'
import { SnapshotSequences } from './snapshot-sequences.js'
import type { TableOptions } from './table/table-format.js'
import { openedBytesPerStep, TableOpener, type TableOpenerOptions } from './table-opener.js'
import type { LiveTable } from './version/live-table.js'
import { type PreparedEdit, VersionSet } from './version-set.js'
import { Warmup } from './warmup.js'

const loadRepair = lazyImport(() => import('./repair/repair-run.js'))

export interface LsmOptions extends LogStoreOptions, TableOpenerOptions, LookupMemoryOptions {
  memtableBytes: number
  memtableBytesMax: number
  changesBytes: number
  warmupBytes: number
  tables: TableOptions
  tableBytes: number
  policy: PolicyOptions
  retryMs: number
  damagedTables: 'stop' | 'set-aside'
  wakeLater: WakeLater
  addFeatures: AddFeatures
  /**
   * Minimum number of consecutive deleted or expired keys for which a scan caches their range, so that later scans can
   * seek past it.
   */
  emptyKeysMin: number
  /** Minimum amount of garbage that triggers a flush and compaction to reclaim it. */
  garbageBytesMin: number
  sequenceMax?: number
  repairs?: boolean
  softDeletes?: boolean
  blocksWriters?: boolean
  beforeFlush?: () => Promise<void>
}

export const lsmDefaults = {
  ...sizingDefaults,
  durability: 'interval',
  syncIntervalMs: 1000,
  memtableBytes: 64 << 20,
  memtableBytesMax: 0,
  changesBytes: 0,
  cacheBytes: 64 << 20,
  mappedBytes: 1 << 30,
  warmupBytes: 0,
  tableMemoryBytes: 0,
  hotReadsMin: 4096,
  tables: { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'lz4' },
  tableBytes: 32 << 20,
  policy: defaultPolicy,
  retryMs: 1000,
  startDelayMs: 1000,
  damagedTables: 'set-aside',
  wakeLater,
  emptyKeysMin: 32,
  garbageBytesMin: 4 << 20,
  readOnly: false,
} as const satisfies Partial<LsmOptions>

/** Maximum number of bytes written between two checks of the write throttle. Frequent checks keep each pause short. */
const throttleBytesMax = 256 << 10
/**
 * If all the store's data is in the active memtable and is smaller than this, `clear` does not free its disk space.
 * Replacing the memtable would take too long for so little gain.
 */
const smallClearBytes = 1 << 20
const noBytes = new Uint8Array(0)

/**
 * The LSM backend of `Store`, created by `openStore`. See docs/internals/engine/lsm.md.
 *
 * It owns and connects the memtables (`MemtableLog`), the tables (`VersionSet`), the read path (`LsmReads`) and the
 * flush and compaction scheduler (`LsmBackground`). The class itself validates writes, and implements `clear` and
 * `ingest`. Batches, group commit and checkpoints are inherited from `LogStore`.
 */
export class LsmStore extends LogStore<Memtable> implements Store {
  readonly capabilities: StoreCapabilities = { ordered: true, snapshots: true }
  readonly #options: LsmOptions
  readonly #versionSet: VersionSet
  readonly #snapshots = new SnapshotSequences()
  protected readonly log: MemtableLog
  protected readonly background: LsmBackground
  protected readonly throttle: WriteThrottle
  protected readonly feed: LogChanges
  protected override readonly warmup: Warmup
  readonly #sizes: LsmSizes
  protected readonly sizer: StoreSizer
  readonly #reads: LsmReads
  readonly #lookupMemory: LookupMemory
  #queryStep: LsmQueryStep | undefined
  readonly #censuses: Partial<Record<CensusScope, LsmCensus>> = {}
  readonly healing: LsmHealing
  override readonly catalog: StoreFeatures
  /**
   * Intercepts writes to maintain the change history and the secondary indexes. Set only while the store itself, rather
   * than a cluster, manages the database metadata (`catalog`).
   */
  #commitHook: CommitHook | undefined
  readonly loader: LsmLoader
  readonly reclaimer: Reclaimer
  readonly #stopEvictionTimer: () => void

  private constructor(
    storage: Storage,
    directory: string,
    options: LsmOptions,
    lock: StorageLock,
    { manifest, memtables, sequence, sequenceFloor, wasIdle }: RecoveredStore,
    opener: TableOpener,
    tables: readonly LiveTable[],
    runners: StoreRunners,
    clockFile: ClockFile,
  ) {
    super(storage, directory, options, lock, manifest, runners, options.memtableBytes, clockFile)
    this.#options = options
    const host = {
      create: (capacityMin: number) => {
        this.#sizes.liveData.dropDead()
        return this.#createMemtable(capacityMin, this.log.active.keys, this.log.pooledCells)
      },
      discard: (memtable: Memtable) => {
        memtable.release()
        this.dropUnused(memtable)
      },
      onSealed: () => this.background.schedule(),
    }
    let versionSet: VersionSet | undefined
    try {
      versionSet = new VersionSet(storage, directory, this.live, opener, tables, this.#snapshots)
      this.#versionSet = versionSet
      const active = manifest.hasBegun ? this.#createMemtable(0, 0) : Memtable.create(0, blankSegment(directory), 0)
      const emptyRanges = new EmptyRanges(options.emptyKeysMin)
      this.log = new MemtableLog(host, active, memtables, sequence, this.#snapshots, emptyRanges)
      this.log.sequenceFloor = sequenceFloor
      this.#sizes = new LsmSizes(this.log, versionSet, this.clock.now, options)
      this.sizer = this.#sizes.sizer
    } catch (error) {
      for (const memtable of memtables) memtable.release()
      versionSet?.close()
      manifest.close()
      throw error
    }
    // A store with a `beforeFlush` hook is opened like a server's, meaning that `open` waits for no flush. Waiting
    // could deadlock, because a flush awaits the hook, and the hook may itself wait for the store to open.
    const isServer = options.isServer === true || options.beforeFlush !== undefined
    this.#lookupMemory = new LookupMemory(this.#versionSet, directory, this.runners.warmer, options)
    this.background = new LsmBackground(this.log, this.#versionSet, this.#snapshots, this.runners, {
      ...options,
      policy: () => this.#sizes.policy,
      clock: this.clock.now,
      directory,
      storage,
      onFailure: (error) => this.fail(error),
      readOnly: this.readOnlyReason,
      isSpaceShort: () => this.isSpaceShort,
      isUnderLoad: () => this.log.bytesWritten >= options.memtableBytes || this.isSpaceShort,
      checkSpace: () => this.checkSpace(),
      isServer,
      owesFlushes: !isServer && owesFlushes(memtables.length, wasIdle),
      beforeRetry: () => this.rotateForSpace(),
      forgetRowsOf: (cells) => this.#lookupMemory.forgetRowsOf(cells),
    })
    const skipped = new SkippedKeys(this.log, options.garbageBytesMin / 16)
    this.#reads = new LsmReads(
      this.log,
      this.#versionSet,
      this.#snapshots,
      this.clock,
      skipped,
      this.asyncReads.evictions,
      this.#lookupMemory,
      () => this.background.schedule(),
    )
    this.loader = new LsmLoader(
      this.log,
      this.#versionSet,
      this.#reads,
      (source, start, end) => this.#commitHook?.isIndexed(source, start, end) === true,
    )
    this.reclaimer = new Reclaimer({
      ...options,
      directory,
      log: this.log,
      versionSet: this.#versionSet,
      snapshots: this.#snapshots,
      loader: this.loader,
      sampler: this.runners.builder,
      freeBytes: () => (this.hasMargin ? storage.space(directory).free : Number.POSITIVE_INFINITY),
      isSpaceShort: () => this.isSpaceShort,
      isIdleAfterWrites: () => this.sizer.isLimiting && this.sizer.isIdle && this.log.bytesWritten > 0,
      clock: this.clock.now,
      background: this.background,
      skipped,
      flush: async (signal) => {
        if (!this.log.active.isEmpty) await this.preallocator.prepareSmall(this.log.active.end)
        await this.flush({ signal })
      },
    })
    this.healing = new LsmHealing({
      directory,
      live: this.live,
      versionSet: this.#versionSet,
      log: this.log,
      background: this.background,
      runners: this.runners,
      checkOpen: () => void this.#openReads,
      mayLoseRecords: () => this.catalog.rebuildIndexes(),
    })
    this.warmup = new Warmup(this.#versionSet, directory, this.runners.warmer, options)
    this.feed = lsmChanges(storage, directory, manifest.state, this.log)
    this.throttle = new WriteThrottle({
      everyBytes: Math.min(throttleBytesMax, options.memtableBytes >>> 3),
      owedPauseMsMax: 10,
      areWritersAsync: options.blocksWriters === false,
      delayPerMiB: () =>
        Math.max(
          this.sizer.delayPerMiB(this.background.isCatchingUp),
          delayPerMiB({
            memtables: this.log.sealed.length,
            level0Tables: this.#versionSet.version.tablesByLevel[0]!.length,
            isCompacting: this.background.runningCompaction !== undefined,
          }),
        ),
      wait: (ms) => this.background.wait(ms),
    })
    // A read-only store has nothing to sync.
    const notSynced = options.readOnly ? [] : memtables.filter(({ syncedEnd, end }) => syncedEnd < end)
    this.begin(Math.min(sequence, ...notSynced.map(({ smallestSequence }) => smallestSequence - 1)))
    this.catalog = options.addFeatures({
      store: this,
      plain: lsmPlainWrites(this, this.log),
      initialState: manifest.state.catalog,
      isReadOnly: options.readOnly,
      witnesses: storage.witnesses,
      admit: () => this.admitMaintenance('catalog.change'),
      persist: (catalog, isUrgent) => this.#persistCatalog(catalog, isUrgent),
      setCommitHook: (commitHook) => {
        this.#commitHook = commitHook
        this.#reads.hidesDerived = commitHook !== undefined
      },
      isDiskFull: () => this.isSpaceShort,
      everySecond: (run) => storage.every(1000, run),
      onEvent: options.onEvent,
    })
    this.catalog.open()
    this.#stopEvictionTimer = storage.every(1000, () => {
      this.loader.sampleEvictions()
      this.#versionSet.setEvicting(this.#reads.residency.isEvicting || this.asyncReads.evictions.isEvicting)
      this.#lookupMemory.fit()
    })
  }

  get bareCatalog(): Store['bareCatalog'] {
    return this.catalog.bare
  }

  #persistCatalog(catalog: CatalogState, isUrgent: boolean): Promise<void> {
    const append = () => {
      // A release that does not know an index's version would maintain its entries wrongly.
      this.live.raiseFormat(catalog.value.indexes?.some(({ version }) => version !== undefined) ? 8 : 2)
      this.live.manifest.append({ catalog })
    }
    try {
      append()
    } catch (error) {
      if (!this.canRetry(error)) throw error
      append()
    }
    if (isUrgent) this.#syncManifest()
    return this.live.sync().catch((error: unknown) => {
      this.fail(error)
      throw error
    })
  }

  #syncManifest(): void {
    try {
      this.live.manifest.sync()
    } catch (error) {
      this.fail(error)
      throw error
    }
  }

  static async open(
    storage: Storage,
    directory: string,
    options: LsmOptions,
    runners: StoreRunners,
  ): Promise<LsmStore> {
    const { readOnly, durability, onEvent, sequenceMax } = options
    if (!readOnly) storage.makeDirectory(directory)
    const disk = storage.space(directory)
    const fittedOptions = {
      ...options,
      memtableBytes: fileBytesFor(disk, options.memtableBytes),
      memtableBytesMax: fileBytesFor(disk, options.memtableBytesMax),
      tableBytes: fileBytesFor(disk, options.tableBytes),
      garbageBytesMin: fileBytesFor(disk, options.garbageBytesMin),
    }
    const open = async (lock: StorageLock) => {
      const clockFile = new ClockFile(storage, directory, readOnly, onEvent)
      const jumpInputs = sequenceJumpInputs(options)
      const recovered = recover(storage, directory, {
        readOnly,
        durable: durability !== 'os',
        sequenceMax,
        jumpInputs,
        onEvent,
      })
      const { manifest, memtables } = recovered
      const opener = new TableOpener(storage, directory, options)
      const tables = await opener.openAll([...manifest.state.tables.values()]).catch((error: unknown) => {
        for (const memtable of memtables) memtable.release()
        manifest.close()
        throw error
      })
      const store = new LsmStore(storage, directory, fittedOptions, lock, recovered, opener, tables, runners, clockFile)
      await store.background.start(() => store.#finishOwed())
      if (!readOnly && options.isMember !== true)
        await settleTime(store, (reason) => onEvent({ level: 'warn', name: 'time-not-resumed', details: { reason } }))
      store.warmup.start()
      return store
    }
    return openLocked(storage, directory, options, async (lock) => {
      try {
        return await open(lock)
      } catch (error) {
        if (options.repairs !== true || readOnly || !(error instanceof CorruptionError)) throw error
        const { repairLocked } = await loadRepair()
        const { damage, lost } = await repairLocked(storage, directory, fittedOptions)
        onEvent({
          level: 'warn',
          name: 'repaired',
          details: { reason: error.message, places: damage.length, lost: lost.join(', ') },
        })
        return open(lock)
      }
    })
  }

  /**
   * Finishes overdue background work before `open` returns: maintenance of the change history and the secondary
   * indexes, garbage compaction, and deletion of obsolete files. Overdue flushes and regular compactions are awaited by
   * `LsmBackground`.
   */
  async #finishOwed(): Promise<void> {
    const { counters } = this.background
    await this.catalog.finishOwed((range) => this.#versionSet.version.approximateSize(range))
    await this.reclaimer.finishOwed(counters.compactions > 0)
    await this.#versionSet.whenDroppedClosed()
    await this.live.removed()
  }

  // Point reads, snapshots and scans

  prefetch(source: Uint8Array, bounds: Int32Array, count: number, isForWrites = false): void {
    if (!this.isClosed) this.#reads.prefetch(source, bounds, count, isForWrites)
  }

  get [batchReads](): BatchReads | undefined {
    return this.isClosed || this.onRead !== undefined ? undefined : this.#reads
  }

  get #openReads(): LsmReads {
    if (this.isClosed) throw closedError()
    return this.#reads
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    const record = this.#openReads.borrow(source, start, end)
    if (record !== undefined) this.onRead?.(source, start, end)
    return record
  }

  getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined {
    return this.#openReads.getSync(key, options)
  }

  async getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]> {
    const reads = this.#openReads
    return this.readMany(keys, options, (key, i) => {
      prefetchPlainAt(reads, keys, i)
      return reads.getSync(key, options)
    })
  }

  protected override pinRecords(_keys: readonly Uint8Array[], options: ReadOptions | undefined): PinnedRecords {
    return this.#openReads.pin(options)
  }

  getEntry(key: Uint8Array, options?: ReadOptions): Entry | undefined {
    const entry = this.#openReads.getEntry(key, options)
    if (entry !== undefined) this.onRead?.(key, 0, key.length)
    return entry
  }

  snapshot(): Snapshot {
    return this.#openReads.snapshot()
  }

  compareKeys(a: Uint8Array, b: Uint8Array): number {
    return compareBytes(a, b)
  }

  scan(options: ScanOptions & ReadOptions = {}): Scan {
    return this.#openReads.scan(options)
  }

  borrowRange(
    options: ScanOptions & ReadOptions = {},
  ): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'loadStep'> {
    return this.#openReads.borrowRange(options)
  }

  [runQueryStep](range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined {
    const reads = this.#openReads
    this.#queryStep ??= new LsmQueryStep(this.log, this.#versionSet, reads, this.loader)
    return withPlainReads(true, () => this.#queryStep!.run(range, sink))
  }

  [runKeyCensus](scope: CensusScope): Steps<KeyCount[]> {
    this.#censuses[scope] ??= new LsmCensus(scope, this.log, this.#versionSet, this.clock, () => this.#openReads)
    return this.#censuses[scope].run()
  }

  prepareScan(): boolean {
    return this.#openReads.prepareScan()
  }

  approximateSize(range: KeyRange): number {
    return this.#openReads.approximateSize(range)
  }

  // Puts, deletes, atomic batches and clearing the store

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
    // Accept internal records of the change history and the secondary indexes even on a nearly full disk. A deletion
    // must succeed on such a disk, and it writes a history record too.
    if (tag !== 0 && tagIs.derived(tag) && isDerivedKey(keySource, keyStart, keyEnd)) this.admitWrite()
    else this.admitPut()
    if (expiresAt !== 0) this.clock.observeExpiry(expiresAt)
    this.marks?.notePut(keySource, keyStart, keyEnd)
    this.writeListener?.onKey(keySource, keyStart, keyEnd, expiresAt)
    if (this.#commitHook !== undefined)
      return this.#commitHook.put(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, stamp)
    const hash = hashKey(keySource, keyStart, keyEnd)
    return this.log.put(
      hash,
      keySource,
      keyStart,
      keyEnd,
      valueSource,
      valueStart,
      valueEnd,
      kindPut,
      expiresAt,
      tag,
      stamp,
    )
  }

  [putRun](run: PutRun): number | undefined {
    // These must see each put, or decide for each whether a nearly full disk accepts it.
    if (this.#commitHook !== undefined || this.marks !== undefined || this.writeListener !== undefined) return undefined
    if (this.isSpaceShort) return undefined
    this.admitPut()
    for (let i = 0; i < run.count; i++) if (run.expiries[i] !== 0) this.clock.observeExpiry(run.expiries[i]!)
    return this.log.putRun(run)
  }

  putReserved(source: Uint8Array, start: number, end: number, value: Uint8Array): number {
    checkKeyLength(end - start)
    checkValueLength(value.length)
    this.admitWrite()
    this.marks?.notePut(source, start, end)
    this.writeListener?.onKey(source, start, end, 0)
    const put = (): number =>
      this.#commitHook?.put(source, start, end, value, 0, value.length, 0, 0, 0) ??
      this.log.put(hashKey(source, start, end), source, start, end, value, 0, value.length, kindPut, 0, 0, 0)
    try {
      return put()
    } catch (error) {
      return this.retryDelete(error, put)
    }
  }

  override deleteFrom(source: Uint8Array, start: number, end: number): number {
    checkKeyLength(end - start)
    this.admitWrite()
    this.writeListener?.onKey(source, start, end, 0)
    try {
      return this.#delete(source, start, end)
    } catch (error) {
      return this.retryDelete(error, () => this.#delete(source, start, end))
    }
  }

  #delete(source: Uint8Array, start: number, end: number): number {
    if (this.#commitHook !== undefined) return this.#commitHook.delete(source, start, end)
    return this.log.put(hashKey(source, start, end), source, start, end, noBytes, 0, 0, kindDelete, 0, 0, 0)
  }

  override atomic<T>(apply: () => T): T {
    if (this.#commitHook === undefined) return super.atomic(apply)
    this.admitWrite()
    return this.#commitHook.atomic(apply)
  }

  override deleteRangeSync(range: KeyRange): number {
    checkDeletedRange(range)
    this.admitWrite()
    const keys = keysWithin(scanRange(range))
    if (keys === undefined) return this.log.sequence
    this.writeListener?.onRange(keys.lower, keys.upper)
    const writer = this.#commitHook ?? this.log
    try {
      return writer.deleteRange(keys.lower, keys.upper)
    } catch (error) {
      return this.retryDelete(error, () => writer.deleteRange(keys.lower, keys.upper))
    }
  }

  async clear(...args: []): Promise<void> {
    checkClear(args)
    this.admitMaintenance('clear')
    const { active, sealed } = this.log
    const isInActive = sealed.length === 0 && this.#versionSet.version.tables().next().done === true
    // First write a range tombstone for all keys, even if the files are dropped next. Open snapshots and the `changes`
    // feed need that tombstone, and so does recovery after a crash during `clear`.
    this.deleteRangeSync({})
    // Free the disk space now, unless all data is in the active memtable and is small. In that case, the memtable's
    // next flush drops the deleted records.
    if (!isInActive || active.end >= smallClearBytes) await this.#reclaimCleared()
    this.restoreReserve()
    await this.durable()
  }

  /**
   * Frees the disk space of the records that `clear` has deleted. If disk space or file descriptors run out, the
   * records stay deleted, and background work frees their space later.
   */
  async #reclaimCleared(): Promise<void> {
    const { changesBytes, beforeFlush } = this.#options
    const areRecordsNeeded = this.#snapshots.oldest < Infinity || changesBytes > 0 || beforeFlush !== undefined
    for (let done = false; !done;) {
      try {
        if (this.#commitHook !== undefined) await this.#compactAroundDerived()
        else if (areRecordsNeeded) await this.flush()
        else this.#dropAll()
        done = true
      } catch (error) {
        if (!isPassing(error)) throw error
        // The failed flush or manifest edit was also meant to make the `clear` durable. If that operation cannot be
        // retried, fsync the log instead, which holds the range tombstone.
        if (!this.canRetry(error)) return this.sync()
      }
    }
    await this.#whenObsoleteRemoved()
  }

  async #compactAroundDerived(): Promise<void> {
    await this.compactRange({ lt: derivedKeys.gte })
    await this.compactRange({ gte: derivedKeys.lt })
  }

  /** Resolves when all obsolete files have been deleted. */
  async #whenObsoleteRemoved(): Promise<void> {
    await this.#versionSet.whenDroppedClosed()
    await this.live.drain()
  }

  /** Drops all tables and memtables without flushing or compacting. Valid only when no reader can see any record. */
  #dropAll(): void {
    this.log.rotate()
    const memtables = this.log.sealed
    this.#versionSet.apply({
      sequence: this.log.sequence,
      dropTables: [...this.#versionSet.version.tables()].map(({ meta }) => meta.number),
      dropSegments: memtables.map(({ number }) => number),
    })
    this.log.drop(memtables)
    for (const memtable of memtables) memtable.release()
  }

  /**
   * Returns the temporary disk space that background work may need. A flush writes its table before the segment is
   * deleted, and a compaction writes its outputs before the inputs are deleted. Those outputs are no larger than the
   * store.
   */
  protected override backgroundBytes(): number {
    const memtableBytes = [...this.log.sealed, this.log.active].reduce((sum, { end }) => sum + end, 0)
    const { garbageRatio, segmentGarbageMin, tableBytes } = this.#options
    const storeBytes = garbageRatio === Infinity ? Infinity : memtableBytes + this.#versionSet.bytes
    return memtableBytes + Math.min(2 * tableBytes, storeBytes + segmentGarbageMin)
  }

  get marginBytes(): number {
    return 2 * Math.max(this.backgroundBytes(), 2 * (this.#sizes.full.memtableBytes + this.#options.tableBytes))
  }

  /**
   * Returns the temporary disk space needed to compact level 0, or 0 if no such compaction is due. It equals the size
   * of level 0, because all its tables stay on disk until the last subcompaction has finished.
   */
  protected override debtBytes(): number {
    const { tables, bytes } = this.#versionSet.version.levels[0]!
    return tables.length >= this.#options.policy.level0Tables ? bytes : 0
  }

  /**
   * Fsyncs a checkpoint's files, but first waits until the application's `beforeFlush` hook has run after all writes so
   * far. A checkpoint needs the hook for the same reason as a flush: afterwards, opening the store with `sequenceMax`
   * cannot discard those writes.
   */
  protected override async syncFiles(memtables: readonly Memtable[]): Promise<void> {
    await this.background.whenFlushable(this.log.sequence)
    await super.syncFiles(memtables)
  }

  protected override retain(memtable: Memtable): () => void {
    memtable.retain()
    return () => this.live.guard.contain(() => memtable.release())
  }

  get liveBytes(): number {
    if (this.isClosed) throw closedError()
    this.#sizes.liveData.dropDead()
    return this.#sizes.liveData.liveBytesOnDisk
  }

  /** Creates a memtable whose index is sized for `keysExpected`, the number of keys in the previous memtable. */
  #createMemtable(capacityMin: number, keysExpected: number, pooled?: PooledCells): Memtable {
    return this.createSegment(capacityMin, (number, file, salt) =>
      Memtable.create(number, file, salt, keysExpected, pooled),
    )
  }

  // Manual compaction, ingesting, statistics and verification

  async compactRange(options: CompactOptions = {}): Promise<void> {
    await this.flushForCompaction(options)
    const range = { lower: options.gte, upper: options.lt }
    await abortable(this.background.compactRanges([range], { ...options, rebuildsDictionaries: true }), options)
    await this.#whenObsoleteRemoved()
  }

  protected override reclaim(): void {
    this.#sizes.liveData.dropDead()
    if (this.#sizes.policy.isLevel0Due === true) this.background.schedule()
    this.reclaimer.tick()
  }

  async ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, options?: AbortOptions): Promise<number> {
    this.admitMaintenance('ingest')
    return this.operations.run(options, (signal) => this.#ingest(records, signal))
  }

  /**
   * Builds tables from the records, then adds them all atomically with one manifest edit. After a crash before that
   * edit, the next open deletes the tables.
   */
  async #ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, signal: AbortSignal): Promise<number> {
    const { tables, tableBytes } = this.#options
    const outputs: OutputFile[] = []
    const build = async (records: Uint8Array) => {
      const number = this.#versionSet.allocateFile()
      const output = { number, path: tablePath(this.directory, number) }
      outputs.push(output)
      const job: BuildJob = { type: 'build', records, output, tables }
      const { onDemand, builder } = this.runners
      return resultOf(onDemand.busy ? builder : onDemand, job)
    }
    let sequence: number
    let prepared: PreparedEdit | undefined
    let endReset: (() => void) | undefined
    try {
      const stampOf = this.#commitHook?.beginIngest() ?? checkedStamp
      const written = await buildTables(records, stampOf, tableBytes, build, signal)
      if (written.length === 0) return this.log.sequence
      prepared = this.#versionSet.prepare({
        addTables: written.map((table) => ({ ...table, level: this.#levelOf(table) })),
      })
      while (!this.#versionSet.openTables(prepared, openedBytesPerStep)) {
        await nextTurn()
        signal.throwIfAborted()
      }
      endReset = this.catalog.beginReset()
      await this.#flushBeforeIngest(signal)
      // The application's `beforeFlush` hook lets it fsync its own journal. Call the hook at least once, because that
      // journal may record the ingest itself. A call covers only earlier writes, so repeat it until no write arrives
      // during the call. No write may happen between the end of this loop and installing the tables.
      do {
        await this.background.callBeforeFlush()
        signal.throwIfAborted()
      } while (!this.background.mayFlush(this.log.sequence))
      sequence = this.#installIngested(written, prepared)
    } catch (error) {
      if (prepared !== undefined) this.#versionSet.abandon(prepared)
      for (const { path } of outputs) this.storage.remove(path)
      throw error
    } finally {
      endReset?.()
    }
    this.background.schedule()
    await this.#whenObsoleteRemoved()
    return sequence
  }

  /**
   * Flushes and fsyncs the writes that precede an ingest, as far as possible while new writes continue. This leaves
   * less to do for `#installIngested`, which blocks writers.
   */
  async #flushBeforeIngest(signal: AbortSignal): Promise<void> {
    for (let rounds = 0; rounds < 3 && !this.log.active.isEmpty; rounds++) {
      this.log.rotate()
      await this.background.flushed()
      signal.throwIfAborted()
    }
    await this.syncToDisk()
    signal.throwIfAborted()
  }

  /**
   * Installs the ingested tables, and returns their sequence number. It is synchronous, because no write may
   * interleave.
   *
   * Reads search the memtables first, so any memtable that overlaps the ingested keys is flushed beforehand. Earlier
   * writes are also fsynced first, because a power loss must never keep the ingest and lose writes that preceded it.
   */
  #installIngested(written: readonly WrittenTable[], prepared: PreparedEdit): number {
    this.admitWrite()
    // The tables are in key order.
    const { smallestKey } = written[0]!
    const { largestKey } = written.at(-1)!
    const overlaps = (memtable: Memtable) => memtable.overlaps(smallestKey, largestKey)
    // Start a new log segment even if no memtable overlaps. The ingest takes a sequence number without writing to the
    // log, and `Store.changes` can detect such a gap only between two segments.
    this.log.rotate()
    if (this.log.sealed.some(overlaps)) this.background.flushNow()
    try {
      // Fsync the manifest first: a log segment counts as synced only once the manifest on disk lists it.
      this.live.manifest.sync()
      for (const memtable of [...this.log.sealed, this.log.active]) {
        if (memtable.syncedEnd === memtable.end) continue
        memtable.file.sync()
        memtable.markSynced(memtable.end)
      }
    } catch (error) {
      this.fail(error)
      throw error
    }
    this.catalog.rebuildIndexes(smallestKey, largestKey)
    const sequence = this.log.nextSequence
    this.#versionSet.assignIngested(prepared, sequence, (table) => this.#levelOf(table))
    this.#versionSet.install(prepared)
    this.log.allocateSequence()
    this.marks?.clear()
    this.writeListener?.onRange(smallestKey)
    return sequence
  }

  #levelOf(ingested: SpannedTable): number {
    return ingestLevel(ingested, this.#versionSet.version.metasByLevel, this.background.runningCompaction)
  }

  get warmupBytesLeft(): number {
    return this.warmup.bytesLeft
  }

  stats(): StoreStats {
    const baseStats = lsmStats(this.log, this.#versionSet, this.background, this.throttle, this.#sizes.policy)
    const { indexBytes, cacheBytes, rowBytes } = this.#lookupMemory
    const { memtableReads, tableReads, batch, cached } = this.#reads
    return {
      ...baseStats,
      memoryBytes: baseStats.memoryBytes + indexBytes + cacheBytes,
      details: {
        ...baseStats.details,
        'lsm.reads.memtables': memtableReads,
        'lsm.reads.tables': tableReads,
        'lsm.hashIndex.bytes': indexBytes,
        'lsm.rowCache.bytes': rowBytes,
        'lsm.rowCache.hits': batch.cacheHits + cached.hits,
        'lsm.rowCache.misses': batch.cacheMisses + cached.misses,
        'lsm.loads': this.loader.loads.count,
        'lsm.garbageCompactions': this.reclaimer.count,
        'lsm.skippedKeys': this.#reads.skipped.count,
        'lsm.warmupBytesLeft': this.warmupBytesLeft,
      },
      writes: this.writes,
      readOnlyReason: this.readOnlyReason?.message,
      writesRefused: this.writesRefused,
    }
  }

  protected override verifyJobs(): Job<VerifyReport>[] {
    const { directory } = this
    const tables = [...this.#versionSet.version.tables()].map(
      ({ meta: { number } }): VerifyJob => ({
        type: 'verify',
        tables: [{ number, path: tablePath(directory, number) }],
        segments: [],
      }),
    )
    const retained = [...this.#versionSet.retainedSegments].map(
      ({ number, salt, end }): VerifyJob => ({
        type: 'verify',
        tables: [],
        segments: [{ path: segmentPath(directory, number), salt, end }],
      }),
    )
    return [...tables, ...retained]
  }

  override close(): Promise<void> {
    this.reclaimer.stop()
    return super.close()
  }

  protected override async dropActive(): Promise<void> {
    this.#versionSet.apply({ dropSegments: [this.log.active.number] })
  }

  protected override closeFiles(): void {
    this.#reads.close()
    this.#lookupMemory.close()
    this.loader.isClosed = true
    this.#stopEvictionTimer()
    for (const memtable of [...this.log.sealed, this.log.active]) memtable.release()
    this.#versionSet.close()
  }
}
