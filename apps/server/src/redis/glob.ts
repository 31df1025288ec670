const anyByte = 256
const anyRun = 257
const firstClass = 512

export const globBytesMax = 65_535
/**
 * Maximum number of consecutive pattern elements after a `*`. The limit bounds matching time, because the matcher may
 * retry them at each position of the key.
 */
const runMax = 1024

export interface GlobError {
  reason: string
}

/**
 * Matches Redis glob patterns: `*`, `?`, `[a-z]`, `[^a]` and `\x`. The time for a match is bounded by the key length
 * times the longest run between stars. (Redis's recursive matcher could take exponential time, CVE-2022-36021, and
 * overflow the stack, CVE-2024-31228.)
 */
export class Glob {
  /** Number of matching loop iterations in the latest call of `matches`, as a measure of its CPU cost. */
  steps = 0
  readonly #elements: Uint16Array
  readonly #classes: Uint8Array[]

  private constructor(elements: Uint16Array, classes: Uint8Array[]) {
    this.#elements = elements
    this.#classes = classes
  }

  static compile(pattern: Uint8Array): Glob | GlobError {
    if (pattern.length > globBytesMax) return { reason: `a pattern must have at most ${globBytesMax} bytes` }
    const elements = new Uint16Array(pattern.length)
    const classes: Uint8Array[] = []
    const known = new Map<string, number>()
    let count = 0
    let run = 0
    let starred = false
    for (let at = 0; at < pattern.length; at++) {
      let element: number = pattern[at]!
      if (element === 42) {
        element = anyRun
        starred = true
        run = -1
        if (count > 0 && elements[count - 1] === anyRun) continue
      } else if (element === 63) {
        element = anyByte
      } else if (element === 92 && at + 1 < pattern.length) {
        element = pattern[++at]!
      } else if (element === 91) {
        const set = new Uint8Array(256)
        const start = at
        at = readClass(pattern, at + 1, set)
        const name = pattern.subarray(start, at + 1).join()
        const index = known.get(name) ?? classes.push(set) - 1
        known.set(name, index)
        element = firstClass + index
      }
      elements[count++] = element
      if (++run > runMax && starred)
        return { reason: `a pattern must have at most ${runMax} characters in a row after a *` }
    }
    return new Glob(elements.slice(0, count), classes)
  }

  /** Whether the pattern matches `text[start, end)`. Gives up and returns false after more than `stepsMax` steps. */
  matches(text: Uint8Array, start = 0, end: number = text.length, stepsMax = Number.POSITIVE_INFINITY): boolean {
    const elements = this.#elements
    let at = start
    let next = 0
    let retryElement = -1
    let retryAt = start
    this.steps = 0
    while (at < end) {
      if (++this.steps > stepsMax) return false
      const element = next < elements.length ? elements[next]! : -1
      if (element === anyRun) {
        retryElement = ++next
        if (next === elements.length) return true
        retryAt = at
      } else if (element >= 0 && this.#accepts(element, text[at]!)) {
        at++
        next++
      } else if (retryElement >= 0) {
        next = retryElement
        at = ++retryAt
      } else {
        return false
      }
    }
    while (next < elements.length && elements[next] === anyRun) next++
    return next === elements.length
  }

  #accepts(element: number, byte: number): boolean {
    return (
      element === byte ||
      element === anyByte ||
      (element >= firstClass && this.#classes[element - firstClass]![byte] === 1)
    )
  }
}

/** Splits a pattern into its literal prefix, with which all matches begin, and the rest from its first wildcard. */
export function literalStart(pattern: Uint8Array): { start: Uint8Array; rest: Uint8Array } {
  const start: number[] = []
  let at = 0
  for (; at < Math.min(pattern.length, globBytesMax) && ![42, 63, 91].includes(pattern[at]!); at++)
    start.push(pattern[pattern[at] === 92 && at + 1 < pattern.length ? ++at : at]!)
  return { start: Uint8Array.from(start), rest: pattern.subarray(at) }
}

/**
 * Parses a character class into `set`. `at` is the offset after its `[`. Returns the offset of its `]`, or of the
 * pattern's last byte if there is none.
 */
function readClass(pattern: Uint8Array, at: number, set: Uint8Array): number {
  const negated = pattern[at] === 94
  if (negated) at++
  for (; at < pattern.length && pattern[at] !== 93; at++) {
    if (pattern[at] === 92 && at + 1 < pattern.length) {
      set[pattern[++at]!] = 1
    } else if (at + 2 < pattern.length && pattern[at + 1] === 45) {
      const from = Math.min(pattern[at]!, pattern[at + 2]!)
      const to = Math.max(pattern[at]!, pattern[at + 2]!)
      set.fill(1, from, to + 1)
      at += 2
    } else {
      set[pattern[at]!] = 1
    }
  }
  if (negated) for (let i = 0; i < 256; i++) set[i] = set[i] === 1 ? 0 : 1
  return Math.min(at, pattern.length - 1)
}
