import { RequestError } from '../../keyspace/request-error.js'

/** Maximum number of partitions whose versions a session token lists individually. */
const partitionsMax = 16
const digits = '0123456789abcdefghijklmnopqrstuvwxyz'
const digitsMax = 11

/** The text of a token that has seen nothing. */
export const emptySession = '0'

/**
 * Records the newest version that a client has seen in each partition, for session consistency. `StrongRoute` parses
 * the token from each request, and returns the updated token in the response.
 *
 * To stay short, the token lists the versions of only some partitions. For all other partitions it has one shared
 * version, which is at least as new as anything that the client has seen in them. The text form is
 * `shared,partition-version,…`, with all numbers in base 36.
 */
export class SessionToken {
  #others = 0
  readonly #versions = new Map<number, number>()

  constructor(text: string | undefined) {
    if (text === undefined || text === '') return
    let end = endOf(text, ',', 0)
    this.#others = numberIn(text, 0, end)
    while (end < text.length) {
      const start = end + 1
      const dash = endOf(text, '-', start)
      end = endOf(text, ',', start)
      this.observe(numberIn(text, start, dash), numberIn(text, dash + 1, end))
    }
  }

  /** Returns an upper bound on the version that the client has seen in the partition. */
  of(partition: number): number {
    return Math.max(this.#others, this.#versions.get(partition) ?? 0)
  }

  observe(partition: number, version: number): void {
    if (version > this.of(partition)) this.#versions.set(partition, version)
  }

  /**
   * Serialises the token. Only the `partitionsMax` partitions with the newest versions are listed individually. All
   * other partitions share one version, the newest among them.
   */
  toString(): string {
    const versions = this.#versions
    const others =
      versions.size <= partitionsMax ? this.#others : new Float64Array(versions.values()).sort().at(-partitionsMax - 1)!
    let text = base36(others)
    for (const [partition, version] of versions)
      if (version > others) text += `,${base36(partition)}-${base36(version)}`
    return text
  }
}

/**
 * Formats a number in base 36. V8's `toString(36)` calls `fmod` for each digit, and takes about a microsecond for a
 * version.
 */
function base36(number: number): string {
  let text = ''
  let rest = number
  do {
    const next = Math.floor(rest / 36)
    text = digits[rest - 36 * next] + text
    rest = next
  } while (rest > 0)
  return text
}

function endOf(text: string, separator: string, start: number): number {
  const at = text.indexOf(separator, start)
  return at === -1 ? text.length : at
}

function numberIn(text: string, start: number, end: number): number {
  if (end <= start || end - start > digitsMax) refuse()
  let number = 0
  for (let at = start; at < end; at++) {
    const code = text.charCodeAt(at)
    const digit = code >= 0x30 && code <= 0x39 ? code - 0x30 : code >= 0x61 && code <= 0x7a ? code - 0x57 : refuse()
    number = number * 36 + digit
  }
  return Number.isSafeInteger(number) ? number : refuse()
}

function refuse(): never {
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    'caskade-session is not a valid session token: pass the header of an earlier response, unchanged',
  )
}
