import { sameSlices } from '@caskade/engine'
import type { SealedEntry } from './entry.js'
import { column, lineLength, type PartitionTable } from './partition-table.js'
import type { PendingFinder, PendingWrite } from './pending-writes.js'
import type { Replica } from './replica.js'
import { WriteCursor } from './write-list.js'

/** A read compares its key with so many packed writes. With more of them, `PendingWrites` is faster. */
const comparedMax = 32

/** One of 30 bits, chosen by the key. Most reads see from it that no pending entry has their key. */
function filterBitOf(source: Uint8Array, start: number, end: number): number {
  let sum = 0
  for (let at = start; at < end; at++) sum = (sum * 37 + source[at]!) & 0xf_ffff
  return 1 << (sum % 30)
}

/** Tells most reads at a leader that their key has no write that waits for its commit. Only the others ask `PendingWrites`. */
export class PendingKeys implements PendingFinder {
  readonly #table: PartitionTable
  readonly #cursor = new WriteCursor()

  constructor(table: PartitionTable) {
    this.#table = table
  }

  /** Call it before an entry is added to the journal. The table has the marks of all keys since all entries were last committed. */
  addEntry({ partition, bytes, start, end }: SealedEntry): void {
    const { numbers } = this.#table
    const line = partition * lineLength
    let keyFilter =
      numbers[line + column.last] === numbers[line + column.commit] ? 0 : numbers[line + column.keyFilter]! | 0
    for (const cursor = this.#cursor.begin(bytes, start, end); cursor.next(); )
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
      for (cursor.begin(ring.bytes(serial), ring.start(serial), ring.end(serial)); cursor.next(); )
        if (++compared > comparedMax || sameSlices(cursor.bytes, cursor.keyStart, cursor.keyEnd, source, start, end))
          return true
      serial = ring.previous(serial)
    }
    return false
  }
}
