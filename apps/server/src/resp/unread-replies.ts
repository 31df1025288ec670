import type { Socket } from 'node:net'
import { queuedBytes, receiveBytes } from '@caskade/cluster/internal'
import { pushChunk } from '@caskade/engine/internal'
import type { RespNode } from '../redis/sessions/session.js'

/** Interval at which to check whether the client has read any replies. */
const checkEveryMs = 50
/**
 * If a client's buffered commands have reached their size limit, and it reads no replies for this long, it is
 * disconnected.
 */
const fullMs = 2000

export interface UnreadRepliesHost {
  /** Whether commands are waiting for the client to read its replies. */
  isBlocked(): boolean
  /** Resumes the client's commands, after its allowance for unsent replies (`creditBytes`) has increased. */
  unblock(): void
  disconnect(): void
}

/**
 * Applies backpressure to a client whose unsent replies pile up. `ConnectionOutput` creates this object on demand. As
 * long as the client reads, however slowly, its further commands wait in the network.
 *
 * A blocking client, however, writes its entire pipeline before it reads, so waiting for it would deadlock. Once a
 * client has read nothing for a moment, the node therefore resumes receiving. It runs commands while their replies need
 * about as much memory as the commands themselves, and keeps the other commands in a backlog.
 */
export class UnreadReplies {
  /** Number of reply bytes that may be unsent in addition to `outputBytesSoft`. */
  creditBytes = 0
  backlogBytes = 0
  #backlog: Buffer[] = []
  readonly #socket: Socket
  readonly #node: Pick<RespNode, 'limits' | 'clientBytes' | 'evict' | 'log'>
  readonly #host: UnreadRepliesHost
  #timer: NodeJS.Timeout | undefined
  #progress = ''
  /** How long the client has read nothing. It is counted in timer ticks, so stalls of this process do not count. */
  #stalledMs = 0

  constructor(socket: Socket, node: RespNode, host: UnreadRepliesHost) {
    this.#socket = socket
    this.#node = node
    this.#host = host
  }

  /** Starts checking the client's progress periodically, until `drained` is called. */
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

  /**
   * Call for every socket read. Buffers the bytes and returns true if commands are waiting for the client to read its
   * replies, or if earlier bytes are still buffered. `next` returns buffered bytes later.
   */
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

  /** Removes and returns the oldest chunk of the backlog. */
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

  /** Returns a value that changes whenever the kernel accepts bytes from the socket. */
  #progressNow(): string {
    const socket = this.#socket
    return `${socket.bytesWritten - socket.writableLength} ${queuedBytes(socket)}`
  }

  #check(): void {
    const { limits, log } = this.#node
    const progress = this.#progressNow()
    this.#stalledMs = progress === this.#progress ? this.#stalledMs + checkEveryMs : 0
    this.#progress = progress
    if (this.#stalledMs === 0) return
    const isFull = this.backlogBytes >= limits.queryBytesMax
    if (isFull && this.#stalledMs >= fullMs) {
      const client = `${this.#socket.remoteAddress}:${this.#socket.remotePort}`
      log('client-not-reading', { client, bytesMax: limits.queryBytesMax })
      this.#host.disconnect()
    } else if (this.#stalledMs >= limits.slowReaderMs) this.#host.disconnect()
    else if (this.creditBytes === 0) {
      // The client is not reading, so raise its limit on unsent replies, enough to run the remaining commands of the
      // current socket read.
      this.creditBytes = 4 * receiveBytes
      this.#host.unblock()
    } else if (!isFull && this.#host.isBlocked()) this.#socket.resume()
  }
}
