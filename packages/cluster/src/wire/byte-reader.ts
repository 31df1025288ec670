import { sameSlices } from '@caskade/engine'
import { MalformedFrameError } from './malformed-frame-error.js'

const noBytes = new Uint8Array(0)

/** Reads what `ByteWriter` wrote. Each length is checked against the remaining bytes before it is used. */
export class ByteReader {
  #bytes: Uint8Array = noBytes
  /** Caches `#bytes.buffer`, because reading that property takes as long as creating a view. */
  #buffer: ArrayBufferLike = noBytes.buffer
  #offset = 0
  position = 0
  end = 0

  /** Starts reading `bytes[start, end)`. Byte fields are returned as views of `bytes`, not as copies. */
  reset(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (this.#bytes !== bytes) {
      this.#bytes = bytes
      this.#buffer = bytes.buffer
      this.#offset = bytes.byteOffset
    }
    this.position = start
    this.end = end
  }

  /** The byte array that is being read. */
  get source(): Uint8Array {
    return this.#bytes
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Advances by `size` bytes and returns their start. Throws if fewer are left. */
  #take(size: number): number {
    const start = this.position
    if (size > this.end - start) throw this.#tooShort(start, size)
    this.position = start + size
    return start
  }

  #tooShort(at: number, size: number): MalformedFrameError {
    return new MalformedFrameError(at, `${size} bytes expected, ${this.end - at} left`)
  }

  /** Skips `size` bytes and returns their offset in `source`. Unlike `bytes`, it allocates no view. */
  skip(size: number): number {
    return this.#take(size)
  }

  u8(): number {
    if (this.position >= this.end) throw this.#tooShort(this.position, 1)
    return this.#bytes[this.position++]!
  }

  u16(): number {
    const at = this.#take(2)
    return this.#bytes[at]! | (this.#bytes[at + 1]! << 8)
  }

  u32(): number {
    return this.#u32At(this.#take(4))
  }

  #u32At(at: number): number {
    const bytes = this.#bytes
    return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  }

  u53(): number {
    const start = this.#take(8)
    const high = this.#u32At(start + 4)
    if (high >= 0x20_0000) throw new MalformedFrameError(start, 'a number exceeds 2^53 - 1')
    return high * 0x1_0000_0000 + this.#u32At(start)
  }

  /** Reads an integer that `ByteWriter.varint` wrote. */
  varint(): number {
    // Use integer arithmetic for up to 28 bits. A floating-point result would need a heap allocation in each field that
    // stores it.
    const first = this.u8()
    if (first < 128) return first
    let value = first & 127
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.u8()
      value |= (byte & 127) << shift
      if (byte < 128) return value
    }
    return this.#longVarint(value)
  }

  #longVarint(low: number): number {
    let value = low
    for (let factor = 2 ** 28; ; factor *= 128) {
      const byte = this.u8()
      value += (byte & 127) * factor
      if (byte < 128) break
    }
    if (!Number.isSafeInteger(value)) throw new MalformedFrameError(this.position, 'a number exceeds 2^53 - 1')
    return value
  }

  bytes(size: number): Uint8Array {
    const start = this.#take(size)
    // `subarray` of a `Buffer` would create another `Buffer`, which takes twice as long.
    return new Uint8Array(this.#buffer, this.#offset + start, size)
  }

  /** If the next bytes equal `other[start, end)`, skips them and returns true. */
  skipSame(other: Uint8Array, start: number, end: number): boolean {
    const size = end - start
    if (size > this.remaining || !sameSlices(this.#bytes, this.position, this.position + size, other, start, end))
      return false
    this.position += size
    return true
  }

  shortBytes(): Uint8Array {
    return this.bytes(this.u16())
  }

  longBytes(): Uint8Array {
    return this.bytes(this.u32())
  }

  /** Throws if any bytes are left, which can happen if the sender uses a different version of the format. */
  expectEnd(): void {
    if (this.position !== this.end)
      throw new MalformedFrameError(this.position, `${this.end - this.position} unexpected bytes at the end`)
  }
}
