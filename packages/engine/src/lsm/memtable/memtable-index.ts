/**
 * A memtable's off-heap hash index, which maps a key's hash to the segment offset of its newest record. It stores no
 * keys, so `Memtable` compares them in the segment.
 *
 * It uses open addressing with linear probing. Hash and offset are adjacent, so a lookup touches one cache line and
 * then the record. Entries are never removed: one whose record was rolled back reports offset 0. The cells are in
 * shared memory, so that the flush thread can find a sealed memtable's newest records.
 */
export class MemtableIndex {
  #cells: Uint32Array
  #mask: number
  #used = 0
  #growAt: number
  /**
   * The key count at which `insert` must next do extra work: allocating or prefaulting a larger array in advance, or
   * rehashing into it.
   */
  #stepAt: number
  #next: PreallocatedCells | undefined

  readonly #segmentBytes: number

  /**
   * Creates a hash index that holds `keysExpected` keys before it grows. All record offsets must be below
   * `segmentBytes`. If `pooled` has an array of the right size, that array is reused. It takes physical memory in full,
   * whereas a new array takes memory only where it is used.
   */
  constructor(segmentBytes: number, keysExpected = 0, pooled?: PooledCells) {
    this.#segmentBytes = segmentBytes
    const capacity = capacityFor(keysExpected)
    this.#cells = pooled?.take(2 * capacity) ?? newCells(capacity)
    this.#mask = capacity - 1
    this.#growAt = keysMax(capacity)
    this.#stepAt = this.#growAt >>> 1
  }

  /** Number of distinct keys. */
  get size(): number {
    return this.#used
  }

  get byteLength(): number {
    return this.#cells.byteLength
  }

  /**
   * The hash table's array of hash and offset pairs. After the last insert, any thread may pass it to `newestOffsets`.
   */
  get cells(): Uint32Array {
    return this.#cells
  }

  /** Prefetches the first cell that a search for `hash` probes into the CPU cache. The return value is meaningless. */
  cellAt(hash: number): number {
    return this.#cells[2 * (hash & this.#mask)]!
  }

  /**
   * Returns the first cell that holds `hash`. If there is none, returns `-1 - c`, where `c` is the free cell to insert
   * into.
   */
  probe(hash: number): number {
    return this.#probeFrom(hash, hash & this.#mask)
  }

  /** Like `probe`, but continues after `cell`, which had the same hash but a different key. */
  probeAfter(hash: number, cell: number): number {
    return this.#probeFrom(hash, (cell + 1) & this.#mask)
  }

