import type { ClusterReport } from '../../admin/cluster-schema.js'
import { countDomains } from '../../admin/redundancy-summary.js'
import { countOf } from '../../number-text.js'
import type { Finding } from './findings.js'

const warning = (text: string, advice: string): Finding => ({ level: 'warning', text, advice })

/** Warns of failures that the cluster cannot survive with these machines, zones and replicas, even while all is well. */
export function* layoutFindings(report: ClusterReport): Generator<Finding> {
  const { replicas = 3, spareMachines, spareZones, withFewerCopies, spareNodes } = report
  const nodes = report.nodes.filter(({ change }) => change === undefined || change === 'joining')
  if (nodes.length < 2) return
  const [machines, zones] = [countDomains(nodes, 'machine'), countDomains(nodes, 'zone')]
  if (replicas === 1) {
    // On one machine, more replicas would not help either.
    if (machines > 1)
      yield warning(
        'Each partition has one replica, so no machine or zone may fail.',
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
      'To go on when a machine fails, a cluster needs three.',
    )
  if (zones === 2) yield warning('The nodes are in 2 zones.', 'To go on when a zone fails, a cluster needs three.')
  // Otherwise the figures show a failure or a move, which other findings name.
  const isAtRest = withFewerCopies === 0 && spareNodes > 0 && report.nodes.every(isSettled)
  const exposed = machines >= 3 && spareMachines === 0 ? 'machine' : zones >= 3 && spareZones === 0 ? 'zone' : undefined
  if (isAtRest && exposed !== undefined)
    yield warning(
      `There is a ${exposed} whose failure would leave some partitions without a quorum.`,
      replicas > 3
        ? `No ${exposed} may hold more than two of five replicas: add ${exposed === 'zone' ? 'machines to the small zones' : 'machines'}. Also check N, R and W of the buckets.`
        : 'Check N, R and W of the multi-master buckets.',
    )
}

const isSettled = ({ state, change, unfitReasons, brokenLinks = [] }: ClusterReport['nodes'][number]): boolean =>
  state === 'alive' && (change === undefined || change === 'drained') && !unfitReasons && brokenLinks.length === 0
