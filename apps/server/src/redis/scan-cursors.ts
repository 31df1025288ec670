/** Estimated memory of an entry besides its place. */
const entryBytes = 200

/*
 * A cursor has 53 bits, for clients in JavaScript: a 1, 17 random bits for the process, a counter of 32 bits with a random start,
 * and 3 bits for `restartsLeft`. So the cursors of other nodes, and those from before a restart, are unknown here.
 */
const cursorMin = 2 ** 52
const cursorsOfProcess = 2 ** 35

/** A scan whose cursor is lost begins again, but only so often: it must end. */
export const restartsMax = 7

/**
 * Maps the cursors of SCAN, which must be numbers, to the places where a scan continues. The memory is bounded: the
 * cursor that was unused for longest is removed first. A place always has the same cursor.
 */
export class ScanCursors {
  readonly #places = new Map<string, string>()
  /** Only those that were made here. */
  readonly #cursors = new Map<string, string>()
  readonly #bytesMax: number
  readonly #first: number
  #next: number
  #bytes = 0

  constructor(bytesMax: number, random: () => number) {
    this.#bytesMax = bytesMax
    this.#first = cursorMin + Math.floor(random() * (cursorMin / cursorsOfProcess)) * cursorsOfProcess
    this.#next = Math.floor(random() * 2 ** 32)
  }

  /** Returns the cursor for a place. */
  remember(place: string, restartsLeft = 0): string {
    let cursor = this.#cursors.get(place)
    if (cursor === undefined) {
      this.#next = (this.#next + 1) >>> 0
      cursor = `${this.#first + this.#next * (restartsMax + 1) + restartsLeft}`
      this.#cursors.set(place, cursor)
    }
    this.keep(cursor, place)
    return cursor
  }

  /** The cursor may be of another node. */
  keep(cursor: string, place: string): void {
    if (this.find(cursor) !== undefined) return
    this.#places.set(cursor, place)
    this.#bytes += 2 * place.length + entryBytes
    for (const [oldest, its] of this.#places) {
      if (this.#bytes <= this.#bytesMax || oldest === cursor) break
      this.#places.delete(oldest)
      if (this.#cursors.get(its) === oldest) this.#cursors.delete(its)
      this.#bytes -= 2 * its.length + entryBytes
    }
  }

  /** The place of a cursor, or `undefined` if it is unknown. */
  find(cursor: string): string | undefined {
    const place = this.#places.get(cursor)
    if (place === undefined) return undefined
    this.#places.delete(cursor)
    this.#places.set(cursor, place)
    return place
  }

  /** For an unknown cursor. 0 for one that was removed here, so that a scan over one connection returns no key twice. */
  restartsLeft(cursor: string): number {
    const number = Number(cursor)
    const isOwn = number >= this.#first && number < this.#first + cursorsOfProcess
    return isOwn || number < cursorMin || number >= 2 * cursorMin ? 0 : number % (restartsMax + 1)
  }
}
