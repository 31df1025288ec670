import type { ClusterOverview } from '@caskade/cluster'
import type { MemberDamage } from '@caskade/cluster/internal'
import { lacksQuorum } from '../bucket-status.js'

const recopiesOf = ({ members }: ClusterOverview) => members.flatMap(({ recopy }) => recopy ?? [])

/**
 * Returns the metric labels that describe re-replication, one set for each node that is dead or has not yet regained
 * its share of the partitions.
 */
export function recopyLabels(overview: ClusterOverview | undefined): { phase: string; brake: string }[] {
  return overview === undefined ? [] : recopiesOf(overview).map(({ phase, brake = '' }) => ({ phase, brake }))
}

/** Gauges derived from this node's view of the cluster. */
export const clusterGauges: [name: string, help: string, read: (overview: ClusterOverview) => number][] = [
  [
    'nodes_alive',
    'Nodes of the cluster that are alive, this one included.',
    ({ members }) => members.filter(({ deadForMs }) => deadForMs === undefined).length,
  ],
  ['nodes', 'Nodes of the cluster, dead ones included.', ({ members }) => members.length],
  ['replicas', 'The replication factor.', ({ replicas }) => replicas],
  [
    'etcd_unusable',
    '1 while this node cannot use the etcd that keeps the topology.',
    ({ etcdProblem }) => Number(etcdProblem !== undefined),
  ],
  [
    'partitions_led',
    'Partitions that this node leads.',
    ({ members, self }) => members.find(({ number }) => number === self)?.leads ?? 0,
  ],
  ['partitions_without_leader', 'Partitions whose keys wait for a new leader.', ({ withoutLeader }) => withoutLeader],
  [
    'partitions_with_fewer_copies',
    'Partitions with fewer replicas on live nodes than the replication factor requires.',
    ({ withFewerCopies }) => withFewerCopies,
  ],
  [
    'buckets_without_quorum',
    'Multi-master buckets in which some keys have too few live replicas for a quorum read or write.',
    ({ buckets = [] }) => buckets.filter(lacksQuorum).length,
  ],
  [
    'buckets_changing',
    'Multi-master buckets with an unfinished change of N, R or W.',
    ({ buckets = [] }) => buckets.filter(({ change }) => change !== undefined).length,
  ],
  [
    'nodes_with_paused_copies',
    'Nodes that accept no copies of partitions, for lack of disk space.',
    ({ pausedCopies = [] }) => pausedCopies.length,
  ],
  [
    'recopy_wait_seconds',
    'Seconds until the partitions of a dead node are re-replicated; 0 if none is waiting.',
    (overview) => {
      const waits = recopiesOf(overview).flatMap(({ phase, inMs }) => (phase === 'returning' ? [] : (inMs ?? [])))
      return waits.length === 0 ? 0 : Math.min(...waits) / 1000
    },
  ],
  [
    'recopy_progress_ratio',
    'Progress of re-replication, from 0 to 1; 1 if none is running.',
    (overview) => Math.min(1, ...recopiesOf(overview).map(({ progress = 1 }) => progress)),
  ],
]

/** Gauges for corruption in this member's own files. */
export const damageGauges: [name: string, help: string, read: (damage: MemberDamage) => number][] = [
  ['partitions_damaged', 'Partitions that this node is fetching again after damage.', ({ partitions }) => partitions],
  [
    'lasting_damage',
    '1 while this node has damage that it cannot repair automatically.',
    ({ lasting }) => Number(lasting !== undefined),
  ],
  [
    'partitions_with_losses',
    'Partitions in which this node has reported since its start that writes may be lost.',
    ({ partitionsWithLosses }) => partitionsWithLosses,
  ],
]

/** `clusterGauges` as fields of `INFO`. */
export const clusterFields = (overview: ClusterOverview | undefined): Record<string, number> =>
  Object.fromEntries(clusterGauges.map(([name, , read]) => [`cluster_${name}`, overview ? read(overview) : 0]))
