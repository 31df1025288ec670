import { CorruptionError } from '../../errors/errors.js'
import type { JobRunner } from '../../jobs/job-runner.js'
import { tablePath } from '../../manifest/file-names.js'
import { inNextTurn } from '../../tools/real-timers.js'
import type { HashIndexJob } from '../lsm-jobs.js'
import { HashIndex, hashIndexBytes } from '../table/hash-index.js'
import type { TableReader } from '../table/table-reader.js'
import type { VersionSet } from '../version-set.js'
import { RowCache, rowCacheBytes } from './row-cache.js'

export interface LookupMemoryOptions {
  /** See `OpenOptions.tableMemoryBytes`. */
  readonly tableMemoryBytes: number
  readonly mappedBytes: number
  /** A table gets no hash index before this many batched reads. The row cache waits for as many reads of any table. */
  readonly hotReadsMin: number
}

/** A table gets a hash index after one read for this many of its records, so that the build is likely to pay. */
const recordsPerRead = 8
const rowsBytesMax = 32 << 20
const rowsBytesMin = 4 << 10
/** The row cache's rows take at most this share of `tableMemoryBytes`. */
const rowsShareMax = 1 / 32
/** The same for a store that exceeds its memory. A row saves a disk read there, and takes less memory than its page. */
const [largeRowsShareMax, largeRowsBytesMax] = [1 / 4, 1 << 30]
/** Words of a memtable's hash index that one event loop turn passes, to remove their rows. */
const forgottenWordsPerStep = 1 << 15

/** Rows are uncompressed and have a longer header, so they may take this many times the size of the tables. */
const rowBytesPerTableByte = 4

/** Returns the memory that the hash indexes and the row cache of a store with 4 KiB blocks can take. */
export const lookupBytesFor = (records: number, tableBytes: number): number =>
  hashIndexBytes(records, Math.ceil(tableBytes / 4096)) + rowCacheBytes(rowsBytesMax)

/**
 * Owns the memory that speeds up an LSM store's batched lookups: the hash indexes of its tables, and its row cache. See
 * docs/internals/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * Both are created once reads show that they will pay. A background thread builds one index at a time, and only in memory
 * that the tables do not need. The row cache stays when memory is short, and grows.
 */
export class LookupMemory {
  /** Called when the row cache is dropped, whose memory other references would keep. */
  onCacheDropped: (() => void) | undefined
  readonly #versionSet: VersionSet
  readonly #directory: string
  readonly #runner: JobRunner
  readonly #options: LookupMemoryOptions
  /** The tables that have been given an index, oldest first. A table drops its own when it is closed or distrusted. */
  #indexed: TableReader[] = []
  #isBuilding = false
  #cache: RowCache | undefined
  #cacheBytes = 0
  #readsUntilCache: number

  constructor(versionSet: VersionSet, directory: string, runner: JobRunner, options: LookupMemoryOptions) {
    this.#versionSet = versionSet
    this.#directory = directory
    this.#runner = runner
    this.#options = options
    this.#readsUntilCache = options.hotReadsMin
    versionSet.cache.onDistrust = versionSet.onRecordsChange = () => this.#cache?.clear()
    // `CachedLookup` must not get the unverified rows of batched lookups, and needs another size.
    versionSet.onExceedsMemoryChange = () => this.#dropCache()
  }

  get indexBytes(): number {
    return this.#indexed.reduce((sum, { hashIndex }) => sum + (hashIndex?.byteLength ?? 0), 0)
  }

  get cacheBytes(): number {
    return this.#cacheBytes
  }

  /** Bytes of the current rows in the row cache. */
  get rowBytes(): number {
    return this.#cache?.usedBytes ?? 0
  }

  /** Reports this store's use to its memory group, and returns what the group has left, which may be negative. */
  #spareBytes(): number {
    const spareBytes = this.#versionSet.spareBytes(this.#options.tableMemoryBytes, this.indexBytes + this.cacheBytes)
    return this.#versionSet.exceedsMemory ? Number.NEGATIVE_INFINITY : spareBytes
  }

  /** Returns the row cache for `count` reads of the current tables, or `undefined` if there is none. */
  cacheFor(count: number): RowCache | undefined {
    this.#readsUntilCache -= count
    if (this.#readsUntilCache <= 0) this.#growCache()
    return this.#cache
  }

  /** Creates the row cache, or replaces it with a larger one, if the tables call for that. */
  #growCache(): void {
    const { hotReadsMin, tableMemoryBytes } = this.#options
    const { version, exceedsMemory } = this.#versionSet
    this.#readsUntilCache = hotReadsMin
    const mappedBytes = version.levels.reduce((sum, { bytes, unmappedBytes }) => sum + bytes - unmappedBytes, 0)
    const tableBytes = exceedsMemory ? version.bytes : mappedBytes
    const ownBytes = this.#versionSet.shareOf(tableMemoryBytes)
    const bytesMax = Math.max(
      Math.min(rowsBytesMax, tableMemoryBytes * rowsShareMax),
      Math.min(largeRowsBytesMax, ownBytes * largeRowsShareMax, version.bytes - ownBytes),
    )
    const rowsBytes = Math.min(
      2 ** Math.floor(Math.log2(bytesMax)),
      2 ** Math.ceil(Math.log2(Math.max(rowsBytesMin, rowBytesPerTableByte * tableBytes))),
    )
    const addedBytes = rowCacheBytes(rowsBytes) - this.#cacheBytes
    if (tableBytes === 0 || rowsBytes < rowsBytesMin || addedBytes <= 0) return
    // A `mappedBytes` below the memory is the user's limit for the tables and all that speeds them up.
    const isLimited = !exceedsMemory && this.#options.mappedBytes < tableMemoryBytes
    if (isLimited && addedBytes > this.#spareBytes() + this.indexBytes) return
    this.#cache = new RowCache(rowsBytes)
    this.#cacheBytes = rowCacheBytes(rowsBytes)
    this.fit()
  }

  /**
   * Removes the rows of a sealed memtable's keys, a few in each event loop turn. No read admits them while the memtable
   * has them. Call the result before its table is installed, which removes the rest. `cells` is its hash index.
   */
  forgetRowsOf(cells: Uint32Array): () => void {
    let at = 0
    const forget = (words: number): void => {
      const cache = this.#cache
      const end = cache === undefined ? cells.length : Math.min(cells.length, at + words)
      if (cache !== undefined) for (; at < end; at += 2) if (cells[at + 1] !== 0) cache.forget(cells[at]! | 0)
      at = end
      if (at < cells.length) inNextTurn(() => forget(forgottenWordsPerStep))
    }
    forget(0)
    return () => forget(Infinity)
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
      this.fit()
    })
  }

  /** Drops the newest indexes while memory is short. Call it once per second. */
  fit(): void {
    this.#indexed = this.#indexed.filter(({ hashIndex }) => hashIndex !== undefined)
    let spareBytes = this.#spareBytes()
    while (spareBytes < 0 && this.#indexed.length > 0) {
      const table = this.#indexed.pop()!
      spareBytes += table.hashIndex!.byteLength
      table.hashIndex = undefined
    }
    this.#spareBytes()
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
