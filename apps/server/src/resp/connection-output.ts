import type { Socket } from 'node:net'
import { sendNow } from '@caskade/cluster/internal'
import type { ReplyWriter } from '../redis/reply-writer.js'
import type { RespNode, Session } from '../redis/sessions/session.js'
import type { ReplyMeter } from './reply-meter.js'
import { SocketWriter } from './socket-writer.js'
import { type ReplySender, TurnReplies } from './turn-replies.js'
import { UnreadReplies } from './unread-replies.js'

/** Once the replies reach this size, they are sent without waiting for the rest of the received chunk to run. */
export const flushBytes: number = 64 * 1024
const turn = new TurnReplies()

/**
 * Sends one connection's replies and pub/sub messages, and applies backpressure from the store and the socket.
 *
 * `RespConnection` calls `emit`, which takes the replies out of the shared `ReplyWriter`. Replies to writes wait until
 * the writes are durable, and messages never overtake replies. Short replies are batched until the end of the event
 * loop turn. Unsent bytes count towards the node's `clientBytes`.
 */
export class ConnectionOutput implements ReplySender {
  readonly #session: Session
  readonly #node: RespNode
  readonly #socket: Socket
  readonly #writer: SocketWriter
  readonly #out: ReplyWriter
  readonly #meter: ReplyMeter
  readonly #onUnblock: () => void
  #hasEnded = false
  /** Whether replies are queued until the end of this event loop turn. */
  #waitsForTurn = false
  /** Whether pub/sub messages are waiting for the socket's write queue to drain. */
  #messagesWait = false
  #unsentCounted = 0
  /** Bytes of replies that wait until their writes are durable. */
  #waitingReplies = 0
  /** The task of `afterSent` that waits for those replies. */
  #afterDurable: (() => void) | undefined
  #onDrain: (() => void) | undefined
  /** Backpressure state for a client that reads slowly. Created when its unsent replies first exceed the soft limit. */
  unread: UnreadReplies | undefined