  #probeFrom(hash: number, from: number): number {
    const cells = this.#cells
    const mask = this.#mask
    for (let cell = from; ; cell = (cell + 1) & mask) {
      if (cells[2 * cell + 1] === freeCell) return -1 - cell
      if (cells[2 * cell] === hash) return cell
    }
  }

  /** Returns the record offset stored in the hash table entry `cell`, or 0 if that record was rolled back. */
  offsetAt(cell: number): number {
    return recordAt(this.#cells[2 * cell + 1]!)
  }

  setAt(cell: number, offset: number): void {
    this.#cells[2 * cell + 1] = offset === 0 ? rolledBack : offset
  }

  /** Inserts a key in the free cell that `probe` found. */
  insert(freeCellFound: number, hash: number, offset: number): void {
    this.#cells[2 * freeCellFound] = hash
    this.#cells[2 * freeCellFound + 1] = offset
    if (++this.#used >= this.#stepAt) this.#step(offset)
  }

  #step(offset: number): void {
    if (this.#used >= this.#growAt) this.#grow(offset)
    else if (this.#next !== undefined) this.#stepAt = this.#next.touch() ? this.#used + 1 : this.#growAt
    else if (this.#expectedKeys(offset) < this.#growAt) this.#stepAt = this.#growAt
    else this.#next = new PreallocatedCells(this.#grownCapacity(offset), this.#growAt - this.#used)
  }

  /**
   * Estimates the memtable's key count once its log segment is full, by extrapolating from the current key count and
   * the write position `offset`.
   */
  #expectedKeys(offset: number): number {
    return this.#used * (this.#segmentBytes / offset)
  }

  /**
   * Returns the hash table's next capacity, based on the memtable's estimated final key count. The aim is to grow
   * rarely, because the writer stalls while all entries are rehashed.
   */
  #grownCapacity(offset: number): number {
    const old = this.#cells.length
    const capacity = capacityFor(this.#expectedKeys(offset))
    return Math.max(Math.min(capacity, old <= roughEstimateLengthMax ? 4 * old : Infinity), old)
  }

  #grow(offset: number): void {
    const old = this.#cells
    const cells = this.#next?.cells ?? newCells(this.#grownCapacity(offset))
    this.#next = undefined
    const capacity = cells.length >>> 1
    const mask = capacity - 1
    for (let i = 0; i < old.length; i += 2) {
      const offset = old[i + 1]!
      if (offset === freeCell) continue
      const hash = old[i]!
      let cell = hash & mask
      while (cells[2 * cell + 1] !== freeCell) cell = (cell + 1) & mask
      cells[2 * cell] = hash
      cells[2 * cell + 1] = offset
    }
    this.#cells = cells
    this.#mask = mask
    this.#growAt = keysMax(capacity)
    this.#stepAt = this.#growAt >>> 1
  }
}

/**
 * The larger array into which the hash index will grow. It is allocated in advance, and each insert until the growth
 * prefaults a few of its pages. Otherwise one put would take all the page faults: at about 10 µs each, 25 ms for 2,048
 * pages.
 */
class PreallocatedCells {
  readonly cells: Uint32Array
  readonly #perStep: number
  #touched = 0

  constructor(capacity: number, steps: number) {
    this.cells = newCells(capacity)
    this.#perStep = pageWords * Math.ceil(this.cells.length / pageWords / steps)
  }

  /** Prefaults the next few pages. Returns whether any remain. */
  touch(): boolean {
    const end = Math.min(this.#touched + this.#perStep, this.cells.length)
    for (; this.#touched < end; this.#touched += pageWords) this.cells[this.#touched] = 0
    return end < this.cells.length
  }
}

/** Number of words that one `PooledCells.clearSome` call zeroes, which takes about 0.1 ms. */
const clearedPerStep = 1 << 18

/**
 * Keeps the hash index array of a flushed memtable for reuse by the next memtable. A new array would stall the writer:
 * either the allocator zeroes it all up front, or each early put takes a page fault.
 */
export class PooledCells {
  #cells: Uint32Array | undefined
  #cleared = 0

  get byteLength(): number {
    return this.#cells?.byteLength ?? 0
  }

  /** Keeps a memtable's hash index array for reuse. The caller must not use the array afterwards. */
  recycle(cells: Uint32Array): void {
    this.#cells = cells
    this.#cleared = 0
  }

  clearSome(): void {
    if (this.#cells === undefined || this.#cleared >= this.#cells.length) return
    this.#cells.fill(0, this.#cleared, this.#cleared + clearedPerStep)
    this.#cleared += clearedPerStep
  }

  take(length: number): Uint32Array | undefined {
    const cells = this.#cells
    this.#cells = undefined
    return cells?.length === length ? cells.fill(0, this.#cleared) : undefined
  }
}

/** The smallest OS memory page size, in 32-bit words. */
const pageWords = 4096 / 4

/** Returns the offset of each key's newest record, in no particular order. */
export function newestOffsets(cells: Uint32Array): Uint32Array {
  const offsets = new Uint32Array(cells.length >>> 1)
  let count = 0
  for (let i = 1; i < cells.length; i += 2) if (cells[i]! > rolledBack) offsets[count++] = cells[i]!
  return offsets.subarray(0, count)
}

const capacityMin = 4096
/**
 * While the hash index's array has at most this many 32-bit words, the index has too few keys to predict the memtable's
 * final key count. Its growth is then limited to eightfold at a time.
 */
const roughEstimateLengthMax = 2 * 4096
/** Returns how many keys an index with `capacity` cells holds before it grows. */
const keysMax = (capacity: number) => (capacity * 3) >>> 2

/** Returns the smallest capacity, a power of two, that holds `keys` keys without growing. */
function capacityFor(keys: number): number {
  let capacity = capacityMin
  while (keysMax(capacity) <= keys) capacity *= 2
  return capacity
}

const newCells = (capacity: number) => new Uint32Array(new SharedArrayBuffer(capacity * 8))
const freeCell = 0
/**
 * Marks a hash index entry whose record was rolled back. It is stored in place of the record's offset. No record has
 * offset 1, because the log segment starts with its header.
 */
const rolledBack = 1
const recordAt = (offset: number) => (offset === rolledBack ? 0 : offset)
