import { CaskadeError, CorruptionError } from '../errors/errors.js'
import { InvariantError } from '../errors/invariant.js'
import type { InvariantGuard } from '../errors/invariant-guard.js'
import type { Storage } from '../io/storage.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import type { LiveFiles } from '../manifest/live-files.js'
import { type RetainedSegmentEntry, type SegmentEntry, type TableMeta, tableEntry } from '../manifest/manifest-state.js'
import { inNextTurn, nextTurn } from '../tools/real-timers.js'
import { checkSortedRuns } from './compaction/compaction-invariants.js'
import type { WrittenTable } from './lsm-jobs.js'
import type { MappingBudget } from './mapping-budget.js'
import type { SnapshotSequences } from './snapshot-sequences.js'
import type { BlockCache } from './table/block-cache.js'
import type { TableReader } from './table/table-reader.js'
import type { TableOpener } from './table-opener.js'
import { LiveTable } from './version/live-table.js'
import { Version } from './version/version.js'

export interface VersionEdit {
  sequence?: number
  addTables?: (TableMeta & Pick<WrittenTable, 'index' | 'byKernel'>)[]
  dropTables?: number[]
  addSegments?: SegmentEntry[]
  dropSegments?: number[]
  addKept?: RetainedSegmentEntry[]
  dropKept?: number[]
  /** Whether each row of the row cache remains the newest record of its key in the tables, as after a compaction. */
  keepsRows?: boolean
}

/** A version edit whose new tables are being opened. */
export interface PreparedEdit {
  readonly edit: VersionEdit
  readonly dropped: readonly number[]
  /**
   * The tables that this edit drops, whose share of the memory-mapping budget has already been freed. If the edit is
   * abandoned, `undo` reserves that share again.
   */
  readonly released: readonly { number: number; undo: () => void }[]
  readonly opened: { meta: TableMeta; reader: TableReader | undefined }[]
}

/**
 * Number of dropped table bytes to close per step, with a minimum of one table. Unmapping 32 MiB takes several
 * milliseconds.
 */
const closedBytesPerStep = 16 << 20

/**
 * Owns the open tables of an LSM store and the current `Version`, which reads use. `LsmBackground` and `LsmStore`
 * change the tables by applying a `VersionEdit`, which is written to the manifest before it takes effect in memory.
 *
 * A dropped table stays open until no version references it. This class also maps and unmaps tables as the mapping
 * budget changes.
 */
export class VersionSet {
  readonly cache: BlockCache
  /** Called when `version` has changed. */
  onVersionChange: (() => void) | undefined
  /** Called when an edit without `keepsRows` has changed the tables. */
  onRecordsChange: (() => void) | undefined
  /** Whether the page cache cannot hold the tables, by the memory limit or because the system evicts their pages. */
  exceedsMemory = false
  onExceedsMemoryChange: (() => void) | undefined
  readonly #storage: Storage
  readonly #directory: string
  readonly #live: LiveFiles
  readonly #snapshots: SnapshotSequences
  readonly #opener: TableOpener
  readonly #mapping: MappingBudget
  /**
   * The total block cache size of all stores that share an `OpenOptions.memoryGroup`. This store gets a share of it.
   */
  readonly #cacheBytes: number
  readonly #tables = new Map<number, LiveTable>()
  /** Dropped tables that are waiting to be closed, a few per event loop turn. */
  readonly #closing: LiveTable[] = []
  #isCloseScheduled = false
  /**
   * Resumes the deletion of obsolete files, which is paused until the tables in `#closing` are closed. The order
   * matters: closing a table whose file is already deleted frees its cached pages on this thread, which is slow.
   */
  #unpin: (() => void) | undefined
  #version: Version
  /** Edits that are prepared, but neither installed nor abandoned yet. */
  readonly #prepared = new Set<PreparedEdit>()
  /** The size of the tables that count against the memory limits. */
  #countedBytes = 0
  #isEvicting = false
  #isRandom = false
  #isRemapScheduled = false
  #isClosed = false

