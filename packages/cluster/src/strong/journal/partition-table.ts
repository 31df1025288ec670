import { EntryRing } from './entry-ring.js'
import { OffsetList } from './offset-list.js'

/** The numbers in a line of a `PartitionTable`. `Replica` and `PartitionJournal` say what they mean. */
export const column = {
  last: 0,
  commit: 1,
  time: 2,
  appliedTime: 3,
  acknowledged: 4,
  blockTerm: 5,
  readsUntilMs: 6,
  /** See `PendingKeys`. */
  keyFilter: 7,
  /** The term in which the partition is packed: see `Replica.unpack`. 0: it is not. */
  packedTerm: 8,
  /** The serial of the last packed entry, and the bytes of all their writes. */
  packedLast: 9,
  packedBytes: 10,
  /** Only during `ReplicaData.applyEntries`: the last of its entries that is being applied. */
  applying: 11,
} as const

export const lineLength = 12

/** So many places wait to be added to the lists of their partitions. */
const bufferedOffsetsMax = 16_384

/**
 * What each read or write needs of its partition, for all partitions of a node in one array. A node has about a thousand
 * partitions, each with some twenty objects, so few of those are in the cache of the processor. `Replica` and `PartitionJournal`
 * keep these numbers here and nowhere else. The loops over blocks use them directly.
 */
export class PartitionTable {
  /** It is replaced when a line is added. */
  numbers = new Float64Array(0)
  readonly ring: EntryRing = new EntryRing()
  /** By partition: where its entries are in the log. */
  readonly #offsets: OffsetList[] = []
  /** Pairs of a partition and a place. Adding many at once misses the cache once for each partition, not for each entry. */
  #buffer = new Float64Array(2)
  #bufferLength = 0

  /** Adds an empty line, and returns where it begins. */
  add(partition: number): number {
    const line = partition * lineLength
    if (line >= this.numbers.length) {
      // No finding holds for a line that is not in use.
      const larger = new Float64Array(2 * line + lineLength).fill(Number.NaN)
      larger.set(this.numbers)
      this.numbers = larger
    }
    this.numbers.fill(0, line, line + lineLength)
    this.setOffsets(partition, new OffsetList())
    return line
  }

  isPacked(partition: number): boolean {
    return this.numbers[partition * lineLength + column.packedTerm]! > 0
  }

  addOffset(partition: number, offset: number): void {
    if (this.#bufferLength === this.#buffer.length) this.#growBuffer()
    this.#buffer[this.#bufferLength++] = partition
    this.#buffer[this.#bufferLength++] = offset
  }

  /** Each journal begins with a table of its own, which should stay small. */
  #growBuffer(): void {
    this.#flushBuffer()
    const length = Math.min(2 * this.#buffer.length, 2 * Math.min(bufferedOffsetsMax, 64 * this.#offsets.length))
    if (length > this.#buffer.length) this.#buffer = new Float64Array(length)
  }

  /** The caller may change the list. */
  offsetsOf(partition: number): OffsetList {
    if (this.#bufferLength > 0) this.#flushBuffer()
    return this.#offsets[partition]!
  }

  setOffsets(partition: number, offsets: OffsetList): void {
    this.#flushBuffer()
    this.#offsets[partition] = offsets
  }

  #flushBuffer(): void {
    const buffer = this.#buffer
    for (let i = 0; i < this.#bufferLength; i += 2) this.#offsets[buffer[i]! | 0]!.push(buffer[i + 1]!)
    this.#bufferLength = 0
  }
}
