import { Buffer } from 'node:buffer'
import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { sendNow } from '@caskade/cluster'
import type { DirectCall } from '../direct-route.js'

/** Responses that fit are assembled here, and go out in one system call. */
const outgoing = Buffer.allocUnsafeSlow(64 * 1024)
/** UTF-8 has at most three bytes for a UTF-16 code unit. */
const bytesPerUnitMax = 3

/** Writes responses with the same headers as node:http. */
export class ResponseWriter {
  readonly #keepAlive: string
  #dateSecond = 0
  #dateLine = ''

  constructor(idleTimeoutMs: number) {
    this.#keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(idleTimeoutMs / 1000)}\r\n\r\n`
  }

  /** Header values are ASCII without line breaks: handlers put no text of a client into them. */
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
   * Gives the kernel what it takes at once. Returns the rest, for `queue`, or `undefined` if all is sent. `keepsAlive`: the
   * client has not asked to close the connection.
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
