import { compareBytes } from '../../bytes/bytes.js'
import { invariant } from '../../errors/invariant.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import type { LiveTable } from './live-table.js'
import { tableFor } from './table-search.js'

/**
 * The level caches the memory use of each table reader, which grows slightly as the reader serves reads. Each
 * `memoryBytes` call refreshes the cached values of at most this many readers.
 */
const recountedMax = 16

const newestFirst = ({ meta: a }: LiveTable, { meta: b }: LiveTable): number =>
  b.largestSequence - a.largestSequence || b.number - a.number
const byKey = (a: LiveTable, b: LiveTable): number => compareBytes(a.meta.smallestKey, b.meta.smallestKey)

/**
 * The immutable, reference-counted table list of one level, with precomputed totals. Versions share unchanged levels,
 * so neither a flush nor a `stats` call has to visit the thousands of tables in the last level.
 */
export class Level {
  /**
   * The level's tables. In level 0 they may overlap and are ordered newest first. In deeper levels they are disjoint
   * and sorted by key.
   */
  readonly tables: readonly LiveTable[]
  readonly metas: readonly TableMeta[]
  /** The range tombstones of each table that has any. */
  readonly rangeTombstones: RangeTombstones[] = []
  readonly bytes: number = 0
  /** Total size of the unmapped tables, which are read with `pread`. */
  readonly unmappedBytes: number = 0
  /** Estimated number of keys that the level adds, assuming that each tombstone deletes a key in another table. */
  readonly keysEstimate: number = 0
  readonly largestSequence: number = 0
  readonly #isSorted: boolean
  /** For each table, the total size of the tables before it. */
  readonly #bytesBefore: number[] = []
  readonly #memory: number[] = []
  #memoryBytes = 0
  #recounted = 0
  /**
   * The tables from this index onwards are known not to be cold: they are memory-mapped, and most of their blocks have
   * been read. `anyCold` does not check them again.
   */
  #warmFrom: number
  #references = 0

  constructor(depth: number, tables: readonly LiveTable[]) {
    this.#isSorted = depth > 0
    this.tables = tables.toSorted(this.#isSorted ? byKey : newestFirst)
    this.metas = this.tables.map(({ meta }) => meta)
    this.#warmFrom = tables.length
    for (const table of this.tables) {
      const { meta, reader } = table
      const { memoryBytes, rangeTombstones } = reader
      table.retain()
      this.#bytesBefore.push(this.bytes)
      this.bytes += meta.fileBytes
      if (!reader.mapped) this.unmappedBytes += meta.fileBytes
      if (!rangeTombstones.isEmpty) this.rangeTombstones.push(rangeTombstones)
      this.keysEstimate += meta.entries - 2 * meta.tombstones - (meta.derivedKeys ?? 0)
      this.largestSequence = Math.max(this.largestSequence, meta.largestSequence)
      this.#memory.push(memoryBytes)
      this.#memoryBytes += memoryBytes
    }
  }

  retain(): void {
    this.#references++
  }

  release(): void {
    invariant(this.#references > 0, 'a level must not be released more often than it was retained')
    if (--this.#references === 0) for (const table of this.tables) table.release()
  }

  /** Whether some table is cold (unmapped or not yet read), so that its reads may often wait for the disk. */
  get anyCold(): boolean {
    while (this.#warmFrom > 0 && !this.tables[this.#warmFrom - 1]!.reader.anyCold) this.#warmFrom--
    return this.#warmFrom > 0
  }

  memoryBytes(): number {
    const { tables } = this
    for (let left = Math.min(tables.length, recountedMax); left > 0; left--) {
      const i = this.#recounted++ % tables.length
      const { memoryBytes } = tables[i]!.reader
      this.#memoryBytes += memoryBytes - this.#memory[i]!
      this.#memory[i] = memoryBytes
    }
    return this.#memoryBytes
  }

  /** Estimates the level's bytes within the key range. See `TableReader.approximateSize`. */
  approximateSize(interval: KeyInterval): number {
    const { tables } = this
    const sizeOf = (i: number): number => tables[i]?.reader.approximateSize(interval) ?? 0
    if (!this.#isSorted) return tables.reduce((sum, _, i) => sum + sizeOf(i), 0)
    const { lower, upper } = interval
    const first = lower === undefined ? 0 : tableFor(tables, lower, 0, lower.length)
    const last = upper === undefined ? tables.length : tableFor(tables, upper, 0, upper.length)
    if (last <= first) return sizeOf(first)
    const before = (i: number): number => this.#bytesBefore[i] ?? this.bytes
    return sizeOf(first) + before(last) - before(first + 1) + sizeOf(last)
  }
}
