import { viewOf } from '../../bytes/bytes.js'
import { copyWithViews, wideBytes } from '../../bytes/copy-bytes.js'

/** Maximum distance of a match, which is stored in two bytes. */
const distanceMax = 65_535
const matchMin = 4
const hashBits = 12
/** Maximum size of a value that can be compressed. */
export const compressedValueBytesMax = 1 << 20

/**
 * Compresses values individually in the LZ4 block format (token, literals, distance, match length). `TableBuilder`
 * creates one per table.
 *
 * Matches may refer to a dictionary that logically precedes every value, as with Zstandard's dictionaries. A point read
 * thus decompresses only its own value, while small values still benefit from their shared content. Unlike an LZ4
 * block, a value may end with a match, because the decoder knows its size.
 */
export class ValueCompressor {
  /** The output buffer of `compress`. Its contents are valid until the next call. */
  output = Buffer.allocUnsafeSlow(512)
  outputView: DataView = viewOf(this.output)
  /** The dictionary, followed by the value that is being compressed. */
  #window: Buffer
  #view: DataView
  readonly #dictionaryBytes: number
  /** Maps the hash of four bytes to their dictionary offset plus 1, or to 0 if there is none. */
  readonly #dictionaryOffsets = new Uint16Array(1 << hashBits)
  /**
   * Maps the hash of four bytes to their latest offset in the current value, plus `#epoch`. `#epoch` grows by each
   * value's size, so entries from earlier values are below it and are ignored. The table thus need not be cleared
   * between values.
   */
  readonly #valueOffsets = new Int32Array(1 << hashBits)
  #epoch = 1

  constructor(dictionary: Uint8Array) {
    this.#dictionaryBytes = dictionary.length
    this.#window = Buffer.allocUnsafeSlow(dictionary.length + 1024)
    this.#window.set(dictionary)
    this.#view = viewOf(this.#window)
    for (let at = 0; at + matchMin <= dictionary.length; at++)
      this.#dictionaryOffsets[hashOf(this.#view.getInt32(at, true))] = at + 1
  }

  /**
   * Compresses a value into `output`. Returns the compressed length, or 0 if compression saves less than an eighth.
   * Passing a view of `source` speeds up the copy.
   */
  compress(source: Uint8Array, start: number, end: number, sourceView?: DataView): number {
    const size = end - start
    const outputBytesMax = size - (size >>> 3) - 1
    if (size < 2 * matchMin || size > compressedValueBytesMax) return 0
    this.#load(source, sourceView, start, end)
    const view = this.#view
    const dictionaryOffsets = this.#dictionaryOffsets
    const valueOffsets = this.#valueOffsets
    const base = this.#dictionaryBytes
    const windowEnd = base + size
    const epoch = this.#epoch - base
    const lastMatch = windowEnd - matchMin
    // In long values, increase the search step more slowly while no match is found. Otherwise an incompressible stretch
    // would cause much of the following data to be skipped.
    const skipShift = size <= 256 ? 4 : 6
    let literals = base
    let to = 0
    for (let at = base; at <= lastMatch;) {
      const four = view.getInt32(at, true)
      const hash = hashOf(four)
      let from = valueOffsets[hash]! - epoch
      valueOffsets[hash] = epoch + at
      if (from < base || at - from > distanceMax || view.getInt32(from, true) !== four) {
        from = dictionaryOffsets[hash]! - 1
        if (from < 0 || at - from > distanceMax || view.getInt32(from, true) !== four) {
          // As in LZ4, the step grows with the distance since the last match.
          at += 1 + ((at - literals) >>> skipShift)
          continue
        }
      }
      let length = matchMin
      while (at + length + 4 <= windowEnd && view.getInt32(at + length, true) === view.getInt32(from + length, true))
        length += 4
      while (at + length < windowEnd && view.getUint8(at + length) === view.getUint8(from + length)) length++
      while (at > literals && from > 0 && view.getUint8(at - 1) === view.getUint8(from - 1)) {
        at--
        from--
        length++
      }
      to = this.#sequence(to, literals, at, at - from, length)
      at += length
      literals = at
      if (to > outputBytesMax) break
    }
    if (literals < windowEnd && to <= outputBytesMax) to = this.#sequence(to, literals, windowEnd, 0, 0)
    this.#epoch += size
    return to > outputBytesMax ? 0 : to
  }

  #load(source: Uint8Array, sourceView: DataView | undefined, start: number, end: number): void {
    const base = this.#dictionaryBytes
    const needed = base + end - start + wideBytes
    if (needed > this.#window.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#window.length))
      larger.set(this.#window.subarray(0, base))
      this.#window = larger
      this.#view = viewOf(larger)
    }
    if (this.#epoch > 0x4000_0000) {
      this.#valueOffsets.fill(0)
      this.#epoch = 1
    }
    copyWithViews(source, sourceView, start, end, this.#window, this.#view, base)
  }

  /**
   * Writes an LZ4 sequence (literals and a match), and returns its end. A `length` of 0 writes the final literals
   * without a match.
   */
  #sequence(to: number, literals: number, literalsEnd: number, distance: number, length: number): number {
    const count = literalsEnd - literals
    const needed = to + count + count / 255 + length / 255 + 16 + wideBytes
    if (needed > this.output.length) {
      const larger = Buffer.allocUnsafeSlow(Math.ceil(2 * needed))
      larger.set(this.output.subarray(0, to))
      this.output = larger
      this.outputView = viewOf(larger)
    }
    const { output } = this
    const extra = length === 0 ? 0 : length - matchMin
    output[to++] = (Math.min(count, 15) << 4) | Math.min(extra, 15)
    if (count >= 15) to = putLength(output, to, count - 15)
    to = copyWithViews(this.#window, this.#view, literals, literalsEnd, output, this.outputView, to)
    if (length === 0) return to
    output[to++] = distance
    output[to++] = distance >>> 8
    return extra >= 15 ? putLength(output, to, extra - 15) : to
  }
}

function putLength(bytes: Uint8Array, to: number, rest: number): number {
  for (; rest >= 255; rest -= 255) bytes[to++] = 255
  bytes[to++] = rest
  return to
}

/** Knuth's multiplicative hash, as in LZ4. */
const hashOf = (four: number) => Math.imul(four, -1640531535) >>> (32 - hashBits)
