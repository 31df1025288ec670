import { Buffer } from 'node:buffer'
import { copyBytes, ownedCopy } from '@caskade/engine'
import { unpooledBuffer } from '@caskade/engine/internal'

const chunkBytes = 256 << 10
/**
 * Longer input is written in slices of this size. A slice fits in the output buffer (`chunkBytes`) even if every byte
 * becomes a six-byte escape.
 */
const sliceBytes = 24 << 10
const quote = 0x22
const lineFeed = 0x0a
const carriageReturn = 0x0d

/** The JSON escape sequence for each byte value, or '' if the byte needs none. */
const escapes = Array.from({ length: 256 }, (_, byte) => {
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
  return escaped.length > 1 ? escaped : ''
})

/** Whether one of the four bytes of `word` is a control character, a quote or a backslash. */
const needsEscape = (word: number): boolean =>
  (((word - 0x20202020) | ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101)) &
    ~word &
    0x80808080) !==
  0

export const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** Returns the byte length of UTF-8 text after JSON escaping, without the quotes. */
export function escapedLength(text: Uint8Array): number {
  let length = 0
  for (let at = 0; at < text.length; at++) length += escapes[text[at]!]!.length || 1
  return length
}

/** Writes JSON into one reused chunk, without an allocation for each value. Use it through `jsonBytes`. */
class JsonWriter {
  readonly #chunk = Buffer.allocUnsafeSlow(chunkBytes)
  readonly #view = new DataView(this.#chunk.buffer)
  #at = 0
  /**
   * Output that has been moved out of the reused buffer `#chunk`, and precedes its current contents. Only long
   * responses have any.
   */
  readonly #flushed: Uint8Array[] = []
  #flushedBytes = 0

  /** Number of bytes written. */
  get length(): number {
    return this.#flushedBytes + this.#at
  }

  /** Appends short ASCII text, such as a member name with its punctuation. */
  ascii(text: string): void {
    const chunk = this.#chunk
    const at = this.#reserve(text.length)
    for (let i = 0; i < text.length; i++) chunk[at + i] = text.charCodeAt(i)
    this.#at = at + text.length
  }

  /** Appends text as UTF-8, without escaping. */
  text(text: string): void {
    if (text.length > sliceBytes) this.#appendUnbuffered(Buffer.from(text))
    else {
      const at = this.#reserve(3 * text.length)
      this.#at = at + this.#chunk.write(text, at)
    }
  }

  /** Appends bytes without escaping. Long input is not copied, so it must not change until the result has been read. */
  bytes(bytes: Uint8Array): void {
    if (bytes.length > sliceBytes) this.#appendUnbuffered(bytes)
    else this.#at = copyBytes(bytes, 0, bytes.length, this.#chunk, this.#reserve(bytes.length))
  }

  /**
   * Appends JSON with its line breaks replaced by spaces. This is safe because valid JSON has line breaks only between
   * tokens.
   */
  oneLine(json: Uint8Array): void {
    if (json.length > sliceBytes && !bufferOf(json).includes(lineFeed) && !bufferOf(json).includes(carriageReturn)) {
      this.bytes(json)
      return
    }
    const chunk = this.#chunk
    for (let start = 0; start < json.length; start += sliceBytes) {
      const end = Math.min(start + sliceBytes, json.length)
      let at = this.#reserve(end - start)
      for (let i = start; i < end; i++) {
        const byte = json[i]!
        chunk[at++] = byte === lineFeed || byte === carriageReturn ? 0x20 : byte
      }
      this.#at = at
    }
  }

  /** Appends UTF-8 bytes as a JSON string, escaped in the same way as by `JSON.stringify`. */
  string(text: Uint8Array): void {
    this.#quote()
    for (let start = 0; start < text.length; start += sliceBytes)
      this.#escape(text, start, Math.min(start + sliceBytes, text.length))
    this.#quote()
  }

