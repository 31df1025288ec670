// V8 counts each ArrayBuffer as memory, and begins a full collection for every 64 MiB of new ones. So pooled mappings share one
// buffer over a large range of addresses, which V8 counts once.
//
// No address of a range is given out twice: nobody can tell whether an array over a closed mapping is left, and it would show
// the next file. A range goes back to the system when its buffer has been collected, which proves that no array is left.
import { isMainThread } from 'node:worker_threads'
import { mapPrivate, type Native, protectionReadWrite } from './native.js'
import { keepMapped, unmapWhenCollected } from './unmap-later.js'

/** A file can have huge pages only if it begins at a multiple of their size. */
const hugePageBytes = 2 << 20
/** Below this, V8 keeps an offset as a small integer. */
const offsetLimit = 2 ** 31
/** Left for other buffers below the limit of `rangeBytes`. */
const otherBuffersBytes = 192 << 20
/** A range is reserved only while so much is free. Where addresses are scarce (`ulimit -v`), the heap and threads need them. */
const freeBytesMin = 2 ** 38

/** Zeros, except where files are mapped. */
export interface AddressRange {
  readonly base: number
  readonly buffer: ArrayBuffer
}

let current: AddressRange | undefined
let nextAddress = 0

const roundUp = (address: number, step: number): number => Math.ceil(address / step) * step

/**
 * Calls `mapAt` with an address that has room for `extent` bytes and was never given out. `undefined`: there is none, or
 * `mapAt` returned false.
 */
export function mapInPool(
  calls: Native,
  extent: number,
  mapAt: (address: number) => boolean,
): { range: AddressRange; address: number } | undefined {
  // A worker may end before its garbage is collected. The sizes here are made for Node's collector.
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
  // The failed call may have left a gap, which the system can give to other code.
  keepMapped(current.buffer)
  return undefined
}

/** If buffers grow by half the limit of the old generation, V8 collects in one long pause instead of in steps. */
function rangeBytes(): number {
  const heapBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
  return roundUp(Math.min(heapBytes / 2, offsetLimit) - otherBuffersBytes, 2 * hugePageBytes)
}

/** Takes no memory. The flags are those of a closed mapping, so the system joins closed neighbours into one entry. */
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
