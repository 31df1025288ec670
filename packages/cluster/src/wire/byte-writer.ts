import { copyBytes, copyWide, ownedCopy, SliceCopier } from '@caskade/engine'
import { unpooledBuffer } from '@caskade/engine/internal'

/** Maximum size that `copyTo` copies in JavaScript. Node's native copy is faster for larger sizes. */
const wideBytesMax = 512

const keptBytesMax = 1 << 20
const allocate = (bytes: number) => new Uint8Array(unpooledBuffer(bytes).buffer)

/**
 * Returns a copy of the bytes that `write` writes. All calls share one writer, because allocating a writer costs more
 * than encoding a short message. `write` must therefore not call this function.
 */
export function written(write: (writer: ByteWriter) => void): Uint8Array {
  shared.clear()
  write(shared)
  return shared.copy()
}

/**
 * Appends values to a buffer that grows by doubling and is reused. Numbers are little-endian. The caller must bound the
 * size: frames do so in `Outbox.begin`.
 */
export class ByteWriter {
  /** The backing array. It is a plain `Uint8Array`, because `subarray` is slower on a `Buffer`. */
  buffer: Uint8Array
  #view: DataView
  readonly #copier = new SliceCopier()
  /** Number of bytes written. */
  length = 0

  constructor(capacity = 1024) {
    this.buffer = allocate(capacity)
    this.#view = new DataView(this.buffer.buffer)
  }

  /** Ensures capacity for `bytes` more bytes. */
  reserve(bytes: number): void {
    if (this.length + bytes > this.buffer.length) this.#grow(this.length + bytes)
  }

  #grow(needed: number): void {
    let capacity = this.buffer.length * 2
    while (capacity < needed) capacity *= 2
    const grown = allocate(capacity)
    grown.set(this.buffer.subarray(0, this.length))
    this.buffer = grown
    this.#view = new DataView(grown.buffer)
  }

  u8(value: number): void {
    this.reserve(1)
    this.buffer[this.length++] = value
  }

  u16(value: number): void {
    this.reserve(2)
    this.#view.setUint16(this.length, value, true)
    this.length += 2
  }

  u32(value: number): void {
    this.reserve(4)
    this.#view.setUint32(this.length, value, true)
    this.length += 4
  }

  /** Writes an integer up to 2^53 - 1, in 8 bytes. */
  u53(value: number): void {
    this.reserve(8)
    this.#view.setUint32(this.length, value >>> 0, true)
    this.#view.setUint32(this.length + 4, Math.floor(value / 0x1_0000_0000), true)
    this.length += 8
  }

  /** Writes an integer up to 2^53 - 1, with seven bits per byte, least significant first. */
  varint(value: number): void {
    this.reserve(8)
    const { buffer } = this
    let at = this.length
    let rest = value
    if (value >= 0x1000_0000) {
      // Bitwise operators see only the lowest 32 bits, so write 28 bits first and divide to get the rest.
      for (let shift = 0; shift < 28; shift += 7) buffer[at++] = (value >>> shift) | 128
      rest = Math.floor(value / 0x1000_0000)
    }
    for (; rest >= 128; rest >>>= 7) buffer[at++] = rest | 128
    buffer[at] = rest
    this.length = at + 1
  }

  bytes(source: Uint8Array): void {
    const size = source.length
    this.reserve(size)
    // For a few bytes, a loop is faster than calling `set`.
    if (size < 48) {
      const { buffer, length } = this
      for (let i = 0; i < size; i++) buffer[length + i] = source[i]!
    } else this.buffer.set(source, this.length)
    this.length += size
  }

  /** Appends `source[start, end)`. */
  slice(source: Uint8Array, start: number, end: number): void {
    const size = end - start
    this.reserve(size)
    this.#copier.copy(source, start, end, this.buffer, this.#view, this.length)
    this.length += size
  }

  /** Appends the bytes with a 2-byte length prefix. */
  shortBytes(source: Uint8Array): void {
    this.u16(source.length)
    this.bytes(source)
  }

  /** Appends the bytes with a 4-byte length prefix. */
  longBytes(source: Uint8Array): void {
    this.u32(source.length)
    this.bytes(source)
  }

  /** Overwrites 4 bytes that were written before. */
  setU32(at: number, value: number): void {
    this.#view.setUint32(at, value, true)
  }

  /** Returns a copy that does not share the buffer. */
  copy(start = 0, end = this.length): Uint8Array {
    return ownedCopy(this.buffer, start, end)
  }

  /**
   * Copies all written bytes to `target` at offset `at`. `view` must cover all of `target`. Up to `wideBytes` bytes
   * after the copied range may be overwritten.
   */
  copyTo(target: Uint8Array, view: DataView, at: number): void {
    if (this.length > wideBytesMax) copyBytes(this.buffer, 0, this.length, target, at)
    else copyWide(this.#view, this.buffer.length, 0, this.length, view, at)
  }

  /** Drops the first `count` bytes. */
  discard(count: number): void {
    this.buffer.copyWithin(0, count, this.length)
    this.length -= count
  }

  /** Returns the written bytes, and removes them. A buffer that `clear` would replace is given away instead of copied. */
  take(): Uint8Array {
    const bytes = this.length > keptBytesMax ? this.buffer.subarray(0, this.length) : this.copy()
    this.clear()
    return bytes
  }

  /** Removes everything. A buffer larger than `keepBytesMax` is replaced by a small one. */
  clear(keepBytesMax: number = keptBytesMax): void {
    this.length = 0
    if (this.buffer.length <= keepBytesMax) return
    this.buffer = allocate(1024)
    this.#view = new DataView(this.buffer.buffer)
  }
}

const shared = new ByteWriter()
