import { readValueOrigin, type ValueOrigin } from './value-codec.js'

/**
 * The ways in which a reply can fail verification.
 * - `wrong-key`: the value belongs to another record.
 * - `corrupt`: the checksum or length does not match.
 * - `stale`: the value is older than a write that was acknowledged before the read began.
 * - `lost`: the value is missing, although a write was acknowledged before the read began.
 * - `foreign`: this generator never wrote the value's sequence.
 */
export type Violation = 'wrong-key' | 'corrupt' | 'stale' | 'lost' | 'foreign'
export const violations: readonly Violation[] = ['wrong-key', 'corrupt', 'stale', 'lost', 'foreign']

interface PendingWrite {
  sequence: number
  /**
   * Once this write is acknowledged, a read of the record is stale if it returns a write with a lower sequence number
   * than this.
   */
  floor: number
}

/**
 * Tracks the writes of a verified run, and checks the values that reads return. All connections share one verifier. The
 * writes of each record are numbered in sequence, and each value contains its sequence number.
 *
 * A record's floor is the smallest sequence that a read may return. When a write is acknowledged, the floor rises to
 * the smallest sequence that was in flight when that write was sent. It cannot simply rise to the write's own sequence,
 * because the server may have applied a concurrent write with a smaller sequence later. A write that was refused or
 * lost its connection may still be applied at any time, so it counts as in flight forever.
 *
 * Memory: 8 bytes per record, an object per write in flight, and a map entry per record with a write of unknown
 * outcome.
 */
export class Verifier {
  #acknowledged: Uint32Array
  #issued: Uint32Array
  #records: number
  readonly #pending = new Map<number, PendingWrite[]>()
  /** By record number: the smallest sequence number among the record's writes whose outcome is unknown. */
  readonly #uncertain = new Map<number, number>()
  readonly #origin: ValueOrigin = { record: 0, sequence: 0 }

  constructor(records: number, acknowledged?: Uint32Array, issued?: Uint32Array) {
    this.#records = records
    this.#acknowledged = acknowledged ?? new Uint32Array(records)
    this.#issued = issued ?? new Uint32Array(records)
  }

  get records(): number {
    return this.#records
  }

  /** Returns the sequence for the next write of this record. */
  issue(record: number): number {
    this.#grow(record)
    const sequence = this.#issued[record]! + 1
    this.#issued[record] = sequence
    const uncertain = this.#uncertain.get(record) ?? sequence
    const pending = this.#pending.get(record)
    if (pending === undefined) this.#pending.set(record, [{ sequence, floor: uncertain }])
    else pending.push({ sequence, floor: Math.min(uncertain, pending[0]!.sequence) })
    return sequence
  }

  acknowledge(record: number, sequence: number): void {
    const write = this.#takePending(record, sequence)
    if (write !== undefined && write.floor > this.#acknowledged[record]!) this.#acknowledged[record] = write.floor
  }

  /** Marks a write's outcome as unknown. From then on, reads may return either its value or the previous one. */
  abandon(record: number, sequence: number): void {
    if (this.#takePending(record, sequence) === undefined) return
    this.#uncertain.set(record, Math.min(sequence, this.#uncertain.get(record) ?? sequence))
  }

  /** Returns the smallest sequence that a read starting now may return, or 0 if the record may be missing. */
  floor(record: number): number {
    return record < this.#records ? this.#acknowledged[record]! : 0
  }

  /**
   * Checks a read that found no value. `floor` is above 0 if a write of the record was acknowledged before the read
   * began, in which case the value is lost.
   */
  checkAbsent(floor: number): Violation | undefined {
    return floor > 0 ? 'lost' : undefined
  }

  check(record: number, floor: number, bytes: Uint8Array, start: number, end: number): Violation | undefined {
    const origin = this.#origin
    if (!readValueOrigin(bytes, start, end, origin)) return 'corrupt'
    if (origin.record !== record) return 'wrong-key'
    if (origin.sequence < floor) return 'stale'
    return this.#wasIssued(origin) ? undefined : 'foreign'
  }

  /** Checks a value that a scan returned under `key`. Staleness is not checked. */
  checkScanned(
    key: string,
    keyOf: (record: number) => string,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): Violation | undefined {
    const origin = this.#origin
    if (!readValueOrigin(bytes, start, end, origin)) return 'corrupt'
    if (keyOf(origin.record) !== key) return 'wrong-key'
    return this.#wasIssued(origin) ? undefined : 'foreign'
  }

  /**
   * Returns the two arrays that are saved for the next run (`--state`), both indexed by record number. `acknowledged`
   * holds the oldest write sequence number that a read may return, and `issued` the newest one sent to the server. The
   * arrays are valid until the next write.
   */
  sequences(): { acknowledged: Uint32Array; issued: Uint32Array } {
    return {
      acknowledged: this.#acknowledged.subarray(0, this.#records),
      issued: this.#issued.subarray(0, this.#records),
    }
  }

  #wasIssued(origin: ValueOrigin): boolean {
    return origin.record < this.#records && origin.sequence > 0 && origin.sequence <= this.#issued[origin.record]!
  }

  #takePending(record: number, sequence: number): PendingWrite | undefined {
    const pending = this.#pending.get(record)
    const at = pending?.findIndex((write) => write.sequence === sequence) ?? -1
    if (pending === undefined || at < 0) return undefined
    if (pending.length === 1) this.#pending.delete(record)
    return pending.splice(at, 1)[0]
  }

  #grow(record: number): void {
    if (record < this.#records) return
    this.#records = record + 1
    if (record < this.#issued.length) return
    const length = Math.max(record + 1, this.#issued.length * 2, 1024)
    this.#acknowledged = resized(this.#acknowledged, length)
    this.#issued = resized(this.#issued, length)
  }
}

function resized(array: Uint32Array, length: number): Uint32Array {
  const larger = new Uint32Array(length)
  larger.set(array)
  return larger
}
