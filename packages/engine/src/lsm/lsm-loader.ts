import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError } from '../errors/errors.js'
import type { RecordLoader } from '../interface/store.js'
import { RecordView } from '../log/record.js'
import type { CachedLookup } from './lookup/cached-lookup.js'
import type { LsmReads } from './lsm-reads.js'
import type { MemtableLog } from './memtable-log.js'
import type { ResidencyPolicy } from './residency-policy.js'
import { BlockLoads } from './table/block-loads.js'
import { newBlockRef } from './table/block-memory.js'
import type { VersionSet } from './version-set.js'

/** Number of blocks that each call of `sampleEvictions` checks. */
const sampledBlocks = 32

/**
 * The `RecordLoader` of an LSM store, which keeps synchronous reads from blocking on the disk. Before such a read, the
 * server calls `load`, which returns a promise if a block that the key needs must come from disk.
 *
 * Normally `load` examines only cold tables, meaning those that are not memory-mapped or not yet read.
 * `ResidencyPolicy` decides when it also checks that the blocks of other tables are still in the page cache. Storage
 * errors are ignored, and left for the read to report.
 */
export class LsmLoader implements RecordLoader {
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #foundRecord = new RecordView()
  readonly #blockRef = newBlockRef()
  readonly #residency: ResidencyPolicy
  readonly #cached: CachedLookup
  readonly loads = new BlockLoads()
  readonly isIndexed: RecordLoader['isIndexed']
  isClosed = false
  #samples = 0
  #isUsed = false

  constructor(
    log: MemtableLog,
    versionSet: VersionSet,
    { residency, cached }: Pick<LsmReads, 'residency' | 'cached'>,
    isIndexed: RecordLoader['isIndexed'],
  ) {
    this.isIndexed = isIndexed
    this.#residency = residency
    this.#cached = cached
    this.#log = log
    this.#versionSet = versionSet
  }

  get isNeeded(): boolean {
    this.#isUsed = true
    return this.#versionSet.version.anyCold || this.#versionSet.exceedsMemory || this.#residency.isEvicting
  }

  /**
   * Checks whether a sample of table blocks has been evicted from the page cache. Call this once per second.
   *
   * `load` alone would miss evictions, for two reasons. It does nothing if all tables are mapped and already read.
   * Also, a prefetch faults evicted blocks back in before `load` can notice them.
   */
  sampleEvictions(): void {
    if (!this.#isUsed || !this.#versionSet.isLarge) return
    const { version } = this.#versionSet
    const count = version.tablesByLevel.reduce((sum, { length }) => sum + length, 0)
    for (let i = 0; i < sampledBlocks; i++) {
      // Pick a block, using multiples of √2 modulo 1 because they are evenly distributed. The integer part of
      // `position` selects the table, and its fractional part selects the block in that table.
      const position = ((++this.#samples * Math.SQRT2) % 1) * count
      const { meta, reader } = version.tableAt(Math.floor(position))!
      // The system is meant to evict the pages of such a table.
      if (this.#versionSet.isUncounted(meta)) continue
      const { blocks, index } = reader.contents
      if (index.blocks > 0 && blocks.isEvicted(Math.floor((position % 1) * index.blocks)))
        this.#residency.recordEviction()
    }
  }

  get #isMemoryShort(): boolean {
    return this.#versionSet.version.anyUnmapped || this.#versionSet.exceedsMemory || this.#residency.isEvicting
  }

  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    if (this.isClosed || !this.isNeeded) return undefined
    const { version } = this.#versionSet
    const checksWarm = this.#isMemoryShort && this.#residency.shouldCheck()
    try {
      return checksWarm || version.mayBeCold(source, start, end) ? this.#load(source, start, end) : undefined
    } catch (error) {
      // Ignore the error: the read that follows will report it.
      if (error instanceof CaskadeError) return undefined
      throw error
    }
  }

  /**
   * Looks the key up like a point read, but stops at the first block that is not in memory. Returns a promise that
   * resolves once that block is loaded, or `undefined` if the lookup needs no disk read.
   */
  #load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    const hash = hashKey(source, start, end)
    if (this.#log.find(hash, source, start, end, Infinity, this.#foundRecord)) return undefined
    if (this.#versionSet.exceedsMemory && this.#cached.has(hash | 0, source, start, end)) return undefined
    const { search } = this.#versionSet.version
    const isMemoryShort = this.#isMemoryShort
    for (const table of search.candidates(source, start, end)) {
      const found = table.load(hash, source, start, end, this.loads, isMemoryShort)
      if (found === true) break
      if (found === false) continue
      const seemedResident = !table.anyCold || table.peek(table.index.locate(source, start, end), this.#blockRef)
      if (isMemoryShort && seemedResident) this.#residency.recordEviction()
      return found
    }
    return undefined
  }
}
