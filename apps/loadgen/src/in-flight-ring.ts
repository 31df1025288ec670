/** Kinds beside those in `workload.ts`: an authentication, and the write of a read-modify-write. */
export const authEntry = 100
export const modifyEntry = 101

/**
 * The requests of one connection that wait for a reply. Replies come in the order of the requests, so this is a ring
 * buffer: one array per field, allocated once. Entry `i` asked for the records `records[i * batch, i * batch +
 * counts[i])`.
 */
export class InFlightRing {
  readonly capacity: number
  readonly batch: number
  readonly kinds: Uint8Array
  /** How many records the request reads; 0 for a write. */
  readonly counts: Uint16Array
  /** When the operation was to start. */
  readonly intendedMs: Float64Array
  readonly sequences: Uint32Array
  readonly records: Float64Array
  /** `Verifier.floor` of each record when the request was sent. */
  readonly floors: Uint32Array
  readonly #mask: number
  #head = 0
  #length = 0

  constructor(entries: number, batch: number) {
    this.capacity = 2 ** Math.ceil(Math.log2(Math.max(2, entries)))
    this.batch = batch
    this.#mask = this.capacity - 1
    this.kinds = new Uint8Array(this.capacity)
    this.counts = new Uint16Array(this.capacity)
    this.intendedMs = new Float64Array(this.capacity)
    this.sequences = new Uint32Array(this.capacity)
    this.records = new Float64Array(this.capacity * batch)
    this.floors = new Uint32Array(this.capacity * batch)
  }

  get length(): number {
    return this.#length
  }

  /** Returns the number of the new entry. The caller never adds more than `entries`. */
  push(kind: number, count: number, intendedMs: number): number {
    const entry = (this.#head + this.#length++) & this.#mask
    this.kinds[entry] = kind
    this.counts[entry] = count
    this.intendedMs[entry] = intendedMs
    this.sequences[entry] = 0
    return entry
  }

  get oldest(): number {
    return this.#head
  }

  shift(): void {
    this.#head = (this.#head + 1) & this.#mask
    this.#length--
  }
}
