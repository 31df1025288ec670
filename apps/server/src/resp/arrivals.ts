/** Bytes that arrive within so long count as having arrived together. */
const groupWindowMs = 250
/** About so long it takes to read and refuse what a socket can hold. */
const backlogMs = 1000

/**
 * When the commands have arrived that a connection has not run yet. Their deadlines count from then if they wait behind a
 * command that gets no answer, and otherwise from the last answer. Commands that have arrived together form a group, and only the oldest group runs: its replies are
 * sent together, so later commands would hold them up until their own deadlines.
 */
export class Arrivals {
  /** Of the oldest group. */
  oldestAtMs = 0
  /** An overdue command of the oldest group has got more time, and still no answer. */
  hasTimedOutAgain = false
  /** A command of the oldest group has got no answer. */
  hasFailed = false
  /** The bytes of all other groups. */
  laterBytes = 0
  readonly #later: { readonly atMs: number; bytes: number }[] = []
  /** Bytes that are read until then have waited in the kernel. They belong to the newest group. */
  #backlogUntilMs = 0

  /** These bytes do not wait behind others. */
  begin(nowMs: number): void {
    if (nowMs < this.#backlogUntilMs) return
    this.oldestAtMs = nowMs
    this.hasTimedOutAgain = false
    this.hasFailed = false
    if (this.laterBytes === 0) return
    this.laterBytes = 0
    this.#later.length = 0
  }

  /** These bytes do. */
  add(bytes: number, nowMs: number): void {
    const isLater = nowMs - (this.#later.at(-1)?.atMs ?? this.oldestAtMs) > groupWindowMs
    if (isLater && nowMs >= this.#backlogUntilMs) this.#later.push({ atMs: nowMs, bytes: 0 })
    const last = this.#later.at(-1)
    if (last === undefined) return
    last.bytes += bytes
    this.laterBytes += bytes
  }

  /** Commands were answered. So the cluster works, and those behind them have only waited for their turn. */
  answered(nowMs: number): void {
    if (!this.hasFailed) this.begin(nowMs)
  }

  /**
   * A command has got no answer from its leader, and the socket was not read meanwhile. So nobody knows when its next bytes have
   * arrived. With a new deadline for each part of them, a long pipeline would wait again and again.
   */
  failedUnread(nowMs: number): void {
    this.#backlogUntilMs = nowMs + backlogMs
  }

  /** The oldest group has no complete command left. Returns whether there is another one. */
  next(): boolean {
    const next = this.#later.shift()
    if (next === undefined) return false
    this.oldestAtMs = next.atMs
    this.hasTimedOutAgain = false
    this.hasFailed = false
    this.laterBytes -= next.bytes
    return true
  }
}