  /** `onUnblock` is called when commands that waited for the client to read may run again. */
  constructor(session: Session, socket: Socket, out: ReplyWriter, meter: ReplyMeter, onUnblock: () => void) {
    this.#session = session
    this.#node = session.node
    this.#socket = socket
    this.#writer = new SocketWriter(socket, () => this.recountUnsent())
    this.#out = out
    this.#meter = meter
    this.#onUnblock = onUnblock
    socket.on('drain', () => this.#drained())
    socket.on('timeout', () => this.#tooSlow())
  }

  /** Reply bytes that the kernel has not accepted yet. */
  get unsentBytes(): number {
    return this.#waitingReplies + (this.#socket.destroyed ? 0 : this.#socket.writableLength)
  }

  /** Bytes of commands that were buffered while the client was not reading its replies. */
  get backlogBytes(): number {
    return this.unread?.backlogBytes ?? 0
  }

  /**
   * Sends the replies in `out` once their writes are durable. If it returns a promise, later commands must wait for
   * that promise.
   */
  emit(): Promise<void> | undefined {
    const session = this.#session
    const { store } = this.#node
    if (session.wrote) {
      session.wrote = false
      const durable = store.durable()
      const pressure = store.backpressure()
      if (durable !== undefined) return this.#emitWhen(durable, pressure)
      this.#write()
      if (pressure !== undefined) return pressure
    } else {
      this.#write()
    }
    return this.#untilDrained()
  }

  async #emitWhen(durable: Promise<void>, pressure: Promise<void> | undefined): Promise<void> {
    const out = this.#out
    const replies = Buffer.from(out.bytes.subarray(0, out.length))
    out.clear()
    pressure?.catch(() => {})
    const { counters } = this.#node
    this.#countWaitingReplies(replies.length)
    this.#node.largeReplies.note(this.#session.id, replies.length)
    await durable
    if (this.#hasEnded || this.#socket.destroyed) return
    this.#countWaitingReplies(0)
    this.#meter.synced()
    this.#meter.written()
    this.#meter.sent()
    if (replies.length > 0) {
      counters.writes++
      counters.bytesSent += replies.length
      turn.flush()
      this.#writer.write(replies)
      this.#countUnsent()
    }
    const task = this.#afterDurable
    this.#afterDurable = undefined
    if (task !== undefined) this.afterSent(task)
    this.sendMessages()
    await pressure
    await this.#untilDrained()
  }

  #countWaitingReplies(bytes: number): void {
    this.#node.clientBytes += bytes - this.#waitingReplies
    this.#waitingReplies = bytes
  }

  #write(): void {
    const out = this.#out
    this.#meter.written()
    if (out.length === 0) {
      if (!this.#waitsForTurn) this.#meter.sent()
      return
    }
    const { counters } = this.#node
    counters.writes++
    counters.bytesSent += out.length
    // Delay the replies until the end of the event loop turn, to send them in a batch, but only if the socket is idle.
    // A TLS socket counts as idle with up to `flushBytes` queued, because it reports a write as done only in a later
    // turn, often after the next command has arrived.
    if (this.#socket.writableLength <= (this.#session.isTls ? flushBytes : 0)) {
      if (turn.add(this, out)) {
        this.#waitsForTurn = true
        out.clear()
        return
      }
      turn.flush()
    }
    this.#meter.sent()
    const sent = this.#sendNow(out.bytes, 0, out.length)
    if (sent === out.length) {
      out.clear()
      return
    }
    const rest = out.bytes.subarray(sent, out.length)
    // Copy a short remainder, because a view of it would keep the entire buffer alive.
    const isCopied = rest.length < flushBytes
    this.#writer.write(isCopied ? Buffer.from(rest) : rest)
    if (isCopied) out.clear()
    else out.release()
    this.#node.largeReplies.note(this.#session.id, rest.length)
    this.#countUnsent()
  }

  /** Calls `task` once the kernel has accepted the replies so far. It may not be called if the connection ends. */
  afterSent(task: () => void): void {
    turn.flush()
    this.#writer.flush()
    if (this.#waitingReplies > 0) this.#afterDurable = task
    else if (this.#writer.isIdle) task()
    else if (this.#socket.writable) this.#socket.write('', task)
  }

  /** Sends the subscriber's queued messages. They never overtake replies, such as the subscription's confirmation. */
  sendMessages(): void {
    const { subscriber } = this.#session
    if (subscriber === undefined || subscriber.inboxBytes === 0 || this.#waitingReplies > 0) return
    turn.flush()
    if (this.#hasEnded || this.#socket.destroyed) return
    // Leave the pub/sub messages in the subscriber's size-limited buffer until the socket's write queue is empty.
    if (this.#socket.writableLength > 0) this.#sendMessagesLater()
    else {
      const messages = subscriber.take()
      this.#node.counters.writes++
      this.#node.counters.bytesSent += messages.length
      this.send(messages, 0, messages.length)
    }
  }

  #sendMessagesLater(): void {
    if (this.#messagesWait) return
    this.#messagesWait = true
    this.#socket.write('', () => {
      this.#messagesWait = false
      this.sendMessages()
    })
  }

  send(bytes: Buffer, start: number, end: number): void {
    this.#waitsForTurn = false
    this.#meter.sent()
    if (this.#socket.destroyed) return
    const sent = start + this.#sendNow(bytes, start, end)
    if (sent === end) return
    this.#writer.write(Buffer.from(bytes.subarray(sent, end)))
    this.#countUnsent()
  }

  /** Writes synchronously, and returns the number of bytes sent. Returns 0 while earlier bytes are queued. */
  #sendNow(bytes: Buffer, start: number, end: number): number {
    if (!this.#writer.isIdle) return 0
    if (this.#unsentCounted !== 0) this.#countUnsent()
    return sendNow(this.#socket, bytes, start, end)
  }

  recountUnsent(): void {
    const unsent = this.#socket.destroyed ? 0 : this.#socket.writableLength
    this.#node.clientBytes += unsent - this.#unsentCounted
    this.#unsentCounted = unsent
  }

  #countUnsent(): void {
    this.recountUnsent()
    if (this.#node.clientBytes > this.#node.limits.clientsBytesMax) this.#node.evict()
  }

  /** Returns a promise to wait for if too many reply bytes are unsent, or `undefined` if the next command may run. */
  #untilDrained(): Promise<void> | undefined {
    const socket = this.#socket
    const above = socket.writableLength - this.#node.limits.outputBytesSoft
    if (above <= 0 || above <= (this.unread?.creditBytes ?? 0) || socket.destroyed) return undefined
    this.unread ??= new UnreadReplies(socket, this.#node, {
      isBlocked: () => this.#onDrain !== undefined,
      unblock: () => this.#unblock(),
      disconnect: () => this.#tooSlow(),
    })
    this.unread.watch()
    socket.pause()
    return new Promise((resolve) => {
      this.#onDrain = resolve
    })
  }

  #drained(): void {
    this.#countUnsent()
    this.unread?.drained()
    this.#unblock()
  }

  #unblock(): void {
    if (this.#onDrain !== undefined) this.#onUnblock()
    this.#onDrain?.()
    this.#onDrain = undefined
  }

  #tooSlow(): void {
    this.#node.counters.slowReadersCut++
    this.#session.link.kill()
  }

  /** Flushes the remaining replies to the socket, before the connection is closed. */
  end(): void {
    this.#hasEnded = true
    turn.flush()
    this.#writer.flush()
    this.unread?.close()
  }

  /** Drops the unsent replies and releases their memory, because the socket is closing. */
  release(): void {
    this.#hasEnded = true
    this.#countWaitingReplies(0)
    this.unread?.close()
    this.#node.clientBytes -= this.#unsentCounted
    this.#unsentCounted = 0
    this.#unblock()
  }
}
