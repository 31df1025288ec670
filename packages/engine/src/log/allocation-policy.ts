/**
 * Returns the disk space to preallocate for a new segment. It starts small, so that a small store uses little space.
 * Each later allocation doubles it, which keeps allocations rare: one can take 0.4 s on a busy ext4.
 */
export function firstAllocation(capacity: number): number {
  return Math.min(capacity, Math.max(allocationBytesMin, capacity >>> 8))
}

/** Returns the next preallocation size: twice the current one and at least `needed`, capped at `capacity`. */
export function nextAllocation(allocated: number, capacity: number, needed: number): number {
  return Math.min(capacity, Math.max(2 * allocated, allocationBytesMin, needed))
}

const capacityMin = 1 << 20

/**
 * Returns the capacity of a new segment, given the `usedBytes` of the previous one. A small store gets small segments,
 * because a segment is mapped in full, and V8 starts a garbage collection for every 64 MiB of new mappings.
 */
export function segmentCapacity(usedBytes: number, capacityMax: number, growth = 4): number {
  return Math.min(capacityMax, Math.max(growth * usedBytes, capacityMin))
}

export const allocationBytesMin = 8 << 10
