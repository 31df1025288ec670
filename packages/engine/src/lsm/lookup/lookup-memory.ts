import { CorruptionError } from '../../errors/errors.js'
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
  /** A table gets no hash index before this many batched reads. The row cache waits for as many reads of any table. */
  readonly hotReadsMin: number
}

/** A table gets a hash index after one read for this many of its records, so that the build is likely to pay. */
const recordsPerRead = 8
const rowsBytesMax = 32 << 20
const rowsBytesMin = 4 << 10
/** The row cache's rows take at most this share of `tableMemoryBytes`. */
const rowsShareMax = 1 / 32

/** Rows are uncompressed and have a longer header, so they may take this many times the size of the tables. */
const rowBytesPerTableByte = 4

/** Returns the memory that the hash indexes and the row cache of a store with 4 KiB blocks can take. */
export const lookupBytesFor = (records: number, tableBytes: number): number =>
  hashIndexBytes(records, Math.ceil(tableBytes / 4096)) + rowCacheBytes(rowsBytesMax)

/**
 * Owns the memory that speeds up an LSM store's batched lookups: the hash indexes of its tables, and its row cache. See
 * docs/internals/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * Both are created once reads show that they will pay, and only in memory that the tables do not need. A background
 * thread builds one index at a time. When memory is short, the indexes are dropped first.
 */
export class LookupMemory {
  /** Called when `fit` or `close` has dropped the row cache, whose memory other references would keep. */
  onCacheDropped: (() => void) | undefined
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
  #cacheBytes = 0
  #readsUntilCache: number
  #isEvicting = false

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
    return this.#cacheBytes
  }

  /** Bytes of the current rows in the row cache. */
  get rowBytes(): number {
    return this.#cachedVersion === this.#versionSet.version ? (this.#cache?.usedBytes ?? 0) : 0
  }

  /** Reports this store's use to its memory group, and returns what the group has left, which may be negative. */
  #spareBytes(): number {
    const spareBytes = this.#versionSet.spareBytes(this.#options.tableMemoryBytes, this.indexBytes + this.cacheBytes)
    return this.#isEvicting ? Number.NEGATIVE_INFINITY : spareBytes
  }

  /** Returns the row cache for `count` reads of the tables of `version`, or `undefined` if there is none. */
  cacheFor(version: Version, count: number): RowCache | undefined {
    this.#readsUntilCache -= count
    if (this.#readsUntilCache <= 0) this.#growCache(version)
    if (version !== this.#cachedVersion) this.#cache?.clear()
    this.#cachedVersion = version
    return this.#cache
  }

  /** Creates the row cache, or replaces it with a larger one, if the mapped tables call for that and memory allows it. */
  #growCache({ levels }: Version): void {
    const { hotReadsMin, tableMemoryBytes } = this.#options
    this.#readsUntilCache = hotReadsMin
    const mappedBytes = levels.reduce((sum, { bytes, unmappedBytes }) => sum + bytes - unmappedBytes, 0)
    const rowsBytes = Math.min(
      rowsBytesMax,
      2 ** Math.floor(Math.log2(tableMemoryBytes * rowsShareMax)),
      2 ** Math.ceil(Math.log2(Math.max(rowsBytesMin, rowBytesPerTableByte * mappedBytes))),
    )
    const addedBytes = rowCacheBytes(rowsBytes) - this.#cacheBytes
    if (mappedBytes === 0 || rowsBytes < rowsBytesMin || addedBytes <= 0) return
    if (addedBytes > this.#spareBytes() + this.indexBytes) return
    this.#cache = new RowCache(rowsBytes)
    this.#cacheBytes += addedBytes
    this.#dropIndexes()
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
      this.#indexed = [...this.#indexed.filter((each) => each !== table), table]
      table.markVerified()
      table.hashIndex = new HashIndex(data)
      this.#dropIndexes()
    })
  }

  /**
   * Frees memory until the tables fit again. Call it once per second. If the system evicts table pages (`isEvicting`),
   * it has less memory than the limit says, so everything is freed, and nothing is created until the next call.
   */
  fit(isEvicting: boolean): void {
    this.#isEvicting = isEvicting
    if (this.#dropIndexes() < 0 && this.#cache !== undefined) this.#dropCache()
  }

  /** Drops the newest indexes while memory is short. Returns the spare bytes afterwards. */
  #dropIndexes(): number {
    this.#indexed = this.#indexed.filter(({ hashIndex }) => hashIndex !== undefined)
    let spareBytes = this.#spareBytes()
    while (spareBytes < 0 && this.#indexed.length > 0) {
      const table = this.#indexed.pop()!
      spareBytes += table.hashIndex!.byteLength
      table.hashIndex = undefined
    }
    return this.#spareBytes()
  }

  #dropCache(): void {
    this.#cache = undefined
    this.#cacheBytes = 0
    this.#spareBytes()
    this.onCacheDropped?.()
  }

  close(): void {
    this.#indexed = []
    this.#dropCache()
  }
}
