import type { Plan } from '../../admin/members/member-schema.js'
import { countText } from '../../number-text.js'
import { Table } from '../output/table.js'

export const dryRunText = 'Nothing was changed, because of --dry-run.\n'
export const notWaitingText =
  'The cluster continues in the background. The same command with --wait shows the progress.\n'

/** Formats a rebalancing plan: the partitions that each node gains and loses, followed by the summary. */
export function planText({ nodes, summary }: Plan): string {
  const counts = ['PARTITIONS', 'GETS', 'GIVES', 'AFTERWARDS'].map((title) => ({ title, right: true }))
  const table = new Table([{ title: 'NODE' }, ...counts], Number.POSITIVE_INFINITY)
  const rows = nodes.map(({ node, before, gets, after }) => [
    String(node),
    ...[before, gets, before + gets - after, after].map(countText),
  ])
  table.fit(rows)
  return `${table.header()}${table.rows(rows)}\n${summary.join('\n')}\n`
}
