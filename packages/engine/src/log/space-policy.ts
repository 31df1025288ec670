import type { DiskBytes } from '../io/storage.js'

/* Throttles writers as the disk fills, before puts are rejected. See docs/engine/lsm.md#write-throttling. */

const delayMsMax = 1000
/**
 * Pause per MiB written when the free space left before puts are rejected has fallen to half of
 * `throttledHeadroomBytes`.
 */
const delayMsAtHalf = 12

/**
 * Returns the headroom (free space left before puts are rejected) below which writers are throttled: a third of the
 * disk, and at most 512 MiB.
 */
const throttledHeadroomBytes = ({ total }: DiskBytes): number => Math.min(total / 3, 512 << 20)

/**
 * Returns a writer's pause in milliseconds per MiB. `headroomBytes` is the free space left before puts are rejected.
 * The write rate falls with the headroom, and so settles at the rate at which eviction, expiry and compaction free
 * space.
 */
export function spaceDelayPerMiB(disk: DiskBytes, headroomBytes: number): number {
  if (headroomBytes <= 0) return delayMsMax
  return Math.min(Math.max(delayMsAtHalf * (throttledHeadroomBytes(disk) / headroomBytes - 1), 0), delayMsMax)
}

/**
 * Whether to keep accepting puts after a flush or compaction, which temporarily stores its data twice, has pushed free
 * space below `neededBytes`. `writtenBytes` is the amount written since that shortage began.
 */
export const toleratesShortage = ({ free }: DiskBytes, neededBytes: number, writtenBytes: number): boolean =>
  free >= neededBytes / 2 && writtenBytes < neededBytes / 8
