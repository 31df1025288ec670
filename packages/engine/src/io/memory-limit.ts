import { totalmem } from 'node:os'
import { cgroupLimitBytes } from './cgroup-limit.js'

/** Memory limit from which caches and buffers get their full default sizes. */
const ampleBytes = 2 ** 31
const shareMin = 1 / 32

let limit: number | undefined

/** Returns the memory limit of this process's container, service or slice in bytes, or else the machine's total memory. */
export function memoryLimitBytes(): number {
  limit ??= Math.min(totalmem() || Infinity, process.constrainedMemory?.() || Infinity, cgroupLimitBytes())
  return limit
}

/**
 * Scales a default cache or buffer size to the memory limit. Returns `bytes` for a limit of at least 2 GiB, and
 * otherwise halves it for each halving of the limit, down to 1/32.
 */
export function sizeForMemory(bytes: number, limitBytes: number = memoryLimitBytes()): number {
  return Math.floor(bytes * Math.max(shareMin, Math.min(1, 2 ** Math.floor(Math.log2(limitBytes / ampleBytes)))))
}

/** Memory that a process reserves for its heap, memtables and log. */
const reservedBytes = 700 * 2 ** 20
/**
 * Fraction of its memory that a process also reserves for block indexes and the outputs of a running compaction.
 */
const reservedShare = 1 / 32

/** Returns the memory that a process needs to memory-map and preload `tableBytes` of SSTables. */
export const memoryForTables = (tableBytes: number): number =>
  Math.ceil((tableBytes + reservedBytes) / (1 - reservedShare))

/**
 * Returns the bytes of SSTables that fit in this much memory, the inverse of `memoryForTables`. A small process has
 * smaller buffers, so it reserves at most half of its memory for other uses.
 */
export const tableBytesFor = (memoryBytes: number): number =>
  Math.floor(Math.max(memoryBytes / 2, memoryBytes * (1 - reservedShare) - reservedBytes))
