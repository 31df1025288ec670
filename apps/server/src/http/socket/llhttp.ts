import { Buffer } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'
import { createRequire } from 'node:module'
import { areAddressesScarce } from '@caskade/engine/internal'
import { installedAsset } from '../../installed-files.js'
import type { RequestHead } from '../input/request-head.js'

/** Size limits for requests that bypass node:http: one for the request line with headers, and one for the body. */
export const headBytesMax = 8 * 1024
export const bodyBytesMax = 64 * 1024
const inputBytes = 80 * 1024
const headersMax = 64

/** Constants from llhttp.h: `llhttp_type`, `llhttp_errno` and `llhttp_method`. */
const requestType = 1
const ok = 0
const paused = 21
const abort = -1
const methods = ['DELETE', 'GET', undefined, 'POST', 'PUT']

/** Declared here because TypeScript ships the WebAssembly types only with the browser types. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object
  Instance: new (module: object, imports: object) => { exports: Exports }
}

interface Exports {
  memory: { buffer: ArrayBuffer }
  malloc(bytes: number): number
  llhttp_alloc(type: number): number
  llhttp_reset(parser: number): void
  llhttp_execute(parser: number, at: number, length: number): number
  llhttp_get_method(parser: number): number
  llhttp_get_error_pos(parser: number): number
}

export interface ParsedRequest extends RequestHead {
  readonly keepsAlive: boolean
  /** The body, or `undefined` if it has not fully arrived. */
  readonly body: Buffer | undefined
}

/**
 * The reason why `parse` returned no request:
 * - `blank`: the input has only line breaks, which may precede a request.
 * - `partial`: the headers have not fully arrived.
 * - Any other value is a reason to delegate the input to node:http.
 */
export type Unparsed = 'blank' | 'partial' | 'syntax' | 'size' | 'pipelined' | 'route' | 'fallback'

const noBody = Buffer.alloc(0)
const isBlank = (byte: number | undefined): boolean => byte === 0x20 || byte === 0x09

/**
 * Wraps llhttp, the parser behind node:http, in the WebAssembly build that undici ships. Each call parses from the
 * first byte of a request, so one instance serves all connections.
 */
class Llhttp {
  /** The input buffer for `parse`. It is in the parser's WebAssembly memory, and sockets read directly into it. */
  readonly input: Buffer
  readonly #exports: Exports
  readonly #parser: number
  readonly #inputAt: number
  /** Start and end offsets in `input`: first those of the URL, then those of each header's name and value. */
  readonly #spans = new Int32Array(2 + 4 * headersMax)
  #spansUsed = 0
  #hasBegun = false
  #hasHeaders = false
  #keepsAlive = false
  #bodyStart = 0

