import { balanceLeaders } from '../placement/leader-policy.js'
import { hasPreferredLeaders, preferredLeaders } from '../placement/preferred-leaders.js'
import type { Claim } from '../port/claim.js'
import { type MemberNumber, sameMembers } from '../port/identity.js'
import { isValidNextReplicaSet, type PartitionConfig, type PartitionConfigs } from '../port/partition-config.js'
import type { Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'

interface ConfigStepBase {
  readonly partition: number
  /** The term of the partition's latest configuration, as known to the member that proposes this change. */
  readonly term: number
}

/**
 * Marks a partition's latest configuration as committed ("settled"): its leader has finished recovery, so older
 * configurations are dropped.
 */
export interface SettleStep extends ConfigStepBase {
  readonly settled: true
}

/** Appoints a partition's leader, and optionally new replicas, by adding a configuration with the next term. */
export interface AppointStep extends ConfigStepBase {
  readonly leader: MemberNumber
  /** The new replicas. If absent, they stay the same. */
  readonly owners?: readonly MemberNumber[]
}

export type ConfigStep = SettleStep | AppointStep

/**
 * Applies changes (`steps`) to the configurations (leader and replicas) of strong partitions. A change is ignored if
 * the partition has a newer configuration than the proposing member knew, or if it names a member that has since been
 * removed. Several members can therefore propose changes concurrently.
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
 * Appends a partition's next configuration (leader and replicas). Earlier configurations with the same replicas are
 * redundant, and are dropped unless they are committed (`settled`). Together with the limit that
 * `isValidNextReplicaSet` puts on replica changes, this keeps a partition's list at three configurations or fewer.
 */
function appoint(configs: PartitionConfigs, { partition, term, leader, owners }: AppointStep): PartitionConfigs {
  const next = owners === undefined ? configs.at(-1)!.owners : ascending(owners)
  if (!next.includes(leader) || new Set(next).size !== next.length || !isValidNextReplicaSet(configs, next))
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `partition ${partition} cannot change to the replicas [${next}] and the leader ${leader}: ` +
        `that is not a valid successor of term ${term}`,
    )
  const config: PartitionConfig = { term: term + 1, leader, owners: next, settled: false }
  return [...configs.filter((each) => each.settled || !sameMembers(each.owners, next)), config]
}

/** Returns the configurations of term 1, with leadership spread about evenly over the members. */
export function initialConfigs(claim: Claim, copysetRing: readonly MemberNumber[] = []): PartitionConfigs[] {
  const leaders = hasPreferredLeaders(claim, copysetRing)
    ? preferredLeaders(claim, copysetRing)
    : claim.map((replicas) => replicas[0]!)
  for (const { partition, to } of balanceLeaders(leaders, claim)) leaders[partition] = to
  return claim.map((replicas, i) => [{ term: 1, leader: leaders[i]!, owners: ascending(replicas), settled: false }])
}

/** Returns a sorted copy. Uses insertion sort, because `sort` takes several times as long on such short lists. */
export function ascending(members: readonly MemberNumber[]): MemberNumber[] {
  const sorted = members.slice()
  for (let i = 1; i < sorted.length; i++)
    for (let at = i; at > 0 && sorted[at - 1]! > sorted[at]!; at--) {
      sorted[at] = sorted[at - 1]!
      sorted[at - 1] = members[i]!
    }
  return sorted
}
