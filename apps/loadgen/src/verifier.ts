import { readValueOrigin, type ValueOrigin } from './value-codec.js'

/**
 * What can be wrong with an answer.
 * - `wrong-key`: the value of another record.
 * - `corrupt`: checksum or length do not match.
 * - `stale`: older than a write that was acknowledged before the read began.
 * - `lost`: no value, although a write was acknowledged before the read began.
 * - `foreign`: a sequence that this generator never wrote.
 */
export type Violation = 'wrong-key' | 'corrupt' | 'stale' | 'lost' | 'foreign'
export const violations: readonly Violation[] = ['wrong-key', 'corrupt', 'stale', 'lost', 'foreign']

interface PendingWrite {
  sequence: number
  /** The record's floor once this write is acknowledged. */
  floor: number
}

/**
 * Checks answers. Each write to a record carries the next sequence of that record.
 *
 * The floor of a record is the smallest sequence that a read may return. When a write is acknowledged, the floor does
 * not rise to its sequence: another write, in flight at the same time with a smaller sequence, may have been applied
 * later. It rises to the smallest sequence that was in flight when the acknowledged write was sent. A write that was
 * refused or cut off may still be applied at any time, so it counts as in flight for ever.
 *
 * Memory: 8 bytes per record, an object per write in flight, and a map entry per record with a write of unknown
 * outcome.
 */
export class Verifier {
  #acknowledged: Uint32Array
  #issued: Uint32Array
  #records: number
  readonly #pending = new Map<number, PendingWrite[]>()
  /** By record: the smallest sequence whose outcome is unknown. */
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

  /** The outcome of the write is unknown: from now on its value and the earlier one are both correct. */
  abandon(record: number, sequence: number): void {
    if (this.#takePending(record, sequence) === undefined) return
    this.#uncertain.set(record, Math.min(sequence, this.#uncertain.get(record) ?? sequence))
  }

  /** The smallest sequence that a read may return if it begins now. 0: the record may be missing. */
  floor(record: number): number {
    return record < this.#records ? this.#acknowledged[record]! : 0
  }

  /** `floor`: the record's floor when the read began. */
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

  /** For a value that a scan returned under `key`. */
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

  /** By record number, for the state file. Valid until the next write. */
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