  constructor(wasm: Uint8Array) {
    // Each span callback receives the parser, followed by the span's address and length.
    const env = {
      wasm_on_message_begin: () => {
        this.#hasBegun = true
        return ok
      },
      wasm_on_status: () => abort,
      wasm_on_url: (_: number, at: number, length: number) => this.#addSpan(at, length),
      // Add an empty value span after each header name, because llhttp may not report an empty value.
      wasm_on_header_field: (_: number, at: number, length: number) =>
        this.#addSpan(at, length) || this.#addSpan(at + length, 0),
      wasm_on_header_value: (_: number, at: number, length: number) => {
        const value = this.#spansUsed - 2
        // A second span for the same value means a folded header line, which is left to node:http.
        if (this.#spans[value] !== this.#spans[value + 1]) return abort
        this.#spansUsed = value
        return this.#addSpan(at, length)
      },
      // Ignore `Upgrade`, as node:http does. Java's HTTP client sends it by default.
      wasm_on_headers_complete: (_: number, _status: number, _isUpgrade: number, keepsAlive: number) => {
        this.#hasHeaders = true
        this.#keepsAlive = keepsAlive !== 0
        return ok
      },
      wasm_on_body: (_: number, at: number) => {
        this.#bodyStart ||= at - this.#inputAt
        return ok
      },
      wasm_on_message_complete: () => paused,
    }
    const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { env })
    this.#exports = exports
    this.#parser = exports.llhttp_alloc(requestType)
    // This is the last allocation. Growing the memory later would detach `input`.
    this.#inputAt = exports.malloc(inputBytes)
    this.input = Buffer.from(exports.memory.buffer, this.#inputAt, inputBytes)
  }

  #addSpan(at: number, length: number): number {
    if (this.#spansUsed === this.#spans.length) return abort
    this.#spans[this.#spansUsed++] = at - this.#inputAt
    this.#spans[this.#spansUsed++] = at - this.#inputAt + length
    return ok
  }

  /** Parses the first `length` bytes of `input`. The result is a copy, so `input` can be reused. */
  parse(length: number, socket: RequestHead['socket']): ParsedRequest | Unparsed {
    const llhttp = this.#exports
    const parser = this.#parser
    this.#spansUsed = this.#bodyStart = 0
    this.#hasBegun = this.#hasHeaders = false
    llhttp.llhttp_reset(parser)
    const code = llhttp.llhttp_execute(parser, this.#inputAt, length)
    const isComplete = code === paused
    if (!isComplete && code !== ok) return 'syntax'
    if (!this.#hasBegun) return 'blank'
    if (!this.#hasHeaders) return length > headBytesMax ? 'size' : 'partial'
    if (isComplete && llhttp.llhttp_get_error_pos(parser) !== this.#inputAt + length) return 'pipelined'
    const method = methods[llhttp.llhttp_get_method(parser)]
    if (method === undefined) return 'route'

    const spans = this.#spans
    const textEnd = spans[this.#spansUsed - 1]!
    if (textEnd > headBytesMax) return 'size'
    const text = this.input.toString('latin1', 0, textEnd)
    // Accept only HTTP/1.1, and HTTP/1.0 without keep-alive, which is nginx's default. llhttp also parses other
    // versions and RTSP.
    const httpVersion = text.startsWith(' HTTP/1.1', spans[1]) ? '1.1' : '1.0'
    if (httpVersion === '1.0' && (this.#keepsAlive || !text.startsWith(' HTTP/1.0', spans[1]))) return 'syntax'
    const headers: IncomingHttpHeaders = {}
    const rawHeaders: string[] = []
    for (let i = 2; i < this.#spansUsed; i += 4) {
      let end = spans[i + 3]!
      while (end > spans[i + 2]! && isBlank(this.input[end - 1])) end--
      const name = text.slice(spans[i], spans[i + 1])
      const value = text.slice(spans[i + 2], end)
      const field = name.toLowerCase()
      // Leave repeated headers to node:http, which has a rule for each. This check also catches names such as
      // `__proto__`.
      if (headers[field] !== undefined) return 'syntax'
      headers[field] = value
      rawHeaders.push(name, value)
    }
    if (headers['transfer-encoding'] !== undefined) return 'syntax'
    if (Number(headers['content-length'] ?? 0) > bodyBytesMax) return 'size'
    const url = text.slice(spans[0], spans[1])
    const body = isComplete ? this.#copyBody(length) : undefined
    return { method, url, httpVersion, headers, rawHeaders, socket, keepsAlive: this.#keepsAlive, body }
  }

  #copyBody(end: number): Buffer {
    if (this.#bodyStart === 0) return noBody
    const body = Buffer.allocUnsafe(end - this.#bodyStart)
    this.input.copy(body, 0, this.#bodyStart, end)
    return body
  }
}

export type RequestParser = Pick<Llhttp, 'input' | 'parse'>

let shared: RequestParser | undefined

/**
 * Returns the process-wide parser. If llhttp cannot be loaded, such as under `--jitless`, the returned parser delegates
 * every request to node:http.
 */
export function requestParser(): RequestParser {
  shared ??= loadLlhttp() ?? { input: Buffer.allocUnsafeSlow(inputBytes), parse: () => 'fallback' }
  return shared
}

const readLlhttp = installedAsset('llhttp', () => {
  const require = createRequire(import.meta.url)
  return require('undici/lib/llhttp/llhttp-wasm.js')
})

function loadLlhttp(): Llhttp | undefined {
  // Do without the WebAssembly parser under `ulimit -v`. Its memory would reserve up to 8 GiB of address space, which
  // memory-mapped SSTables and Lua need.
  if (areAddressesScarce()) return undefined
  try {
    return new Llhttp(readLlhttp())
  } catch {
    return undefined
  }
}
