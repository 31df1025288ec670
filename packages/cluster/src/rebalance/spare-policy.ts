/** What `status` knows about a member. */
export interface MemberCondition {
  readonly state: 'alive' | 'dead'
  readonly unfitReasons?: readonly string[]
  /** It is considered alive, but has not answered. */
  readonly isSilent?: boolean
  readonly refusesWrites?: boolean
  readonly damagedPartitions?: number
  readonly lastingDamage?: string
  readonly partitionsBehind?: number
}

/** Whether a living member cannot replace a failed one, because its disk is full or its copies are incomplete. */
export const lacksData = (member: MemberCondition): boolean =>
  member.state === 'alive' &&
  Boolean(member.refusesWrites || member.damagedPartitions || member.lastingDamage || member.partitionsBehind)

/**
 * How many nodes may end, whichever they are. `status` says it, and the simulator acts on it. `spareNodes` is that of
 * `clusterOverview`, which has already left out dead and unfit members.
 */
export const nodesThatMayEnd = (spareNodes: number, members: readonly MemberCondition[]): number =>
  Math.max(
    0,
    spareNodes -
      members.filter(
        (member) =>
          (lacksData(member) || (member.state === 'alive' && member.isSilent)) && !member.unfitReasons?.length,
      ).length,
  )
