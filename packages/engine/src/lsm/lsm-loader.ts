import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError } from '../errors.js'
import { FoundRecord } from '../log/record.js'
import type { RecordLoader } from '../store.js'
import type { MemtableLog } from './memtable-log.js'
import { BlockLoads } from './table/block-loads.js'
import type { Tree } from './tree.js'

/** See `RecordLoader`. */
export class LsmLoader implements RecordLoader {
  readonly #log: MemtableLog
  readonly #tree: Tree
  readonly #found = new FoundRecord()
  readonly loads = new BlockLoads()
  readonly isIndexed: RecordLoader['isIndexed']
  isClosed = false

  constructor(log: MemtableLog, tree: Tree, isIndexed: RecordLoader['isIndexed']) {
    this.isIndexed = isIndexed
    this.#log = log
    this.#tree = tree
  }

  get isNeeded(): boolean {
    return this.#tree.version.anyCold
  }

  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    if (this.isClosed || !this.isNeeded) return undefined
    const hash = hashKey(source, start, end)
    try {
      if (this.#log.find(hash, source, start, end, Infinity, this.#found)) return undefined
      return this.#tree.version.load(hash, source, start, end, this.loads)
    } catch (error) {
      // The read reports it.
      if (error instanceof CaskadeError) return undefined
      throw error
    }
  }
}
