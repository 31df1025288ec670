import { Buffer } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'
import { ownedCopy, viewOf } from '@caskade/engine'
import { percentDecode } from '../../keyspace/percent-bytes.js'
import type { Admission, RepeatedHead } from '../direct-route.js'
import { recordPath } from '../input/request-headers.js'
import { bodyBytesMax, headBytesMax, type ParsedRequest } from './llhttp.js'

/** Headers whose values may differ between requests, because only handlers read them. */
const handlerFields = new Set(['caskade-session', 'caskade-context', 'caskade-deadline', 'if-match', 'if-none-match'])
/** Headers that proxies and tracers vary, and whose values neither a parser nor a check reads. */
const ignoredFields = /^(?:x-.*|forwarded|via|traceparent|tracestate|baggage|b3|request-id|user-agent|cookie|date)$/

const headsMax = 16
/** Limits what a connection retains. */
const fixedBytesMax = 1024
const noBody = Buffer.alloc(0)
const noRawHeaders: string[] = []
const [space, percent, carriageReturn] = [0x20, 0x25, 0x0d]
/** 1 for the bytes that llhttp accepts in a path, without those that end it. */
const isPathByte = Uint8Array.from({ length: 256 }, (_, byte) => Number(/[!"$->@-~]/.test(String.fromCharCode(byte))))

/** A complete request that repeats a known head. */
export interface RepeatedRequest extends RepeatedHead, ParsedRequest {
  readonly body: Buffer
}

/** Bytes that a request must repeat, and the header whose value follows them. */
class Part {
  readonly length: number
  readonly role: 'length' | 'login' | 'handler' | 'ignored' | 'end'
  readonly field: string
  /** The bytes in groups of four. The last group may overlap the one before it. */
  readonly #words: Int32Array

  constructor(text: string, role: Part['role'], field = '') {
    const bytes = Buffer.from(text, 'latin1')
    this.length = bytes.length
    this.role = role
    this.field = field
    this.#words = new Int32Array(Math.ceil(bytes.length / 4))
    for (let i = 0; i < this.#words.length; i++) this.#words[i] = bytes.readInt32LE(Math.min(4 * i, bytes.length - 4))
  }

  /** Its time does not depend on where the bytes differ, because they may be another client's. */
  isAt(view: DataView, at: number, end: number): boolean {
    if (at + this.length > end) return false
    const words = this.#words
    const last = words.length - 1
    let difference = view.getInt32(at + this.length - 4, true) ^ words[last]!
    for (let i = 0; i < last; i++) difference |= view.getInt32(at + 4 * i, true) ^ words[i]!
    return difference === 0
  }
}

function roleOf(field: string, { bodyType }: Admission): Part['role'] | undefined {
  if (field === 'content-length') return bodyType && 'length'
  if (field === 'authorization') return 'login'
  return handlerFields.has(field) ? 'handler' : ignoredFields.test(field) ? 'ignored' : undefined
}

/** Returns the end of the printable value at `start`, or -1 if it is empty or has a space at either end. */
function valueEndOf(input: Buffer, start: number, end: number): number {
  let at = start
  while (at < end && (input[at]! - space) >>> 0 < 0x5f) at++
  return at > start && input[at] === carriageReturn && input[start] !== space && input[at - 1] !== space ? at : -1
}

/** Returns the body length in `input[start, end)`, or -1 unless it consists of one to five digits. */
function lengthIn(input: Buffer, start: number, end: number): number {
  let length = 0
  for (let at = start; at < end; at++) {
    const digit = input[at]! - 0x30
    if (digit >>> 0 > 9 || at - start === 5) return -1
    length = 10 * length + digit
  }
  return length
}

/**
 * The head of a request for one key that llhttp has parsed and the checks have admitted, without its key and the values
 * that may vary. It contains no credentials.
 */
export class KnownHead {
  readonly #method: string
  readonly #httpVersion: string
  readonly #keepsAlive: boolean
  readonly #admission: Admission
  /** The headers whose values are fixed. */
  readonly #headers: IncomingHttpHeaders = {}
  readonly #beforeKey: Part
  readonly #afterKey: Part[] = []

  constructor({ method, url, httpVersion, rawHeaders, keepsAlive }: ParsedRequest, admission: Admission) {
    this.#method = method!
    this.#httpVersion = httpVersion
    this.#keepsAlive = keepsAlive
    this.#admission = admission
    this.#beforeKey = new Part(`${method} ${recordPath}`, 'ignored')
    let text = `${/\?.*/.exec(url!)?.[0] ?? ''} HTTP/${httpVersion}`
    for (let i = 0; i < rawHeaders.length; i += 2) {
      const field = rawHeaders[i]!.toLowerCase()
      const role = roleOf(field, admission)
      text += `\r\n${rawHeaders[i]}: `
      if (role === undefined) {
        // The copy keeps the value from being a slice of the whole head, with its password.
        this.#headers[field] = Buffer.from(rawHeaders[i + 1]!, 'latin1').toString('latin1')
        text += rawHeaders[i + 1]
      } else {
        this.#afterKey.push(new Part(text, role, field))
        text = ''
      }
    }
    this.#afterKey.push(new Part(`${text}\r\n\r\n`, 'end'))
  }

  get fixedBytes(): number {
    return this.#afterKey.reduce((sum, { length }) => sum + length, 0)
  }

  /** Returns the request in `input[0, length)`, if that is exactly one, with this head. `view` covers `input`. */
  parse(input: Buffer, view: DataView, length: number, socket: RepeatedHead['socket']): RepeatedRequest | undefined {
    const headEnd = Math.min(length, headBytesMax)
    if (!this.#beforeKey.isAt(view, 0, headEnd)) return undefined
    const keyStart = this.#beforeKey.length
    let at = keyStart
    let isEscaped = false
    for (; at < headEnd && isPathByte[input[at]!] === 1; at++) isEscaped ||= input[at] === percent
    const keyEnd = at
    let headers = this.#headers
    let bodyBytes = 0
    let loginStart = 0
    let loginEnd = 0
    const parts = this.#afterKey
    for (let i = 0; i < parts.length; i++) {
      const part = parts[i]!
      if (!part.isAt(view, at, headEnd)) return undefined
      at += part.length
      const { role } = part
      if (role === 'end') break
      const start = at
      at = valueEndOf(input, start, headEnd)
      if (at < 0) return undefined
      if (role === 'length') bodyBytes = lengthIn(input, start, at)
      else if (role === 'handler') headers = { ...headers, [part.field]: input.toString('latin1', start, at) }
      else if (role === 'login') {
        loginStart = start
        loginEnd = at
      }
    }
    if (at + bodyBytes !== length || bodyBytes > bodyBytesMax) return undefined
    const key = isEscaped ? decodedKey(input, keyStart, keyEnd) : (ownedCopy(input, keyStart, keyEnd) as Buffer)
    if (key === undefined) return undefined
    return {
      method: this.#method,
      url: undefined,
      httpVersion: this.#httpVersion,
      headers,
      rawHeaders: noRawHeaders,
      socket,
      keepsAlive: this.#keepsAlive,
      body: bodyBytes === 0 ? noBody : (ownedCopy(input, at, length) as Buffer),
      admission: this.#admission,
      key,
      loginStart,
      loginEnd,
    }
  }
}

function decodedKey(input: Buffer, start: number, end: number): Buffer | undefined {
  try {
    return percentDecode(input.toString('latin1', start, end))
  } catch {
    return undefined
  }
}

/** What one connection remembers. Its heads stay usable when `KnownHeads` has replaced them with newer ones. */
export class OwnHeads {
  /** The latest head of each method, by `slotOf`. */
  readonly latest: (KnownHead | undefined)[] = [undefined, undefined, undefined]
  /** Requests in a row that have repeated no head. */
  misses = 0
}

/** Tells GET, PUT and DELETE apart by their first letter. */
const slotOf = (input: Buffer): number => (input[0] === 0x47 ? 0 : input[0] === 0x50 ? 1 : 2)

/**
 * Parses the requests of a port that repeat the head of an earlier one, which need neither llhttp nor most checks. See
 * docs/internals/server.md#known-heads.
 */
export class KnownHeads {
  readonly #input: Buffer
  readonly #view: DataView
  /** The newest heads of all connections, so that short connections need not teach their own. */
  readonly #shared: KnownHead[] = []

  /** `input` is the buffer in which requests are parsed. */
  constructor(input: Buffer) {
    this.#input = input
    this.#view = viewOf(input)
  }

  parse(own: OwnHeads, length: number, socket: RepeatedHead['socket']): RepeatedRequest | undefined {
    const input = this.#input
    const slot = slotOf(input)
    let request = own.latest[slot]?.parse(input, this.#view, length, socket)
    for (let i = 0; request === undefined && i < this.#shared.length; i++) {
      request = this.#shared[i]!.parse(input, this.#view, length, socket)
      if (request !== undefined) own.latest[slot] = this.#shared[i]
    }
    own.misses = request === undefined ? own.misses + 1 : 0
    return request
  }

  /** Remembers the head of `request`, which llhttp has parsed from the first `length` bytes of the input. */
  learn(own: OwnHeads, length: number, request: ParsedRequest, admission: Admission): void {
    // A client whose heads never repeat would pay for each attempt, and displace the heads of others.
    if (own.misses === 0 || (own.misses > 4 && own.misses % 64 !== 0)) return
    const head = new KnownHead(request, admission)
    // The head was built from parsed text. It stands for what llhttp has seen only if it matches those bytes.
    if (head.fixedBytes > fixedBytesMax || !head.parse(this.#input, this.#view, length, request.socket)) return
    own.latest[slotOf(this.#input)] = head
    if (this.#shared.unshift(head) > headsMax) this.#shared.pop()
  }
}
