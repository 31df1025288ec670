const noBytes = new Uint8Array()

/** A range within a byte array. Unlike a typed array view, it can be reset, which avoids an allocation for each use. */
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
