import { slotCount } from '@caskade/engine'
import { checkInteger } from '@caskade/engine/internal'

/**
 * Returns the partition of a hash slot. Partitions are equal ranges of slots, so `partitions` must be a power of two up
 * to `slotCount`.
 */
export const partitionOfSlot = (slot: number, partitions: number): number => Math.floor((slot * partitions) / slotCount)

/** @throws RangeError unless a cluster can have that many partitions */
export function checkPartitions(partitions: number): void {
  if (!(Number.isInteger(partitions) && partitions >= 1 && partitions <= slotCount && slotCount % partitions === 0))
    throw new RangeError(`partitions must be a power of two from 1 to ${slotCount}, got ${partitions}`)
}

/** @throws RangeError unless `n` is a valid number of replicas */
export function checkReplicas(n: number): void {
  checkInteger('n', n, 1)
}
