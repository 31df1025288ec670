import { sameSlices } from '@caskade/engine'

const empty = Buffer.alloc(0)
const retainedOffsetsMax = 1024

/** Lookup table from each byte to its ASCII lower case. */
export const lowerCase = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 65 && byte <= 90 ? byte + 32 : byte))

/**
 * The arguments of one Redis command, as offsets into the received bytes. Argument 0 is the command name. The object is
 * reused for later commands, so copy any data that must outlive the command.
 */
export class CommandArguments {
  bytes: Buffer = empty
  /** Argument `i` is `bytes[offsets[2 * i], offsets[2 * i + 1])`. */
  offsets: Int32Array = new Int32Array(16)
  count = 0

  start(index: number): number {
    return this.offsets[2 * index]!
  }

  end(index: number): number {
    return this.offsets[2 * index + 1]!
  }

  length(index: number): number {
    return this.offsets[2 * index + 1]! - this.offsets[2 * index]!
  }

  /** Returns an argument without copying it. The view is valid only while the command runs. */
  view(index: number): Buffer {
    return this.bytes.subarray(this.start(index), this.end(index))
  }

  /** Returns an argument as latin1 text. */
  text(index: number): string {
    return this.bytes.toString('latin1', this.start(index), this.end(index))
  }

  /** Returns all arguments from index `from` on, as latin1 text. */
  texts(from: number): string[] {
    return Array.from({ length: this.count - from }, (_, i) => this.text(from + i))
  }

  /**
   * Returns an argument for use in an error message. As in Redis, the text is truncated at the first NUL byte and at
   * `lengthMax`.
   */
  printable(index: number, lengthMax = 1024): string {
    const start = this.start(index)
    const text = this.bytes.toString('latin1', start, Math.min(this.end(index), start + lengthMax))
    const zero = text.indexOf('\0')
    return zero < 0 ? text : text.slice(0, zero)
  }

  /** Whether an argument equals `keyword`, ignoring case. `keyword` must be lower-case ASCII. */
  is(index: number, keyword: string): boolean {
    const start = this.start(index)
    if (this.end(index) - start !== keyword.length) return false
    for (let i = 0; i < keyword.length; i++) {
      if (lowerCase[this.bytes[start + i]!] !== keyword.charCodeAt(i)) return false
    }
    return true
  }

  equal(a: number, b: number): boolean {
    return sameSlices(this.bytes, this.start(a), this.end(a), this.bytes, this.start(b), this.end(b))
  }

  add(start: number, end: number): void {
    const at = 2 * this.count++
    if (at >= this.offsets.length) this.#grow()
    this.offsets[at] = start
    this.offsets[at + 1] = end
  }

  #grow(): void {
    const larger = new Int32Array(2 * this.offsets.length)
    larger.set(this.offsets)
    this.offsets = larger
  }

  /**
   * Drops the reference to the receive buffer, which would otherwise stay in memory without counting towards any memory
   * limit. With `isParsing`, the argument offsets of the partly parsed command are kept.
   */
  release(isParsing: boolean): void {
    this.bytes = empty
    if (isParsing) return
    this.count = 0
    if (this.offsets.length > retainedOffsetsMax) this.offsets = new Int32Array(16)
  }

  /** Adjusts the offsets after the bytes have been moved `distance` bytes towards the start of the buffer. */
  shift(distance: number): void {
    for (let i = 2 * this.count - 1; i >= 0; i--) this.offsets[i]! -= distance
  }

  /** Returns a deep copy that owns its bytes. */
  clone(): CommandArguments {
    let size = 0
    for (let i = 0; i < this.count; i++) size += this.length(i)
    const copy = new CommandArguments()
    copy.bytes = Buffer.allocUnsafeSlow(size)
    copy.offsets = new Int32Array(2 * this.count)
    let at = 0
    for (let i = 0; i < this.count; i++) {
      const length = this.bytes.copy(copy.bytes, at, this.start(i), this.end(i))
      copy.add(at, at + length)
      at += length
    }
    return copy
  }
}

export function argumentsOf(values: readonly (Uint8Array | string)[]): CommandArguments {
  const parts = values.map((value) => (typeof value === 'string' ? Buffer.from(value, 'latin1') : value))
  const args = new CommandArguments()
  args.bytes = Buffer.concat(parts)
  let at = 0
  for (const { length } of parts) {
    args.add(at, at + length)
    at += length
  }
  return args
}
