import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError } from '../errors.js'
import { FoundRecord } from '../log/record.js'
import type { RecordLoader } from '../store.js'
import type { MemtableLog } from './memtable-log.js'
import type { ResidencyPolicy } from './residency-policy.js'
import { BlockLoads } from './table/block-loads.js'
import { newPlace } from './table/block-memory.js'
import type { Tree } from './tree.js'

/** See `RecordLoader`. */
export class LsmLoader implements RecordLoader {
  readonly #log: MemtableLog
  readonly #tree: Tree
  readonly #found = new FoundRecord()
  readonly #place = newPlace()
  readonly #residency: ResidencyPolicy
  readonly loads = new BlockLoads()
  readonly isIndexed: RecordLoader['isIndexed']
  isClosed = false

  constructor(log: MemtableLog, tree: Tree, residency: ResidencyPolicy, isIndexed: RecordLoader['isIndexed']) {
    this.isIndexed = isIndexed
    this.#residency = residency
    this.#log = log
    this.#tree = tree
  }

  get isNeeded(): boolean {
    return this.#tree.version.anyCold
  }

  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    if (this.isClosed || !this.isNeeded) return undefined
    const { version } = this.#tree
    const checksWarm = version.anyUnmapped && this.#residency.shouldCheck()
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
    if (this.#log.find(hash, source, start, end, Infinity, this.#found)) return undefined
    const { search, anyUnmapped } = this.#tree.version
    for (const table of search.candidates(source, start, end)) {
      const found = table.load(hash, source, start, end, this.loads, anyUnmapped)
      if (found === true) break
      if (found === false) continue
      const seemedResident = !table.anyCold || table.peek(table.index.locate(source, start, end), this.#place)
      if (anyUnmapped && seemedResident) this.#residency.noteEviction()
      return found
    }
    return undefined
  }
}
