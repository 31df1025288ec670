// Splits a JSON stream into records without parsing them.
import { bytesText } from '../../number-text.js'
import type { BadLine } from './line-writes.js'

export interface JsonItem {
  bytes: Buffer
  /** One-based line number of the item's first byte. */
  line: number
  column: number
}

export interface ItemSplitter {
  /** The byte that ends a line. */
  readonly lineEnd: number
  push(chunk: Buffer): Iterable<JsonItem | BadLine>
  finish(): Iterable<JsonItem | BadLine>
}

/** Chooses the splitter and the line end that suit `head`, the beginning of the text. */
export function itemSplitter(head: string, itemBytesMax: number): ItemSplitter {
  const lineEnd = !head.includes('\n') && /[[{},][ \t]*\r\s*[{"]/.test(head) ? 0x0d : 0x0a
  // Records may span lines if the text is an array, or if its first line is a lone `{` or ends with a comma after a
  // member.
  const hasBrackets = /^\s*(?:\[|\{[ \t]*[\r\n]|\{[^\r\n]*[^}\s][ \t]*,[ \t]*\r?\n\s*")/.test(head.slice(0, 4096))
  return new (hasBrackets ? BracketSplitter : LineSplitter)(lineEnd, itemBytesMax)
}

/** Accumulates an item that spans several chunks. */
class PartialItem {
  #parts: Buffer[] = []
  length = 0

  add(part: Buffer): void {
    this.#parts.push(part)
    this.length += part.length
  }

  take(end: Buffer): Buffer {
    if (this.length === 0) {
      this.#parts.length = 0
      return end
    }
    const bytes = Buffer.concat([...this.#parts, end])
    this.#parts = []
    this.length = 0
    return bytes
  }
}

const fatal = (line: number, column: number, cause: string): BadLine => ({
  line,
  column: String(column),
  cause,
  isFatal: true,
})
const tooLong = (bytesMax: number) =>
  `the record is longer than ${bytesText(bytesMax)}, which is more than any valid value needs (setting ` +
  'value-bytes-max)'
const isWhitespace = (byte: number) => byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09

/** Splits NDJSON, in which each non-blank line is an item. */
class LineSplitter implements ItemSplitter {
  readonly lineEnd: number
  readonly #bytesMax: number
  readonly #partial = new PartialItem()
  #line = 1

  constructor(lineEnd: number, bytesMax: number) {
    this.lineEnd = lineEnd
    this.#bytesMax = bytesMax
  }

  *push(chunk: Buffer): Generator<JsonItem | BadLine> {
    let from = 0
    for (let end = chunk.indexOf(this.lineEnd); end !== -1; end = chunk.indexOf(this.lineEnd, from)) {
      let bytes = this.#partial.take(chunk.subarray(from, end))
      from = end + 1
      const line = this.#line++
      // Concatenated files can have a byte order mark at the start of each part.
      if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) bytes = bytes.subarray(3)
      if (!bytes.every(isWhitespace)) yield { bytes, line, column: 1 }
    }
    this.#partial.add(chunk.subarray(from))
    if (this.#partial.length > this.#bytesMax) yield fatal(this.#line, 1, tooLong(this.#bytesMax))
  }

  finish(): Iterable<JsonItem | BadLine> {
    return this.push(Buffer.of(this.lineEnd))
  }
}

/** Splits objects that may span lines by matching their brackets. The objects may be in an array or concatenated. */
class BracketSplitter implements ItemSplitter {
  readonly lineEnd: number
  readonly #bytesMax: number
  readonly #partial = new PartialItem()
  #line = 1
  /** Column of the last consumed byte, in characters. */
  #column = 0
  #start = { line: 1, column: 1 }
  /** Number of open brackets in the current item. */
  #depth = 0
  #isInArray = false
  #isInString = false
  #isEscaped = false

  constructor(lineEnd: number, bytesMax: number) {
    this.lineEnd = lineEnd
    this.#bytesMax = bytesMax
  }

  *push(chunk: Buffer): Generator<JsonItem | BadLine> {
    for (let from = 0; from < chunk.length;) {
      const isOpen = this.#depth > 0
      const to = isOpen ? this.#itemEnd(chunk, from) : from + 1
      if (isOpen && this.#depth === 0) yield { bytes: this.#partial.take(chunk.subarray(from, to)), ...this.#start }
      else if (isOpen) this.#partial.add(chunk.subarray(from))
      else if (chunk[from] === 0x7b) {
        this.#start = { line: this.#line, column: ++this.#column }
        this.#depth = 1
        this.#partial.add(chunk.subarray(from, to))
      } else if (!this.#consumeSeparator(chunk[from]!)) {
        const found = JSON.stringify([...chunk.toString('utf8', from, from + 4)][0])
        return yield fatal(this.#line, this.#column, `each record must be a JSON object, got ${found}`)
      }
      from = to
    }
    if (this.#partial.length > this.#bytesMax)
      yield fatal(this.#start.line, this.#start.column, `${tooLong(this.#bytesMax)}: a closing bracket may be missing`)
  }

  *finish(): Generator<JsonItem | BadLine> {
    // Yield the incomplete item too, so that the parser reports where a bracket or quote is missing.
    if (this.#depth > 0) yield { bytes: this.#partial.take(Buffer.alloc(0)), ...this.#start }
    if (this.#depth > 0 || this.#isInArray)
      yield fatal(this.#line, this.#column + 1, 'the file ends before its last bracket is closed: it may be truncated')
  }

  #count(byte: number): void {
    if (byte === this.lineEnd) {
      this.#line++
      this.#column = 0
    } else if ((byte & 0xc0) !== 0x80) this.#column++
  }

  #consumeSeparator(byte: number): boolean {
    this.#count(byte)
    if (byte !== (this.#isInArray ? 0x5d : 0x5b)) return byte === 0x2c || isWhitespace(byte)
    this.#isInArray = !this.#isInArray
    return true
  }

  /** Scans the current item. Returns the offset after its end, or the chunk's length if the item continues. */
  #itemEnd(chunk: Buffer, from: number): number {
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at]!
      this.#count(byte)
      if (this.#isEscaped) this.#isEscaped = false
      else if (this.#isInString) {
        this.#isEscaped = byte === 0x5c
        // JSON strings cannot span lines, so a line end closes the string. A missing quote then affects only its own
        // line.
        this.#isInString = byte !== 0x22 && byte !== this.lineEnd
      } else if (byte === 0x22) this.#isInString = true
      else if (byte === 0x7b || byte === 0x5b) this.#depth++
      else if ((byte === 0x7d || byte === 0x5d) && --this.#depth === 0) return at + 1
    }
    return chunk.length
  }
}

/** Removes the whitespace between the tokens of valid JSON. */
export function withoutWhitespace(json: Buffer): Buffer {
  const kept = Buffer.allocUnsafe(json.length)
  let length = 0
  for (let at = 0, isInString = false; at < json.length; at++) {
    const byte = json[at]!
    if (isInString || !isWhitespace(byte)) kept[length++] = byte
    if (byte === 0x22) isInString = !isInString
    else if (byte === 0x5c) kept[length++] = json[++at]!
  }
  return kept.subarray(0, length)
}
