import { sameSlices } from '@caskade/engine'
import type { SealedEntry } from './entry.js'
import { column, lineLength, type PartitionTable } from './partition-table.js'
import type { PendingFinder, PendingWrite } from './pending-writes.js'
import type { Replica } from './replica.js'
import { WriteCursor } from './write-list.js'

/**
 * Maximum number of uncommitted writes in the `EntryRing` with which a read compares its key one by one. Beyond that,
 * the `PendingWrites` index is faster.
 */
const comparedMax = 32

/** Hashes a key to one of the 30 bits of the key filter, which lets most reads rule out an uncommitted write. */
function filterBitOf(source: Uint8Array, start: number, end: number): number {
  let sum = 0
  for (let at = start; at < end; at++) sum = (sum * 37 + source[at]!) & 0xf_ffff
  return 1 << (sum % 30)
}

/**
 * Finds a key's uncommitted write at a leader. A per-partition Bloom filter and a short scan of the uncommitted entries
 * in the `EntryRing` rule out most keys. Only the remaining reads convert those entries to objects and consult
 * `PendingWrites`.
 */
export class PendingKeys implements PendingFinder {
  readonly #table: PartitionTable
  readonly #cursor = new WriteCursor()

  constructor(table: PartitionTable) {
    this.#table = table
  }

  /**
   * Adds an entry's keys to the filter. Call it before the entry is appended. The filter is reset whenever all earlier
   * entries are committed.
   */
  addEntry({ partition, bytes, start, end }: SealedEntry): void {
    const { numbers } = this.#table
    const line = partition * lineLength
    let keyFilter =
      numbers[line + column.last] === numbers[line + column.commit] ? 0 : numbers[line + column.keyFilter]! | 0
    for (const cursor = this.#cursor.begin(bytes, start, end); cursor.next();)
      keyFilter |= filterBitOf(bytes, cursor.keyStart, cursor.keyEnd)
    numbers[line + column.keyFilter] = keyFilter
  }

  find(replica: Replica, source: Uint8Array, start: number, end: number): PendingWrite | undefined {
    if (!this.mayHave(replica.partition, source, start, end)) return undefined
    replica.unpack()
    return replica.leaderState!.pending.find(replica, source, start, end)
  }

  mayHave(partition: number, source: Uint8Array, start: number, end: number): boolean {
    const { numbers } = this.#table
    const line = partition * lineLength
    if (numbers[line + column.last] === numbers[line + column.commit]) return false
    if ((numbers[line + column.keyFilter]! & filterBitOf(source, start, end)) === 0) return false
    return !this.#table.isPacked(partition) || this.#mayBePacked(line, source, start, end)
  }

  #mayBePacked(line: number, source: Uint8Array, start: number, end: number): boolean {
    const { numbers, ring } = this.#table
    const cursor = this.#cursor
    let serial = numbers[line + column.packedLast]! | 0
    let compared = 0
    for (let left = numbers[line + column.last]! - numbers[line + column.commit]!; left > 0; left--) {
      for (cursor.begin(ring.bytes(serial), ring.start(serial), ring.end(serial)); cursor.next();)
        if (++compared > comparedMax || sameSlices(cursor.bytes, cursor.keyStart, cursor.keyEnd, source, start, end))
          return true
      serial = ring.previous(serial)
    }
    return false
  }
}