  /** Appends the bytes as a base64 JSON string. */
  base64(bytes: Uint8Array): void {
    const source = bufferOf(bytes)
    this.#quote()
    // The slice size is a multiple of three, so only the last slice gets base64 padding.
    for (let start = 0; start < source.length; start += sliceBytes) {
      const text = source.toString('base64', start, start + sliceBytes)
      const at = this.#reserve(text.length)
      this.#at = at + this.#chunk.write(text, at, 'latin1')
    }
    this.#quote()
  }

  /**
   * Appends a number. Integers are formatted here, because V8 uses its slow routine for doubles on numbers beyond 31
   * bits, such as versions and timestamps.
   */
  number(number: number): void {
    if (!Number.isSafeInteger(number) || number < 0) this.ascii(`${number}`)
    else if (number < 1e8) this.#digits(number, 1)
    else {
      const high = Math.floor(number / 1e8)
      this.#digits(high, 1)
      this.#digits(number - high * 1e8, 8)
    }
  }

  /** Returns a copy of the output. */
  toBuffer(): Buffer {
    if (this.#flushedBytes === 0) return ownedCopy(this.#chunk, 0, this.#at) as Buffer
    const output = unpooledBuffer(this.length)
    let at = 0
    for (const part of [...this.#flushed, this.#chunk.subarray(0, this.#at)]) {
      output.set(part, at)
      at += part.length
    }
    return output
  }

  clear(): void {
    this.#at = 0
    if (this.#flushedBytes > 0) this.#flushed.length = this.#flushedBytes = 0
  }

  /** Ensures that the output buffer has space for `bytes` more bytes, and returns the offset to write at. */
  #reserve(bytes: number): number {
    if (this.#at + bytes > chunkBytes) this.#flush()
    return this.#at
  }

  #flush(): void {
    this.#flushed.push(Buffer.from(this.#chunk.subarray(0, this.#at)))
    this.#flushedBytes += this.#at
    this.#at = 0
  }

  #appendUnbuffered(bytes: Uint8Array): void {
    this.#flush()
    this.#flushed.push(bytes)
    this.#flushedBytes += bytes.length
  }

  #quote(): void {
    this.#chunk[this.#reserve(1)] = quote
    this.#at++
  }

  /**
   * Appends a slice of text with JSON escaping. Most text needs no escapes, so the slice is copied, checked four bytes
   * at a time, and rewritten only from its first escape.
   */
  #escape(text: Uint8Array, start: number, end: number): void {
    const chunk = this.#chunk
    const view = this.#view
    const first = this.#reserve(6 * (end - start))
    const copyEnd = copyBytes(text, start, end, chunk, first)
    let at = first
    while (at + 4 <= copyEnd && !needsEscape(view.getInt32(at, true))) at += 4
    for (let i = start + at - first; i < end; i++) {
      const byte = text[i]!
      if (byte >= 0x20 && byte !== quote && byte !== 0x5c) chunk[at++] = byte
      else {
        const escaped = escapes[byte]!
        for (let k = 0; k < escaped.length; k++) chunk[at++] = escaped.charCodeAt(k)
      }
    }
    this.#at = at
  }

  /** Appends a number below 10^8, padded with zeros to `countMin` digits. */
  #digits(number: number, countMin: number): void {
    let rest = number | 0
    let count = 1
    for (let limit = 10; rest >= limit || count < countMin; limit *= 10) count++
    const at = this.#reserve(count)
    for (let i = at + count - 1; i >= at; i--, rest = (rest / 10) | 0) this.#chunk[i] = 0x30 + (rest % 10)
    this.#at = at + count
  }
}

export type { JsonWriter }

const shared = new JsonWriter()

/** Returns a copy of what `write` writes. All calls share one writer, so `write` must be synchronous and must not nest. */
export function jsonBytes(write: (json: JsonWriter) => void): Buffer {
  try {
    write(shared)
    return shared.toBuffer()
  } finally {
    shared.clear()
  }
}
