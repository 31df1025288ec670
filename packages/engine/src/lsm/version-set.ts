import { CaskadeError, CorruptionError } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import type { LiveFiles } from '../manifest/live-files.js'
import { type RetainedSegmentEntry, type SegmentEntry, type TableMeta, tableEntry } from '../manifest/manifest-state.js'
import { inNextTurn, nextTurn } from '../real-timers.js'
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
}

/** A change whose new tables are being opened. */
export interface PreparedEdit {
  readonly edit: VersionEdit
  readonly dropped: readonly number[]
  /** Dropped tables, whose part of the mapping budget was released. `undo` takes it back. */
  readonly released: readonly { number: number; undo: () => void }[]
  readonly opened: { meta: TableMeta; reader: TableReader | undefined }[]
}

/** Dropped tables are closed in steps of so many bytes, one table at least. To unmap 32 MiB takes some milliseconds. */
const closedBytesPerStep = 16 << 20

/** The tables of the store: those that the manifest lists are in `version`, which reads use. */
export class VersionSet {
  readonly cache: BlockCache
  /** Called when `version` has changed. */
  onVersionChange: (() => void) | undefined
  readonly #storage: Storage
  readonly #directory: string
  readonly #live: LiveFiles
  readonly #snapshots: SnapshotSequences
  readonly #opener: TableOpener
  readonly #mapping: MappingBudget
  /** Of the whole group. */
  readonly #cacheBytes: number
  readonly #tables = new Map<number, LiveTable>()
  /** Dropped tables that are kept open, so that not all are closed at once. */
  readonly #closing: LiveTable[] = []
  #isCloseScheduled = false
  /** Their files are removed afterwards. Otherwise this thread would free their pages when it closes them. */
  #unpin: (() => void) | undefined
  #version: Version
  /** Changes that are prepared, and neither installed nor abandoned. */
  readonly #prepared = new Set<PreparedEdit>()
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
    this.#cacheBytes = this.cache.bytesMax
    this.#mapping.onShareChange = () => this.#applyBudgetShare()
    this.#reportSize()
    this.#applyBudgetShare()
  }

  get version(): Version {
    return this.#version
  }

  /** The size of all tables. */
  get bytes(): number {
    return this.#version.bytes
  }

  /** There are tables, and those of the group take more than half of what may be mapped. The system may evict their pages. */
  get isLarge(): boolean {
    return this.bytes > 0 && this.#mapping.isHalfUsed
  }

  /** Whether the tables fit into the store's share of a limit of its group. */
  fitsInto(limitBytes: number): boolean {
    return this.bytes <= this.#mapping.shareOf(limitBytes)
  }

  /** Flushed segments that are kept for `changes`, oldest first. */
  get retainedSegments(): Iterable<RetainedSegmentEntry> {
    return this.#live.manifest.state.kept.values()
  }

  table(number: number): LiveTable | undefined {
    return this.#tables.get(number)
  }

  has(table: number): boolean {
    return this.#tables.has(table)
  }

  /** Returns a number for a new file. It is used only once, even if the process crashes. */
  allocateFile(): number {
    return this.#live.manifest.allocateFile()
  }

  /**
   * Changes the set of live files atomically, first in the manifest, then in memory. Dropped files are removed later,
   * when the manifest is synced. New files must be on disk already. If it throws, nothing has changed.
   */
  apply(edit: VersionEdit): void {
    const prepared = this.prepare(edit)
    this.openTables(prepared, Infinity)
    this.install(prepared)
  }

  /**
   * Begins an `apply` in steps, for many tables whose filters and indexes may have to come from the disk. Call
   * `openTables` until all are open, then `install`; or call `abandon`. If one of them throws, the change is abandoned.
   */
  prepare(edit: VersionEdit): PreparedEdit {
    const moved = new Set(edit.addTables?.map(({ number }) => number))
    const dropped = (edit.dropTables ?? []).filter((number) => !moved.has(number))
    // Release the budget of the inputs before the outputs are opened. Otherwise these would never be mapped.
    const released = dropped.map((number) => ({ number, undo: this.#mapping.release(number) }))
    const prepared: PreparedEdit = { edit, dropped, released, opened: [] }
    this.#prepared.add(prepared)
    return prepared
  }

  /** Opens new tables, one at least, until they have `bytesMax` bytes. Returns whether all are open. */
  openTables(prepared: PreparedEdit, bytesMax: number): boolean {
    const { addTables = [] } = prepared.edit
    const { opened } = prepared
    try {
      for (let bytes = 0; opened.length < addTables.length; ) {
        if (bytes >= bytesMax) return false
        const { index, byKernel: _, ...meta } = addTables[opened.length]!
        opened.push({ meta, reader: this.has(meta.number) ? undefined : this.#opener.open(meta, this.bytes, index) })
        bytes += meta.fileBytes
      }
      return true
    } catch (error) {
      this.abandon(prepared)
      throw error
    }
  }

  /** Gives the open tables of an ingest their sequence and their levels, which are known only just before `install`. */
  assignIngested({ opened }: PreparedEdit, sequence: number, levelOf: (table: TableMeta) => number): void {
    const sequences = { smallestSequence: sequence, largestSequence: sequence, sequenceShift: sequence }
    for (const table of opened) {
      table.meta = { ...table.meta, level: levelOf(table.meta), ...sequences }
      table.reader!.shiftSequences(sequence)
    }
  }

  /** Does nothing if the change is already installed or abandoned. */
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
    const { edit, dropped, opened } = prepared
    const retained = new Set(edit.addKept?.map(({ number }) => number))
    const segments = [...(edit.dropSegments ?? []), ...(edit.dropKept ?? [])].filter((number) => !retained.has(number))
    const droppedBytes = dropped.reduce((sum, number) => sum + (this.#tables.get(number)?.meta.fileBytes ?? 0), 0)
    if (droppedBytes > closedBytesPerStep) this.#unpin ??= this.#live.pin()
    try {
      this.#live.apply({ ...edit, addTables: edit.addTables && opened.map(({ meta }) => tableEntry(meta)) }, [
        ...dropped.map((number) => tablePath(this.#directory, number)),
        ...segments.map((number) => segmentPath(this.#directory, number)),
      ])
    } catch (error) {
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
    if (edit.addTables !== undefined || edit.dropTables !== undefined) this.#publish(added, removed)
    this.closeSome()
    this.#prepared.delete(prepared)
    this.#scheduleRemap()
  }

  #publish(added: readonly LiveTable[], removed: readonly LiveTable[]): void {
    const old = this.#version
    this.#version = new Version(old, added, removed, this.#snapshots.distinct)
    old.release()
    this.#reportSize()
    this.onVersionChange?.()
  }

  #reportSize(): void {
    const unmappedBytes = this.#version.levels.reduce((sum, level) => sum + level.unmappedBytes, 0)
    this.#mapping.resize(this.bytes, unmappedBytes)
  }

  #applyBudgetShare(): void {
    this.cache.bytesMax = this.#mapping.shareOf(this.#cacheBytes, 'unmappedBytes')
    this.#scheduleRemap()
  }

  /**
   * Maps the tables that were opened while the budget had no room, or unmaps tables for another store of the group: one in each
   * turn.
   */
  #scheduleRemap(): void {
    if (this.#isRemapScheduled || this.#nextToReopen() === undefined) return
    this.#isRemapScheduled = true
    inNextTurn(() => {
      this.#isRemapScheduled = false
      const meta = this.#nextToReopen()
      if (meta !== undefined) this.#reopen({ ...meta, checked: false })
      this.#scheduleRemap()
    })
  }

  #nextToReopen(): TableMeta | undefined {
    const mapping = this.#mapping
    if (this.#isClosed || !this.#storage.mapped || this.#prepared.size > 0) return undefined
    const { metasByLevel, anyUnmapped } = this.#version
    if (mapping.isExceeded) return metasByLevel.flat().findLast(({ number }) => mapping.has(number))
    const availableBytes = anyUnmapped ? mapping.availableBytes(!mapping.fits(this.bytes)) : 0
    if (availableBytes <= 0) return undefined
    for (const level of metasByLevel)
      for (const meta of level) if (meta.fileBytes <= availableBytes && !mapping.has(meta.number)) return meta
    return undefined
  }

  /** Maps or unmaps a table. If this fails, the table keeps its reader. The budget still counts the change, so it is not tried again. */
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

  /** Closes dropped tables that no read needs. The rest follows in later turns. */
  closeSome(bytesMax = closedBytesPerStep): void {
    for (let bytes = 0; bytes < bytesMax && this.#closing.length > 0; ) {
      const table = this.#closing.pop()!
      bytes += table.meta.fileBytes
      table.release()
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

  /** A table that only changes its level keeps its reader. */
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
