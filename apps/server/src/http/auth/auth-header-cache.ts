const headersMax = 8
/** Headers longer than this are not cached. */
const lengthMax = 256
const scratch = Buffer.alloc(lengthMax)

interface CachedHeader<T> {
  /** The header's bytes, padded with zeros. */
  readonly codes: Buffer
  readonly length: number
  readonly login: T
}

/**
 * Caches the most recently accepted `Authorization` headers, so that later requests with the same header need no
 * password hashing.
 */
export class AuthHeaderCache<T> {
  readonly #entries: CachedHeader<T>[] = []

  /**
   * Returns the login cached for a header. To prevent timing attacks, the time of a miss does not depend on the
   * contents or lengths of the cached headers.
   */
  find(header: string): T | undefined {
    return header.length > lengthMax ? undefined : this.findBytes(scratch, 0, scratch.write(header, 'latin1'))
  }

  /** Like `find`, for the header in `bytes[start, end)`. */
  findBytes(bytes: Uint8Array, start: number, end: number): T | undefined {
    const count = end - start
    if (count > lengthMax) return undefined
    for (const { codes, length, login } of this.#entries) {
      let difference = count ^ length
      for (let i = 0; i < count; i++) difference |= bytes[start + i]! ^ codes[i]!
      if (difference === 0) return login
    }
    return undefined
  }

  add(header: string, login: T): void {
    if (header.length > lengthMax) return
    const entries = this.#entries
    const codes = entries.length === headersMax ? entries.pop()!.codes.fill(0) : Buffer.alloc(lengthMax)
    entries.unshift({ codes, length: codes.write(header, 'latin1'), login })
  }

  clear(): void {
    this.#entries.length = 0
  }
}
