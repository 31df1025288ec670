// The address pool for pooled mappings. V8 counts each ArrayBuffer as allocated memory, and starts a full garbage
// collection for every 64 MiB of new buffers. Pooled mappings therefore share one buffer over a large address range,
// which V8 counts only once.
//
// Addresses within a range are never reused: an array over a closed mapping may still exist, and would expose the next
// file. A range is unmapped when its buffer has been garbage-collected, which proves that no array remains.
import { isMainThread } from 'node:worker_threads'
import { mapPrivate, type Native, protectionReadWrite } from './native.js'
import { keepMapped, unmapWhenCollected } from './unmap-later.js'

/**
 * Alignment of large mappings: the kernel can use huge pages only for a mapping that starts at a multiple of their
 * size.
 */
const hugePageBytes = 2 << 20
/** Upper bound on the size of a reserved address range. Below it, V8 represents an offset as a small integer (Smi). */
const offsetLimit = 2 ** 31
/**
 * Margin that `rangeBytes` subtracts from the size of a reserved address range, to leave room for the program's other
 * buffers.
 */
const otherBuffersBytes = 192 << 20
/**
 * Free address space required to reserve a range. Where addresses are scarce (`ulimit -v`), the heap and threads need
 * them.
 */
const freeBytesMin = 2 ** 38

/** A reserved address range with one buffer over it. It reads as zeros, except where files are mapped. */
export interface AddressRange {
  readonly base: number
  readonly buffer: ArrayBuffer
}

let current: AddressRange | undefined
let nextAddress = 0

const roundUp = (address: number, step: number): number => Math.ceil(address / step) * step

/**
 * Allocates `extent` bytes of never-used pool addresses, and calls `mapAt` to map a file there. Returns `undefined` if
 * the pool cannot be used, or `mapAt` returns `false`.
 */
export function mapInPool(
  calls: Native,
  extent: number,
  mapAt: (address: number) => boolean,
): { range: AddressRange; address: number } | undefined {
  // Use the address pool only in Node's main thread. A worker may exit before its address ranges are garbage-collected,
  // and the sizes here are tuned for Node's garbage collector.
  if (!isMainThread || 'bun' in process.versions || 'deno' in process.versions) return undefined
  const step = extent < hugePageBytes ? calls.pageSize : hugePageBytes
  if (current === undefined || roundUp(nextAddress, step) + extent > current.base + current.buffer.byteLength) {
    const bytes = rangeBytes()
    const range = extent <= bytes / 2 ? reserve(calls, bytes) : undefined
    if (range === undefined) return undefined
    current = range
    nextAddress = range.base
  }
  const address = roundUp(nextAddress, step)
  nextAddress = address + extent
  if (mapAt(address)) return { range: current, address }
  // The failed mmap may have left a hole in the range, which the kernel can give to other code. Never unmap this range.
  keepMapped(current.buffer)
  return undefined
}

/**
 * Returns the size of a new range. It stays below half the heap limit, because if buffers grow by that much, V8
 * collects in one long pause instead of incrementally.
 */
function rangeBytes(): number {
  const heapBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
  return roundUp(Math.min(heapBytes / 2, offsetLimit) - otherBuffersBytes, 2 * hugePageBytes)
}

/**
 * Reserves an address range without using memory. Its flags match those of a closed mapping, so that the kernel merges
 * adjacent closed mappings into one entry.
 */
function reserve(calls: Native, bytes: number): AddressRange | undefined {
  const flags = mapPrivate | calls.constants.anonymous | calls.constants.noReserve
  const free = calls.mmap(0, freeBytesMin, protectionReadWrite, flags, -1, 0)
  if (free === -1) return undefined
  calls.munmap(free, freeBytesMin)
  const base = calls.mmap(0, bytes, protectionReadWrite, flags, -1, 0)
  if (base === -1) return undefined
  const buffer = calls.view(base, bytes)
  unmapWhenCollected(calls, buffer, base, bytes)
  return { base, buffer }
}
