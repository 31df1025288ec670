import { sharedLength } from './bytes.js'

/*
 * A search in sorted keys that share long prefixes in groups, as the entries of an index do. A layer leaves out what all its keys
 * share, and has their next six bytes as numbers, called words. Keys with the same word get a layer of their own. So a search reads
 * each byte of the sought key once, and otherwise compares numbers that lie side by side.
 */

const wordBytes = 6
/** So few keys with the same word get no layer. */
const tiedMax = 2
/** These two bound the work and the memory for each key, however long it is. */
const depthMax = 8
const prefixBytesMax = 256
/** The search first finds a group of 16 words, by a copy of its first one. These copies stay in the processor's cache. */
const groupShift = 4

// The numbers of a layer in `BuiltLayers.heads`.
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

/** Plain data, so another thread can build it. */
export interface BuiltLayers {
  readonly heads: Int32Array
  /** The different words of each layer, ascending, and then infinity. */
  readonly words: Float64Array
  readonly groups: Float64Array
  /** Two numbers for each word: its first key, and where the head of its layer is, or 0. */
  readonly links: Int32Array
}

/** Padded with zeros. So a lesser word means a lesser key, and equal words decide nothing. */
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

  /** Of the keys from `from` up to `to`, after their first `skippedBytes` bytes. */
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

/** The last of `count` places from `first` on whose number is less than `word`, or else `first`. No branch depends on the numbers. */
function lastBelow(numbers: Float64Array, first: number, count: number, word: number): number {
  let at = first
  for (let left = count; left > 1; ) {
    const half = left >> 1
    at = (at + Math.imul(half, +(numbers[(at + half) | 0]! < word))) | 0
    left -= half
  }
  return at
}

/** `KeyLayers.groupOf` in steps. The searches for several keys take turns, so that their cache misses overlap. */
export class GroupSearch {
  groups: Float64Array = new Float64Array(1)
  word = Number.NaN
  at = 0
  left = 0

  /** Halves the range. Returns 0 if the search had ended before. */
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

export class KeyLayers {
  /** After `find`: so many keys from its result on may be less, equal or greater. The caller compares them. Mostly none. */
  tied = 0
  readonly #heads: Int32Array
  readonly #words: Float64Array
  readonly #groups: Float64Array
  readonly #links: Int32Array
  // Of the first layer. Reading them from `#heads` would cost two more cache misses.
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

  /** The position of the group of words that `find` searches in the first layer. */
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
   * Brings a group into the processor's cache, and with it the part of `pairs`, which has two numbers for each key and two
   * more. The result means nothing.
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

  /** How many keys are surely less than `source[start, end)`. Those after the `tied` ones are greater. `group`: from `groupOf`. */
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
      // If each key has its own word, that saves a cache miss.
      if (words[position] !== word)
        return wordCount === keyCount ? firstKey + position - firstWord : links[2 * position]!
      head = links[2 * position + 1]!
      if (head !== 0) continue
      this.tied = links[2 * position + 2]! - links[2 * position]!
      return links[2 * position]!
    }
  }
}
