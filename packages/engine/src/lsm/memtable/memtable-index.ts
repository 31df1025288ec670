/**
 * An off-heap hash index from a key's hash to its newest record in the segment. It uses open addressing with linear
 * probing. Hash and offset lie side by side, so a lookup touches one cache line and then the record. Keys stay in the
 * index: an offset of 0 means that the key's record was removed with an aborted batch. The caller, who has the
 * segment's bytes, compares keys. The cells are shared memory: the thread that flushes a sealed memtable finds the
 * newest records in them.
 */
export class MemtableIndex {
  #cells: Uint32Array
  #mask: number
  #used = 0
  #growAt: number
  /** Number of keys at which `insert` next has to grow the index, or to prepare that. */
  #stepAt: number
  #next: NextCells | undefined

  readonly #segmentBytes: number

  /**
   * Offsets are less than `segmentBytes`. The index has room for `keysExpected` keys before it grows. Cells that are
   * never touched take no memory, unless they are those of an earlier index.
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

  /** For `newestOffsets`, on any thread, after the last insert. */
  get cells(): Uint32Array {
    return this.#cells
  }

  /** Reads the cell where the search for `hash` begins, only to bring it into the processor's cache. */
  cellAt(hash: number): number {
    return this.#cells[2 * (hash & this.#mask)]!
  }

  /** Returns the first cell that has `hash`, or -1 - c, where c is the free cell to insert it in. */
  probe(hash: number): number {
    return this.#probeFrom(hash, hash & this.#mask)
  }

  /** Returns the next such cell after `cell`, which had the same hash but another key. */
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

  /** 0: the record was removed again. */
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
    else this.#next = new NextCells(this.#grownCapacity(offset), this.#growAt - this.#used)
  }

  /** Estimates how many keys the full segment will have. */
  #expectedKeys(offset: number): number {
    return this.#used * (this.#segmentBytes / offset)
  }

  /** Returns the capacity to grow to. The index should grow rarely, as the writer waits while it moves all entries. */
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
 * The cells for the next growth, made ahead of it. Each insert before the growth touches some of their pages. The
 * kernel takes some 10 µs to provide a page, so a put that touched all 2,048 of them would take 25 ms.
 */
class NextCells {
  readonly cells: Uint32Array
  readonly #perStep: number
  #touched = 0

  constructor(capacity: number, steps: number) {
    this.cells = newCells(capacity)
    this.#perStep = pageWords * Math.ceil(this.cells.length / pageWords / steps)
  }

  /** Touches the next pages. Returns whether any are left. */
  touch(): boolean {
    const end = Math.min(this.#touched + this.#perStep, this.cells.length)
    for (; this.#touched < end; this.#touched += pageWords) this.cells[this.#touched] = 0
    return end < this.cells.length
  }
}

/** `PooledCells.clearSome` clears so many words, in some 0.1 ms. */
const clearedPerStep = 1 << 18

/**
 * The cells of a flushed memtable, kept for the next one. New ones would hold up the writer: either the allocator clears them
 * at once, or the first puts wait for a new page each.
 */
export class PooledCells {
  #cells: Uint32Array | undefined
  #cleared = 0

  get byteLength(): number {
    return this.#cells?.byteLength ?? 0
  }

  /** Nothing may use them afterwards. */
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

/** The smallest page size, in 32-bit words. */
const pageWords = 4096 / 4

/** Returns the offset of each key's newest record, in no particular order. */
export function newestOffsets(cells: Uint32Array): Uint32Array {
  const offsets = new Uint32Array(cells.length >>> 1)
  let count = 0
  for (let i = 1; i < cells.length; i += 2) if (cells[i]! > rolledBack) offsets[count++] = cells[i]!
  return offsets.subarray(0, count)
}

const capacityMin = 4096
/** An index of at most this length grows eightfold at most: the estimate of the segment's keys is still rough. */
const roughEstimateLengthMax = 2 * 4096
/** How many keys fit before it grows. */
const keysMax = (capacity: number) => (capacity * 3) >>> 2

/** Returns the power of two that has room for so many keys. */
function capacityFor(keys: number): number {
  let capacity = capacityMin
  while (keysMax(capacity) <= keys) capacity *= 2
  return capacity
}

const newCells = (capacity: number) => new Uint32Array(new SharedArrayBuffer(capacity * 8))
const freeCell = 0
/** In place of an offset: the record was removed again. No record has offset 1, as the header page comes first. */
const rolledBack = 1
const recordAt = (offset: number) => (offset === rolledBack ? 0 : offset)
