/*
 * The tombstone trigger: decides where deleted records cost enough disk space or scan time to pay for a compaction.
 * docs/engine/lsm.md#reclaiming-deleted-records
 */
import { compareBytes } from '../../bytes/bytes.js'
import type { KeyInterval } from '../../scan-range.js'
import { owedBytesMax } from '../compaction/owed-policy.js'
import type { SampledRecord } from '../lsm-jobs.js'

/** One key that represents an estimated number of garbage bytes around it. */
export type GarbageSample = Pick<SampledRecord, 'key' | 'bytes'>

/** A key range that can be compacted without the rest of the store. */
export interface SizedRange extends KeyInterval {
  /** Size of the range in the tables. */
  readonly bytes: number
}

/** With this share of garbage, a compaction writes at most twice what it drops. */
const garbageShareMin = 1 / 3

/** A key that a scan skips counts as this much garbage. Compacting three times as many bytes takes about the same CPU time. */
export const bytesPerSkippedKey = 8

export const garbageBytesOf = (samples: readonly GarbageSample[]): number =>
  samples.reduce((sum, { bytes }) => sum + bytes, 0)

/** Number of records to sample in a table. A slice gets 64 or more, so its garbage share has a standard error of at most 0.06. */
export function sampleCountFor(tableBytes: number, storeBytes: number): number {
  return Math.min(Math.max(Math.ceil((8192 * tableBytes) / storeBytes), 4), 64)
}

/** Pause between two checks of all samples. On average a store looks up fewer than 500 samples per second. */
export const secondsBetweenChecks = (samples: number): number => 5 + Math.floor(samples / 500)

/**
 * Returns the ranges that are worth a compaction, or none if together they have less than `garbageBytesMin` of garbage.
 * `ranges` are in key order and cover all keys.
 */
export function chooseGarbageRanges(
  ranges: readonly SizedRange[],
  samples: readonly GarbageSample[],
  garbageBytesMin: number,
): SizedRange[] {
  const garbage = ranges.map(() => 0)
  for (const { key, bytes } of samples) garbage[rangeOf(ranges, key)]! += bytes
  const isDue = (_: unknown, i: number): boolean => garbage[i]! > garbageShareMin * ranges[i]!.bytes
  const dueBytes = garbage.filter(isDue).reduce((sum, bytes) => sum + bytes, 0)
  return dueBytes >= garbageBytesMin ? ranges.filter(isDue) : []
}

/** The first of the due ranges, for which an open waits: one at least, and no more after `owedBytesMax`. */
export function owedRanges(due: readonly SizedRange[]): SizedRange[] {
  let count = 0
  for (let bytes = 0; count < due.length && bytes < owedBytesMax; count++) bytes += due[count]!.bytes
  return due.slice(0, count)
}

function rangeOf(ranges: readonly KeyInterval[], key: Uint8Array): number {
  let low = 0
  for (let high = ranges.length - 1; low < high; ) {
    const middle = (low + high) >>> 1
    if (compareBytes(ranges[middle]!.upper!, key) <= 0) low = middle + 1
    else high = middle
  }
  return low
}
