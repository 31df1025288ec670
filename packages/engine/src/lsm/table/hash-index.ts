import { yieldCpuAt } from '../../tools/cpu-yield.js'

/** Maximum share of the cells that are used. A search for a present key then probes 2.5 cells on average. */
const loadMax = 0.75
/** With fewer hash bits in a cell, too many probes would read the record of another key. */
const tagBitsMin = 2

const cellCountFor = (records: number): number => Math.ceil(records / loadMax) + 1

/** Memory that the hash index of a table takes. */
export const hashIndexBytes = (records: number, blocks: number): number => 4 * cellCountFor(records) + 16 * blocks

const bitsFor = (max: number): number => 32 - Math.clz32(max)

/** A hash index as plain data, in which a worker thread hands it over. */
export interface HashIndexData {
  readonly cells: Int32Array
  /** For each block, its offset in the file and its base sequence. This saves a lookup the block's header. */
  readonly blockBases: Float64Array
  readonly offsetBits: number
  readonly blockBits: number
}

/** The newest record of each key in a table: its key's hash, its block, and its offset within that block. */
export interface IndexedRecords {
  readonly count: number
  readonly hashes: Int32Array
  readonly blocks: Uint32Array
  readonly offsets: Uint32Array
  readonly blockBases: Float64Array
}

/** Builds a table's hash index. Returns `undefined` if its blocks are too many or too large for 32-bit cells. */
export function buildHashIndex(records: IndexedRecords): HashIndexData | undefined {
  const { count, hashes, blocks, offsets, blockBases } = records
  let offsetMax = 0
  for (let i = 0; i < count; i++) offsetMax = Math.max(offsetMax, offsets[i]!)
  const offsetBits = bitsFor(offsetMax)
  const blockBits = bitsFor(blocks[count - 1] ?? 0)
  if (offsetBits + blockBits + tagBitsMin > 32) return undefined
  const data = { cells: new Int32Array(cellCountFor(count)), blockBases, offsetBits, blockBits }
  const index = new HashIndex(data)
  for (let i = 0; i < count; i++) {
    yieldCpuAt(i)
    index.insert(hashes[i]!, blocks[i]!, offsets[i]!)
  }
  return data
}

/**
 * An in-memory hash table from a key's hash to the position of its newest record in one table. It saves a lookup the
 * search of the block index and of the block's fingerprints. See
 * docs/internals/engine/lsm.md#hash-indexes-and-the-row-cache.
 *
 * It uses linear probing. From the high bits down, a cell holds some bits of the hash (the tag), the block's number and
 * the record's offset in the block. A record follows its block's header, so only a free cell is 0. A matching tag does
 * not prove that the key matches.
 */
export class HashIndex {
  readonly cells: Int32Array
  readonly #blockBases: Float64Array
  readonly #offsetBits: number
  readonly #positionBits: number
  readonly #cellsPerHash: number

  constructor({ cells, blockBases, offsetBits, blockBits }: HashIndexData) {
    this.#blockBases = blockBases
    this.cells = cells
    this.#offsetBits = offsetBits
    this.#positionBits = offsetBits + blockBits
    this.#cellsPerHash = cells.length / 2 ** 32
  }

  get byteLength(): number {
    return this.cells.byteLength + this.#blockBases.byteLength
  }

  /** The cell at which the search for a hash begins. It depends on the high bits, and the tag on the low bits. */
  firstCell(hash: number): number {
    return ((hash >>> 0) * this.#cellsPerHash) | 0
  }

  /** Returns the first cell from `from` on whose tag matches the hash, or -1 if a free cell comes first. */
  probe(hash: number, from: number): number {
    const { cells } = this
    const shift = this.#positionBits
    const tag = hash << shift
    for (let cell = from; ; cell++) {
      if (cell === cells.length) cell = 0
      const content = cells[cell]!
      if (content === 0) return -1
      if ((content ^ tag) >>> shift === 0) return cell
    }
  }

  #blockAt(cell: number): number {
    return (this.cells[cell]! & ((1 << this.#positionBits) - 1)) >>> this.#offsetBits
  }

  /** The offset of a cell's record in the file. */
  recordAt(cell: number): number {
    return this.#blockBases[2 * this.#blockAt(cell)]! + (this.cells[cell]! & ((1 << this.#offsetBits) - 1))
  }

  baseSequenceAt(cell: number): number {
    return this.#blockBases[2 * this.#blockAt(cell) + 1]!
  }

  insert(hash: number, block: number, offset: number): void {
    const { cells } = this
    let cell = this.firstCell(hash)
    while (cells[cell] !== 0) if (++cell === cells.length) cell = 0
    cells[cell] = (hash << this.#positionBits) | (block << this.#offsetBits) | offset
  }
}
