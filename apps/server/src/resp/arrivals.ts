/** Commands that arrive within this time of the first one form one group, which shares a deadline. */
const groupWindowMs = 250
/** Approximate time needed to read and reject all the commands that a socket can buffer. */
const backlogMs = 1000

/**
 * Tracks when a connection's waiting commands arrived, so that `RespConnection` can compute their deadlines in a
 * cluster.
 *
 * If an earlier command got no response from its leader, a command's timeout counts from its own arrival. Otherwise it
 * counts from the last response. Commands that arrived together form a group, and only the oldest group runs. A group's
 * replies are sent together, so adding later commands would delay those replies until the later deadlines.
 */
export class Arrivals {
  /** The time from which the timeout of the oldest waiting commands counts. */
  oldestAtMs = 0
  /** Whether one of the oldest waiting commands was given extra time after its deadline, and still got no response. */
  hasTimedOutAgain = false
  /** Whether one of the oldest waiting commands got no response from its leader. */
  hasFailed = false
  /** Total bytes of the buffered commands that arrived after the oldest group, and do not run yet. */
  laterBytes = 0
  readonly #later: { readonly atMs: number; bytes: number }[] = []
  /**
   * Bytes that are read before this time are assumed to have waited in the kernel, so they share the deadline of the
   * commands received before them.
   */
  #backlogUntilMs = 0

  /**
   * Restarts the timeout of all buffered commands, as one group. Does nothing shortly after `failedUnread`. Call when
   * these commands do not wait behind others.
   */
  begin(nowMs: number): void {
    if (nowMs < this.#backlogUntilMs) return
    this.oldestAtMs = nowMs
    this.hasTimedOutAgain = false
    this.hasFailed = false
    if (this.laterBytes === 0) return
    this.laterBytes = 0
    this.#later.length = 0
  }

  /** Records bytes that have arrived behind waiting commands. */
  add(bytes: number, nowMs: number): void {
    const isLater = nowMs - (this.#later.at(-1)?.atMs ?? this.oldestAtMs) > groupWindowMs
    if (isLater && nowMs >= this.#backlogUntilMs) this.#later.push({ atMs: nowMs, bytes: 0 })
    const last = this.#later.at(-1)
    if (last === undefined) return
    last.bytes += bytes
    this.laterBytes += bytes
  }

  /**
   * Records that commands got their responses. Unless one has failed, the cluster works and later commands were merely
   * queued, so their timeout restarts.
   */
  answered(nowMs: number): void {
    if (!this.hasFailed) this.begin(nowMs)
  }

  /**
   * Records that a command got no response from its leader while the socket was paused. The arrival time of the unread
   * bytes is unknown, so they share the deadline of the commands received last. If each chunk got a new deadline, a
   * long pipeline would wait for one timeout after another.
   */
  failedUnread(nowMs: number): void {
    this.#backlogUntilMs = nowMs + backlogMs
  }

  /**
   * Advances to the next group of commands that arrived together, once the oldest has no complete command left. Returns
   * false if there is no next group.
   */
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
