/** Estimated memory per cursor, besides its position string. */
const entryBytes = 200

/*
 * A cursor has 53 bits, so that JavaScript clients can hold it in a number: a leading 1, 17 random bits that identify
 * the process, a 32-bit counter with a random start, and 3 bits for `restartsLeft`. Cursors from other nodes or from
 * before a restart are therefore not mistaken for local ones.
 */
const cursorMin = 2 ** 52
const cursorsPerProcess = 2 ** 35

/** Maximum number of times that a scan starts over after losing its cursor. The limit ensures that the scan ends. */
export const restartsMax = 7

/**
 * Maps SCAN cursors, which must be numbers, to the positions at which scans continue.
 *
 * Each node has one table, and each command that is offloaded to a worker thread has its own. Memory is bounded by
 * evicting the least recently used cursor. Until that eviction, `remember` returns the same cursor for the same
 * position.
 */
export class ScanCursors {
  readonly #positions = new Map<string, string>()
  /** Reverse map from position to cursor, only for the cursors that this table has issued. */
  readonly #cursors = new Map<string, string>()
  readonly #bytesMax: number
  readonly #first: number
  #next: number
  #bytes = 0

  constructor(bytesMax: number, random: () => number) {
    this.#bytesMax = bytesMax
    this.#first = cursorMin + Math.floor(random() * (cursorMin / cursorsPerProcess)) * cursorsPerProcess
    this.#next = Math.floor(random() * 2 ** 32)
  }

  /** Returns the cursor for a position, and issues one if necessary. */
  remember(position: string, restartsLeft = 0): string {
    let cursor = this.#cursors.get(position)
    if (cursor === undefined) {
      this.#next = (this.#next + 1) >>> 0
      cursor = `${this.#first + this.#next * (restartsMax + 1) + restartsLeft}`
      this.#cursors.set(position, cursor)
    }
    this.store(cursor, position)
    return cursor
  }

  /** Stores a cursor's position. The cursor may have been issued by another node. */
  store(cursor: string, position: string): void {
    if (this.find(cursor) !== undefined) return
    this.#positions.set(cursor, position)
    this.#bytes += 2 * position.length + entryBytes
    for (const [oldest, oldPosition] of this.#positions) {
      if (this.#bytes <= this.#bytesMax || oldest === cursor) break
      this.#positions.delete(oldest)
      if (this.#cursors.get(oldPosition) === oldest) this.#cursors.delete(oldPosition)
      this.#bytes -= 2 * oldPosition.length + entryBytes
    }
  }

  /** Returns a cursor's position and marks the cursor as recently used. Returns `undefined` if it is unknown. */
  find(cursor: string): string | undefined {
    const position = this.#positions.get(cursor)
    if (position === undefined) return undefined
    this.#positions.delete(cursor)
    this.#positions.set(cursor, position)
    return position
  }

  /**
   * Call for a cursor whose position this table does not know. Returns how many more times its scan may restart from
   * the first key. Returns 0 if this table itself issued the cursor and has since evicted it, because a restart would
   * repeat keys, and a scan over one connection must never return a key twice.
   */
  restartsLeft(cursor: string): number {
    const number = Number(cursor)
    const isOwn = number >= this.#first && number < this.#first + cursorsPerProcess
    return isOwn || number < cursorMin || number >= 2 * cursorMin ? 0 : number % (restartsMax + 1)
  }
}
