import type { Socket } from 'node:net'
import { queuedBytes, receiveBytes } from '@caskade/cluster'
import { pushChunk } from '@caskade/engine/internal'
import type { RespNode } from '../redis/sessions/session.js'

/** So often it is checked whether the client has read something. */
const checkEveryMs = 50
/** A client with the longest backlog is closed when it has read nothing for so long. */
const fullMs = 2000

export interface UnreadRepliesHost {
  /** Commands wait until the client has read. */
  isBlocked(): boolean
  /** `creditBytes` has risen: run more commands. */
  unblock(): void
  disconnect(): void
}

/**
 * Watches a client while its replies pile up. If it reads, however slowly, its commands wait in the network.
 *
 * But a blocking client writes its whole pipeline before it reads, so the node must not wait for it. When it has read
 * nothing for a moment, the node goes on receiving. It runs commands while their replies take about as much memory as they
 * would themselves, and keeps the others in a backlog.
 */
export class UnreadReplies {
  /** So many more bytes of replies than usual may be unsent. */
  creditBytes = 0
  backlogBytes = 0
  #backlog: Buffer[] = []
  readonly #socket: Socket
  readonly #node: Pick<RespNode, 'limits' | 'clientBytes' | 'evict' | 'onEvent'>
  readonly #host: UnreadRepliesHost
  #timer: NodeJS.Timeout | undefined
  #progress = ''
  /** For so long the client has read nothing. Time in which this process was held up does not count. */
  #stalledMs = 0

  constructor(socket: Socket, node: RespNode, host: UnreadRepliesHost) {
    this.#socket = socket
    this.#node = node
    this.#host = host
  }

  /** Until `drained`. */
  watch(): void {
    if (this.#timer !== undefined) return
    this.#progress = this.#progressNow()
    this.#timer = setInterval(() => this.#check(), checkEveryMs).unref()
  }

  drained(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#stalledMs = 0
    this.creditBytes = 0
  }

  /** Call it with all received bytes. True: they are in the backlog, and `next` returns them. */
  tryBuffer(bytes: Buffer, length: number): boolean {
    const { limits } = this.#node
    const isBlocked = this.#host.isBlocked()
    if (this.backlogBytes === 0 && !isBlocked) {
      this.#addCredit(length)
      return false
    }
    pushChunk(this.#backlog, Buffer.from(bytes.subarray(0, length)))
    this.#count(length)
    if (!isBlocked || this.#stalledMs === 0 || this.backlogBytes >= limits.queryBytesMax) this.#socket.pause()
    if (this.#node.clientBytes > limits.clientsBytesMax) this.#node.evict()
    return true
  }

  /** The oldest bytes of the backlog. */
  next(): Buffer | undefined {
    const chunk = this.#backlog.shift()
    if (chunk === undefined) return undefined
    this.#count(-chunk.length)
    this.#addCredit(chunk.length)
    return chunk
  }

  close(): void {
    this.drained()
    this.#backlog = []
    this.#count(-this.backlogBytes)
  }

  #count(bytes: number): void {
    this.backlogBytes += bytes
    this.#node.clientBytes += bytes
  }

  #addCredit(commandBytes: number): void {
    if (this.#stalledMs > 0)
      this.creditBytes = Math.min(this.creditBytes + 2 * commandBytes, this.#node.limits.queryBytesMax)
  }

  /** Changes when the system has taken bytes. */
  #progressNow(): string {
    const socket = this.#socket
    return `${socket.bytesWritten - socket.writableLength} ${queuedBytes(socket)}`
  }

  #check(): void {
    const { limits, onEvent } = this.#node
    const progress = this.#progressNow()
    this.#stalledMs = progress === this.#progress ? this.#stalledMs + checkEveryMs : 0
    this.#progress = progress
    if (this.#stalledMs === 0) return
    const isFull = this.backlogBytes >= limits.queryBytesMax
    if (isFull && this.#stalledMs >= fullMs) {
      onEvent('warn', 'connection closed: it sends more than client-query-buffer-limit, and reads no replies', {
        client: `${this.#socket.remoteAddress}:${this.#socket.remotePort}`,
        bytesMax: limits.queryBytesMax,
      })
      this.#host.disconnect()
    } else if (this.#stalledMs >= limits.slowReaderMs) this.#host.disconnect()
    else if (this.creditBytes === 0) {
      // Enough for the rest of the bytes that are being run.
      this.creditBytes = 4 * receiveBytes
      this.#host.unblock()
    } else if (!isFull && this.#host.isBlocked()) this.#socket.resume()
  }
}
