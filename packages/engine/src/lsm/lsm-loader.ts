import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError } from '../errors.js'
import { RecordView } from '../log/record.js'
import type { RecordLoader } from '../store.js'
import type { MemtableLog } from './memtable-log.js'
import type { ResidencyPolicy } from './residency-policy.js'
import { BlockLoads } from './table/block-loads.js'
import { newBlockRef } from './table/block-memory.js'
import type { VersionSet } from './version-set.js'

/** Blocks that `sampleEvictions` samples. */
const sampledBlocks = 32

/** See `RecordLoader`. */
export class LsmLoader implements RecordLoader {
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #foundRecord = new RecordView()
  readonly #blockRef = newBlockRef()
  readonly #residency: ResidencyPolicy
  readonly loads = new BlockLoads()
  readonly isIndexed: RecordLoader['isIndexed']
  isClosed = false
  #samples = 0
  #isUsed = false

  constructor(
    log: MemtableLog,
    versionSet: VersionSet,
    residency: ResidencyPolicy,
    isIndexed: RecordLoader['isIndexed'],
  ) {
    this.isIndexed = isIndexed
    this.#residency = residency
    this.#log = log
    this.#versionSet = versionSet
  }

  get isNeeded(): boolean {
    this.#isUsed = true
    return this.#versionSet.version.anyCold || this.#residency.isEvicting
  }

  /** Call it each second. Loads alone miss evictions: they skip a warm store, and a prefetch faults its blocks in before them. */
  sampleEvictions(): void {
    if (!this.#isUsed || !this.#versionSet.isLarge) return
    const { version } = this.#versionSet
    const count = version.tablesByLevel.reduce((sum, { length }) => sum + length, 0)
    for (let i = 0; i < sampledBlocks; i++) {
      // Multiples of an irrational number spread evenly. The fraction of `position` chooses the block.
      const position = ((++this.#samples * Math.SQRT2) % 1) * count
      const { blocks, index } = version.tableAt(Math.floor(position))!.reader.contents
      if (index.blocks > 0 && blocks.isEvicted(Math.floor((position % 1) * index.blocks)))
        this.#residency.recordEviction()
    }
  }

  get #isMemoryShort(): boolean {
    return this.#versionSet.version.anyUnmapped || this.#residency.isEvicting
  }

  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    if (this.isClosed || !this.isNeeded) return undefined
    const { version } = this.#versionSet
    const checksWarm = this.#isMemoryShort && this.#residency.shouldCheck()
    try {
      return checksWarm || version.mayBeCold(source, start, end) ? this.#load(source, start, end) : undefined
    } catch (error) {
      // The read reports it.
      if (error instanceof CaskadeError) return undefined
      throw error
    }
  }

  /** Searches as a read does, up to the first block that has to come from the disk. Returns the load of that block. */
  #load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    const hash = hashKey(source, start, end)
    if (this.#log.find(hash, source, start, end, Infinity, this.#foundRecord)) return undefined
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
