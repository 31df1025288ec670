import { Buffer } from 'node:buffer'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { RespReader, respArray, respBulk, respError, respInteger, respNull } from './resp-reader.js'
import { connectEventOf, connectTo, type Target } from './target-socket.js'

type Args = readonly (string | Uint8Array)[]

/** A parsed RESP2 reply. Its buffers are views of the received bytes. */
export type RespValue<Failure> = Buffer | number | null | Failure | RespValue<Failure>[]

/** Maximum RESP framing for one element: a type byte, a length of up to ten digits, and two CRLFs. */
const frameBytesMax = 15

function writeLineEnd(bytes: Buffer, at: number): number {
  bytes[at] = 13
  bytes[at + 1] = 10
  return at + 2
}

function writeHeader(bytes: Buffer, at: number, typeByte: number, count: number): number {
  const digits = `${count}`
  bytes[at] = typeByte
  for (let i = 0; i < digits.length; i++) bytes[at + 1 + i] = digits.charCodeAt(i)
  return writeLineEnd(bytes, at + 1 + digits.length)
}

export function encodeCommands(commands: readonly Args[]): Buffer {
  let capacity = 0
  for (const args of commands) {
    capacity += frameBytesMax
    for (const arg of args) capacity += frameBytesMax + (typeof arg === 'string' ? 3 : 1) * arg.length
  }
  const bytes = Buffer.allocUnsafe(capacity)
  let at = 0
  for (const args of commands) {
    at = writeHeader(bytes, at, 42, args.length)
    for (const arg of args) {
      const encoded = typeof arg === 'string' ? Buffer.from(arg) : arg
      at = writeHeader(bytes, at, 36, encoded.length)
      bytes.set(encoded, at)
      at = writeLineEnd(bytes, at + encoded.length)
    }
  }
  return bytes.subarray(0, at)
}

/** Encodes a command as a RESP array of bulk strings, as Redis clients do. */
export const encodeCommand = (args: Args): Buffer => encodeCommands([args])

/** The bulk strings of a reply, nested ones included, as latin1 text; null for a missing value. */
export function stringsIn(reply: string): (string | null)[] {
  const bytes = Buffer.from(reply, 'latin1')
  const reader = new RespReader()
  const strings: (string | null)[] = []
  for (let at = 0; at < bytes.length;) {
    at = reader.next(bytes, at, bytes.length)
    if (at < 0) throw new Error(`incomplete RESP reply: ${reply.slice(0, 100)}`)
    if (reader.type === respBulk || reader.type === respNull)
      strings.push(reader.start < 0 ? null : bytes.toString('latin1', reader.start, reader.end))
  }
  return strings
}

/**
 * A bare connection to a Redis port, without handshake, retries or routing. Only one call at a time may wait for
 * replies.
 */
export class RespClient {
  readonly socket: Socket
  readonly #reader = new RespReader()
  #bytes: Buffer = Buffer.alloc(0)
  /** Unused capacity after `#bytes` in its ArrayBuffer. */
  #freeBytes = 0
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

  /** Reads the next `count` replies as raw RESP, in latin1 text. Returns fewer if the server closes the connection. */
  async replies(count: number): Promise<string[]> {
    const replies: string[] = []
    let at = 0
    while (replies.length < count) {
      const end = this.#reader.skip(this.#bytes, at, this.#bytes.length)
      if (end >= 0) {
        replies.push(this.#bytes.toString('latin1', at, end))
        at = end
      } else if (this.closed) {
        break
      } else {
        await this.#waitForData()
      }
    }
    this.#bytes = this.#bytes.subarray(at)
    return replies
  }

  /**
   * Reads the next `count` replies as parsed values, or fewer if the connection closes. `errorOf` converts error
   * replies.
   */
  async values<Failure>(count: number, errorOf: (message: string) => Failure): Promise<RespValue<Failure>[]> {
    const reader = this.#reader
    const values: RespValue<Failure>[] = []
    /** Stack of incomplete arrays, the innermost last. */
    const open: { readonly elements: RespValue<Failure>[]; readonly count: number }[] = []
    let at = 0
    while (values.length < count) {
      const end = reader.next(this.#bytes, at, this.#bytes.length)
      if (end < 0) {
        if (this.closed) break
        this.#bytes = this.#bytes.subarray(at)
        at = 0
        await this.#waitForData()
        continue
      }
      at = end
      if (reader.elements > 0) open.push({ elements: [], count: reader.elements })
      else {
        let value = valueAt(reader, this.#bytes, errorOf)
        while (open.length > 0 && open.at(-1)!.elements.push(value) === open.at(-1)!.count) value = open.pop()!.elements
        if (open.length === 0) values.push(value)
      }
    }
    this.#bytes = this.#bytes.subarray(at)
    return values
  }

  /** Sends one command, and returns its raw reply, or an empty string if the server closes the connection. */
  async call(...args: (string | Uint8Array)[]): Promise<string> {
    this.send(encodeCommand(args))
    return (await this.replies(1))[0] ?? ''
  }

  /** Waits until the server closes the connection, and returns all unread bytes as latin1 text. */
  async untilClosed(): Promise<string> {
    while (!this.closed) await this.#waitForData()
    return this.#bytes.toString('latin1')
  }

  /** Appends received bytes. The buffer grows by doubling, so that a long reply is not copied again for each chunk. */
  #append(chunk: Buffer): void {
    const before = this.#bytes
    const length = before.length + chunk.length
    if (before.length === 0) {
      this.#bytes = chunk
      this.#freeBytes = 0
      return
    }
    if (chunk.length <= this.#freeBytes) {
      this.#bytes = Buffer.from(before.buffer, before.byteOffset, length)
      this.#freeBytes -= chunk.length
    } else {
      this.#bytes = Buffer.allocUnsafeSlow(2 * length).subarray(0, length)
      this.#freeBytes = length
      before.copy(this.#bytes)
    }
    chunk.copy(this.#bytes, before.length)
  }

  async #waitForData(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve
    })
    this.#wake = undefined
  }

  close(): void {
    this.socket.destroy()
  }
}

/** Converts the value that the reader has just parsed, which must not be an array with elements. */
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
