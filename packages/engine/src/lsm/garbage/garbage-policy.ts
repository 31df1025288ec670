/*
 * The tombstone compaction trigger: finds key ranges in which deleted records waste enough disk space or scan time to
 * justify a compaction. See docs/internals/engine/lsm.md#reclaiming-deleted-records.
 */
import { compareBytes } from '../../bytes/bytes.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import { owedBytesMax } from '../compaction/owed-policy.js'
import type { SampledRecord } from '../lsm-jobs.js'

/** A sampled key, with the estimated number of garbage bytes near that key. */
export type GarbageSample = Pick<SampledRecord, 'key' | 'bytes'>

/** A key range that can be compacted independently of the rest of the store. */
export interface SizedRange extends KeyInterval {
  /** Approximate size of the range in the tables. */
  readonly bytes: number
}

/**
 * Fraction of garbage above which a range is compacted. The compaction then writes at most twice as much as it drops.
 */
const garbageShareMin = 1 / 3
/**
 * The fraction instead, once all garbage together exceeds `scarceShare` of the free disk space. The partitions that a
 * cluster member gives away are spread over all its keys, and are often less than a third of them.
 */
const [scarceGarbageShareMin, scarceShare] = [1 / 10, 1 / 16]

/**
 * Each deleted or expired key that a scan skips counts as this many bytes of garbage. A range is compacted once a third
 * of it is garbage, so each skipped key justifies compacting 24 bytes. The value is chosen so that compacting those
 * bytes takes about as much CPU time as skipping the key.
 */
export const bytesPerSkippedKey = 8

export const garbageBytesOf = (samples: readonly GarbageSample[]): number =>
  samples.reduce((sum, { bytes }) => sum + bytes, 0)

/**
 * Returns how many of a table's records to sample when estimating garbage. The counts give each slice (independently
 * compacted key range) at least 64 samples, so its estimated garbage fraction has a standard error of at most 0.06.
 */
export function sampleCountFor(tableBytes: number, storeBytes: number): number {
  return Math.min(Math.max(Math.ceil((8192 * tableBytes) / storeBytes), 4), 64)
}

/**
 * Returns the interval in seconds between checks of whether the sampled records have become garbage. Each check looks
 * up every sample, so the interval grows with their number, keeping the average below 500 lookups per second.
 */
export const secondsBetweenChecks = (samples: number): number => 5 + Math.floor(samples / 500)

/**
 * Returns the ranges with enough garbage to justify a compaction, or none if their total garbage is below
 * `garbageBytesMin`. `ranges` must be in key order and cover all keys.
 */
export function chooseGarbageRanges(
  ranges: readonly SizedRange[],
  samples: readonly GarbageSample[],
  garbageBytesMin: number,
  freeBytes: number = Number.POSITIVE_INFINITY,
): SizedRange[] {
  const garbage = ranges.map(() => 0)
  for (const { key, bytes } of samples) garbage[rangeOf(ranges, key)]! += bytes
  const shareMin = garbageBytesOf(samples) > scarceShare * freeBytes ? scarceGarbageShareMin : garbageShareMin
  const isDue = (_: unknown, i: number): boolean => garbage[i]! > shareMin * ranges[i]!.bytes
  const dueBytes = garbage.filter(isDue).reduce((sum, bytes) => sum + bytes, 0)
  return dueBytes >= garbageBytesMin ? ranges.filter(isDue) : []
}

/**
 * Returns the ranges whose garbage is compacted before `open` returns. It takes ranges from the start of `due` until
 * their total size reaches `owedBytesMax`.
 */
export function owedRanges(due: readonly SizedRange[]): SizedRange[] {
  let count = 0
  for (let bytes = 0; count < due.length && bytes < owedBytesMax; count++) bytes += due[count]!.bytes
  return due.slice(0, count)
}

function rangeOf(ranges: readonly KeyInterval[], key: Uint8Array): number {
  let low = 0
  for (let high = ranges.length - 1; low < high;) {
    const middle = (low + high) >>> 1
    if (compareBytes(ranges[middle]!.upper!, key) <= 0) low = middle + 1
    else high = middle
  }
  return low
}
