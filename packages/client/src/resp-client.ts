import { Buffer } from 'node:buffer'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { RespReader, respArray, respBulk, respError, respInteger, respNull } from './resp-reader.js'
import { connectEventOf, connectTo, type Target } from './target-socket.js'

type Words = readonly (string | Uint8Array)[]

/** A reply of RESP2. Its buffers are views of the received bytes. */
export type RespValue<Failure> = Buffer | number | null | Failure | RespValue<Failure>[]

/** A mark, a count of up to ten digits, and two ends of lines. */
const frameBytesMax = 15

export function encodeCommands(commands: readonly Words[]): Buffer {
  let room = 0
  for (const words of commands) {
    room += frameBytesMax
    for (const word of words) room += frameBytesMax + (typeof word === 'string' ? 3 : 1) * word.length
  }
  const bytes = Buffer.allocUnsafe(room)
  let at = 0
  const endLine = () => {
    bytes[at++] = 13
    bytes[at++] = 10
  }
  const header = (mark: number, count: number) => {
    const digits = `${count}`
    bytes[at++] = mark
    for (let i = 0; i < digits.length; i++) bytes[at++] = digits.charCodeAt(i)
    endLine()
  }
  for (const words of commands) {
    header(42, words.length)
    for (const word of words) {
      const own = typeof word === 'string' ? Buffer.from(word) : word
      header(36, own.length)
      bytes.set(own, at)
      at += own.length
      endLine()
    }
  }
  return bytes.subarray(0, at)
}

/** A command as client libraries send it. */
export const encodeCommand = (words: Words): Buffer => encodeCommands([words])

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

/** A connection to a Redis port without a greeting, retries or routing. One call at a time may wait for replies. */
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

  /** The next `count` replies as the bytes they are, in latin1 text; fewer when the server closes. */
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

  /** The same as values. `errorOf` makes that of an error reply. */
  async values<Failure>(count: number, errorOf: (message: string) => Failure): Promise<RespValue<Failure>[]> {
    const reader = this.#reader
    const found: RespValue<Failure>[] = []
    /** Arrays that lack elements, the innermost last. */
    const open: { readonly elements: RespValue<Failure>[]; readonly count: number }[] = []
    let at = 0
    while (found.length < count) {
      const end = reader.next(this.#bytes, at, this.#bytes.length)
      if (end < 0) {
        if (this.closed) break
        this.#bytes = this.#bytes.subarray(at)
        at = 0
        await this.#more()
        continue
      }
      at = end
      if (reader.elements > 0) open.push({ elements: [], count: reader.elements })
      else {
        let value = valueAt(reader, this.#bytes, errorOf)
        while (open.length > 0 && open.at(-1)!.elements.push(value) === open.at(-1)!.count) value = open.pop()!.elements
        if (open.length === 0) found.push(value)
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

/** For a value without elements. */
function valueAt<Failure>(
  { type, start, end, integer }: RespReader,
  bytes: Buffer,
  errorOf: (message: string) => Failure,
): RespValue<Failure> {
  if (type === respInteger) return integer
  if (type === respArray) return integer < 0 ? null : []
  if (type === respError) return errorOf(bytes.toString('utf8', start, end))
  return start < 0 ? null : bytes.subarray(start, end)
}
