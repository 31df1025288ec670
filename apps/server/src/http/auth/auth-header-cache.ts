const headersMax = 8
/** Headers longer than this are not cached. */
const lengthMax = 256

interface CachedHeader<T> {
  /** The header's character codes, padded with zeros. */
  readonly codes: Uint16Array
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
    if (header.length > lengthMax) return undefined
    for (const { codes, length, login } of this.#entries) {
      let difference = header.length ^ length
      for (let i = 0; i < header.length; i++) difference |= header.charCodeAt(i) ^ codes[i]!
      if (difference === 0) return login
    }
    return undefined
  }

  add(header: string, login: T): void {
    if (header.length > lengthMax) return
    const entries = this.#entries
    const codes = entries.length === headersMax ? entries.pop()!.codes.fill(0) : new Uint16Array(lengthMax)
    for (let i = 0; i < header.length; i++) codes[i] = header.charCodeAt(i)
    entries.unshift({ codes, length: header.length, login })
  }

  clear(): void {
    this.#entries.length = 0
  }
}
