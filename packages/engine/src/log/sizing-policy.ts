/*
 * Sizes a store's log segments and its limit on garbage by its live data. Garbage is the data that is overwritten,
 * deleted or expired, but still on disk. See docs/reference/disk-use.md.
 */

export interface SizingLimits {
  /** See `OpenOptions.garbageRatio`. */
  garbageRatio: number
  /** The garbage that a segment may hold in any store. The other absolute limits are multiples of it. */
  segmentGarbageMin: number
}

export const defaultSizingLimits = { garbageRatio: 0.7, segmentGarbageMin: 4 << 20 } as const satisfies SizingLimits

/** Returns the live data, 2 GiB, from which a store uses full-size files, and only its other throttles limit garbage. */
export const largeBytesFor = ({ segmentGarbageMin }: SizingLimits): number => Math.min(512 * segmentGarbageMin, 2 ** 31)

/** Returns `segmentGarbageMin` for a store that retains `changesBytes` of its log, which must fit into some 512 files. */
export function segmentGarbageMinFor(changesBytes = 0): number {
  const { segmentGarbageMin } = defaultSizingLimits
  return segmentGarbageMin * Math.min(Math.max(Math.ceil(changesBytes / 512 / segmentGarbageMin), 1), 32)
}

/** Flushes and merges cost CPU time for each record, so each write counts as this many bytes more. */
const bytesPerWrite = 400
/** Four segments trigger a compaction, and the fifth fills while it runs. */
const allowedSegments = 5
const [delayMsMin, delayMsMax] = [4, 1000]

/**
 * Returns the garbage that a segment must be able to hold for a second's `bytes` and `writes`. The bytes count only up
 * to a limit, because large values gain nothing from longer segments.
 */
export const rateBytesOf = (bytes: number, writes: number, { segmentGarbageMin }: SizingLimits): number =>
  Math.min(bytes, 4 * segmentGarbageMin) + bytesPerWrite * writes

/** Whether a store with this result of `rateBytesOf` counts as idle. */
export const isIdleRate = (rateBytes: number, { segmentGarbageMin }: SizingLimits): boolean =>
  rateBytes < segmentGarbageMin / 16

/** Returns the garbage that a segment of an idle store may hold: `liveShare` of its live data at the default ratio. */
export function segmentGarbageFor(liveBytes: number, liveShare: number, limits: SizingLimits): number {
  const scale = limits.garbageRatio / defaultSizingLimits.garbageRatio
  return Math.max(scale * liveShare * liveBytes, limits.segmentGarbageMin)
}

/**
 * Returns the size of a segment that holds `garbageBytes` of garbage, if `growthShare` of the written bytes are new
 * data. It is infinite for a load, which makes no garbage. With the default limits, it is a multiple of a huge page.
 */
export function segmentBytesFor(garbageBytes: number, growthShare: number, limits: SizingLimits): number {
  const stepBytes = limits.segmentGarbageMin / 2
  return stepBytes * Math.floor(garbageBytes / (1 - growthShare) / stepBytes)
}

/** Whether the active segment is so much larger than `segmentBytes` that it should be sealed before it is full. */
export const isOversized = (usedBytes: number, allocatedBytes: number, segmentBytes: number): boolean =>
  usedBytes > 1.25 * segmentBytes || allocatedBytes > 2 * segmentBytes

/** Returns the garbage above which writers are throttled. */
export const allowedGarbageFor = (liveBytes: number, segmentGarbage: number, limits: SizingLimits): number =>
  Math.max(limits.garbageRatio * liveBytes, allowedSegments * segmentGarbage, 12 * limits.segmentGarbageMin)

/**
 * Returns the write delay in milliseconds per MiB. It doubles with each sixteenth by which the garbage exceeds
 * `allowedBytes`, but always lets 1 MiB/s pass.
 */
export function garbageDelayPerMiB(garbageBytes: number, allowedBytes: number): number {
  const excess = garbageBytes / allowedBytes - 1
  return excess < 0 ? 0 : Math.min(delayMsMax, delayMsMin * 2 ** (16 * excess))
}
