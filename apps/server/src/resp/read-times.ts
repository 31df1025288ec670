/** Maximum number of socket reads whose times are tracked. Further reads count as part of the last one. */
const readsMax = 1024

/** Tracks when the bytes in a connection's receive buffer were read from the socket, for the latency metrics. */
export class ReadTimes {
  #oldestMs = 0
  /**
   * Time and size of each socket read that happened while earlier commands were still unanswered. `#laterBytes` is the
   * total size of these reads.
   */
  readonly #later: { readonly atMs: number; bytes: number }[] = []
  #laterBytes = 0

  /** Whether all remaining commands have the same time of arrival. */
  get isOneRead(): boolean {
    return this.#laterBytes === 0
  }

  /** Treats all buffered bytes as having been read at `nowMs`. */
  restart(nowMs: number): void {
    this.#oldestMs = nowMs
    if (this.#laterBytes > 0) this.#laterBytes = this.#later.length = 0
  }

  append(bytes: number, nowMs: number): void {
    if (this.#later.length < readsMax) this.#later.push({ atMs: nowMs, bytes: 0 })
    this.#later.at(-1)!.bytes += bytes
    this.#laterBytes += bytes
  }

  /**
   * Returns when a command's last byte was read, given the number of buffered bytes after that command. Call in command
   * order.
   */
  arrivalMs(bytesAfter: number): number {
    while (this.#laterBytes > Math.max(0, bytesAfter)) {
      const { atMs, bytes } = this.#later.shift()!
      this.#oldestMs = atMs
      this.#laterBytes -= bytes
    }
    return this.#oldestMs
  }
}
