/** The memory of one block. It stays valid until the next `reserve` from the same cache. */
export interface CachedBlock {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** How many of `bytes` are in use. */
  length: number
}

export interface BlockCacheStats {
  hits: number
  misses: number
  /** Off-heap memory in use, never more than `bytesMax`. */
  bytes: number
  bytesMax: number
  blocks: number
}

/** Capacities are multiples of this, so that the memory of an evicted block mostly fits the next one. */
const capacityUnit = 512
/** A block larger than this part of the cache is not kept: it would evict too many others. */
const blockShareMax = 1 / 8
const none = 0

/**
 * Blocks in off-heap memory, bounded in bytes, shared by all tables of a store. Eviction is SIEVE (Zhang et al., NSDI
 * 2024). The blocks form a queue in order of arrival. A hand moves along it and evicts the first block that was not
 * used since the hand passed it. So a block that is read once is evicted first, and one scan does not empty the cache.
 * A hit costs two array loads and one store: each file has an array from block number to cell, so nothing is hashed.
 */
export class BlockCache {
  /** If it is lowered, the next blocks that are kept evict the excess. */
  bytesMax: number
  /** Hears of each damaged block that a table with this cache reads. */
  onDamage: ((error: Error) => void) | undefined
  /** By file number: an array with the cell of each block. Cells are numbered from 1; 0 is none. */
  readonly #files = new Map<number, Int32Array>()
  readonly #cells: (CachedBlock | undefined)[] = [undefined]
  #fileOf: (Int32Array | undefined)[] = [undefined]
  #blockOf: Int32Array = new Int32Array(1)
  #visited = new Uint8Array(1)
  /** The queue, by cell: the next newer and the next older cell. */
  #newer: Int32Array = new Int32Array(1)
  #older: Int32Array = new Int32Array(1)
  #newest = none
  #oldest = none
  #hand = none
  readonly #free: number[] = []
  #bytes = 0
  #blocks = 0
  #hits = 0
  #misses = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** Returns the array from block number to cell of a file, for `find` and `insert`. It is the same one at each call. */
  file(fileNumber: number, blocks: number): Int32Array {
    let file = this.#files.get(fileNumber)
    if (file === undefined) {
      file = new Int32Array(blocks)
      this.#files.set(fileNumber, file)
    }
    return file
  }

  /** Unlike `find`, it does not count as a use. If the block is missing, it counts as a miss. */
  has(file: Int32Array, block: number): boolean {
    if (file[block] === none) this.#misses++
    return file[block] !== none
  }

  find(file: Int32Array, block: number): CachedBlock | undefined {
    const cell = file[block]!
    if (cell === none) {
      this.#misses++
      return undefined
    }
    this.#hits++
    this.#visited[cell] = 1
    return this.#cells[cell]
  }

  /**
   * Returns memory for a block of `length` bytes, and evicts others if it has to. It is part of the cache only after
   * `insert`.
   */
  reserve(length: number): CachedBlock {
    const capacity = Math.ceil(length / capacityUnit) * capacityUnit
    if (capacity <= this.bytesMax * blockShareMax) {
      while (this.#bytes + capacity > this.bytesMax) {
        const evicted = this.#evict()
        if (evicted.bytes.length === capacity) {
          evicted.length = length
          return evicted
        }
      }
    }
    const bytes = Buffer.allocUnsafeSlow(capacity)
    return { bytes, view: new DataView(bytes.buffer), length }
  }

  /** Caches a block whose memory was reserved and is now filled. */
  insert(file: Int32Array, block: number, content: CachedBlock): void {
    const capacity = content.bytes.length
    if (capacity > this.bytesMax * blockShareMax || file[block] !== none) return
    // Several blocks may be reserved before they are kept. Each `reserve` made room for one only.
    while (this.#bytes + capacity > this.bytesMax) this.#evict()
    const cell = this.#free.pop() ?? this.#newCell()
    this.#cells[cell] = content
    this.#fileOf[cell] = file
    this.#blockOf[cell] = block
    this.#visited[cell] = 0
    file[block] = cell
    this.#older[cell] = this.#newest
    this.#newer[cell] = none
    if (this.#newest !== none) this.#newer[this.#newest] = cell
    else this.#oldest = cell
    this.#newest = cell
    this.#bytes += capacity
    this.#blocks++
  }

  /** Drops all blocks of a removed file. */
  drop(fileNumber: number): void {
    const file = this.#files.get(fileNumber)
    if (file === undefined) return
    this.#files.delete(fileNumber)
    for (const cell of file) if (cell !== none) this.#remove(cell)
  }

  get stats(): BlockCacheStats {
    return {
      hits: this.#hits,
      misses: this.#misses,
      bytes: this.#bytes,
      bytesMax: this.bytesMax,
      blocks: this.#blocks,
    }
  }

  #evict(): CachedBlock {
    let cell = this.#hand === none ? this.#oldest : this.#hand
    while (this.#visited[cell] === 1) {
      this.#visited[cell] = 0
      cell = this.#newer[cell] === none ? this.#oldest : this.#newer[cell]!
    }
    this.#hand = cell
    return this.#remove(cell)
  }

  #remove(cell: number): CachedBlock {
    const content = this.#cells[cell]!
    const newer = this.#newer[cell]!
    const older = this.#older[cell]!
    if (newer !== none) this.#older[newer] = older
    else this.#newest = older
    if (older !== none) this.#newer[older] = newer
    else this.#oldest = newer
    if (this.#hand === cell) this.#hand = newer
    this.#fileOf[cell]![this.#blockOf[cell]!] = none
    this.#fileOf[cell] = undefined
    this.#cells[cell] = undefined
    this.#free.push(cell)
    this.#bytes -= content.bytes.length
    this.#blocks--
    return content
  }

  #newCell(): number {
    const cell = this.#cells.length
    this.#cells.push(undefined)
    if (cell >= this.#visited.length) {
      this.#blockOf = doubled(this.#blockOf)
      this.#newer = doubled(this.#newer)
      this.#older = doubled(this.#older)
      const visited = new Uint8Array(this.#visited.length * 2)
      visited.set(this.#visited)
      this.#visited = visited
    }
    return cell
  }
}

function doubled(array: Int32Array): Int32Array {
  const larger = new Int32Array(array.length * 2)
  larger.set(array)
  return larger
}
