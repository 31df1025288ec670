import type { DiskBytes } from '../io/storage.js'

/* Throttles writers as the disk fills, before puts are rejected. See docs/internals/engine/lsm.md#write-throttling. */

const delayMsMax = 1000
/**
 * Write delay per MiB when the headroom is half of `throttledHeadroomBytes`. The headroom is the disk space that can
 * still be used before puts are rejected.
 */
const delayMsAtHalf = 12

/**
 * Returns the headroom below which writers are throttled: from 80 MiB for a small store to 512 MiB for a large one, and
 * at most a third of the disk. The headroom is the disk space that can still be used before puts are rejected.
 */
const throttledHeadroomBytes = ({ total }: DiskBytes, neededBytes: number): number =>
  Math.min(total / 3, Math.max(8 * neededBytes, 80 << 20), 512 << 20)

/**
 * Returns the write delay for a nearly full disk, in milliseconds per MiB. `headroomBytes` is the disk space that can
 * still be used before puts are rejected. The delay grows as that space shrinks, until writers use space no faster than
 * eviction, expiry and compaction free it. `neededBytes` is the temporary space of background work.
 */
export function spaceDelayPerMiB(disk: DiskBytes, headroomBytes: number, neededBytes: number): number {
  if (headroomBytes <= 0) return delayMsMax
  const throttledBytes = throttledHeadroomBytes(disk, neededBytes)
  return Math.min(Math.max(delayMsAtHalf * (throttledBytes / headroomBytes - 1), 0), delayMsMax)
}

/**
 * Whether to keep accepting puts although free space is below `neededBytes`, because a running flush or compaction
 * temporarily stores its data twice. `writtenBytes` is the amount written since that shortage began.
 */
export const toleratesShortage = ({ free }: DiskBytes, neededBytes: number, writtenBytes: number): boolean =>
  free >= neededBytes / 2 && writtenBytes < neededBytes / 8
