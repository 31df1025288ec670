/** The buffer of one cached block. It stays valid until the next `reserve` on the same cache. */
export interface CachedBlock {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** Number of bytes in use at the start of `bytes`. */
  length: number
}

export interface BlockCacheStats {
  hits: number
  misses: number
  /** Off-heap memory in use. It exceeds `bytesMax` only after that limit was lowered, until the next insertion. */
  bytes: number
  bytesMax: number
  blocks: number
}

/** Buffer sizes are rounded up to a multiple of this, so that an evicted block's buffer usually fits the next block. */
const capacityUnit = 512
/** A block larger than this fraction of the cache is not cached, because it would evict too many others. */
const blockShareMax = 1 / 8
const none = 0

/**
 * An off-heap cache of data blocks, bounded in bytes and shared by all tables of a store. `TableBlocks` uses it for
 * point reads of unmapped tables.
 *
 * Eviction uses SIEVE (Zhang et al., NSDI 2024). Blocks are queued in insertion order, and a hand sweeps the queue,
 * evicting the first block that was not used since the hand last passed it. Blocks that are read only once go first, so
 * one scan does not flush the cache.
 *
 * Each file has an array from block number to cache cell, so a hit takes two array loads and one store, without
 * hashing.
 */
export class BlockCache {
  /** The cache's capacity in bytes. If it is lowered, the next insertions evict the excess. */
  bytesMax: number
  /** Called for each corrupt block that is found in a table that uses this cache. */
  onDamage: ((error: Error) => void) | undefined
  /** Counts how often blocks of the tables that use this cache have stopped counting as verified. */
  distrusts = 0
  /** Called when `distrusts` has grown. Copies of records that were made without checking them must then be dropped. */
  onDistrust: (() => void) | undefined
  /**
   * Maps each file number to an array with the cache cell of each block. Cells are numbered from 1, and 0 means not
   * cached.
   */
  readonly #files = new Map<number, Int32Array>()
  readonly #cells: (CachedBlock | undefined)[] = [undefined]
  #fileOf: (Int32Array | undefined)[] = [undefined]
  #blockOf: Int32Array = new Int32Array(1)
  #visited = new Uint8Array(1)
  /** Links of the doubly linked eviction queue: for each cache entry, the numbers of its newer and older neighbours. */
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

  /**
   * Returns the array that maps a file's block numbers to their cache entries, for `find` and `insert`. Every call for
   * a file returns the same array.
   */
  file(fileNumber: number, blocks: number): Int32Array {
    let file = this.#files.get(fileNumber)
    if (file === undefined) {
      file = new Int32Array(blocks)
      this.#files.set(fileNumber, file)
    }
    return file
  }

  /**
   * Whether a block is cached. Unlike `find`, this neither marks the block as used nor counts a hit, but it does count
   * a miss.
   */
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
   * Returns a buffer for a block of `length` bytes, evicting other blocks if necessary. The buffer joins the cache only
   * on `insert`.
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

  /** Caches a block whose buffer came from `reserve` and has been filled. */
  insert(file: Int32Array, block: number, content: CachedBlock): void {
    const capacity = content.bytes.length
    if (capacity > this.bytesMax * blockShareMax || file[block] !== none) return
    // Evict again if needed: several blocks may be reserved before any is inserted, and each `reserve` freed space for
    // only one.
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
