import type { Reply } from './driver.js'
import type { InFlightRing } from './in-flight-ring.js'
import type { RunTally } from './run-tally.js'
import type { Verifier } from './verifier.js'
import { scanOperation } from './workload.js'

/** Checks read and scan replies with the `Verifier`, and counts the violations. */
export class ReplyChecker {
  readonly #verifier: Verifier
  readonly #tally: RunTally
  readonly #keyOf: (record: number) => string

  constructor(verifier: Verifier, tally: RunTally, keyOf: (record: number) => string) {
    this.#verifier = verifier
    this.#tally = tally
    this.#keyOf = keyOf
  }

  /** Checks `reply` against its request, which is at index `entry` of `ring`. */
  check(ring: InFlightRing, entry: number, reply: Reply): void {
    this.#tally.verified += reply.count
    if (ring.kinds[entry] === scanOperation) this.#checkScan(ring, entry, reply)
    else this.#checkRead(ring, entry, reply)
  }

  #checkRead(ring: InFlightRing, entry: number, reply: Reply): void {
    const verifier = this.#verifier
    const base = entry * ring.batch
    const count = ring.counts[entry]!
    const replyKey = reply.keys[0]
    if (count === 1 && replyKey !== undefined && replyKey !== this.#keyOf(ring.records[base]!)) {
      this.#tally.violation(
        'wrong-key',
        () => `asked for ${this.#keyOf(ring.records[base]!)}, answered with ${replyKey}`,
      )
      return
    }
    for (let i = 0; i < count; i++) {
      const record = ring.records[base + i]!
      const floor = ring.floors[base + i]!
      const at = this.#replyIndexOf(reply, i, record)
      const absent = at < 0 || reply.starts[at]! < 0
      const violation = absent
        ? verifier.checkAbsent(floor)
        : verifier.check(record, floor, reply.bytes, reply.starts[at]!, reply.ends[at]!)
      if (violation !== undefined) this.#tally.violation(violation, () => `key ${this.#keyOf(record)}`)
    }
  }

  /**
   * Checks that a scan's keys ascend and that each value belongs to its key. An empty result is a violation if the
   * requested record must exist.
   */
  #checkScan(ring: InFlightRing, entry: number, reply: Reply): void {
    const base = entry * ring.batch
    if (reply.count === 0) {
      const violation = this.#verifier.checkAbsent(ring.floors[base]!)
      if (violation !== undefined) {
        this.#tally.violation(violation, () => `a range that must contain ${this.#keyOf(ring.records[base]!)} is empty`)
      }
    }
    let before = ''
    for (let i = 0; i < reply.count; i++) {
      const key = reply.keys[i] ?? ''
      const previous = before
      if (key <= previous)
        this.#tally.violation('wrong-key', () => `a range is out of order: ${key} comes after ${previous}`)
      before = key
      const violation = this.#verifier.checkScanned(key, this.#keyOf, reply.bytes, reply.starts[i]!, reply.ends[i]!)
      if (violation !== undefined) this.#tally.violation(violation, () => `key ${key}`)
    }
  }

  /**
   * Returns the index in the reply of the request's record `i`, or -1 if it is missing. Matches by key if the reply has
   * keys.
   */
  #replyIndexOf(reply: Reply, i: number, record: number): number {
    if (i < reply.count && reply.keys[i] === undefined) return i
    const key = this.#keyOf(record)
    if (i < reply.count && reply.keys[i] === key) return i
    const at = reply.keys.indexOf(key)
    return at < reply.count ? at : -1
  }
}
