import { totalmem } from 'node:os'

/** Memory limit from which caches and buffers get their full default sizes. */
const ampleBytes = 2 ** 31
const shareMin = 1 / 32

let limit: number | undefined

/** Returns the memory limit of this process's container or service in bytes, or else the machine's total memory. */
export function memoryLimitBytes(): number {
  limit ??= Math.min(totalmem() || Infinity, process.constrainedMemory?.() || Infinity)
  return limit
}

/**
 * Scales a default cache or buffer size to the memory limit. Returns `bytes` for a limit of at least 2 GiB, and
 * otherwise halves it for each halving of the limit, down to 1/32.
 */
export function sizeForMemory(bytes: number, limitBytes: number = memoryLimitBytes()): number {
  return Math.floor(bytes * Math.max(shareMin, Math.min(1, 2 ** Math.floor(Math.log2(limitBytes / ampleBytes)))))
}
