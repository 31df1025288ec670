/** Bytes that arrive within this time of a group's start belong to that group. */
const groupWindowMs = 250
/** Approximate time needed to read and reject all the commands that a socket can buffer. */
const backlogMs = 1000

/**
 * Tracks when a connection's waiting commands arrived, so that `RespConnection` can compute their deadlines in a
 * cluster.
 *
 * Behind a command that gets no response, a command's timeout counts from its arrival. Otherwise it counts from the
 * last response. Commands that arrived together form a group, and only the oldest group runs. A group's replies are
 * sent together, so adding later commands would delay those replies until the later deadlines.
 */
export class Arrivals {
  /** The time from which the oldest group's timeout counts. */
  oldestAtMs = 0
  /** Whether an overdue command in the oldest group was given extra time, and still got no response. */
  hasTimedOutAgain = false
  /** Whether a command in the oldest group got no response from its leader. */
  hasFailed = false
  /** Total bytes of all groups after the oldest. */
  laterBytes = 0
  readonly #later: { readonly atMs: number; bytes: number }[] = []
  /** Bytes that are read before this time are assumed to have waited in the kernel, and join the newest group. */
  #backlogUntilMs = 0

  /**
   * Merges all buffered bytes into one group whose timeout starts now, except shortly after `failedUnread`. Call when
   * the bytes do not wait behind other commands.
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
   * bytes is unknown, so they join the newest group. If each chunk got a new deadline, a long pipeline would wait for
   * one timeout after another.
   */
  failedUnread(nowMs: number): void {
    this.#backlogUntilMs = nowMs + backlogMs
  }

  /**
   * Advances to the next group, once the oldest has no complete command left. Returns false if there is no next group.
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
