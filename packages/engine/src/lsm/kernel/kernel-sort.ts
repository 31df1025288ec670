import type { Kernel } from '../../kernel/kernel.js'
import { keyLengthAt, recordHeaderBytes } from '../../log/segment-format.js'
import { recordKeyStart, type SegmentBytes } from '../../log/segment-record.js'
import { yieldCpu } from '../../tools/cpu-yield.js'

// Layout of a sort item, which holds a record's next key bytes and its offset. See packages/engine/kernel/sort.ts.
const itemBytes = 12
const offsetAt = 8
const wordBytes = 7
/** Number of bytes that the sort may read past the end of a key. */
export const bytesAfterKeys = 8

/**
 * Sorts record offsets like `sortRecords`, but in the WebAssembly kernel. `offsets` must be ascending, and the segment
 * must have `bytesAfterKeys` readable bytes after each key.
 */
export function sortInKernel(kernel: Kernel, segment: SegmentBytes, offsets: Uint32Array): void {
  const items = kernel.code.beginSort(offsets.length)
  const { view, code } = kernel
  // Reverse the offsets so that the newest version of each key comes first. The stable sort preserves that order.
  storeOffsets(offsets.reverse(), view, items)
  for (let groups = 1, depth = 0; groups > 0; groups = code.sortGroups(), depth += wordBytes)
    for (let at = code.tiedGroups(), end = at + 8 * groups; at < end; at += 8)
      storeGroup(segment, depth, view, view.getInt32(at, true), view.getInt32(at + 4, true))
  loadOffsets(offsets, view, items)
}

function storeOffsets(offsets: Uint32Array, memory: DataView, items: number): void {
  for (let i = 0; i < offsets.length; i++) memory.setUint32(items + itemBytes * i + offsetAt, offsets[i]!, true)
}

function loadOffsets(offsets: Uint32Array, memory: DataView, items: number): void {
  for (let i = 0; i < offsets.length; i++) offsets[i] = memory.getUint32(items + itemBytes * i + offsetAt, true)
}

/**
 * Size in bytes of 64 items of the array being sorted. Each item refers to one record, and records are prefetched 64 at
 * a time.
 */
const stepBytes = 64 * itemBytes

function storeGroup({ bytes, view }: SegmentBytes, depth: number, memory: DataView, start: number, end: number): void {
  for (let from = start; from < end; from += stepBytes) {
    const to = Math.min(from + stepBytes, end)
    // Prefetch the records in a separate loop, so that the CPU cache misses overlap. The first sorting pass (`depth` 0)
    // needs no prefetch, because it still visits the records in memory order.
    for (let item = depth === 0 ? to : from; item < to; item += itemBytes) {
      const record = memory.getInt32(item + offsetAt, true)
      memory.setUint8(item, bytes[record]! ^ bytes[record + recordHeaderBytes + depth + bytesAfterKeys]!)
    }
    storeWords(view, depth, memory, from, to)
    if (to < end) yieldCpu()
  }
}

/**
 * The sort compares keys in 64-bit words. These masks zero the bytes of a word's upper and lower half that lie past the
 * end of the key. They are indexed by the number of bytes left in the key.
 */
const upperMasks = Int32Array.of(0, -1 << 24, -1 << 16, -1 << 8, -1, -1, -1, -1, -1)
const lowerMasks = Int32Array.of(0, 0, 0, 0, 0, -1 << 24, -1 << 16, -1 << 8, -1 << 8)

/**
 * Prepares the sort items from `start` to `end` for the next sorting pass. Each item receives a 64-bit comparison word
 * with the next bytes of its record's key, starting at key offset `depth`.
 */
function storeWords(segment: DataView, depth: number, memory: DataView, start: number, end: number): void {
  for (let item = start; item < end; item += itemBytes) {
    const record = memory.getInt32(item + offsetAt, true)
    const at = recordKeyStart(segment, record) + depth
    const left = Math.min(segment.getUint16(record + keyLengthAt, true) - depth, wordBytes + 1)
    memory.setInt32(item, (segment.getInt32(at + 4) & lowerMasks[left]!) | left, true)
    memory.setInt32(item + 4, segment.getInt32(at) & upperMasks[left]!, true)
  }
}
