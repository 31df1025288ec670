import { Buffer } from 'node:buffer'
import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { sendNow } from '@caskade/cluster/internal'
import type { DirectCall } from '../direct-route.js'

/** Scratch buffer in which small responses are assembled, so that each is sent with one system call. */
const outgoing = Buffer.allocUnsafeSlow(64 * 1024)
/** Maximum number of UTF-8 bytes per UTF-16 code unit. */
const bytesPerUnitMax = 3

/**
 * Writes responses straight to the socket for requests that bypass node:http, with the same headers as node:http would
 * send.
 */
export class ResponseWriter {
  readonly #keepAlive: string
  #dateSecond = 0
  #dateLine = ''

  constructor(idleTimeoutMs: number) {
    this.#keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(idleTimeoutMs / 1000)}\r\n\r\n`
  }

  /**
   * Formats the status line and headers. Values need no escaping: they are ASCII without line breaks, because handlers
   * never put client text in them.
   */
  #head({ status, headers, closes }: DirectCall, keepsAlive: boolean): string {
    const second = Math.floor(Date.now() / 1000)
    if (second !== this.#dateSecond) {
      this.#dateSecond = second
      this.#dateLine = `Date: ${new Date(second * 1000).toUTCString()}\r\n`
    }
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`
    for (let i = 0; i < headers.length; i += 2) head += `${headers[i]}: ${headers[i + 1]}\r\n`
    const end = closes ? '\r\n' : keepsAlive ? this.#keepAlive : 'Connection: close\r\n\r\n'
    return head + this.#dateLine + end
  }

  /**
   * Writes as much of the response as the kernel accepts immediately. Returns the remainder for `queue`, or `undefined`
   * if everything was sent. `keepsAlive` is false if the client asked to close the connection.
   */
  send(socket: Socket, reply: DirectCall, keepsAlive: boolean): (string | Buffer)[] | undefined {
    const head = this.#head(reply, keepsAlive)
    const { body = '' } = reply
    const isText = typeof body === 'string'
    if (head.length + (isText ? bytesPerUnitMax : 1) * body.length > outgoing.length) return [head, body]
    let length = outgoing.write(isText ? head + body : head)
    if (!isText) length += body.copy(outgoing, length)
    const sent = sendNow(socket, outgoing, 0, length)
    return sent === length ? undefined : [Buffer.from(outgoing.subarray(sent, length))]
  }

  queue(socket: Socket, chunks: (string | Buffer)[], done: (error?: Error | null) => void): void {
    socket.cork()
    for (let i = 0; i < chunks.length; i++) socket.write(chunks[i]!, i === chunks.length - 1 ? done : undefined)
    socket.uncork()
  }
}
