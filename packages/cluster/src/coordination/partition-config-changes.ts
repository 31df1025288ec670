import { balanceLeaders } from '../placement/leader-policy.js'
import { hasPreferredLeaders, preferredLeaders } from '../placement/preferred-leaders.js'
import type { Claim } from '../port/claim.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import { isValidNextReplicaSet, type PartitionConfig, type PartitionConfigs } from '../port/partition-config.js'
import type { Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'

interface ConfigStepBase {
  readonly partition: number
  /** The term of the latest row that the proposer knows. */
  readonly term: number
}

/** The leader of the row has finished recovery. Older rows are not needed any more. */
export interface SettleStep extends ConfigStepBase {
  readonly settled: true
}

/** Adds a row with the next term. */
export interface AppointStep extends ConfigStepBase {
  readonly leader: MemberNumber
  /** Absent: as before. */
  readonly owners?: readonly MemberNumber[]
}

export type ConfigStep = SettleStep | AppointStep

/**
 * A step is ignored if there is a later row than its proposer knew, or if it names a member that has been removed since.
 * So several members may propose steps at the same time.
 */
export function applyConfigSteps(topology: Topology, steps: readonly ConfigStep[]): Topology {
  const present = new Set(topology.members.filter(({ state }) => state !== 'removed').map(({ number }) => number))
  const changed = new Map<number, PartitionConfigs>()
  for (const step of steps) {
    const configs = changed.get(step.partition) ?? topology.rows[step.partition]
    if (configs === undefined)
      throw new ChangeRefusal('CASKADE_BAD_REQUEST', `there is no strong partition ${step.partition}`)
    const last = configs.at(-1)!
    if (last.term !== step.term) continue
    if ('settled' in step) {
      if (!last.settled) changed.set(step.partition, [{ ...last, settled: true }])
    } else if (step.owners?.every((replica) => present.has(replica)) ?? true)
      changed.set(step.partition, appoint(configs, step))
  }
  if (changed.size === 0) return topology
  const rows = topology.rows.slice()
  for (const [partition, each] of changed) rows[partition] = each
  return { ...topology, rows }
}

/**
 * Of the rows since the settled one, those with the same owners as the new one are left out: they say nothing more.
 * Because of `isValidNextReplicaSet`, at most three rows remain.
 */
function appoint(configs: PartitionConfigs, { partition, term, leader, owners }: AppointStep): PartitionConfigs {
  const next = owners === undefined ? configs.at(-1)!.owners : ascending(owners)
  if (!next.includes(leader) || new Set(next).size !== next.length || !isValidNextReplicaSet(configs, next))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `partition ${partition} cannot have the owners [${next}] and the leader ${leader} after term ${term}`,
    )
  const config: PartitionConfig = { term: term + 1, leader, owners: next, settled: false }
  return [...configs.filter((each) => each.settled || !sameMembers(each.owners, next)), config]
}

/** The first rows. Each member leads about as many partitions as any other. */
export function initialConfigs(claim: Claim, copysetRing: readonly MemberNumber[] = []): PartitionConfigs[] {
  const leaders = hasPreferredLeaders(claim, copysetRing)
    ? preferredLeaders(claim, copysetRing)
    : claim.map((replicas) => replicas[0]!)
  for (const { partition, to } of balanceLeaders(leaders, claim)) leaders[partition] = to
  return claim.map((replicas, i) => [{ term: 1, leader: leaders[i]!, owners: ascending(replicas), settled: false }])
}

/** An insertion sort: the lists are so short that `sort` takes several times as long. */
export function ascending(members: readonly MemberNumber[]): MemberNumber[] {
  const sorted = members.slice()
  for (let i = 1; i < sorted.length; i++)
    for (let at = i; at > 0 && sorted[at - 1]! > sorted[at]!; at--) {
      sorted[at] = sorted[at - 1]!
      sorted[at - 1] = members[i]!
    }
  return sorted
}
