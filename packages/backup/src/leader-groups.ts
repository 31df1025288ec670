import { slotCount } from '@caskade/engine'

/** The partitions of one leader. */
export interface LeaderGroup {
  readonly partitions: readonly number[]
  /** A hash slot in one of the partitions, which the client uses to route commands to the leader. */
  readonly slot: number
}

/** Groups partitions by their leader. `leaders` holds the leader of each partition. */
export const groupsOf = (leaders: readonly number[]): LeaderGroup[] =>
  Array.from(new Set(leaders), (leader) => ({
    partitions: leaders.flatMap((each, partition) => (each === leader ? [partition] : [])),
    slot: (leaders.indexOf(leader) * slotCount) / leaders.length,
  }))
