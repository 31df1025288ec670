// Builds a table's Bloom filter. Mirrors src/lsm/table/bloom-filter.ts.
import { allocate } from './memory'

const lineBytes: i32 = 64
/** Key hashes per chunk. The chunks form a linked list: each starts with the address of the next, or 0. */
const chunkHashes: i32 = 1 << 14

let firstChunk: usize = 0
let chunk: usize = 0
export let hashCount: i32 = 0

export function allocateFilter(): void {
  firstChunk = newChunk()
}

/** Discards the collected hashes at the start of each table. */
export function beginFilter(): void {
  chunk = firstChunk
  hashCount = 0
}

export function addHash(hash: u32): void {
  store<u32>(chunk + 4 * (hashCount++ & (chunkHashes - 1)), hash, 4)
  if ((hashCount & (chunkHashes - 1)) !== 0) return
  if (load<usize>(chunk) === 0) store<usize>(chunk, newChunk())
  chunk = load<usize>(chunk)
}

function newChunk(): usize {
  const at = allocate(4 + 4 * chunkHashes)
  store<usize>(at, 0)
  return at
}

export function buildFilter(filter: usize, length: i32, probes: i32): void {
  memory.fill(filter, 0, length)
  let at = firstChunk
  for (let left = hashCount; left > 0; left -= chunkHashes) {
    setBits(filter, length / lineBytes, probes, at + 4, min(left, chunkHashes))
    at = load<usize>(at)
  }
}

function setBits(filter: usize, lines: i32, probes: i32, hashes: usize, count: i32): void {
  for (let i = 0; i < count; i++) {
    const hash = load<u32>(hashes + 4 * i)
    const line = filter + lineBytes * i32((u64(hash) * u64(lines)) >> 32)
    let places: u32 = (hash ^ (hash >> 16)) * 0x7feb352d
    places ^= places >> 15
    for (let probe = 0; probe < probes; probe++) {
      const byte = line + (places >> 26)
      store<u8>(byte, u32(load<u8>(byte)) | (u32(1) << ((places >> 23) & 7)))
      places *= 0x9e3779b9
    }
  }
}
