import { yieldCpuAt } from '../../tools/cpu-yield.js'

/**
 * A blocked Bloom filter (Putze, Sanders and Singler, "Cache-, Hash- and Space-Efficient Bloom Filters", 2007). All
 * bits of a key lie in one 64-byte line, so a lookup takes one cache miss, at the cost of about 20 % more false
 * positives than a classic filter of the same size.
 *
 * A lookup needs only the key's 32-bit hash: the high bits select the line, and a mix of all bits selects the positions
 * within it. Hash collisions among n keys add n / 2^32 to the false positive rate, or 0.02 % for a million keys.
 */
export const filterLineBytes = 64
const bitIndexBits = 9
/**
 * Maximum number of 64-byte lines in a filter, which keeps `hash * lines` below 2^53 and therefore exact in a double.
 */
const linesMax = 2 ** 21
const goldenRatio = 0x9e3779b9

/** Returns the filter size for `count` keys, in bytes. It is a multiple of 64. */
export function filterBytes(count: number, bitsPerKey: number): number {
  const lines = Math.ceil((count * bitsPerKey) / (filterLineBytes * 8))
  return Math.min(linesMax, Math.max(1, lines)) * filterLineBytes
}

/**
 * Returns the number of bits to set per key. The filter's 64-byte lines fill unevenly, so the optimum is slightly below
 * the classic `ln 2 * bitsPerKey`.
 */
export function filterProbes(bitsPerKey: number): number {
  return Math.min(12, Math.max(1, Math.round(bitsPerKey * 0.6)))
}

/** Builds a filter from the first `count` hashes. */
export function buildFilter(hashes: Uint32Array, count: number, bitsPerKey: number): Uint8Array {
  const filter = new Uint8Array(filterBytes(count, bitsPerKey))
  const probes = filterProbes(bitsPerKey)
  const lines = filter.length / filterLineBytes
  for (let i = 0; i < count; i++) {
    yieldCpuAt(i)
    const hash = hashes[i]!
    const line = lineOf(hash, lines)
    let probeBits = mix(hash)
    for (let probe = 0; probe < probes; probe++) {
      const bit = probeBits >>> (32 - bitIndexBits)
      filter[line + (bit >>> 3)]! |= 1 << (bit & 7)
      probeBits = Math.imul(probeBits, goldenRatio)
    }
  }
  return filter
}

/** Tests the filter. A result of false means that no key with this hash was added. */
export function filterMayContain(filter: Uint8Array, probes: number, hash: number): boolean {
  const line = filterLine(filter, hash)
  let probeBits = mix(hash)
  let all = 1
  for (let probe = 0; probe < probes; probe++) {
    const bit = probeBits >>> (32 - bitIndexBits)
    // Do not exit early: that branch would be mispredicted for most absent keys, which costs more than the remaining
    // probes.
    all &= filter[line + (bit >>> 3)]! >>> (bit & 7)
    probeBits = Math.imul(probeBits, goldenRatio)
  }
  return all !== 0
}

/** The offset of the line that `filterMayContain` reads for this hash. */
export function filterLine(filter: Uint8Array, hash: number): number {
  return lineOf(hash, filter.length / filterLineBytes)
}

/**
 * In-memory checksums for each 64-byte line of a mapped Bloom filter. A bit flip in the file could hide a record, and
 * the checksum of the entire filter is too slow to verify on each lookup.
 */
export class FilterChecksums {
  readonly #view: DataView
  readonly #checksums: Uint16Array

  constructor(filter: Uint8Array) {
    this.#view = new DataView(filter.buffer, filter.byteOffset, filter.length)
    const checksums = new Uint16Array(filter.length / filterLineBytes)
    for (let i = 0; i < checksums.length; i++) checksums[i] = lineChecksum(this.#view, i * filterLineBytes)
    this.#checksums = checksums
  }

  get byteLength(): number {
    return this.#checksums.byteLength
  }

  /** Whether the filter line for this hash still matches its checksum. */
  isIntact(hash: number): boolean {
    const line = lineOf(hash, this.#checksums.length)
    return this.#checksums[line / filterLineBytes] === lineChecksum(this.#view, line)
  }
}

function lineChecksum(view: DataView, line: number): number {
  let checksum = 0
  for (let at = line; at < line + filterLineBytes; at += 4)
    checksum = ((checksum << 1) | (checksum >>> 31)) ^ view.getInt32(at, true)
  return (checksum ^ (checksum >>> 16)) & 0xffff
}

/** Returns the byte offset of the 64-byte filter line that a hash selects. The hash may be signed. */
function lineOf(hash: number, lines: number): number {
  return Math.floor(((hash >>> 0) * lines) / 2 ** 32) * filterLineBytes
}

/**
 * Remixes a hash to derive the positions of a key's Bloom filter bits. The hash's high bits select a 64-byte line of
 * the filter, so without remixing, all keys of a line would get the same first position.
 */
function mix(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x7feb352d)
  return mixed ^ (mixed >>> 15)
}
