import { wallMsOf } from '@caskade/engine'
import { reservedAhead } from '../strong/journal/reserved-times.js'

/** A time that is ahead by less than this is normal: clocks differ a little, and corrections are small. */
const toleranceMs = 5000

/** How far the times that a wrong clock has left behind are ahead of the wall clock, or 0 for those that are not. */
export interface FutureTimes {
  /** The highest write fence of the multi-master buckets. New timestamps are above it. */
  readonly fenceAheadMs: number
  /** The time of the store or of a strong partition. Nothing expires there until the wall clock has caught up. */
  readonly storedTimeAheadMs: number
}

export interface NodeTimes {
  readonly wallMs: number
  readonly fenceMs: number
  /** See `StoreClock.behindMs`. */
  readonly storeBehindMs: number
  /** The highest hybrid time of a strong partition. After a power loss it is ahead by up to `reservedAhead`. */
  readonly partitionTime: number
}

export function futureTimes({ wallMs, fenceMs, storeBehindMs, partitionTime }: NodeTimes): FutureTimes {
  const ifAhead = (ms: number): number => (ms > toleranceMs ? Math.round(ms) : 0)
  const isPartitionAhead = wallMsOf(partitionTime - reservedAhead) - wallMs > toleranceMs
  return {
    fenceAheadMs: ifAhead(fenceMs - wallMs),
    storedTimeAheadMs: ifAhead(Math.max(storeBehindMs, isPartitionAhead ? wallMsOf(partitionTime) - wallMs : 0)),
  }
}
