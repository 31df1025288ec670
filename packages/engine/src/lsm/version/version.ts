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
import { Level } from './level.js'
import { LevelCursor } from './level-cursor.js'
import type { LiveTable } from './live-table.js'
import { TableSearch } from './table-search.js'

export const levelCount = 7

let areCursorsSettled = false

/** Once, with the first table of the process. */
function settleCursorLayout(table: LiveTable): void {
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
  readonly levels: readonly Level[]
  /** The tables of each part. */
  readonly tablesByLevel: readonly (readonly LiveTable[])[]
  /** `tablesByLevel` as the policies take them. */
  readonly metasByLevel: readonly (readonly TableMeta[])[]
  readonly search: TableSearch<TableReader>
  /** Deleted ranges of all tables. */
  readonly rangeTombstones: RangeTombstones
  /** Whether some table is read with pread. */
  readonly anyUnmapped: boolean
  readonly bytes: number
  readonly largestSequence: number
  /** The levels that were cold when `anyCold` last looked. */
  readonly #cold: Level[]
  #cachedCursors: readonly RecordCursor[] | undefined
  #references = 1

  /**
   * Has the tables of `base`, with `added` and without `removed`. Keeps only deleted ranges that some read can see.
   * `snapshots` are the snapshot sequences, ascending.
   */
  constructor(
    base: Version | undefined,
    added: readonly LiveTable[],
    removed: readonly LiveTable[],
    snapshots: readonly number[],
  ) {
    if (added.length > 0) settleCursorLayout(added[0]!)
    const removedSet = new Set(removed)
    const levels = Array.from({ length: levelCount }, (_, depth) => {
      const isInLevel = ({ meta }: LiveTable): boolean => meta.level === depth
      const old = base?.levels[depth]
      if (old !== undefined && !added.some(isInLevel) && !removed.some(isInLevel)) return old
      const kept = old?.tables.filter((table) => !removedSet.has(table)) ?? []
      return new Level(depth, kept.concat(added.filter(isInLevel)))
    })
    for (const level of levels) level.retain()
    this.levels = levels
    this.tablesByLevel = levels.map(({ tables }) => tables)
    this.metasByLevel = levels.map(({ metas }) => metas)
    this.search = new TableSearch(this.tablesByLevel)
    this.#cold = [...levels]
    this.rangeTombstones = RangeTombstones.merged(
      levels.flatMap(({ rangeTombstones }) => rangeTombstones),
      snapshots,
    )
    this.anyUnmapped = levels.some(({ unmappedBytes }) => unmappedBytes > 0)
    this.bytes = levels.reduce((sum, { bytes }) => sum + bytes, 0)
    this.largestSequence = Math.max(...levels.map(({ largestSequence }) => largestSequence))
  }

  retain(): this {
    this.#references++
    return this
  }

  release(): void {
    if (--this.#references === 0) for (const level of this.levels) level.release()
  }

  *tables(): Generator<LiveTable> {
    for (const level of this.tablesByLevel) yield* level
  }

  /** The table at this place of `tables()`. */
  tableAt(index: number): LiveTable | undefined {
    for (const level of this.tablesByLevel) {
      if (index < level.length) return level[index]
      index -= level.length
    }
    return undefined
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
      if (tables[i]!.mayContain(hash)) return true
    }
    return false
  }

  /** Bytes of the tables that hold the range, give or take a block at each of its ends in each table. */
  approximateSize(interval: KeyInterval): number {
    return this.levels.reduce((sum, level) => sum + level.approximateSize(interval), 0)
  }

  /** Returns cursors that together have all records. */
  cursors(guard?: DamageGuard, pattern: AccessPattern = 'sequential'): RecordCursor[] {
    const cursors: RecordCursor[] = this.tablesByLevel[0]!.map((table) => table.reader.cursor(pattern, guard))
    for (const level of this.tablesByLevel.slice(1))
      if (level.length > 0) cursors.push(new LevelCursor(level, guard, pattern))
    return cursors
  }

  /** As `cursors`, for a short read that ends before the next one begins. They do not read ahead, and keep no file open. */
  cachedCursors(): readonly RecordCursor[] {
    this.#cachedCursors ??= this.cursors(undefined, 'random')
    return this.#cachedCursors
  }
}
