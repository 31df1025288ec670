/**
 * A blocked Bloom filter: all bits of a key lie in one line of 64 bytes, so a lookup costs one cache miss (Putze,
 * Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters", 2007). It has some 20 % more false positives
 * than a classic filter of the same size. A lookup needs only the key's 32-bit hash: the high bits choose the line, a
 * mix of all bits chooses the places in it.
 *
 * Keys with equal hashes add n / 2^32 to the false-positive rate: 0.02 % for a million keys.
 */
export const filterLineBytes = 64
const placesInLineBits = 9
/** Keeps `hash * lines` below 2^53: exact in a double. */
const linesMax = 2 ** 21
const goldenRatio = 0x9e3779b9

/** Bytes of the filter for `count` keys: a multiple of 64. */
export function filterBytes(count: number, bitsPerKey: number): number {
  const lines = Math.ceil((count * bitsPerKey) / (filterLineBytes * 8))
  return Math.min(linesMax, Math.max(1, lines)) * filterLineBytes
}

/** Bits set for each key. Lines fill unevenly, so the best number is a little below the classic ln 2 * bits. */
export function filterProbes(bitsPerKey: number): number {
  return Math.min(12, Math.max(1, Math.round(bitsPerKey * 0.6)))
}

/** The filter of the first `count` hashes. */
export function buildFilter(hashes: Uint32Array, count: number, bitsPerKey: number): Uint8Array {
  const filter = new Uint8Array(filterBytes(count, bitsPerKey))
  const probes = filterProbes(bitsPerKey)
  const lines = filter.length / filterLineBytes
  for (let i = 0; i < count; i++) {
    const hash = hashes[i]!
    const line = lineOf(hash, lines)
    let places = mix(hash)
    for (let probe = 0; probe < probes; probe++) {
      const place = places >>> (32 - placesInLineBits)
      filter[line + (place >>> 3)]! |= 1 << (place & 7)
      places = Math.imul(places, goldenRatio)
    }
  }
  return filter
}

/** Returns false if no key with this hash was added. */
export function filterMayContain(filter: Uint8Array, probes: number, hash: number): boolean {
  const line = filterLine(filter, hash)
  let places = mix(hash)
  let all = 1
  for (let probe = 0; probe < probes; probe++) {
    const place = places >>> (32 - placesInLineBits)
    // An early exit would be mispredicted for most absent keys, which costs more than the other probes.
    all &= filter[line + (place >>> 3)]! >>> (place & 7)
    places = Math.imul(places, goldenRatio)
  }
  return all !== 0
}

/** The offset of the line that `filterMayContain` reads for this hash. */
export function filterLine(filter: Uint8Array, hash: number): number {
  return lineOf(hash, filter.length / filterLineBytes)
}

/**
 * A checksum in memory for each line of a mapped filter. A bit that changes in the file would hide a record, and the
 * checksum of the whole filter is too slow for one lookup.
 */
export class FilterSums {
  readonly #view: DataView
  readonly #sums: Uint16Array

  constructor(filter: Uint8Array) {
    this.#view = new DataView(filter.buffer, filter.byteOffset, filter.length)
    const sums = new Uint16Array(filter.length / filterLineBytes)
    for (let i = 0; i < sums.length; i++) sums[i] = lineSum(this.#view, i * filterLineBytes)
    this.#sums = sums
  }

  get byteLength(): number {
    return this.#sums.byteLength
  }

  /** Whether the line of this hash is unchanged. */
  holds(hash: number): boolean {
    const line = lineOf(hash, this.#sums.length)
    return this.#sums[line / filterLineBytes] === lineSum(this.#view, line)
  }
}

function lineSum(view: DataView, line: number): number {
  let sum = 0
  for (let at = line; at < line + filterLineBytes; at += 4) sum = ((sum << 1) | (sum >>> 31)) ^ view.getInt32(at, true)
  return (sum ^ (sum >>> 16)) & 0xffff
}

/** Returns the offset of the line's first byte. The hash may be signed. */
function lineOf(hash: number, lines: number): number {
  return Math.floor(((hash >>> 0) * lines) / 2 ** 32) * filterLineBytes
}

/** Keys of one line have the same high bits. Without this mix they would also have the same first place in the line. */
function mix(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x7feb352d)
  return mixed ^ (mixed >>> 15)
}
