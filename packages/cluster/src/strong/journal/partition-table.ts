import { EntryRing } from './entry-ring.js'
import { OffsetList } from './offset-list.js'

/**
 * Column offsets within a partition's row (line) of the `PartitionTable`. `Replica` and `PartitionJournal` document the
 * columns through their accessors.
 */
export const column = {
  last: 0,
  commit: 1,
  time: 2,
  appliedTime: 3,
  acknowledged: 4,
  blockTerm: 5,
  readsUntilMs: 6,
  /** Bloom filter of the keys with uncommitted writes. See `PendingKeys`. */
  keyFilter: 7,
  /**
   * The leader's term while it holds the partition's uncommitted entries only as bytes in the `EntryRing` (packed), and
   * otherwise 0. See `Replica.unpack`.
   */
  packedTerm: 8,
  /**
   * While the uncommitted entries exist only in the `EntryRing`: the serial number of the last one, and the total size
   * of their writes.
   */
  packedLast: 9,
  packedBytes: 10,
  /**
   * Scratch value of `ReplicaData.applyEntries`, which combines several entries into one store write. It is the index
   * of this partition's last entry in the write being built, or 0 if there is none.
   */
  applying: 11,
} as const

export const lineLength = 12

/** Maximum number of offsets buffered before they are added to their partitions' lists. */
const bufferedOffsetsMax = 16_384

/**
 * The hot-path counters of all partitions of a node, in one array with one row (line) per partition. This avoids cache
 * misses: a node has about a thousand partitions with some twenty objects each, so most of those objects are not in the
 * CPU cache.
 *
 * `Replica` and `PartitionJournal` store these values only here, behind accessors. The replication fast path reads and
 * writes them directly.
 */
export class PartitionTable {
  /**
   * The counters of all partitions, `lineLength` per partition. `add` may replace the array, so do not cache it across
   * such a call.
   */
  numbers = new Float64Array(0)
  readonly ring: EntryRing = new EntryRing()
  /** For each partition, the log offsets of its entries. */
  readonly #offsets: OffsetList[] = []
  /**
   * Log offsets of new entries, as pairs of partition and offset, that have not been added to the lists in `#offsets`
   * yet. Adding them in bulk causes one cache miss per partition instead of one per entry.
   */
  #buffer = new Float64Array(2)
  #bufferLength = 0

  /** Adds a zeroed row of counters for the partition, and returns its offset in `numbers`. */
  add(partition: number): number {
    const line = partition * lineLength
    if (line >= this.numbers.length) {
      // Fill the rows of unknown partitions with NaN, so that every fast-path comparison fails for them.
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

  /**
   * Flushes the buffer of log offsets and enlarges it. Its size is limited in proportion to the number of partitions.
   * That keeps it small in the single-partition table with which each `PartitionJournal` starts.
   */
  #growBuffer(): void {
    this.#flushBuffer()
    const length = Math.min(2 * this.#buffer.length, 2 * Math.min(bufferedOffsetsMax, 64 * this.#offsets.length))
    if (length > this.#buffer.length) this.#buffer = new Float64Array(length)
  }

  /** Returns the partition's offset list itself, which the caller may modify. */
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
