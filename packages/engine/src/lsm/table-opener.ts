import { compareBytes } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { OpenOptions } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { tablePath } from '../manifest/file-names.js'
import type { TableMeta } from '../manifest/manifest-state.js'
import { nextTurn } from '../tools/real-timers.js'
import { bytesOf } from './compaction/policy-tables.js'
import { MappingBudget } from './mapping-budget.js'
import { digestMismatchMessage, openTable } from './open-table.js'
import { BlockCache } from './table/block-cache.js'
import type { BuiltIndex } from './table/block-index.js'
import type { TableReader, TableReaderOptions } from './table/table-reader.js'
import { LiveTable } from './version/live-table.js'
import { levelCount } from './version/version.js'

/**
 * Number of table bytes to open per event loop turn, with a minimum of one table. Opening a 32 MiB table takes 5 ms if
 * its filter and index must be read from disk.
 */
export const openedBytesPerStep = 16 << 20

export interface TableOpenerOptions {
  cacheBytes: number
  readonly mappedBytes: number
  readonly tableMemoryBytes: number
  memoryGroup?: object
  coldKeys?: OpenOptions['coldKeys']
  /**
   * Whether the Bloom filters of mapped tables are copied, so that no lookup waits for an evicted one. A server sizes
   * its memory without such copies.
   */
  copiesFilters?: boolean
  /** Whether the index of a mapped table is decoded at its first read. A server's requests must not wait for that. */
  defersIndexes?: boolean
}

/** Opens the tables of one store, and owns the block cache and mapping budget that they share. */
export class TableOpener {
  readonly cache: BlockCache
  readonly mapping: MappingBudget
  /** The memory for the tables of the memory group, or Infinity if it is unknown. */
  readonly memoryBytes: number
  readonly #storage: Storage
  readonly #directory: string
  readonly #readerOptions: TableReaderOptions
  readonly #coldKeys: OpenOptions['coldKeys']

  constructor(storage: Storage, directory: string, options: TableOpenerOptions) {
    this.#storage = storage
    this.#directory = directory
    this.cache = new BlockCache(options.cacheBytes)
    this.mapping = new MappingBudget(options.mappedBytes, options.memoryGroup)
    this.memoryBytes = options.tableMemoryBytes || Infinity
    this.#readerOptions = { copiesFilter: options.copiesFilters === true, defersIndex: options.defersIndexes === true }
    // Without `tableMemoryBytes`, addresses may be scarce, so that every mapping must count.
    this.#coldKeys = options.tableMemoryBytes === 0 ? undefined : options.coldKeys
  }

  /** Whether the table has only `coldKeys`. It is then always mapped, and the system keeps only the pages that are read. */
  isUncounted({ smallestKey, largestKey }: TableMeta): boolean {
    const keys = this.#coldKeys
    return keys !== undefined && compareBytes(smallestKey, keys.gte) >= 0 && compareBytes(largestKey, keys.lt) < 0
  }

  /** Returns the size of those tables that count against the memory limits. */
  countedBytesOf(tables: readonly TableMeta[]): number {
    return bytesOf(tables.filter((meta) => !this.isUncounted(meta)))
  }

  /** Opens all tables at startup, yielding to the event loop between steps. If it rejects, no table stays open. */
  async openAll(listed: readonly TableMeta[]): Promise<LiveTable[]> {
    const storeBytes = this.countedBytesOf(listed)
    const tables: LiveTable[] = []
    let stepBytes = 0
    this.mapping.resize(storeBytes, 0)
    try {
      for (const meta of listed) {
        if (stepBytes >= openedBytesPerStep) {
          stepBytes = 0
          await nextTurn()
        }
        tables.push(new LiveTable(meta, this.open(meta, storeBytes)))
        stepBytes += meta.fileBytes
      }
      return tables
    } catch (error) {
      for (const { reader } of tables) reader.close()
      this.mapping.close()
      throw error
    }
  }

  /** Opens a table, and maps it if the mapping budget allows. */
  open(meta: TableMeta, storeBytes: number, index?: BuiltIndex): TableReader {
    if (this.isUncounted(meta)) return this.openAs(meta, true, index)
    const keepsHeadroom = meta.level === levelCount - 1 && !this.mapping.fits(storeBytes)
    try {
      return this.openAs(meta, this.mapping.tryReserve(meta.number, meta.fileBytes, keepsHeadroom), index)
    } catch (error) {
      this.mapping.release(meta.number)
      throw error
    }
  }

  openAs(meta: TableMeta, mapped: boolean, index?: BuiltIndex): TableReader {
    const path = tablePath(this.#directory, meta.number)
    const options = { ...this.#readerOptions, built: index }
    const reader = openTable(this.#storage, path, meta.number, this.cache, meta.sequenceShift, mapped, options)
    if (reader.summary.digest !== meta.digest) {
      reader.close()
      throw new CorruptionError(path, 0, digestMismatchMessage)
    }
    if (meta.checked) reader.markVerified()
    if (!reader.mapped) reader.setRandom(true)
    return reader
  }
}
