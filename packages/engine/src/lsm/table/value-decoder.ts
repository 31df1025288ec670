import { viewOf } from '../../bytes/bytes.js'
import { copyWide, wideBytes } from '../../bytes/copy-bytes.js'
import { withKernel } from '../../kernel/kernel.js'
import type { RecordFields } from '../../log/record.js'

/**
 * Minimum value size for which the WebAssembly kernel decodes faster than JavaScript, despite having to copy the
 * dictionary.
 */
export const kernelValueBytesMin = 512
/**
 * Countdown of the bytes of large values that this thread decodes in JavaScript. Once it reaches 0, large values are
 * decoded in WebAssembly. A process that does only a few reads thus avoids the WebAssembly startup cost.
 */
let bytesUntilKernel = 256 << 10

/**
 * Decompresses the values of one table. `bytes` holds the table's dictionary, followed at `start` by the most recent
 * value. Decoding is bounds-checked, so malformed input cannot cause an out-of-range access.
 */
export class ValueDecoder {
  /**
   * The dictionary, followed by the decoded value. This must be a plain `Uint8Array`, not a `Buffer`. The code that
   * copies values otherwise sees only plain arrays, and a second array type there slows a get by 60 ns.
   */
  bytes: Uint8Array
  view: DataView
  /** Offset of the decoded value in `bytes`, directly after the dictionary. */
  readonly start: number
  readonly #dictionary: Uint8Array

  constructor(dictionary: Uint8Array) {
    this.start = dictionary.length
    this.#dictionary = dictionary
    this.bytes = new Uint8Array(dictionary.length + 1024)
    this.bytes.set(dictionary)
    this.view = viewOf(this.bytes)
  }

  /**
   * Decompresses a record's value and points `record` at the result, which is valid until the next value is decoded.
   * `view` is a view of `record.valueBytes`, and `size` is the uncompressed size. Returns false if the value is
   * malformed.
   */
  decompressRecord(record: RecordFields, view: DataView, size: number): boolean {
    if (!this.decode(record.valueBytes, view, record.valueStart, record.valueEnd, size)) return false
    record.valueBytes = this.bytes
    record.valueStart = this.start
    record.valueEnd = this.start + size
    return true
  }

  /**
   * Decompresses `source[at, end)` to `bytes[start, start + size)`. Returns false if it is malformed, or does not give
   * exactly `size` bytes.
   */
  decode(source: Uint8Array, sourceView: DataView, at: number, end: number, size: number): boolean {
    const needed = this.start + size + wideBytes
    if (needed > this.bytes.length) this.#grow(needed)
    if (size >= kernelValueBytesMin) {
      if (bytesUntilKernel > 0) bytesUntilKernel -= size
      else if (this.#decodeInKernel(source, at, end, size)) return true
    }
    return this.decodeTo(this.view, this.start, source, sourceView, at, end, size)
  }

  /** Decodes a value in the WebAssembly kernel. Returns false if the value is malformed or the kernel cannot run. */
  #decodeInKernel(source: Uint8Array, at: number, end: number, size: number): boolean {
    const isDecoded = withKernel((kernel) => {
      const { code } = kernel
      const dictionary = code.allocate(this.start + (end - at) + size)
      const stored = dictionary + this.start
      const target = stored + (end - at)
      const { bytes } = kernel
      bytes.set(this.#dictionary, dictionary)
      bytes.set(source.subarray(at, end), stored)
      if (code.decompress(dictionary, this.start, stored, end - at, target, size) === 0) return false
      this.bytes.set(bytes.subarray(target, target + size), this.start)
      return true
    })
    return isDecoded === true
  }

  /**
   * Decompresses `source[at, end)` into `view[start, start + size)`, always in JavaScript. Returns false if the value
   * is malformed. It may overwrite up to 16 bytes (`wideBytes`) past that range.
   */
  decodeTo(
    view: DataView,
    start: number,
    source: Uint8Array,
    sourceView: DataView,
    at: number,
    end: number,
    size: number,
  ): boolean {
    const limit = start + size
    // Copy the fields to locals, or the compiler would reload them after each write through a view.
    const dictionary = this.view
    const dictionaryEnd = this.start
    let to = start
    while (at < end) {
      const token = source[at++]!
      let literals = token >>> 4
      if (literals === 15) {
        for (let byte = 255; byte === 255; literals += byte) {
          if (at >= end) return false
          byte = source[at++]!
        }
      }
      if (literals > end - at || literals > limit - to) return false
      const literalsEnd = to + literals
      const next = at + literals
      if (literals > 0) copyWide(sourceView, source.length, at, next, view, to)
      at = next
      to = literalsEnd
      if (at === end) break
      if (at + 2 > end) return false
      const distance = source[at]! | (source[at + 1]! << 8)
      at += 2
      let matched = (token & 15) + 4
      if (matched === 19) {
        for (let byte = 255; byte === 255; matched += byte) {
          if (at >= end) return false
          byte = source[at++]!
        }
      }
      if (distance === 0 || matched > limit - to) return false
      let from = to - distance
      const matchEnd = to + matched
      if (from < start) {
        // The match starts in the dictionary, and may continue into the start of the value.
        from += dictionaryEnd - start
        if (from < 0) return false
        const partEnd = Math.min(matchEnd, to + dictionaryEnd - from)
        for (; to < partEnd; to += 8, from += 8) {
          const a = dictionary.getInt32(from, true)
          const b = dictionary.getInt32(from + 4, true)
          view.setInt32(to, a, true)
          view.setInt32(to + 4, b, true)
        }
        to = partEnd
        if (to === matchEnd) continue
        from = start
      }
      if (distance >= 4) {
        for (; to < matchEnd; to += 4, from += 4) view.setInt32(to, view.getInt32(from, true), true)
        to = matchEnd
      } else {
        while (to < matchEnd) view.setUint8(to++, view.getUint8(from++))
      }
    }
    return to === limit
  }

  #grow(length: number): void {
    const larger = new Uint8Array(Math.max(length, 2 * this.bytes.length))
    larger.set(this.bytes.subarray(0, this.start))
    this.bytes = larger
    this.view = viewOf(larger)
  }
}
