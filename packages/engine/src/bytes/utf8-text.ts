/**
 * Maximum string length for `Utf8Scratch`, in UTF-16 code units, so that one large value cannot inflate its buffer
 * permanently.
 */
const unitsMax = 64 << 10

/** Decodes a part of a buffer without creating a view. Undocumented, but present in all versions of Node. */
const { utf8Slice } = Buffer.prototype as unknown as {
  utf8Slice(this: Uint8Array, start: number, end: number): string
}

export function textOf(bytes: Uint8Array, start: number, end: number): string {
  return utf8Slice.call(bytes, start, end)
}

/** A reusable buffer for encoding string keys and values as UTF-8. Each use overwrites the previous contents. */
export class Utf8Scratch {
  #bytes = Buffer.allocUnsafeSlow(4096)
  bytes: Uint8Array = this.#bytes

  /** Ensures capacity for strings totalling `units` UTF-16 code units. Returns `false` if that exceeds the limit. */
  reserve(units: number): boolean {
    if (units > unitsMax) return false
    if (3 * units > this.#bytes.length) {
      this.#bytes = Buffer.allocUnsafeSlow(6 * units)
      this.bytes = this.#bytes
    }
    return true
  }

  /** Encodes `text` at offset `start`, and returns the end offset. */
  write(text: string, start: number): number {
    return start + this.#bytes.write(text, start)
  }
}
