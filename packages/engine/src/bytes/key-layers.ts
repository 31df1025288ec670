import { sharedLength } from './bytes.js'

/*
 * A trie-like search structure for sorted keys in which groups share long prefixes, as index entries do.
 *
 * Each trie node, called a *layer*, skips the common prefix of its keys and stores their next six bytes as numbers,
 * called *words*. Keys with the same word get a child layer. A search therefore reads each byte of the search key once,
 * and otherwise compares only numbers that are contiguous in memory.
 */

const wordBytes = 6
/**
 * Maximum number of keys that may share their next six bytes without getting a child trie node. The caller compares
 * such keys itself.
 */
const tiedMax = 2
/**
 * Limits on the trie's depth and on a trie node's prefix length, which bound the time and memory spent on long keys.
 */
const depthMax = 8
const prefixBytesMax = 256
/**
 * A trie node stores six bytes of each key as a number, and these sorted numbers form groups of 16. A search first
 * selects a group, using a separate array with the first number of each group. That array is small enough to stay in
 * the CPU cache.
 */
const groupShift = 4

// Field offsets within a trie node's header in `BuiltLayers.heads`.
const firstKeyAt = 0
const keyCountAt = 1
const firstWordAt = 2
const wordCountAt = 3
const firstGroupAt = 4
const prefixLengthAt = 5
const prefixAt = 6

/** Key `i` is `bytes[starts[i], ends[i])`. */
export interface SortedKeys {
  readonly bytes: Uint8Array
  readonly starts: Uint32Array
  readonly ends: Uint32Array
}

/** The arrays of a `KeyLayers`. They are plain data, so that a worker thread can build them. */
export interface BuiltLayers {
  readonly heads: Int32Array
  /**
   * The search keys of all trie nodes. Each *word* is six bytes of a key, read as a number. A node's words are distinct
   * and ascending, and end with infinity as a sentinel.
   */
  readonly words: Float64Array
  readonly groups: Float64Array
  /**
   * Two numbers for each six-byte key fragment in `words`: the index of the first key with that fragment, and the
   * offset in `heads` of the child trie node for those keys (0 if there is none).
   */
  readonly links: Int32Array
}

/**
 * Reads six key bytes as a big-endian number (a "word"), padded with zeros. A smaller word implies a smaller key, but
 * equal words do not imply equal keys.
 */
function wordOf(bytes: Uint8Array, at: number, end: number): number {
  if (at + wordBytes <= end) {
    const high = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    return high * 0x100_0000 + ((bytes[at + 3]! << 16) | (bytes[at + 4]! << 8) | bytes[at + 5]!)
  }
  let word = 0
  for (let i = at; i < at + wordBytes; i++) word = 256 * word + (i < end ? bytes[i]! : 0)
  return word
}

export function buildLayers({ bytes, starts, ends }: SortedKeys): BuiltLayers {
  const heads: number[] = []
  const words: number[] = []
  const groups: number[] = []
  const links: number[] = []

  /** Returns the common prefix of the keys `[from, to)`, ignoring their first `skippedBytes` bytes. */
  function sharedPrefix(from: number, to: number, skippedBytes: number): Uint8Array {
    if (from === to) return bytes.subarray(0, 0)
    const first = starts[from]! + skippedBytes
    const end = Math.min(first + prefixBytesMax, ends[from]!)
    const length = sharedLength(bytes, first, end, bytes, starts[to - 1]! + skippedBytes, ends[to - 1]!)
    return bytes.subarray(first, first + length)
  }

  function addLayer(from: number, to: number, skippedBytes: number, depth: number): number {
    const prefix = sharedPrefix(from, to, skippedBytes)
    const shared = skippedBytes + prefix.length
    const firstWord = words.length
    for (let key = from, previous = -1; key < to; key++) {
      const word = wordOf(bytes, starts[key]! + shared, ends[key]!)
      if (word === previous) continue
      words.push(word)
      links.push(key, 0)
      previous = word
    }
    const wordsEnd = words.length
    words.push(Number.POSITIVE_INFINITY)
    links.push(to, 0)
    const head = heads.length
    heads.push(from, to - from, firstWord, wordsEnd - firstWord, groups.length, prefix.length, ...prefix)
    for (let at = firstWord; at <= wordsEnd; at += 1 << groupShift) groups.push(words[at]!)
    for (let at = firstWord; at < wordsEnd && depth < depthMax; at++) {
      const first = links[2 * at]!
      const next = links[2 * at + 2]!
      if (next - first > tiedMax) links[2 * at + 1] = addLayer(first, next, shared + wordBytes, depth + 1)
    }
    return head
  }

  addLayer(0, starts.length, 0, 1)
  return {
    heads: new Int32Array(heads),
    words: new Float64Array(words),
    groups: new Float64Array(groups),
    links: new Int32Array(links),
  }
}

/**
 * Branchless binary search in the sorted `numbers[first, first + count)`. Returns the index of the last number that is
 * less than the searched value, `word`, or `first` if there is none.
 */
function lastBelow(numbers: Float64Array, first: number, count: number, word: number): number {
  let at = first
  for (let left = count; left > 1;) {
    const half = left >> 1
    at = (at + Math.imul(half, +(numbers[(at + half) | 0]! < word))) | 0
    left -= half
  }
  return at
}

