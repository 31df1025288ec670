import { viewOf } from '../../bytes/bytes.js'
import { copyWide, wideBytes } from '../../bytes/copy-bytes.js'
import { withKernel } from '../../kernel/kernel.js'
import type { RecordFields } from '../../log/record.js'

/** From this size on, the kernel decodes a value faster than JavaScript, although it needs a copy of the dictionary. */
export const kernelValueBytesMin = 512
/** A thread first decodes this much in JavaScript, so that a process with a few reads does not pay for the kernel's start. */
let bytesUntilKernel = 256 << 10

/**
 * Decompresses the values of one table. `bytes` has the table's dictionary and then, from `start` on, the latest value,
 * so that a match in the dictionary is a copy like any other. Reads and writes nothing outside of the ranges it was
 * given.
 */
export class ValueDecoder {
  /** No Buffer: where callers copy values, it would be the only one, and a get would take 60 ns longer. */
  bytes: Uint8Array
  view: DataView
  /** Where every value begins: after the dictionary. */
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
   * Decompresses the value of `record`, and lends it to `record` until the next value is decoded. `view` is over the
   * bytes that have the compressed value, `size` is the uncompressed size. Returns false if the value is malformed.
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

  /** False: the value is malformed, or the kernel cannot run. */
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

  /** As `decode`, in JavaScript, to `view[start, start + size)`. It may overwrite up to `wideBytes` after that. */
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
    // Read once: after each write through a view, the compiler would read the fields again.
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
        // The match begins in the dictionary, and may go on at the start of the value.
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
