import { hashKey } from '../bytes/key-hash.js'
import { CaskadeError } from '../errors.js'
import { RecordView } from '../log/record.js'
import type { RecordLoader } from '../store.js'
import type { MemtableLog } from './memtable-log.js'
import type { ResidencyPolicy } from './residency-policy.js'
import { BlockLoads } from './table/block-loads.js'
import { newPlace } from './table/block-memory.js'
import type { Tree } from './tree.js'

/** Blocks that `lookForEvictions` samples. */
const sampledBlocks = 32

/** See `RecordLoader`. */
export class LsmLoader implements RecordLoader {
  readonly #log: MemtableLog
  readonly #tree: Tree
  readonly #found = new RecordView()
  readonly #place = newPlace()
  readonly #residency: ResidencyPolicy
  readonly loads = new BlockLoads()
  readonly isIndexed: RecordLoader['isIndexed']
  isClosed = false
  #samples = 0
  #isUsed = false

  constructor(log: MemtableLog, tree: Tree, residency: ResidencyPolicy, isIndexed: RecordLoader['isIndexed']) {
    this.isIndexed = isIndexed
    this.#residency = residency
    this.#log = log
    this.#tree = tree
  }

  get isNeeded(): boolean {
    this.#isUsed = true
    return this.#tree.version.anyCold || this.#residency.isEvicting
  }

  /** Call it each second. Loads alone miss evictions: they skip a warm store, and a prefetch faults its blocks in before them. */
  lookForEvictions(): void {
    if (!this.#isUsed || !this.#tree.isLarge) return
    const { version } = this.#tree
    const count = version.levels.reduce((sum, { length }) => sum + length, 0)
    for (let i = 0; i < sampledBlocks; i++) {
      // Multiples of an irrational number spread evenly. The fraction of `place` chooses the block.
      const place = ((++this.#samples * Math.SQRT2) % 1) * count
      const { blocks, index } = version.tableAt(Math.floor(place))!.reader.contents
      if (index.blocks > 0 && blocks.isEvicted(Math.floor((place % 1) * index.blocks))) this.#residency.noteEviction()
    }
  }

  get #isMemoryShort(): boolean {
    return this.#tree.version.anyUnmapped || this.#residency.isEvicting
  }

  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    if (this.isClosed || !this.isNeeded) return undefined
    const { version } = this.#tree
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
    if (this.#log.find(hash, source, start, end, Infinity, this.#found)) return undefined
    const { search } = this.#tree.version
    const isMemoryShort = this.#isMemoryShort
    for (const table of search.candidates(source, start, end)) {
      const found = table.load(hash, source, start, end, this.loads, isMemoryShort)
      if (found === true) break
      if (found === false) continue
      const seemedResident = !table.anyCold || table.peek(table.index.locate(source, start, end), this.#place)
      if (isMemoryShort && seemedResident) this.#residency.noteEviction()
      return found
    }
    return undefined
  }
}
