import { Buffer } from 'node:buffer'
import { valueBytesMax } from '@caskade/engine'
import { pushChunk } from '@caskade/engine/internal'

/* The subset of RESP2 that the commands in docs/internals/client-commands.md need. */

export type Argument = string | number | Uint8Array
/** An encoded command. A string is sent as UTF-8. */
export type Encoded = string | Buffer
export type Reply = number | string | Buffer | ErrorReply | Reply[]

export class ErrorReply {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** Encodes a command as RESP. Binary arguments are copied, so the caller may modify them afterwards. */
export function encodeCommand(args: readonly Argument[]): Encoded {
  let text = `*${args.length}\r\n`
  let chunks: Uint8Array[] | undefined
  for (const arg of args) {
    if (arg === '') text += '$0\r\n\r\n'
    else if (typeof arg === 'number') text += `$${String(arg).length}\r\n${arg}\r\n`
    else if (typeof arg === 'string') text += `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`
    else {
      chunks ??= []
      chunks.push(Buffer.from(`${text}$${arg.length}\r\n`), arg)
      text = '\r\n'
    }
  }
  return chunks === undefined ? text : Buffer.concat([...chunks, Buffer.from(text)])
}

const typeByte = { simple: 0x2b, error: 0x2d, integer: 0x3a, bulk: 0x24, array: 0x2a }
const lineBytesMax = 64 * 1024
const depthMax = 8
const notResp = 'the reply is not in the Redis protocol: is this the Redis port of a node?'

/** Incrementally parses received chunks into replies. Buffers in a reply are views of the received bytes. */
export class ReplyReader {
  readonly #onReply: (reply: Reply) => void
  /** Stack of incomplete arrays, the innermost last. */
  readonly #open: { readonly elements: Reply[]; readonly count: number }[] = []
  /** The received chunks of an incomplete line or bulk string. */
  #partial: Buffer[] = []
  /** Minimum number of further bytes that are needed to complete `#partial`. */
  #missingBytes = 0

  constructor(onReply: (reply: Reply) => void) {
    this.#onReply = onReply
  }

  /** Parses a chunk, and calls `onReply` for each complete reply. Throws if the bytes are not RESP. */
  add(chunk: Buffer): void {
    pushChunk(this.#partial, chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes > 0) return
    const bytes = this.#partial.length === 1 ? this.#partial[0]! : Buffer.concat(this.#partial)
    let at = 0
    while (at < bytes.length) {
      const end = this.#read(bytes, at)
      this.#missingBytes = end - bytes.length
      if (this.#missingBytes > 0) break
      at = end
    }
    this.#partial = at < bytes.length ? [bytes.subarray(at)] : []
  }

  /**
   * Parses one element, and returns its end offset. An offset beyond `bytes` means that the element is incomplete and
   * was not consumed.
   */
  #read(bytes: Buffer, start: number): number {
    const type = bytes[start]
    let lineEnd = start + 1
    while (lineEnd < bytes.length && bytes[lineEnd] !== 13) lineEnd++
    if (lineEnd - start > lineBytesMax) throw new Error(notResp)
    const next = lineEnd + 2
    if (next > bytes.length) return next
    if (type === typeByte.simple || type === typeByte.error) {
      const text = bytes.toString('utf8', start + 1, lineEnd)
      this.#addElement(type === typeByte.error ? new ErrorReply(text) : text)
      return next
    }
    const number = integerIn(bytes, start + 1, lineEnd)
    if (type === typeByte.integer) this.#addElement(number)
    else if (type === typeByte.array && number === 0) this.#addElement([])
    else if (type === typeByte.array && number > 0 && this.#open.length < depthMax)
      this.#open.push({ elements: [], count: number })
    else if (type === typeByte.bulk && number >= 0 && number <= valueBytesMax) {
      if (next + number + 2 <= bytes.length) this.#addElement(bytes.subarray(next, next + number))
      return next + number + 2
    } else throw new Error(notResp)
    return next
  }

  #addElement(element: Reply): void {
    const open = this.#open
    let complete = element
    for (; open.length > 0; open.pop()) {
      const { elements, count } = open[open.length - 1]!
      if (elements.push(complete) < count) return
      complete = elements
    }
    this.#onReply(complete)
  }
}

function integerIn(bytes: Buffer, start: number, end: number): number {
  const isNegative = bytes[start] === 0x2d
  let number = 0
  for (let at = isNegative ? start + 1 : start; at < end; at++) {
    const digit = bytes[at]! - 48
    if (digit < 0 || digit > 9) throw new Error(notResp)
    number = 10 * number + digit
  }
  return isNegative ? -number : number
}