  constructor(
    storage: Storage,
    directory: string,
    live: LiveFiles,
    opener: TableOpener,
    listed: readonly LiveTable[],
    snapshots: SnapshotSequences,
  ) {
    this.#storage = storage
    this.#directory = directory
    this.#live = live
    this.#snapshots = snapshots
    this.#opener = opener
    this.cache = opener.cache
    this.#mapping = opener.mapping
    for (const table of listed) this.#tables.set(table.meta.number, table)
    this.#version = new Version(undefined, listed, [], snapshots.distinct)
    this.#countedBytes = this.#countedBytesOf(listed)
    this.#cacheBytes = this.cache.bytesMax
    this.#mapping.onShareChange = () => this.#applyBudgetShare()
    this.#reportSize()
    this.#applyBudgetShare()
  }

  get version(): Version {
    return this.#version
  }

  get guard(): InvariantGuard {
    return this.#live.guard
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** The size of all tables. */
  get bytes(): number {
    return this.#version.bytes
  }

  /**
   * Whether the operating system may evict table pages from the page cache. That is assumed if this store has tables,
   * and all stores of its memory group together have tables of more than half their memory or mapping budget.
   */
  get isLarge(): boolean {
    return this.bytes > 0 && (this.#mapping.isHalfUsed || 2 * this.#mapping.groupBytes > this.#opener.memoryBytes)
  }

  /** Records whether reads have lately found pages that the system has evicted. */
  setEvicting(isEvicting: boolean): void {
    this.#isEvicting = isEvicting
    this.#adviseAccess([])
  }

  /** See `MappingBudget.spareBytes`. */
  spareBytes(limitBytes: number, lookupBytes: number): number {
    return this.#mapping.spareBytes(limitBytes, lookupBytes)
  }

  /** Returns this store's share of a limit that all stores in the same `OpenOptions.memoryGroup` divide. */
  shareOf(limitBytes: number): number {
    return this.#mapping.shareOf(limitBytes)
  }

  fitsInto(limitBytes: number): boolean {
    return this.#countedBytes <= this.shareOf(limitBytes)
  }

  /** See `TableOpener.isUncounted`. */
  isUncounted(meta: TableMeta): boolean {
    return this.#opener.isUncounted(meta)
  }

  #countedBytesOf(tables: readonly LiveTable[]): number {
    return this.#opener.countedBytesOf(tables.map(({ meta }) => meta))
  }

  /** Flushed log segments that are retained for the `changes` feed, oldest first. */
  get retainedSegments(): Iterable<RetainedSegmentEntry> {
    return this.#live.manifest.state.kept.values()
  }

  table(number: number): LiveTable | undefined {
    return this.#tables.get(number)
  }

  has(table: number): boolean {
    return this.#tables.has(table)
  }

  /** Allocates a file number. Numbers are never reused, even after a crash. */
  allocateFile(): number {
    return this.#live.manifest.allocateFile()
  }

  /**
   * Applies an edit to the set of live files atomically, first in the manifest and then in memory. New files must
   * already be durable. Dropped files are deleted later, once the manifest is fsynced. If this throws, nothing has
   * changed.
   */
  apply(edit: VersionEdit): void {
    const prepared = this.prepare(edit)
    this.openTables(prepared, Infinity)
    this.install(prepared)
  }

  /**
   * Starts an incremental `apply`, for edits that add many tables whose filters and indexes may have to be read from
   * disk. Next, call `openTables` until all tables are open and then `install`, or cancel with `abandon`. If
   * `openTables` or `install` throws, the edit is abandoned.
   */
  prepare(edit: VersionEdit): PreparedEdit {
    const moved = new Set(edit.addTables?.map(({ number }) => number))
    const dropped = (edit.dropTables ?? []).filter((number) => !moved.has(number))
    // Free the dropped tables' share of the memory-mapping budget before the new tables are opened. Otherwise the
    // budget might have no room to map the new tables.
    const released = dropped.map((number) => ({ number, undo: this.#mapping.release(number) }))
    const prepared: PreparedEdit = { edit, dropped, released, opened: [] }
    this.#prepared.add(prepared)
    return prepared
  }

  /**
   * Opens the edit's next tables until they total `bytesMax`, with a minimum of one table. Returns whether all tables
   * are open.
   */
  openTables(prepared: PreparedEdit, bytesMax: number): boolean {
    const { addTables = [] } = prepared.edit
    const { opened } = prepared
    try {
      for (let bytes = 0; opened.length < addTables.length;) {
        if (bytes >= bytesMax) return false
        const { index, byKernel: _, ...meta } = addTables[opened.length]!
        opened.push({
          meta,
          reader: this.has(meta.number) ? undefined : this.#opener.open(meta, this.#countedBytes, index),
        })
        bytes += meta.fileBytes
      }
      return true
    } catch (error) {
      this.abandon(prepared)
      throw error
    }
  }

  /**
   * Assigns a sequence number and a level to each table of an ingest. The tables are already open, because neither
   * value is known until immediately before `install`.
   */
  assignIngested({ opened }: PreparedEdit, sequence: number, levelOf: (table: TableMeta) => number): void {
    const sequences = { smallestSequence: sequence, largestSequence: sequence, sequenceShift: sequence }
    for (const table of opened) {
      table.meta = { ...table.meta, level: levelOf(table.meta), ...sequences }
      table.reader!.shiftSequences(sequence)
    }
  }

  /** Cancels a prepared edit and closes its new tables. Does nothing if the edit is already installed or abandoned. */
  abandon(prepared: PreparedEdit): void {
    if (!this.#prepared.delete(prepared)) return
    const { opened, released } = prepared
    for (const { meta, reader } of opened) {
      reader?.close()
      if (reader !== undefined) this.#mapping.release(meta.number)
    }
    for (const { number, undo } of released) if (this.#tables.has(number)) undo()
    this.#scheduleRemap()
  }

  install(prepared: PreparedEdit): void {
    const { dropped, opened } = prepared
    const { keepsRows = false, ...edit } = prepared.edit
    const retained = new Set(edit.addKept?.map(({ number }) => number))
    const segments = [...(edit.dropSegments ?? []), ...(edit.dropKept ?? [])].filter((number) => !retained.has(number))
    const droppedBytes = dropped.reduce((sum, number) => sum + (this.#tables.get(number)?.meta.fileBytes ?? 0), 0)
    if (droppedBytes > closedBytesPerStep) this.#unpin ??= this.#live.pin()
    try {
      const metas = opened.map(({ meta }) => meta)
      checkSortedRuns(this.#version.metasByLevel, metas, edit.dropTables ?? [])
      this.#live.apply({ ...edit, addTables: edit.addTables && metas.map(tableEntry) }, [
        ...dropped.map((number) => tablePath(this.#directory, number)),
        ...segments.map((number) => segmentPath(this.#directory, number)),
      ])
    } catch (error) {
      if (error instanceof InvariantError) this.guard.report(error)
      this.abandon(prepared)
      this.closeSome()
      throw error
    }
    const removed = [...dropped, ...opened.map(({ meta }) => meta.number)].flatMap(
      (number) => this.#tables.get(number) ?? [],
    )
    const added = opened.map(({ meta, reader }) => this.#setTable(meta, reader))
    for (const number of dropped) {
      const table = this.#tables.get(number)
      if (table !== undefined) this.#closing.push(table)
      table?.retain()
      this.#tables.delete(number)
      this.cache.drop(number)
    }
    if (edit.addTables !== undefined || edit.dropTables !== undefined) {
      if (!keepsRows) this.onRecordsChange?.()
      this.#publish(added, removed)
    }
    this.closeSome()
    this.#prepared.delete(prepared)
    this.#scheduleRemap()
  }

  #publish(added: readonly LiveTable[], removed: readonly LiveTable[]): void {
    const old = this.#version
    this.#version = new Version(old, added, removed, this.#snapshots.distinct)
    this.#countedBytes += this.#countedBytesOf(added) - this.#countedBytesOf(removed)
    this.guard.contain(() => old.release())
    this.#reportSize()
    this.#adviseAccess(added)
    this.onVersionChange?.()
  }

  /**
   * Advises random access on the mappings of a store that exceeds its memory or its mapping budget. The page cache is
   * full then, so reading around a block would only evict others.
   */
  #adviseAccess(added: readonly LiveTable[]): void {
    const { exceedsMemory: before } = this
    this.exceedsMemory = this.#isEvicting || this.#mapping.groupBytes > this.#opener.memoryBytes
    if (this.exceedsMemory !== before) this.onExceedsMemoryChange?.()
    const isRandom = this.exceedsMemory || this.#version.anyUnmapped
    for (const { reader } of isRandom === this.#isRandom ? added : this.#version.tables())
      if (reader.mapped) reader.setRandom(isRandom)
    this.#isRandom = isRandom
  }

  #reportSize(): void {
    const unmappedBytes = this.#version.levels.reduce((sum, level) => sum + level.unmappedBytes, 0)
    this.#mapping.resize(this.#countedBytes, unmappedBytes)
  }

  #applyBudgetShare(): void {
    this.cache.bytesMax = this.#mapping.shareOf(this.#cacheBytes, 'unmappedBytes')
    this.#adviseAccess([])
    this.#scheduleRemap()
  }

  /**
   * Maps tables that were opened while the mapping budget was exhausted, or unmaps tables to make room for another
   * store that shares the budget. Handles one table per event loop turn.
   */
  #scheduleRemap(): void {
    if (this.#isRemapScheduled || this.#nextToReopen() === undefined) return
    this.#isRemapScheduled = true
    inNextTurn(() => {
      this.#isRemapScheduled = false
      const meta = this.#nextToReopen()
      if (meta !== undefined) this.guard.contain(() => this.#reopen({ ...meta, checked: false }))
      this.#scheduleRemap()
    })
  }

  #nextToReopen(): TableMeta | undefined {
    const mapping = this.#mapping
    if (this.#isClosed || !this.#storage.mapped || this.#prepared.size > 0) return undefined
    const { metasByLevel, anyUnmapped } = this.#version
    if (mapping.isExceeded) return metasByLevel.flat().findLast(({ number }) => mapping.has(number))
    const availableBytes = anyUnmapped ? mapping.availableBytes(!mapping.fits(this.#countedBytes)) : 0
    if (availableBytes <= 0) return undefined
    for (const level of metasByLevel)
      for (const meta of level)
        if (meta.fileBytes <= availableBytes && !mapping.has(meta.number) && !this.isUncounted(meta)) return meta
    return undefined
  }

  /**
   * Reopens a table in order to memory-map or unmap it. If that fails, the table keeps its old reader, but the mapping
   * budget is updated as if it had succeeded. This keeps the same table from being retried endlessly.
   */
  #reopen(meta: TableMeta): void {
    const before = this.#tables.get(meta.number)!
    const maps = !this.#mapping.has(meta.number)
    if (maps) this.#mapping.tryReserve(meta.number, meta.fileBytes, false)
    else this.#mapping.release(meta.number)
    try {
      this.#setTable(meta, this.#opener.openAs(meta, maps))
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      if (error instanceof CorruptionError) this.cache.onDamage?.(error)
      return
    }
    this.#publish([this.#tables.get(meta.number)!], [before])
  }

  /**
   * Releases this object's references to dropped tables, up to a total size of `bytesMax`. That closes each table that
   * no read is using. The remaining dropped tables are released in later event loop turns.
   */
  closeSome(bytesMax = closedBytesPerStep): void {
    for (let bytes = 0; bytes < bytesMax && this.#closing.length > 0;) {
      const table = this.#closing.pop()!
      bytes += table.meta.fileBytes
      this.guard.contain(() => table.release())
    }
    if (this.#closing.length === 0) {
      const unpin = this.#unpin
      this.#unpin = undefined
      unpin?.()
    }
    if (this.#closing.length === 0 || this.#isCloseScheduled) return
    this.#isCloseScheduled = true
    inNextTurn(() => {
      this.#isCloseScheduled = false
      this.closeSome()
    })
  }

  /** Resolves when `closeSome` has nothing left to do. */
  async whenDroppedClosed(): Promise<void> {
    while (this.#closing.length > 0) await nextTurn()
  }

  /** Registers a table. Without `reader`, the table is only changing level and keeps its existing reader. */
  #setTable(meta: TableMeta, reader: TableReader | undefined): LiveTable {
    const table = reader === undefined ? this.#tables.get(meta.number)!.withMeta(meta) : new LiveTable(meta, reader)
    this.#tables.set(meta.number, table)
    return table
  }

  close(): void {
    this.#isClosed = true
    this.#mapping.close()
    this.closeSome(Infinity)
    this.#version.release()
  }
}
