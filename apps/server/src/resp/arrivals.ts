/** Bytes that arrive within so long count as having arrived together. */
const togetherMs = 250

/**
 * When the commands have arrived that a connection has not run yet. Their deadlines count from then, also if they wait
 * behind earlier commands. Commands that have arrived together form a group, and only the oldest group runs: its replies are
 * sent together, so later commands would hold them up until their own deadlines.
 */
export class Arrivals {
  /** Of the oldest group. */
  oldestAtMs = 0
  /** One of its commands has got no answer from its leader. */
  hasFailed = false
  /** The bytes of all other groups. */
  laterBytes = 0
  readonly #later: { readonly atMs: number; bytes: number }[] = []

  /** These bytes do not wait behind others. */
  begin(nowMs: number): void {
    this.oldestAtMs = nowMs
    this.hasFailed = false
    if (this.laterBytes === 0) return
    this.laterBytes = 0
    this.#later.length = 0
  }

  /** These bytes do. */
  add(bytes: number, nowMs: number): void {
    if (nowMs - (this.#later.at(-1)?.atMs ?? this.oldestAtMs) > togetherMs) this.#later.push({ atMs: nowMs, bytes: 0 })
    const last = this.#later.at(-1)
    if (last === undefined) return
    last.bytes += bytes
    this.laterBytes += bytes
  }

  /** The oldest group has no complete command left. Returns whether there is another one. */
  next(): boolean {
    const next = this.#later.shift()
    if (next === undefined) return false
    this.oldestAtMs = next.atMs
    this.hasFailed = false
    this.laterBytes -= next.bytes
    return true
  }
}
