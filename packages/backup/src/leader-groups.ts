import { slotCount } from '@caskade/engine'

/** The partitions of one leader. */
export interface LeaderGroup {
  readonly partitions: readonly number[]
  /** One of their slots, by which the client finds the leader. */
  readonly slot: number
}

/** `leaders`: by partition. */
export const groupsOf = (leaders: readonly number[]): LeaderGroup[] =>
  Array.from(new Set(leaders), (leader) => ({
    partitions: leaders.flatMap((each, partition) => (each === leader ? [partition] : [])),
    slot: (leaders.indexOf(leader) * slotCount) / leaders.length,
  }))
