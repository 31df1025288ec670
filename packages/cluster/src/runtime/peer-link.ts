import type { Socket } from 'node:net'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { FrameStream, frameLength, lengthBytes } from './frame-stream.js'
import type { Hello } from './handshake-format.js'
import { receiveBytes, receiveInto, sendNow } from './socket-io.js'

export interface PeerLinkSink {
  /** Of the cluster. It limits the length of frames. */
  protocol(): number
  received(frame: Uint8Array): void
  /** Everything that was sent has left the process. */
  writable(): void
  /** Frames that were sent may be lost. `reason`: if it is not simply the end of the other process. */
  ended(reason: string | undefined): void
}

/** After so long without any byte in return, the other machine has probably vanished, and a new connection may work. */
const silenceMaxMs = 5000
/** All connections read into the first buffer. In the second, a short frame is put behind its length. */
const received = Buffer.allocUnsafeSlow(receiveBytes)
const outgoing = Buffer.allocUnsafeSlow(64 << 10)

/** An open connection to another node. */
export class PeerLink {
  /** Of the other process. */
  readonly run: number
  /** The highest protocol that the other process speaks. */
  readonly highest: number
  receivedAtMs = performance.now()
  /** For how long something was sent, and nothing came. */
  #silentMs = 0
  #checkedAtMs = 0
  readonly #socket: Socket

  constructor({ run, highest }: Hello, socket: Socket, sink: PeerLinkSink) {
    this.run = run
    this.highest = highest
    this.#socket = socket
    const stream = new FrameStream(sink.received, sink.protocol)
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

  /** In bytes. */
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
    // One system call for both.
    socket.cork()
    socket.write(frameLength(frame))
    socket.write(frame)
    socket.uncork()
  }

  /**
   * Call it before something is sent. TCP itself would try for many minutes, with ever longer pauses. A pause of this
   * process counts as half a second at most: what has arrived meanwhile is not read yet.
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
