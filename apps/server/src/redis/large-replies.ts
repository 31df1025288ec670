import { freshMs, largeReplyBytes } from '../routing/request/response-limits.js'

export interface LargeRepliesHost {
  readonly limits: { readonly clientsBytesMax: number }
  /** The memory of all connections. While it is low, none has to be looked at. */
  clientBytes(): number
  nowMs(): number
  /** `heldBytes` is the part of a connection's `bytes` that waits for the cluster, and not for the client. */
  connectionOf(client: number): { bytes(): number; readonly heldBytes: number } | undefined
}

/**
 * Keeps a burst of large replies within the memory for Redis clients, so that none of them is evicted. A reply that waits
 * for its client counts only for `freshMs`, so clients that do not read delay the others for no longer than that.
 */
export class LargeReplies {
  readonly #host: LargeRepliesHost
  /** The time of each connection's latest large reply. */
  readonly #notedAtMs = new Map<number, number>()

  constructor(host: LargeRepliesHost) {
    this.#host = host
  }

  /** Call it for a reply that stays in memory. */
  note(client: number, bytes: number): void {
    if (bytes >= largeReplyBytes) this.#notedAtMs.set(client, this.#host.nowMs())
  }

  /** Call it when a connection has closed. */
  forget(client: number): void {
    this.#notedAtMs.delete(client)
  }

  /** Whether commands must wait, because the replies of several connections take half of the memory. */
  get areCrowded(): boolean {
    if (this.#notedAtMs.size < 2) return false
    const bytesMax = this.#host.limits.clientsBytesMax / 2
    return this.#host.clientBytes() > bytesMax && this.#freshBytes() > bytesMax && this.#notedAtMs.size > 1
  }

  /**
   * Whether a reply from another node may be kept. Its command could not wait, because the size was unknown when it was
   * sent.
   */
  hasRoomFor(bytes: number): boolean {
    const leftBytes = (3 / 4) * this.#host.limits.clientsBytesMax - bytes
    return (
      bytes < largeReplyBytes || this.#host.clientBytes() <= leftBytes || this.#freshBytes() <= Math.max(0, leftBytes)
    )
  }

  #freshBytes(): number {
    const oldestMs = this.#host.nowMs() - freshMs
    let sum = 0
    for (const [client, atMs] of this.#notedAtMs) {
      const connection = this.#host.connectionOf(client)
      const bytes = (atMs > oldestMs ? connection?.bytes() : connection?.heldBytes) ?? 0
      if (bytes < largeReplyBytes) this.#notedAtMs.delete(client)
      else sum += bytes
    }
    return sum
  }
}
