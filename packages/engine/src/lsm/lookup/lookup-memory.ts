import { CorruptionError } from '../../errors.js'
import type { JobRunner } from '../../jobs/job-runner.js'
import { tablePath } from '../../manifest/file-names.js'
import type { HashIndexJob } from '../lsm-jobs.js'
import { HashIndex, hashIndexBytes } from '../table/hash-index.js'
import type { TableReader } from '../table/table-reader.js'
import type { Version } from '../version/version.js'
import type { VersionSet } from '../version-set.js'
import { RowCache, rowCacheBytes } from './row-cache.js'

export interface LookupMemoryOptions {
  /** See `OpenOptions.tableMemoryBytes`. */
  readonly tableMemoryBytes: number
  /** Minimum number of batched reads of a table before it gets a hash index, and of all tables before the row cache. */
  readonly hotReadsMin: number
}

/** A table gets a hash index after one read for this many of its records, so that the build is likely to pay. */
const recordsPerRead = 8
const rowsBytesMax = 32 << 20
const rowsBytesMin = 4 << 10
/** The row cache's rows take at most this share of `tableMemoryBytes`. */
const rowsShareMax = 1 / 32

const rowsBytesFor = (tableMemoryBytes: number): number =>
  Math.min(rowsBytesMax, 2 ** Math.floor(Math.log2(tableMemoryBytes * rowsShareMax)))

/** Returns the memory that the hash indexes and the row cache of a store with 4 KiB blocks can take. */
export const lookupBytesFor = (records: number, tableBytes: number): number =>
  hashIndexBytes(records, Math.ceil(tableBytes / 4096)) + rowCacheBytes(rowsBytesMax)

/**
 * Owns the memory that speeds up an LSM store's batched lookups: the hash indexes of its tables, and its row cache. See
 * docs/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * Both are created once reads show that they will pay, and only in memory that the tables do not need. A background
 * thread builds one index at a time. When memory is short, the indexes are dropped first.
 */
export class LookupMemory {
  readonly #versionSet: VersionSet
  readonly #directory: string
  readonly #runner: JobRunner
  readonly #options: LookupMemoryOptions
  /** The tables that have been given an index, oldest first. A table drops its own when it is closed or distrusted. */
  #indexed: TableReader[] = []
  #isBuilding = false
  #cache: RowCache | undefined
  /** The version whose records are in the cache. */
  #cachedVersion: Version | undefined
  #readsUntilCache: number

  constructor(versionSet: VersionSet, directory: string, runner: JobRunner, options: LookupMemoryOptions) {
    this.#versionSet = versionSet
    this.#directory = directory
    this.#runner = runner
    this.#options = options
    this.#readsUntilCache = options.hotReadsMin
    versionSet.cache.onDistrust = () => this.#cache?.clear()
  }

  get indexBytes(): number {
    return this.#indexed.reduce((sum, { hashIndex }) => sum + (hashIndex?.byteLength ?? 0), 0)
  }

  get cacheBytes(): number {
    return this.#cache === undefined ? 0 : this.#cacheBytesMax
  }

  /** Bytes of the current rows in the row cache. */
  get rowBytes(): number {
    return this.#cachedVersion === this.#versionSet.version ? (this.#cache?.usedBytes ?? 0) : 0
  }

  get #cacheBytesMax(): number {
    return rowCacheBytes(rowsBytesFor(this.#options.tableMemoryBytes))
  }

  /** Reports this store's use to its memory group, and returns what the group has left, which may be negative. */
  #spareBytes(): number {
    return this.#versionSet.spareBytes(this.#options.tableMemoryBytes, this.indexBytes + this.cacheBytes)
  }

  /** Returns the row cache for `count` reads of the tables of `version`, or `undefined` if there is none. */
  cacheFor(version: Version, count: number): RowCache | undefined {
    if (this.#cache === undefined) {
      this.#readsUntilCache -= count
      if (this.#readsUntilCache > 0) return undefined
      this.#createCache()
    }
    if (version !== this.#cachedVersion) this.#cache?.clear()
    this.#cachedVersion = version
    return this.#cache
  }

  #createCache(): void {
    this.#readsUntilCache = this.#options.hotReadsMin
    const rowsBytes = rowsBytesFor(this.#options.tableMemoryBytes)
    if (rowsBytes < rowsBytesMin || this.#spareBytes() + this.indexBytes < this.#cacheBytesMax) return
    this.#cache = new RowCache(rowsBytes)
    this.fit(false)
  }

  /** Counts a batched read of a mapped table that has no hash index. */
  countRead(table: TableReader): void {
    if (++table.unindexedReads < this.#options.hotReadsMin || this.#isBuilding) return
    const { entries } = table.summary
    // The warm-up may evict the pages that the build has read, and expects no block to count as resident meanwhile.
    if (table.unindexedReads * recordsPerRead < entries || table.contents.blocks.isWarming) return
    table.unindexedReads = 0
    if (hashIndexBytes(entries, table.index.blocks) <= this.#spareBytes()) this.#build(table)
  }

  #build(table: TableReader): void {
    const { cache } = this.#versionSet
    const { distrusts } = cache
    const number = table.fileNumber
    const path = tablePath(this.#directory, number)
    const job: HashIndexJob = { type: 'hash-index', path, number, digest: table.summary.digest }
    this.#isBuilding = true
    this.#runner.run(job, (error, data) => {
      this.#isBuilding = false
      if (this.#versionSet.isClosed || this.#versionSet.table(number)?.reader !== table) return
      if (error instanceof CorruptionError) {
        table.distrust()
        cache.onDamage?.(error)
      }
      // After any other error, such as a lack of file descriptors, further reads cause another attempt.
      if (error instanceof CorruptionError || (error === undefined && data === undefined))
        table.unindexedReads = Number.NEGATIVE_INFINITY
      if (data === undefined || cache.distrusts !== distrusts) return
      this.#indexed = this.#indexed.filter(({ hashIndex }) => hashIndex !== undefined)
      this.#indexed.push(table)
      table.markVerified()
      table.hashIndex = new HashIndex(data)
      this.fit(false)
    })
  }

  /**
   * Frees memory until the tables fit again. Call it once per second. If the system evicts table pages (`isEvicting`),
   * it has less memory than the limit says, so everything is freed. Returns whether the row cache was dropped.
   */
  fit(isEvicting: boolean): boolean {
    this.#indexed = this.#indexed.filter(({ hashIndex }) => hashIndex !== undefined)
    let spareBytes = isEvicting ? Number.NEGATIVE_INFINITY : this.#spareBytes()
    while (spareBytes < 0 && this.#indexed.length > 0) {
      const table = this.#indexed.pop()!
      spareBytes += table.hashIndex!.byteLength
      table.hashIndex = undefined
    }
    const dropsCache = spareBytes < 0 && this.#cache !== undefined
    if (dropsCache) this.#cache = undefined
    this.#spareBytes()
    return dropsCache
  }

  close(): void {
    this.#cache = undefined
    this.#indexed = []
  }
}
