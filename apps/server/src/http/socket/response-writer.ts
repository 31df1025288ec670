import { Buffer } from 'node:buffer'
import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { sendNow } from '@caskade/cluster/internal'
import { copyBytes } from '@caskade/engine'
import type { DirectCall } from '../direct-route.js'

/** Scratch buffer in which small responses are assembled, so that each is sent with one system call. */
const outgoing = Buffer.allocUnsafeSlow(64 * 1024)
/** Maximum number of UTF-8 bytes per UTF-16 code unit. */
const bytesPerUnitMax = 3

/** For short text, this loop is faster than joining strings and a native call. */
function writeAscii(text: string, at: number): number {
  for (let i = 0; i < text.length; i++) outgoing[at + i] = text.charCodeAt(i)
  return at + text.length
}

/**
 * Writes responses straight to the socket for requests that bypass node:http, with the same headers as node:http would
 * send.
 */
export class ResponseWriter {
  readonly #keepAlive: string
  #dateSecond = 0
  #dateLine = ''
  /** The end of the usual head, from `#dateLine` on. */
  #usualEnd = Buffer.alloc(0)

  constructor(idleTimeoutMs: number) {
    this.#keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(idleTimeoutMs / 1000)}\r\n\r\n`
  }

  /**
   * Writes the status line and headers to `outgoing`, and returns their length. Values need no escaping: they are ASCII
   * without line breaks, because handlers never put client text in them.
   */
  #writeHead({ status, headers, closes }: DirectCall, keepsAlive: boolean): number {
    const second = Math.floor(Date.now() / 1000)
    if (second !== this.#dateSecond) {
      this.#dateSecond = second
      this.#dateLine = `Date: ${new Date(second * 1000).toUTCString()}\r\n`
      this.#usualEnd = Buffer.from(this.#dateLine + this.#keepAlive)
    }
    let at = writeAscii(status === 200 ? 'HTTP/1.1 200 OK\r\n' : `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`, 0)
    for (let i = 0; i < headers.length; i += 2) {
      at = writeAscii(': ', writeAscii(headers[i] as string, at))
      at = writeAscii('\r\n', writeAscii(`${headers[i + 1]}`, at))
    }
    if (closes || !keepsAlive) return writeAscii(this.#dateLine + (closes ? '\r\n' : 'Connection: close\r\n\r\n'), at)
    outgoing.set(this.#usualEnd, at)
    return at + this.#usualEnd.length
  }

  /**
   * Writes as much of the response as the kernel accepts immediately. Returns the remainder for `queue`, or `undefined`
   * if everything was sent. `keepsAlive` is false if the client asked to close the connection.
   */
  send(socket: Socket, reply: DirectCall, keepsAlive: boolean): (string | Buffer)[] | undefined {
    let length = this.#writeHead(reply, keepsAlive)
    const { body = '' } = reply
    const isText = typeof body === 'string'
    if (length + (isText ? bytesPerUnitMax : 1) * body.length > outgoing.length)
      return [Buffer.from(outgoing.subarray(0, length)), body]
    length = isText ? length + outgoing.write(body, length) : copyBytes(body, 0, body.length, outgoing, length)
    const sent = sendNow(socket, outgoing, 0, length)
    return sent === length ? undefined : [Buffer.from(outgoing.subarray(sent, length))]
  }

  queue(socket: Socket, chunks: (string | Buffer)[], done: (error?: Error | null) => void): void {
    socket.cork()
    for (let i = 0; i < chunks.length; i++) socket.write(chunks[i]!, i === chunks.length - 1 ? done : undefined)
    socket.uncork()
  }
}
