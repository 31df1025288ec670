import { hashKey } from '../../bytes/key-hash.js'
import { invariant } from '../../errors/invariant.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import type { RecordFields } from '../../log/record.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import { primeObjectLayout } from '../../tools/object-layout.js'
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

/**
 * Makes V8 choose a fast object layout for the cursor classes. It runs once per thread, when the first table is opened.
 * See `primeObjectLayout`.
 */
function settleCursorLayout(tables: readonly LiveTable[]): void {
  if (areCursorsSettled || tables.length === 0) return
  areCursorsSettled = true
  // A cursor needs the index of its table, which may not be decoded yet.
  const table = tables.reduce((smallest, each) => (each.meta.fileBytes < smallest.meta.fileBytes ? each : smallest))
  primeObjectLayout(() => [table.reader.cursor(), new LevelCursor([table])])
}

/**
 * An immutable, reference-counted set of tables, as in LevelDB. `VersionSet` creates a new version whenever the tables
 * change. Level 0 tables may overlap and are ordered newest first. In each deeper level, tables are disjoint and sorted
 * by key.
 *
 * A read that spans several calls retains the version, which keeps its tables open until the read releases it.
 */
export class Version {
  readonly levels: readonly Level[]
  /** The tables of each level. */
  readonly tablesByLevel: readonly (readonly LiveTable[])[]
  /** The table metadata of each level, in the form that the compaction policies take. */
  readonly metasByLevel: readonly (readonly TableMeta[])[]
  readonly search: TableSearch<TableReader>
  /** The merged range tombstones of all tables. */
  readonly rangeTombstones: RangeTombstones
  /** Whether some table is unmapped, and so is read with `pread`. */
  readonly anyUnmapped: boolean
  readonly bytes: number
  readonly largestSequence: number
  /**
   * The levels that may still have a cold table, meaning one that is not memory-mapped or not yet read. `anyCold`
   * removes a level from this list once the level has no such table.
   */
  readonly #cold: Level[]
  #cachedCursors: readonly RecordCursor[] | undefined
  #references = 1

  /**
   * Creates a version with the tables of `base`, plus `added` and minus `removed`. It keeps only the range tombstones
   * that some reader can see. `snapshots` are the ascending snapshot sequences.
   */
  constructor(
    base: Version | undefined,
    added: readonly LiveTable[],
    removed: readonly LiveTable[],
    snapshots: readonly number[],
  ) {
    settleCursorLayout(added)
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
    invariant(this.#references > 0, 'a version must not be released more often than it was retained')
    if (--this.#references === 0) for (const level of this.levels) level.release()
  }

  *tables(): Generator<LiveTable> {
    for (const level of this.tablesByLevel) yield* level
  }

  /** Returns the table at `index` in the order of `tables()`. */
  tableAt(index: number): LiveTable | undefined {
    for (const level of this.tablesByLevel) {
      if (index < level.length) return level[index]
      index -= level.length
    }
    return undefined
  }

  /**
   * Finds a key's newest record up to `sequenceMax`, including point tombstones. Searches level 0 from newest to
   * oldest, then one table per deeper level. The caller must check range tombstones.
   *
   * `skipsOldestFilter` bypasses the Bloom filter of the oldest table that may hold the key. That path trusts earlier
   * checksum checks, so it is allowed only if the result goes to a client and is not written back to the store.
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

  /** Whether a range tombstone of the tables covers one of their records. */
  isDeleted({ keyBytes, keyStart, keyEnd, sequence }: RecordFields, sequenceMax = Infinity): boolean {
    const { rangeTombstones } = this
    return (
      !rangeTombstones.isEmpty && rangeTombstones.newestCovering(keyBytes, keyStart, keyEnd, sequenceMax) > sequence
    )
  }

  /** Whether some table is cold (unmapped or not yet read), so that its reads may often wait for the disk. */
  get anyCold(): boolean {
    const cold = this.#cold
    while (cold.length > 0 && !cold[cold.length - 1]!.anyCold) cold.pop()
    return cold.length > 0
  }

  /**
   * Whether the key may be in a cold table, meaning one that is not memory-mapped or not yet read. Only the Bloom
   * filters of cold tables are consulted.
   */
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

  /** Returns the number of table bytes in the range, accurate to one block at each end of the range per table. */
  approximateSize(interval: KeyInterval): number {
    return this.levels.reduce((sum, level) => sum + level.approximateSize(interval), 0)
  }

  /** Returns cursors that together cover all records: one per level 0 table, and one per deeper level. */
  cursors(guard?: DamageGuard, pattern: AccessPattern = 'sequential'): RecordCursor[] {
    const cursors: RecordCursor[] = this.tablesByLevel[0]!.map((table) => table.reader.cursor(pattern, guard))
    for (const level of this.tablesByLevel.slice(1))
      if (level.length > 0) cursors.push(new LevelCursor(level, guard, pattern))
    return cursors
  }

  /**
   * Like `cursors`, but returns shared cursors for a short read that ends before the next read starts. These cursors do
   * not read ahead, and keep no file open.
   */
  cachedCursors(): readonly RecordCursor[] {
    this.#cachedCursors ??= this.cursors(undefined, 'random')
    return this.#cachedCursors
  }
}
