import type { Socket } from 'node:net'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { FrameStream, frameLength, lengthBytes } from './frame-stream.js'
import type { Hello } from './handshake-format.js'
import { receiveBytes, receiveInto, sendNow } from './socket-io.js'

export interface PeerLinkSink {
  received(frame: Uint8Array): void
  /** Called when the socket's write buffer has drained. */
  writable(): void
  /**
   * Called when the connection has closed, so frames that were sent may be lost. `reason` is set if the peer sent a
   * malformed frame.
   */
  ended(reason: string | undefined): void
}

/** Time without receiving a byte after which the peer's machine is presumed gone, and a new connection is tried. */
const silenceMaxMs = 5000
/**
 * Buffers shared by all connections. Reads go into `received`, and `outgoing` joins a short frame with its length
 * prefix.
 */
const received = Buffer.allocUnsafeSlow(receiveBytes)
const outgoing = Buffer.allocUnsafeSlow(64 << 10)

/**
 * An authenticated connection to another node, which sends and receives length-prefixed frames. `PeerTransport` owns
 * it.
 */
export class PeerLink {
  /** The peer's random process id. */
  readonly run: number
  /** The highest protocol that the peer supports. */
  readonly highest: number
  receivedAtMs = performance.now()
  /** How long this node has kept sending on the connection without receiving a byte. */
  #silentMs = 0
  #checkedAtMs = 0
  readonly #socket: Socket

  constructor({ run, highest }: Hello, socket: Socket, sink: PeerLinkSink) {
    this.run = run
    this.highest = highest
    this.#socket = socket
    const stream = new FrameStream(sink.received)
    let reason: string | undefined
    const receive = (chunk: Buffer, length = chunk.length) => {
      this.receivedAtMs = performance.now()
      this.#silentMs = 0
      try {
        stream.push(chunk, length)
      } catch (error) {
        if (!(error instanceof MalformedFrameError)) throw error
        reason = error.message
        socket.destroy()
      }
    }
    receiveInto(socket, received, receive)
    socket.on('drain', sink.writable)
    socket.on('close', () => sink.ended(reason))
  }

  get unsentBytes(): number {
    return this.#socket.writableLength
  }

  send(frame: Uint8Array): void {
    const socket = this.#socket
    const length = lengthBytes + frame.length
    if (length <= outgoing.length && socket.writableLength === 0 && socket.writableCorked === 0) {
      outgoing.writeUInt32LE(frame.length)
      outgoing.set(frame, lengthBytes)
      const sent = sendNow(socket, outgoing, 0, length)
      if (sent < length) socket.write(Buffer.from(outgoing.subarray(sent, length)))
      return
    }
    // Cork the socket, so that the length and the frame take one system call.
    socket.cork()
    socket.write(frameLength(frame))
    socket.write(frame)
    socket.uncork()
  }

  /**
   * Closes the connection if this node has kept sending for `silenceMaxMs` without receiving a byte. Call it before
   * each send. TCP alone would keep retransmitting for many minutes, with growing pauses.
   *
   * A pause of this process counts as at most 500 ms, because bytes that arrived meanwhile have not been read yet.
   */
  endIfSilent(): void {
    const nowMs = performance.now()
    this.#silentMs += Math.min(nowMs - Math.max(this.#checkedAtMs, this.receivedAtMs), 500)
    this.#checkedAtMs = nowMs
    if (this.#silentMs > silenceMaxMs) this.close()
  }

  close(): void {
    this.#socket.destroy()
  }
}
