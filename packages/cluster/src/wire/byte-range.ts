const noBytes = new Uint8Array()

/** A part of some bytes. Unlike a view, it can be set again, and so needs no memory for each use. */
export class ByteRange {
  bytes: Uint8Array = noBytes
  start = 0
  end = 0

  set(bytes: Uint8Array, start = 0, end: number = bytes.length): this {
    this.bytes = bytes
    this.start = start
    this.end = end
    return this
  }

  get length(): number {
    return this.end - this.start
  }

  view(): Uint8Array {
    return sliceOf(this)
  }
}

export const sliceOf = ({ bytes, start, end }: Pick<ByteRange, 'bytes' | 'start' | 'end'>): Uint8Array =>
  end - start === bytes.length ? bytes : bytes.subarray(start, end)
