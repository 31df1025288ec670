import { once } from 'node:events'
import type { Socket } from 'node:net'
import { RespReader, respBulk, respNull } from './resp-reader.js'
import { connectEventOf, connectTo, type Target } from './target-socket.js'

/** A command as client libraries send it. */
export function encodeCommand(words: readonly (string | Uint8Array)[]): Buffer {
  const parts = [Buffer.from(`*${words.length}\r\n`)]
  for (const word of words) {
    const bytes = Buffer.from(word)
    parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n'))
  }
  return Buffer.concat(parts)
}

/** The bulk strings of a reply, nested ones included, as latin1 text; null for a missing value. */
export function stringsIn(reply: string): (string | null)[] {
  const bytes = Buffer.from(reply, 'latin1')
  const reader = new RespReader()
  const strings: (string | null)[] = []
  for (let at = 0; at < bytes.length; ) {
    at = reader.next(bytes, at, bytes.length)
    if (at < 0) throw new Error(`not a whole reply: ${reply.slice(0, 100)}`)
    if (reader.type === respBulk || reader.type === respNull)
      strings.push(reader.start < 0 ? null : bytes.toString('latin1', reader.start, reader.end))
  }
  return strings
}

/** A connection to a Redis port that gives replies as the bytes they are, in latin1 text. */
export class RespClient {
  readonly socket: Socket
  readonly #reader = new RespReader()
  #bytes: Buffer = Buffer.alloc(0)
  /** Free bytes behind `#bytes` in its buffer. */
  #roomBytes = 0
  #wake: (() => void) | undefined
  closed = false

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => {
      this.#append(chunk)
      this.#wake?.()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.closed = true
      this.#wake?.()
    })
  }

  static async connect(port: number, host = '127.0.0.1', timeoutMs = 60_000, tls?: Target['tls']): Promise<RespClient> {
    const target = { host, port, tls }
    const socket = connectTo(target)
    const timer = setTimeout(() => socket.destroy(new Error(`no connection within ${timeoutMs} ms`)), timeoutMs)
    await once(socket, connectEventOf(target)).finally(() => clearTimeout(timer))
    return new RespClient(socket)
  }

  send(bytes: string | Uint8Array): void {
    this.socket.write(bytes)
  }

  /** The next `count` replies; fewer when the server closes. */
  async replies(count: number): Promise<string[]> {
    const found: string[] = []
    let at = 0
    while (found.length < count) {
      const end = this.#reader.skip(this.#bytes, at, this.#bytes.length)
      if (end >= 0) {
        found.push(this.#bytes.toString('latin1', at, end))
        at = end
      } else if (this.closed) {
        break
      } else {
        await this.#more()
      }
    }
    this.#bytes = this.#bytes.subarray(at)
    return found
  }

  /** The reply to one command; empty when the server closes. */
  async call(...words: (string | Uint8Array)[]): Promise<string> {
    this.send(encodeCommand(words))
    return (await this.replies(1))[0] ?? ''
  }

  /** Everything until the server closes. */
  async untilClosed(): Promise<string> {
    while (!this.closed) await this.#more()
    return this.#bytes.toString('latin1')
  }

  /** The buffer doubles, so that a long reply is not copied again for each of its chunks. */
  #append(chunk: Buffer): void {
    const before = this.#bytes
    const length = before.length + chunk.length
    if (before.length === 0) {
      this.#bytes = chunk
      this.#roomBytes = 0
      return
    }
    if (chunk.length <= this.#roomBytes) {
      this.#bytes = Buffer.from(before.buffer, before.byteOffset, length)
      this.#roomBytes -= chunk.length
    } else {
      this.#bytes = Buffer.allocUnsafeSlow(2 * length).subarray(0, length)
      this.#roomBytes = length
      before.copy(this.#bytes)
    }
    chunk.copy(this.#bytes, before.length)
  }

  async #more(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    this.#wake = undefined
  }

  close(): void {
    this.socket.destroy()
  }
}
