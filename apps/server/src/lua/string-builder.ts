import { copyBytes } from '@caskade/engine'
import { type Lua, luaBytesMax, outOfMemory, writeText } from './lua.js'

/**
 * The initial buffer of every builder. Sharing it is safe because no script code runs while a string is being built.
 */
const initialBuffer = Buffer.allocUnsafeSlow(4096)

/** Builds a Lua string, and charges the work and size against the script's time and memory limits. */
export class StringBuilder {
  length = 0
  readonly #lua: Lua
  #bytes = initialBuffer

  constructor(lua: Lua) {
    this.#lua = lua
  }

  /** Extends the string by `count` bytes, and returns their offset. */
  #extend(count: number): number {
    const start = this.length
    this.length += count
    this.#lua.addWork(10 + count)
    if (this.length > luaBytesMax / 2) throw outOfMemory()
    if (this.length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(2 * this.length)
      this.#bytes.copy(larger, 0, 0, start)
      this.#bytes = larger
    }
    return start
  }

  byte(value: number): void {
    const at = this.#extend(1)
    this.#bytes[at] = value
  }

  text(text: string): void {
    const at = this.#extend(text.length)
    writeText(text, this.#bytes, at)
  }

  /** Appends the bytes `[start, end)` of Lua's memory. */
  slice(start: number, end: number): void {
    const at = this.#extend(end - start)
    copyBytes(this.#lua.memory, start, end, this.#bytes, at)
  }

  integer(value: bigint, size: number, isLittleEndian = false): void {
    for (let i = 0; i < size; i++) this.byte(Number((value >> BigInt(8 * (isLittleEndian ? i : size - 1 - i))) & 255n))
  }

  float(value: number, size: number, isLittleEndian = false): void {
    const at = this.#extend(size)
    if (size === 4) this.#bytes.writeFloatBE(value, at)
    else this.#bytes.writeDoubleBE(value, at)
    if (isLittleEndian) this.#bytes.subarray(at, at + size).reverse()
  }

  push(): 1 {
    this.#lua.pushBytes(this.#bytes, 0, this.length)
    return 1
  }
}
