/**
 * Request kinds that are not among the operation types of `workload.ts`. `authEntry` is an authentication request, and
 * `modifyEntry` is the write of a read-modify-write operation.
 */
export const authEntry = 100
export const modifyEntry = 101

/**
 * A connection's requests in flight. Replies arrive in request order, so a ring buffer suffices, with one preallocated
 * array per field. Entry `i` reads `counts[i]` records, whose numbers start at `records[i * batch]`.
 */
export class InFlightRing {
  readonly capacity: number
  readonly batch: number
  readonly kinds: Uint8Array
  /** How many records the request reads; 0 for a write. */
  readonly counts: Uint16Array
  /** Scheduled start time of each operation, from which its latency is measured. */
  readonly intendedMs: Float64Array
  readonly sequences: Uint32Array
  readonly records: Float64Array
  /**
   * For each record read, the oldest write sequence number that the reply may contain: `Verifier.floor` when the
   * request was sent.
   */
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

  /** Appends an entry and returns its index. The caller must keep the length within the constructor's `entries`. */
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
