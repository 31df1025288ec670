import type { MemberNumber } from '../../port/identity.js'
import { keepsMajority, type PartitionConfigs } from '../../port/partition-config.js'

/** A shorter absence is taken for a restart, which ends the wait of the writes by itself. */
const awayMs = 60_000

export interface ReplicaDiskState {
  readonly number: MemberNumber
  readonly isDiskFull: boolean
  /** `undefined`: it is alive. */
  readonly deadForMs: number | undefined
}

/** Whether a partition cannot take writes without the full disk of `self`. Only then is that space worth the history of all nodes. */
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
