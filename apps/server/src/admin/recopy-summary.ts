import { holdReasons } from '../log/hold-reasons.js'
import { countOf, durationText } from '../number-text.js'
import type { ClusterReport, Recopy } from './cluster-schema.js'
import { nodeNames } from './node-names.js'

function recopyMessage(
  { phase, inMs = 0, brake, brakeNode, partitionsLeft, progress = 0 }: Recopy,
  isDead: boolean,
  nodeText: string,
) {
  const when = inMs < 1000 ? 'now' : `in ${durationText(inMs)}`
  if (phase === 'waiting') return `The partitions of ${nodeText} will be re-replicated ${when}.`
  if (phase === 'maintenance')
    return `Because of maintenance, the partitions of ${nodeText} will be re-replicated later, ${when}.`
  if (phase === 'copying')
    return `The partitions of ${nodeText} are being re-replicated: ${Math.floor(100 * progress)} % are done.`
  if (phase === 'copied')
    return `Other nodes have taken over the partitions of ${nodeText}. A node that returns gets partitions again.`
  if (phase === 'returning') return `Partitions will be moved back to ${nodeText} ${when}.`
  const reason = holdReasons[brake!](brakeNode)
  if (!isDead) return `Partitions are not being moved back to ${nodeText}: ${reason}.`
  const which = partitionsLeft === undefined ? 'the partitions' : countOf(partitionsLeft, 'partition')
  return `Re-replication is on hold for ${which} of ${nodeText}: ${reason}.`
}

const isUnavailable = ({ state, unfitReasons }: ClusterReport['nodes'][number]) =>
  state === 'dead' || unfitReasons !== undefined

/**
 * Describes the re-replication of dead nodes' partitions. Nodes with the same status, such as the nodes of one machine,
 * share a sentence.
 */
export function recopyMessages(nodes: ClusterReport['nodes']): string[] {
  const groups = new Map<string, ClusterReport['nodes']>()
  for (const each of nodes) {
    if (each.recopy === undefined) continue
    const text = recopyMessage(each.recopy, isUnavailable(each), '')
    groups.getOrInsert(text, []).push(each)
  }
  const planned = nodes.filter(({ state, maintenanceUntil }) => state === 'alive' && maintenanceUntil !== undefined)
  return [
    ...Array.from(groups.values(), (same) =>
      recopyMessage(same[0]!.recopy!, isUnavailable(same[0]!), nodeNames(same.map(({ node }) => node))),
    ),
    ...planned.map(({ node, maintenanceUntil }) => maintenanceMessage([node], maintenanceUntil!)),
  ]
}

export function maintenanceMessage(nodes: readonly number[], untilMs: number): string {
  if (untilMs === 0) return `The maintenance of ${nodeNames(nodes)} has ended.`
  const until = new Date(untilMs).toISOString().replace(/\.\d+/, '')
  return `Maintenance until ${until}: the partitions of ${nodeNames(nodes)} are not re-replicated before then.`
}
