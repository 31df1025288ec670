import { CorruptionError } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { tablePath } from '../manifest/file-names.js'
import type { TableMeta } from '../manifest/manifest-state.js'
import { nextTurn } from '../real-timers.js'
import { bytesOf } from './compaction/policy-tables.js'
import { MappingBudget } from './mapping-budget.js'
import { digestMismatchMessage, openTable } from './open-table.js'
import { BlockCache } from './table/block-cache.js'
import type { BuiltIndex } from './table/block-index.js'
import type { TableReader } from './table/table-reader.js'
import { LiveTable } from './version/live-table.js'
import { levelCount } from './version/version.js'

/**
 * Tables are opened in steps of so many bytes, one table at least. A table of 32 MiB takes 5 ms if its filter and index
 * have to come from the disk.
 */
export const openedBytesPerStep = 16 << 20

/** Opens the tables of one store, which share its block cache and its limit of mapped bytes. */
export class TableOpener {
  readonly cache: BlockCache
  readonly mapping: MappingBudget
  readonly #storage: Storage
  readonly #directory: string

  constructor(storage: Storage, directory: string, cacheBytes: number, mappedBytes: number, group?: object) {
    this.#storage = storage
    this.#directory = directory
    this.cache = new BlockCache(cacheBytes)
    this.mapping = new MappingBudget(mappedBytes, group)
  }

  /** For the start of the store, in steps. If it rejects, no table is open. */
  async openAll(listed: readonly TableMeta[]): Promise<LiveTable[]> {
    const storeBytes = bytesOf(listed)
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

  /** Maps the table if the limit allows it. */
  open(meta: TableMeta, storeBytes: number, index?: BuiltIndex): TableReader {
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
    const reader = openTable(this.#storage, path, meta.number, this.cache, meta.sequenceShift, mapped, index)
    if (reader.summary.digest !== meta.digest) {
      reader.close()
      throw new CorruptionError(path, 0, digestMismatchMessage)
    }
    if (meta.checked) reader.markVerified()
    return reader
  }
}
