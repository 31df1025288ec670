import type { MemberDamage } from '@caskade/cluster/internal'
import { countOf } from '../../number-text.js'
import type { ClusterReport, NodeSelfReport } from '../cluster-schema.js'
import { reportedTolerance } from '../redundancy-summary.js'

type DamageStatus = Pick<NodeSelfReport, 'damagedPartitions' | 'lastingDamage' | 'partitionsWithLosses' | 'keptRecords'>
type Member = Pick<
  ClusterReport['nodes'][number],
  'node' | 'state' | 'partitionsBehind' | 'refusesWrites' | keyof DamageStatus
>

/** Converts a member's corruption state into the fields that it reports for the cluster status. */
export const damageStatus = (damage: MemberDamage | undefined): DamageStatus => ({
  damagedPartitions: damage?.partitions ?? 0,
  lastingDamage: damage?.lasting ?? '',
  partitionsWithLosses: damage?.partitionsWithLosses ?? 0,
  keptRecords: [...(damage?.keptRecords ?? [])],
})

export function damageMessages({ node, state, damagedPartitions = 0, lastingDamage = '' }: Member): string[] {
  if (state === 'dead') return []
  if (lastingDamage !== '') return [`Node ${node} has damage that it cannot repair automatically: ${lastingDamage}.`]
  if (damagedPartitions === 0) return []
  return [
    `Node ${node} had damaged data, and is fetching ${countOf(damagedPartitions, 'partition')} again from the ` +
      'other replicas.',
  ]
}

/** Explains why a live node does not count towards redundancy: it has corrupt data, or it is catching up. */
export function missingDataMessages(member: Member): string[] {
  const { node, partitionsBehind = 0 } = member
  const damage = damageMessages(member)
  // A node whose disk refuses writes is reported separately, and is not actually catching up.
  if (damage.length > 0 || partitionsBehind === 0 || member.refusesWrites === true) return damage
  return [`Node ${node} is catching up in ${countOf(partitionsBehind, 'partition')}.`]
}

export function lossMessages({ node, partitionsWithLosses = 0, keptRecords = [] }: Member): string[] {
  const savedMessages = keptRecords.map(
    (directory) => `Node ${node} has saved records that the cluster may lack in ${directory}: load or delete them.`,
  )
  if (partitionsWithLosses === 0) return savedMessages
  return [
    `Node ${node} has reported since its last start that writes may have been lost in ` +
      `${countOf(partitionsWithLosses, 'partition')}.`,
    ...savedMessages,
  ]
}

type RedundancyStats = Pick<
  ClusterReport,
  'withFewerCopies' | 'fewestCopies' | 'spareNodes' | 'spareMachines' | 'spareZones'
>

/**
 * Returns the redundancy figures, without counting replicas that are corrupt or catching up. Tools that stop nodes one
 * by one wait for these figures to recover before they stop the next node.
 */
export function effectiveRedundancy(report: Omit<ClusterReport, 'summary'>): RedundancyStats {
  const { nodes, withFewerCopies, fewestCopies } = report
  const tolerance = reportedTolerance(report)
  const counts = nodes
    .filter(({ state }) => state === 'alive')
    .map(({ damagedPartitions = 0, partitionsBehind = 0 }) => Math.max(damagedPartitions, partitionsBehind))
    .filter((count) => count > 0)
  return {
    withFewerCopies: Math.max(withFewerCopies, ...counts),
    fewestCopies: Math.max(0, fewestCopies - counts.length),
    spareNodes: tolerance.nodes,
    spareMachines: tolerance.machines,
    spareZones: tolerance.zones,
  }
}
