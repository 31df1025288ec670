import { isMissingData } from '@caskade/cluster/internal'
import type { ClusterReport } from '../../admin/cluster-schema.js'
import { countDomains } from '../../admin/redundancy-summary.js'
import { countOf } from '../../number-text.js'
import { type Finding, warning } from './finding.js'

/**
 * Warns of machine and zone failures that the cluster's layout and replication factor cannot survive, even if the
 * cluster is healthy now.
 */
export function* layoutFindings(report: ClusterReport): Generator<Finding> {
  const { replicas = 3, spareMachines, spareZones, withFewerCopies } = report
  const nodes = report.nodes.filter(({ change }) => change === undefined || change === 'joining')
  if (nodes.length < 2) return
  const [machines, zones] = [countDomains(nodes, 'machine'), countDomains(nodes, 'zone')]
  if (replicas === 1) {
    // No warning for a single machine, where more replicas would not help.
    if (machines > 1)
      yield warning(
        'Each partition has only one replica, so the failure of any machine or zone makes keys unavailable.',
        'Unless this cluster is a cache, run "caskade replicas 3".',
      )
    return
  }
  if (nodes.length < replicas && replicas > 3)
    yield warning(
      `The replication factor is ${replicas}, but there are only ${nodes.length} nodes for the copies.`,
      'Add nodes, or lower it with "caskade replicas".',
    )
  if (machines < 3)
    yield warning(
      `The nodes are on ${countOf(machines, 'machine')}.`,
      'To survive the failure of a machine, a cluster needs three.',
    )
  if (zones === 2)
    yield warning('The nodes are in 2 zones.', 'To survive the failure of a zone, a cluster needs three.')
  // During a failure or a rebalance, the numbers of machines and zones that may fail (`spareMachines`, `spareZones`)
  // reflect that event and not the layout. Other findings report the event.
  if (withFewerCopies > 0 || !report.nodes.every(isSettled)) return
  const exposed = machines >= 3 && spareMachines === 0 ? 'machine' : zones >= 3 && spareZones === 0 ? 'zone' : undefined
  if (exposed !== undefined)
    yield warning(
      `The failure of a single ${exposed} would leave some partitions without a quorum.`,
      adviceFor(report, exposed),
    )
}

function adviceFor({ replicas = 3, voters = [], nodes }: ClusterReport, kind: 'machine' | 'zone'): string {
  const buckets = 'Check whether the quorums (N, R and W) of the multi-master buckets tolerate that failure.'
  if (replicas > 3)
    return `Add machines${kind === 'zone' ? ' to the small zones' : ''}, so that no ${kind} holds three of five replicas. ${buckets}`
  const voting = nodes.filter(({ node }) => voters.includes(node))
  const isCrowded = voting.some(
    (voter) => 2 * voting.filter((each) => countDomains([voter, each], kind) === 1).length >= voting.length,
  )
  return isCrowded
    ? 'Half or more of the nodes that vote on the topology are in one place. ' +
        '"caskade upgrade finish" spreads them out.'
    : buckets
}

const isSettled = (node: ClusterReport['nodes'][number]): boolean =>
  node.state === 'alive' &&
  (node.change === undefined || node.change === 'drained') &&
  !(node.unfitReasons || node.isSilent || isMissingData(node) || node.brokenLinks?.length)
