/*
 * Sizes a store's log segments and its limit on garbage by its live data. Garbage is the data that is overwritten,
 * deleted or expired, but still on disk. See docs/engine/disk-use.md.
 */

export const garbageRatioDefault = 0.7
/** A store with this much live data uses full-size files, and only its other throttles limit its garbage. */
export const largeStoreBytes: number = 2 ** 31
export const segmentGarbageMin: number = 4 << 20

/** Flushes and merges cost CPU time for each record, so each write counts as this many bytes more. */
const bytesPerWrite = 400
/** Large values gain nothing from a longer segment than this, however fast they are written. */
const rateBytesMax = 16 << 20
/** Segment sizes are multiples of a huge page. */
const stepBytes = 2 << 20
/** Four segments trigger a compaction, and the fifth fills while it runs. */
const allowedSegments = 5
const allowedBytesMin = 48 << 20
const [delayMsMin, delayMsMax] = [4, 1000]

/** Returns the bytes of garbage that a segment must be able to hold, for a second's `bytes` and `writes`. */
export const rateBytesOf = (bytes: number, writes: number): number =>
  Math.min(bytes, rateBytesMax) + bytesPerWrite * writes

/**
 * Returns how much garbage one segment may hold. At the default `garbageRatio`, that is `liveShare` of the live data, or
 * `rateBytes` if that is more.
 */
export const segmentGarbageFor = (liveBytes: number, liveShare: number, garbageRatio: number, rateBytes = 0): number =>
  Math.max((liveBytes * liveShare * garbageRatio) / garbageRatioDefault, rateBytes, segmentGarbageMin)

/**
 * Returns the size of a segment that holds `garbageBytes` of garbage, if `growthShare` of the written bytes are new
 * data. A load makes no garbage, so it gets segments of `bytesMax`.
 */
export const segmentBytesFor = (garbageBytes: number, growthShare: number, bytesMax: number): number =>
  Math.min(bytesMax, stepBytes * Math.floor(garbageBytes / (1 - growthShare) / stepBytes))

/** Whether the active segment is so much larger than `segmentBytes` that it should be sealed before it is full. */
export const isOversized = (usedBytes: number, allocatedBytes: number, segmentBytes: number): boolean =>
  usedBytes > 1.25 * segmentBytes || allocatedBytes > 2 * segmentBytes

/** Returns the garbage above which writers are throttled. */
export const allowedGarbageFor = (liveBytes: number, garbageRatio: number, segmentGarbage: number): number =>
  Math.max(garbageRatio * liveBytes, allowedSegments * segmentGarbage, allowedBytesMin)

/**
 * Returns the write delay in milliseconds per MiB. It doubles with each sixteenth by which the garbage exceeds
 * `allowedBytes`, but always lets 1 MiB/s pass.
 */
export function garbageDelayPerMiB(garbageBytes: number, allowedBytes: number): number {
  const excess = garbageBytes / allowedBytes - 1
  return excess < 0 ? 0 : Math.min(delayMsMax, delayMsMin * 2 ** (16 * excess))
}
