import type { StoreUsage } from '../log/store-sizer.js'
import type { DataFile } from './data-file.js'

/** Estimates a file's expired bytes, assuming that expiry times are spread evenly between the first and the last. */
export function expiredBytesOf({ summary, liveBytes }: DataFile, now: number): number {
  const { expiringBytes, expiresFrom, expiresBy } = summary
  const expiredShare = (now - expiresFrom) / Math.max(expiresBy - expiresFrom, 1)
  return Math.min(Math.max(expiredShare, 0), 1) * Math.min(expiringBytes, liveBytes)
}

/**
 * Sums up the live data and the garbage of a store's data `files`. The dead records of the `retained` files are not
 * garbage, because no merge can free them.
 */
export function usageOf(
  files: Iterable<DataFile>,
  retained: readonly DataFile[],
  now: number,
  largeBytes: number,
): StoreUsage {
  let liveBytes = 0
  let garbageBytes = 0
  const deadBytesOf = (file: DataFile): number =>
    Math.max(file.summary.bytes - file.liveBytes - file.pinnedBytes, 0) + expiredBytesOf(file, now)
  for (const file of files) {
    liveBytes += file.liveBytes - expiredBytesOf(file, now)
    garbageBytes += deadBytesOf(file)
  }
  for (const file of retained) garbageBytes -= deadBytesOf(file)
  return { liveBytes, garbageBytes, grownBytes: liveBytes, isLarge: liveBytes >= largeBytes }
}
