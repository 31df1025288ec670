import { Buffer } from 'node:buffer'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'

/**
 * Socket input is passed to node:http in slices of at most this size, except within a request body. node:http always
 * parses a whole slice, and tiny pipelined requests create objects of 50 times their size, so small slices bound the
 * memory use.
 */
const sliceBytesMax = 2048
/**
 * Maximum number of input bytes passed to node:http at a time within a chunked body, and at the end of any other body.
 */
const bodySliceBytesMax = 8192

type WriteCallback = (error?: Error | null) => void

/**
 * A stream that stands in for a socket while node:http serves the connection. node:http never releases a socket, so it
 * gets this bridge instead. The bridge sits idle while `SocketConnection` parses and serves requests itself.
 *
 * `SocketConnection` owns the bridge and feeds it the input. The bridge becomes idle only at a request boundary with no
 * open responses, so only one parser ever decides where a request ends.
 */
export class SocketBridge extends Duplex {
  /** Total bytes of socket input that have been accepted for node:http. */
  bytesRead = 0
  /** The latest request whose headers node:http has parsed since it last took over the connection. */
  request: IncomingMessage | undefined
  /** Whether a request has fully arrived since node:http last took over the connection. */
  hasCompleteRequest = false
  readonly #socket: Socket
  readonly #onIdle: () => void
  /**
   * The latest request that node:http has parsed to its end. It is kept so that each completion is handled only once.
   */
  #completed: IncomingMessage | undefined
  /** Whether the last byte that node:http parsed was the final byte of a request. */
  #isBetweenRequests = false
  #bytesParsed = 0
  /** Lower bound of the input offset at which the latest request's body ends. */
  #bodyEnd = 0
  #openResponses = 0
  #isIdle = false

  /**
   * `onIdle` is called when all responses have been sent and no further request has started. The bridge then leaves the
   * socket alone until `reuse`.
   */
  constructor(socket: Socket, onIdle: () => void) {
    // Use no read buffer, so that the bridge pauses the socket as soon as node:http pauses the bridge.
    super({ readableHighWaterMark: 0, decodeStrings: false })
    // Expose the socket's high-water mark, because node:http sizes each request's buffer from this property.
    Object.defineProperty(this, 'readableHighWaterMark', { value: socket.readableHighWaterMark })
    this.#socket = socket
    this.#onIdle = onIdle
  }

  /** Passes the bridge to node:http as a new connection. */
  attach(accept: (socket: Duplex) => void): void {
    accept(this)
    // This 'data' listener is added after that of node:http, so it sees each piece of input after node:http has parsed
    // it.
    this.on('data', (slice: Buffer) => this.#afterParsing(slice.length))
  }

  /** Prepares this stream for node:http to take over the connection again, after `onIdle` was called. */
  reuse(): void {
    this.#isIdle = this.#isBetweenRequests = this.hasCompleteRequest = false
    this.request = undefined
  }

  /**
   * Passes socket input to node:http in small pieces. `bytes` only needs to stay valid during the call. The last byte
   * is passed alone: if a request completes on that byte, the input is known to end exactly at a request boundary.
   */
  feed(bytes: Buffer): void {
    const last = bytes.length - 1
    const offset = this.bytesRead
    this.bytesRead += bytes.length
    for (let start = 0, end = 0; start < last; start = end) {
      const bytesMax = this.request?.complete === false ? bodySliceBytesMax : sliceBytesMax
      end = Math.min(last, Math.max(start + bytesMax, this.#bodyEnd - offset))
      this.#deliver(bytes.subarray(start, end))
    }
    this.#deliver(bytes.subarray(last))
    if (this.readableLength > 0) this.#socket.pause()
  }

  /** Delivers a slice to node:http, and copies it only if it has to be queued. */
  #deliver(slice: Buffer): void {
    if (this.readableFlowing && this.readableLength === 0 && !this.destroyed) this.emit('data', slice)
    else this.push(Buffer.from(slice))
  }

  /** Registers a request and its response. Call this for every request that node:http parses from this bridge. */
  track(request: IncomingMessage, response: ServerResponse): void {
    this.hasCompleteRequest ||= this.request !== undefined
    this.request = request
    this.#bodyEnd = this.#bytesParsed + Number(request.headers['content-length'] ?? 0)
    this.#openResponses++
    response.once('close', () => {
      this.#openResponses--
      this.#releaseIfIdle()
    })
  }

  #afterParsing(sliceBytes: number): void {
    const { request } = this
    this.#bytesParsed += sliceBytes
    const hasJustCompleted = request?.complete === true && request !== this.#completed
    this.#isBetweenRequests = hasJustCompleted && sliceBytes === 1
    if (!hasJustCompleted) return
    this.#completed = request
    this.hasCompleteRequest = true
    this.#releaseIfIdle()
  }

  #releaseIfIdle(): void {
    if (this.#isIdle || !this.#isBetweenRequests || this.#openResponses > 0 || this.#bytesParsed < this.bytesRead)
      return
    if (!this.writable || !this.readable || this.#socket.readableEnded) return
    this.#isIdle = true
    this.#onIdle()
  }

  override _read(): void {
    if (!this.#isIdle) this.#socket.resume()
  }

  override _writev(chunks: { chunk: string | Buffer; encoding: BufferEncoding }[], done: WriteCallback): void {
    const socket = this.#socket
    socket.cork()
    for (const [index, { chunk, encoding }] of chunks.entries())
      socket.write(chunk, encoding, index === chunks.length - 1 ? done : undefined)
    socket.uncork()
  }

  override _final(done: WriteCallback): void {
    this.#socket.end(() => done())
  }

  override _destroy(error: Error | null, done: WriteCallback): void {
    if (!this.#isIdle) this.#socket.destroy()
    done(error)
  }

  // The socket members that node:http and the routes use, apart from the stream interface.

  get remoteAddress(): string | undefined {
    return this.#socket.remoteAddress
  }

  get remotePort(): number | undefined {
    return this.#socket.remotePort
  }

  get localAddress(): string | undefined {
    return this.#socket.localAddress
  }

  get localPort(): number | undefined {
    return this.#socket.localPort
  }

  setTimeout(ms: number): this {
    if (!this.destroyed) this.#socket.setTimeout(ms)
    return this
  }

  destroySoon(): void {
    this.end(() => this.destroy())
  }
}
