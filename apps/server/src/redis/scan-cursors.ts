/** Estimated memory of an entry besides its place. */
const entryBytes = 200

/*
 * A cursor has 53 bits, for clients in JavaScript: a 1, 17 random bits for the process, a counter of 32 bits with a random start,
 * and 3 bits for `restartsLeft`. So the cursors of other nodes, and those from before a restart, are unknown here.
 */
const cursorMin = 2 ** 52
const cursorsPerProcess = 2 ** 35

/** A scan whose cursor is lost begins again, but only so often: it must end. */
export const restartsMax = 7

/**
 * Maps the cursors of SCAN, which must be numbers, to the places where a scan continues. The memory is bounded: the
 * cursor that was unused for longest is removed first. A place always has the same cursor.
 */
export class ScanCursors {
  readonly #positions = new Map<string, string>()
  /** Only those that were made here. */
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

  /** Returns the cursor for a place. */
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

  /** The cursor may be of another node. */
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

  /** The place of a cursor, or `undefined` if it is unknown. */
  find(cursor: string): string | undefined {
    const position = this.#positions.get(cursor)
    if (position === undefined) return undefined
    this.#positions.delete(cursor)
    this.#positions.set(cursor, position)
    return position
  }

  /** For an unknown cursor. 0 for one that was removed here, so that a scan over one connection returns no key twice. */
  restartsLeft(cursor: string): number {
    const number = Number(cursor)
    const isOwn = number >= this.#first && number < this.#first + cursorsPerProcess
    return isOwn || number < cursorMin || number >= 2 * cursorMin ? 0 : number % (restartsMax + 1)
  }
}
