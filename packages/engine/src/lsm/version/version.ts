import { compareSlices } from '../../bytes/bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { RecordFields } from '../../log/record.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { settleLayout } from '../../object-layout.js'
import type { KeyInterval } from '../../scan-range.js'
import { RangeTombstones } from '../range/range-tombstones.js'
import type { RecordCursor } from '../record-cursor.js'
import type { AccessPattern } from '../table/table-blocks.js'
import type { DamageGuard } from '../table/table-cursor.js'
import type { TableReader } from '../table/table-reader.js'
import { LevelCursor } from './level-cursor.js'
import { TableSearch } from './table-search.js'

export const levelCount = 7

/** The reader of an open table. It is closed when the last version that has it is released. */
class SharedReader {
  readonly reader: TableReader
  #references = 0

  constructor(reader: TableReader) {
    this.reader = reader
  }

  retain(): void {
    this.#references++
  }

  release(): void {
    if (--this.#references === 0) this.reader.close()
  }
}

/** An open table and its level. */
export class LiveTable {
  readonly meta: TableMeta
  readonly reader: TableReader
  readonly #shared: SharedReader

  constructor(meta: TableMeta, reader: TableReader | SharedReader) {
    this.meta = meta
    this.#shared = reader instanceof SharedReader ? reader : new SharedReader(reader)
    this.reader = this.#shared.reader
  }

  /** The same table at another level. */
  at(meta: TableMeta): LiveTable {
    return new LiveTable(meta, this.#shared)
  }

  retain(): void {
    this.#shared.retain()
  }

  release(): void {
    this.#shared.release()
  }
}

let areCursorsSettled = false

/** Once, with the first table of the process. */
function settleCursors(table: LiveTable): void {
  if (areCursorsSettled) return
  areCursorsSettled = true
  settleLayout(() => [table.reader.cursor(), new LevelCursor([table])])
}

/**
 * An immutable set of tables. Tables of level 0 may overlap, and the newest comes first. In each level below, they are
 * sorted by key and do not overlap. A read that takes more than one call retains the version, which keeps its tables
 * open until it is released.
 */
export class Version {
  readonly levels: readonly (readonly LiveTable[])[]
  /** `levels` as the policies take them. */
  readonly metas: readonly (readonly TableMeta[])[]
  readonly search: TableSearch<TableReader>
  /** Deleted ranges of all tables. */
  readonly ranges: RangeTombstones
  /** Whether some table is read with pread. */
  readonly anyUnmapped: boolean
  /** The tables that were cold when `anyCold` last looked. */
  readonly #cold: TableReader[]
  #keptCursors: readonly RecordCursor[] | undefined
  #references = 1

  /** Keeps only deleted ranges that some read can see. `snapshots` are the snapshot sequences, ascending. */
  constructor(tables: Iterable<LiveTable>, snapshots: readonly number[]) {
    const levels: LiveTable[][] = Array.from({ length: levelCount }, () => [])
    for (const table of tables) {
      table.retain()
      settleCursors(table)
      levels[table.meta.level]!.push(table)
    }
    levels[0]!.sort((a, b) => b.meta.largestSequence - a.meta.largestSequence || b.meta.number - a.meta.number)
    for (const level of levels.slice(1)) {
      level.sort((a, b) => {
        const x = a.meta.smallestKey
        const y = b.meta.smallestKey
        return compareSlices(x, 0, x.length, y, 0, y.length)
      })
    }
    this.levels = levels
    this.metas = levels.map((level) => level.map(({ meta }) => meta))
    this.search = new TableSearch(levels)
    this.#cold = levels.flatMap((level) => level.map(({ reader }) => reader))
    const ranges = levels.flatMap((level) => level.map(({ reader }) => reader.ranges))
    this.ranges = RangeTombstones.merged(ranges, snapshots)
    this.anyUnmapped = levels.some((level) => level.some(({ reader }) => !reader.mapped))
  }

  retain(): this {
    this.#references++
    return this
  }

  release(): void {
    if (--this.#references === 0) for (const table of this.tables()) table.release()
  }

  *tables(): Generator<LiveTable> {
    for (const level of this.levels) yield* level
  }

  /**
   * Finds the newest record of a key, tombstones included: in level 0 from the newest table on, then in one table of
   * each level. The caller has to look at deleted ranges. `skipsOldestFilter` is for plain reads only.
   */
  find(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
    skipsOldestFilter = false,
  ): boolean {
    const tables = this.search.candidates(source, start, end)
    const filtered = skipsOldestFilter ? Math.max(0, tables.length - 1) : tables.length
    for (let i = 0; i < filtered; i++) if (tables[i]!.find(hash, source, start, end, sequenceMax, target)) return true
    return filtered < tables.length && tables[filtered]!.findLikely(hash, source, start, end, sequenceMax, target)
  }

  /** Whether reads of some table may often wait for the disk. */
  get anyCold(): boolean {
    const cold = this.#cold
    while (cold.length > 0 && !cold[cold.length - 1]!.anyCold) cold.pop()
    return cold.length > 0
  }

  /** Whether a cold table may hold the key. It reads neither the filter nor the index of a warm table. */
  mayBeCold(source: Uint8Array, start: number, end: number): boolean {
    const tables = this.search.candidates(source, start, end)
    let hash = -1
    for (let i = 0; i < tables.length; i++) {
      if (!tables[i]!.anyCold) continue
      if (hash < 0) hash = hashKey(source, start, end)
      if (tables[i]!.mayHave(hash)) return true
    }
    return false
  }

  /** Bytes of the tables that hold the range, give or take a block at each of its ends in each table. */
  approximateSize(interval: KeyInterval): number {
    let bytes = 0
    for (const { reader } of this.tables()) bytes += reader.approximateSize(interval)
    return bytes
  }

  /** Returns cursors that together have all records. */
  cursors(guard?: DamageGuard, pattern: AccessPattern = 'sequential'): RecordCursor[] {
    const cursors: RecordCursor[] = this.levels[0]!.map((table) => table.reader.cursor(pattern, guard))
    for (const level of this.levels.slice(1)) if (level.length > 0) cursors.push(new LevelCursor(level, guard, pattern))
    return cursors
  }

  /** As `cursors`, for a short read that ends before the next one begins. They do not read ahead, and keep no file open. */
  keptCursors(): readonly RecordCursor[] {
    this.#keptCursors ??= this.cursors(undefined, 'random')
    return this.#keptCursors
  }
}
