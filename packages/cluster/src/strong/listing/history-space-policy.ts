import type { MemberNumber } from '../../port/identity.js'
import { keepsMajority, type PartitionConfigs } from '../../port/partition-config.js'

/**
 * Time for which a member must be dead before it counts as unavailable. A shorter absence is treated as a restart,
 * after which writes resume without help.
 */
const awayMs = 60_000

export interface ReplicaDiskState {
  readonly number: MemberNumber
  readonly isDiskFull: boolean
  /** How long the member has been dead, or `undefined` if it is alive. */
  readonly deadForMs: number | undefined
}

/**
 * Whether the full disk of `self` leaves some partition without a write quorum. Only then is it justified to free space
 * by trimming the history on all nodes.
 */
export function blocksWrites(
  self: MemberNumber,
  partitions: readonly PartitionConfigs[],
  others: readonly ReplicaDiskState[],
): boolean {
  const unable = others.filter(({ isDiskFull, deadForMs = 0 }) => isDiskFull || deadForMs >= awayMs)
  const lost = [self, ...unable.map(({ number }) => number)]
  return partitions.some((configs) => {
    const { owners } = configs.at(-1)!
    return owners.includes(self) && !keepsMajority(owners, lost)
  })
}
