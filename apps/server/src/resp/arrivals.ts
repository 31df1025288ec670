/** Commands that arrive within this time of the first one form one group, which shares a deadline. */
const groupWindowMs = 250
/** Approximate time needed to read and reject all the commands that a socket can buffer. */
const backlogMs = 1000

/**
 * Tracks when a connection's buffered commands arrived, so that `RespConnection` can compute their deadlines in a
 * cluster.
 *
 * A command's timeout normally starts at the last response from a partition leader. If an earlier command got no
 * response, it starts at the command's own arrival instead.
 *
 * Commands that arrived together form a group with one deadline, and only the oldest group runs. Running commands are
 * answered together, so running a later group too would delay the earlier replies until that group's deadline.
 */
export class Arrivals {
  /** Start time of the request timeout for the connection's oldest unanswered commands. */
  oldestAtMs = 0
  /**
   * Whether one of the connection's oldest unanswered commands was given extra time after its deadline, and still got
   * no response from its partition's leader.
   */
  hasTimedOutAgain = false
  /** Whether one of the connection's oldest unanswered commands got no response from its partition's leader. */
  hasFailed = false
  /**
   * Total bytes of the buffered commands that do not run yet, because they arrived later than the running commands and
   * have later deadlines.
   */
  laterBytes = 0
  readonly #later: { readonly atMs: number; bytes: number }[] = []
  /**
   * Until this time, newly read commands get no deadline of their own, but share that of the commands before them. They
   * are assumed to have waited in the kernel's buffer while the socket was paused.
   */
  #backlogUntilMs = 0

  /**
   * Gives all buffered commands one new timeout, starting now. Call when they do not wait behind other commands. Does
   * nothing shortly after a command has timed out while the socket was paused (see `failedUnread`).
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

  /** Records the arrival time of bytes that were received while earlier commands are still unanswered. */
  add(bytes: number, nowMs: number): void {
    const isLater = nowMs - (this.#later.at(-1)?.atMs ?? this.oldestAtMs) > groupWindowMs
    if (isLater && nowMs >= this.#backlogUntilMs) this.#later.push({ atMs: nowMs, bytes: 0 })
    const last = this.#later.at(-1)
    if (last === undefined) return
    last.bytes += bytes
    this.laterBytes += bytes
  }

  /**
   * Records that the running commands got their responses. If none of them has failed, the cluster is working, so the
   * commands queued behind them get a fresh timeout.
   */
  answered(nowMs: number): void {
    if (!this.hasFailed) this.begin(nowMs)
  }

  /**
   * Records that a command got no response from its leader while the socket was paused. Commands that are still unread
   * in the socket have an unknown arrival time, so they will share the deadline of the commands read last. With a new
   * deadline for each socket read, a long pipeline would wait for one timeout after another.
   */
  failedUnread(nowMs: number): void {
    this.#backlogUntilMs = nowMs + backlogMs
  }

  /**
   * Advances to the next group of commands, which arrived together and share a deadline. Call when the current group
   * has no complete command left. Returns false if there is no next group.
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