/**
 * The binary search of `KeyLayers.groupOf`, run one step at a time. The caller interleaves the searches for several
 * keys, so that their cache misses overlap.
 */
export class GroupSearch {
  groups: Float64Array = new Float64Array(1)
  word = Number.NaN
  at = 0
  left = 0

  /** Halves the search range. Returns 0 if the search had already finished. */
  step(): number {
    const half = this.left >> 1
    this.at = (this.at + Math.imul(half, +(this.groups[this.at + half]! < this.word))) | 0
    this.left -= half
    return half
  }

  get group(): number {
    return this.at << groupShift
  }
}

/**
 * Finds a key's position among immutable sorted keys, using the trie from `buildLayers`. It serves table block indexes,
 * sorted memtable runs, and the search for the table that covers a key. It does not store entire keys, so the caller
 * must itself compare the keys that a search leaves undecided (`tied`).
 */
export class KeyLayers {
  /**
   * Number of keys, starting at the last result of `find`, that the caller must still compare with the search key.
   * Usually 0.
   */
  tied = 0
  readonly #heads: Int32Array
  readonly #words: Float64Array
  readonly #groups: Float64Array
  readonly #links: Int32Array
  // Fields of the trie's root node, cached because reading them from `#heads` would cause two more cache misses.
  readonly #prefixLength: number
  readonly #groupCount: number

  constructor({ heads, words, groups, links }: BuiltLayers) {
    this.#heads = heads
    this.#words = words
    this.#groups = groups
    this.#links = links
    this.#prefixLength = heads[prefixLengthAt]!
    this.#groupCount = (heads[wordCountAt]! >> groupShift) + 1
  }

  get byteLength(): number {
    return this.#heads.byteLength + this.#words.byteLength + this.#groups.byteLength + this.#links.byteLength
  }

  /**
   * Narrows the search for a key to one group of 16 entries in the trie's root node, and returns the index of the
   * group's first entry. Pass the result to `find` to complete the search.
   */
  groupOf(source: Uint8Array, start: number, end: number): number {
    const word = wordOf(source, start + this.#prefixLength, end)
    return lastBelow(this.#groups, 0, this.#groupCount, word) << groupShift
  }

  beginSearch(search: GroupSearch, source: Uint8Array, start: number, end: number): void {
    search.groups = this.#groups
    search.word = wordOf(source, start + this.#prefixLength, end)
    search.at = 0
    search.left = this.#groupCount
  }

  /**
   * Prefetches into the CPU cache the 16 entries of the trie's root node that start at index `group`. It also
   * prefetches the elements of `pairs` that belong to the same keys. `pairs` is the caller's array with two numbers per
   * key, plus two at the end. The return value is meaningless.
   */
  touch(group: number, pairs: Uint32Array): number {
    const words = this.#words
    const wordCount = this.#heads[wordCountAt]!
    const last = Math.min(group + (1 << groupShift), wordCount)
    const middle = (group + last) >> 1
    const read = +(words[group]! + words[middle]! < words[last]!)
    if (wordCount === this.#heads[keyCountAt]) return read ^ pairs[2 * group]! ^ pairs[2 * middle]! ^ pairs[2 * last]!
    const links = this.#links
    return read ^ pairs[2 * links[2 * group]!]! ^ pairs[2 * links[2 * middle]!]! ^ pairs[2 * links[2 * last]!]!
  }

  /**
   * Returns the number of keys known to be less than `source[start, end)`. It also sets `tied` to the number of
   * following keys that the caller must compare itself. All keys after those are greater. `group` is an optional
   * precomputed result of `groupOf`.
   */
  find(source: Uint8Array, start: number, end: number, group = -1): number {
    const heads = this.#heads
    const words = this.#words
    const links = this.#links
    this.tied = 0
    for (let head = 0, at = start; ; at += wordBytes) {
      const firstKey = heads[head + firstKeyAt]!
      const keyCount = heads[head + keyCountAt]!
      for (let i = head + prefixAt, prefixEnd = i + heads[head + prefixLengthAt]!; i < prefixEnd; i++, at++) {
        const difference = at < end ? source[at]! - heads[i]! : -1
        if (difference !== 0) return difference < 0 ? firstKey : firstKey + keyCount
      }
      const word = wordOf(source, at, end)
      const firstWord = heads[head + firstWordAt]!
      const wordCount = heads[head + wordCountAt]!
      const firstGroup = heads[head + firstGroupAt]!
      const groupStart =
        head === 0 && group >= 0
          ? group
          : (lastBelow(this.#groups, firstGroup, (wordCount >> groupShift) + 1, word) - firstGroup) << groupShift
      let position = lastBelow(words, firstWord + groupStart, Math.min(1 << groupShift, wordCount - groupStart), word)
      position += +(words[position]! < word)
      // If no two keys of this trie node share an entry in `words`, the key's index follows from the entry's position.
      // That avoids reading `links`, which would cause a cache miss.
      if (words[position] !== word)
        return wordCount === keyCount ? firstKey + position - firstWord : links[2 * position]!
      head = links[2 * position + 1]!
      if (head !== 0) continue
      this.tied = links[2 * position + 2]! - links[2 * position]!
      return links[2 * position]!
    }
  }
}
