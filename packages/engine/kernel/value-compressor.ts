// LZ4-style value compression. The output is byte-identical to that of src/lsm/table/value-compressor.ts, which
// explains the algorithm.
import { copy, sharedBytes } from './bytes'
import { allocate } from './memory'
import { longValueBytesMin } from './record'

const distanceMax: usize = 65_535
const matchMin: i32 = 4
const hashBits: i32 = 12
const dictionaryBytesMax: i32 = 16 << 10

/**
 * The match finder's hash table, keyed by four-byte sequences. Each bucket has two cells: one for the latest occurrence
 * in a value, and one for the last occurrence in the dictionary. A cell stores the four bytes along with their
 * position, so a miss touches one cache line and takes no unpredictable branch.
 */
const cells: usize = memory.data(16 << hashBits, 16)

let dictionary: usize = 0
/** Address of the buffer for the uncompressed value, which directly follows the dictionary. */
export let plain: usize = 0
/** Address of the output of `compress`. */
export let compressed: usize = 0
/**
 * Added to each position within a value before the position is stored in the hash table. It grows by the size of each
 * value, so stale entries from earlier values can be recognised without clearing the table.
 */
let epoch = 1

export function allocateCompressor(): void {
  plain = allocate(dictionaryBytesMax + longValueBytesMin) + dictionaryBytesMax
  compressed = allocate(longValueBytesMin + longValueBytesMin / 64)
}

export function useDictionary(source: usize, length: i32): void {
  if (length > dictionaryBytesMax) unreachable()
  dictionary = plain - length
  memory.copy(dictionary, source, length)
  resetCells()
}

function resetCells(): void {
  memory.fill(cells, 0, 16 << hashBits)
  epoch = 1
  for (let at = dictionary; at + matchMin <= plain; at++) {
    const four = load<u32>(at)
    store<u32>(cellOf(four), four, 8)
    store<usize>(cellOf(four), at, 12)
  }
}

function cellOf(four: u32): usize {
  return cells + (((four * 0x9e3779b1) >> (32 - hashBits)) << 4)
}

/**
 * Compresses a value into `compressed`. Returns the compressed length, or 0 if compression saves less than an eighth.
 */
export function compress(value: usize, size: i32): i32 {
  if (size < 2 * matchMin) return 0
  if (epoch > 0x4000_0000) resetCells()
  const start = plain
  const end = copy(start, value, size)
  const limit = compressed + size - (size >> 3) - 1
  const first = epoch
  const shift = first - i32(start)
  const skipShift: usize = size <= 256 ? 4 : 6
  let literals = start
  let to = compressed
  epoch += size
  for (let at = start; at + matchMin <= end;) {
    const four = load<u32>(at)
    const cell = cellOf(four)
    const earlier = load<i32>(cell, 4)
    const wasSeen = load<u32>(cell) === four
    let from = usize(earlier - shift)
    store<u32>(cell, four)
    store<i32>(cell, i32(at) + shift, 4)
    if (!wasSeen || earlier < first || at - from > distanceMax) {
      from = load<usize>(cell, 12)
      // An empty hash table entry holds address 0, which is rejected as too far away for a match.
      if (load<u32>(cell, 8) !== four || at - from > distanceMax) {
        at += 1 + ((at - literals) >> skipShift)
        continue
      }
    }
    const matchEnd = at + sharedBytes(at, from, i32(end - at))
    while (at > literals && from > dictionary && load<u8>(at - 1) === load<u8>(from - 1)) {
      at--
      from--
    }
    const extra = i32(matchEnd - at) - matchMin
    to = storeLiterals(to, literals, i32(at - literals), extra)
    store<u16>(to, at - from)
    to = extra < 15 ? to + 2 : storeRest(to + 2, extra - 15)
    if (to > limit) return 0
    at = matchEnd
    literals = matchEnd
  }
  if (literals < end) to = storeLiterals(to, literals, i32(end - literals), 0)
  return to > limit ? 0 : i32(to - compressed)
}

/** Writes an LZ4 sequence's token and literals, and returns their end address. */
function storeLiterals(to: usize, literals: usize, count: i32, extra: i32): usize {
  store<u8>(to++, (min(count, 15) << 4) | min(extra, 15))
  if (count >= 15) to = storeRest(to, count - 15)
  return copy(to, literals, count)
}

function storeRest(to: usize, rest: i32): usize {
  for (; rest >= 255; rest -= 255) store<u8>(to++, 255)
  store<u8>(to, rest)
  return to + 1
}
