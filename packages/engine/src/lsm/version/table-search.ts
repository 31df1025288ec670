import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import { buildLayers, KeyLayers } from '../../bytes/key-layers.js'

/** Maximum number of tables that one lookup adds to the search structure while it is being built. */
const tablesPerStep = 128
/**
 * Number of leading bytes of each table's largest key that the search index (`KeyLayers`) stores. Keys that tie on this
 * prefix are compared in full.
 */
const prefixBytes = 128

interface Table<Reader = unknown> {
  readonly meta: { readonly smallestKey: Uint8Array; readonly largestKey: Uint8Array }
  readonly reader: Reader
}

/**
 * Finds the tables of all levels that may hold a key, with one search. The largest keys of the tables below level 0
 * divide the key space into intervals, and all keys of an interval have the same candidate tables.
 *
 * Every flush and compaction creates a new `Version`, which needs a new instance of this class and may have thousands
 * of tables. The intervals are therefore computed incrementally, a few during each lookup. Until they are complete,
 * lookups search each level separately.
 */
export class TableSearch<Reader> {
  readonly #level0: readonly Reader[]
  readonly #runs: readonly (readonly Table<Reader>[])[]
  /**
   * The tables below level 0, ordered by their largest key. Each of those keys is the upper bound of one interval of
   * the key space.
   */
  readonly #bounds: Table[] = []
  /**
   * The tables that may hold the keys of each key interval: one list per upper bound in `#bounds`, plus one for keys
   * beyond the last bound.
   */
  readonly #candidates: (readonly Reader[])[] = []
  readonly #building: Generator<undefined, KeyLayers>
  #layers: KeyLayers | undefined

  /** `levels` must be ordered as in `Version`: level 0 newest first, and deeper levels by key. */
  constructor(levels: readonly (readonly Table<Reader>[])[]) {
    this.#level0 = Array.from(levels[0]!, ({ reader }) => reader)
    this.#runs = levels.slice(1).filter((tables) => tables.length > 0)
    this.#building = this.#build()
  }

  /** The tables that may hold the key `source[start, end)`, newest first. */
  candidates(source: Uint8Array, start: number, end: number): readonly Reader[] {
    const layers = this.#layers
    if (layers === undefined) return this.#whileBuilding(source.subarray(start, end))
    const first = layers.find(source, start, Math.min(end, start + prefixBytes))
    const { tied } = layers
    return this.#candidates[tied === 0 ? first : tableFor(this.#bounds, source, start, end, first, first + tied)]!
  }

  #whileBuilding(key: Uint8Array): readonly Reader[] {
    this.#layers = this.#building.next().value
    const positions = this.#runs.map((tables) => tableFor(tables, key, 0, key.length))
    return this.#readersAt(positions, key)
  }

  /**
   * Returns the readers of all level 0 tables, plus at most one reader per deeper level. `positions` selects one table
   * in each non-empty deeper level. A selected table is left out if its smallest key is above `key`.
   */
  #readersAt(positions: readonly number[], key: Uint8Array): readonly Reader[] {
    const readers = this.#level0.slice()
    for (let run = 0; run < positions.length; run++) {
      const table = this.#runs[run]![positions[run]!]
      if (table !== undefined && compareBytes(table.meta.smallestKey, key) <= 0) readers.push(table.reader)
    }
    // Copy the array to drop its unused capacity.
    return readers.slice()
  }

  /**
   * Compares the tables that `positions` selects, one in each non-empty level below level 0. Returns the index into
   * `positions` of the table with the smallest `largestKey`.
   */
  #nextRun(positions: readonly number[]): number {
    let next = 0
    let smallest: Uint8Array | undefined
    for (let run = 0; run < positions.length; run++) {
      const key = this.#runs[run]![positions[run]!]?.meta.largestKey
      if (key === undefined || (smallest !== undefined && compareBytes(smallest, key) <= 0)) continue
      smallest = key
      next = run
    }
    return next
  }

  *#build(): Generator<undefined, KeyLayers> {
    const count = this.#runs.reduce((sum, tables) => sum + tables.length, 0)
    const positions = this.#runs.map(() => 0)
    const bytes = new Uint8Array(count * prefixBytes)
    const offsets = new Uint32Array(count + 1)
    for (let i = 1; i <= count; i++) {
      const run = this.#nextRun(positions)
      const table = this.#runs[run]![positions[run]!]!
      const key = table.meta.largestKey
      this.#bounds.push(table)
      this.#candidates.push(this.#readersAt(positions, key))
      offsets[i] = copyBytes(key, 0, Math.min(key.length, prefixBytes), bytes, offsets[i - 1]!)
      positions[run]!++
      if (i % tablesPerStep === 0) yield
    }
    this.#candidates.push(this.#level0)
    return new KeyLayers(buildLayers({ bytes, starts: offsets.subarray(0, count), ends: offsets.subarray(1) }))
  }
}

/** Index of the first table in `[from, to)` whose largest key is >= the key, or `to`. The tables are sorted by that key. */
export function tableFor(
  tables: readonly Table[],
  source: Uint8Array,
  start: number,
  end: number,
  from = 0,
  to: number = tables.length,
): number {
  let low = from
  let high = to
  while (low < high) {
    const middle = (low + high) >>> 1
    const largest = tables[middle]!.meta.largestKey
    if (compareSlices(largest, 0, largest.length, source, start, end) < 0) low = middle + 1
    else high = middle
  }
  return low
}
