import { Buffer } from 'node:buffer'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'

/**
 * Longest piece of input, except within a body of known length. node:http cannot pause within a piece, and makes objects of
 * 50 times the size of the shortest pipelined requests.
 */
const sliceBytesMax = 2048
/** The same within a chunked body, and at the end of any other. */
const bodySliceBytesMax = 8192

type WriteCallback = (error?: Error | null) => void

/**
 * Stands in for a socket while node:http serves it. node:http never gives a socket back, so it gets this stream instead,
 * which is idle while the socket path has the connection.
 */
export class SocketBridge extends Duplex {
  /** Bytes passed on to node:http. */
  bytesRead = 0
  /** The latest request whose headers node:http has parsed, since the bridge was last idle. */
  request: IncomingMessage | undefined
  /** A request has arrived in full since then. */
  hasCompleteRequest = false
  readonly #socket: Socket
  readonly #onIdle: () => void
  /** The latest request that was complete after a piece of input. */
  #completed: IncomingMessage | undefined
  /** The last byte that node:http has parsed was the last of a request. */
  #isBetweenRequests = false
  #bytesParsed = 0
  /** The body of the latest request reaches at least to this offset of the input. */
  #bodyEnd = 0
  #latestResponse: ServerResponse | undefined
  #openResponses = 0
  #isIdle = false

  /** `onIdle`: all requests are answered, no other has begun, and the bridge leaves the socket alone until `reuse`. */
  constructor(socket: Socket, onIdle: () => void) {
    // Without a buffer of its own, the bridge pauses the socket as soon as node:http pauses the bridge.
    super({ readableHighWaterMark: 0, decodeStrings: false })
    // Requests take the size of their own buffers from this property.
    Object.defineProperty(this, 'readableHighWaterMark', { value: socket.readableHighWaterMark })
    this.#socket = socket
    this.#onIdle = onIdle
  }

  /** Calls node:http's listener for new connections. */
  attach(accept: (socket: Duplex) => void): void {
    accept(this)
    // This listener runs after that of node:http.
    this.on('data', (slice: Buffer) => this.#afterParsing(slice.length))
  }

  /** Takes the socket again after `onIdle`. */
  reuse(): void {
    this.#isIdle = this.#isBetweenRequests = this.hasCompleteRequest = false
    this.request = undefined
  }

  /**
   * The bytes are valid until it returns. The last one goes alone: if it completes a request, nothing follows that request.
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

  /** Only a piece that must wait is copied. */
  #deliver(slice: Buffer): void {
    if (this.readableFlowing && this.readableLength === 0 && !this.destroyed) this.emit('data', slice)
    else this.push(Buffer.from(slice))
  }

  /** To be called for each request that node:http has parsed from this bridge. */
  track(request: IncomingMessage, response: ServerResponse): void {
    this.hasCompleteRequest ||= this.request !== undefined
    this.request = request
    this.#bodyEnd = this.#bytesParsed + Number(request.headers['content-length'] ?? 0)
    this.#latestResponse = response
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
    // node:http drops the rest of a piece after a request for an upgrade, so later responses would not match their requests.
    if (sliceBytes > 1 && /upgrade/i.test(request.headers.connection ?? '') && 'upgrade' in request.headers)
      this.#latestResponse!.shouldKeepAlive = false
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

  // What node:http and the routes use of a socket besides its stream.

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
