import type { Explanation } from '../../admin/cluster-schema.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { exitCode } from '../exit-code.js'
import { Table } from '../output/table.js'
import { keyInPath } from './record-commands.js'

const timeText = (ms: number | undefined) => (ms === undefined ? '-' : new Date(ms).toISOString())

export const explain: Command = async ({ config, args, out }) => {
  using client = await NodeClient.from(config)
  const { body } = await client.ask({ path: `/api/v1/explain/${keyInPath(args[0]!, config)}` })
  if (config.text('output') !== 'table') {
    out.write(`${body}\n`)
    return exitCode.ok
  }
  const { summary, copies, bucket } = JSON.parse(body.toString()) as Explanation
  const titles = ['NODE', 'ROLE', 'VERSION', 'WRITTEN', 'EXPIRES']
  const table = new Table(
    titles.map((title) => ({ title })),
    Number.POSITIVE_INFINITY,
  )
  const rows = copies.map(({ node, state, leads, record }) => [
    String(node),
    state !== 'alive' ? state : leads === true ? 'leads' : bucket?.kind === 'multi-master' ? 'owns' : 'follows',
    String(record?.version ?? '-'),
    timeText(record?.timestamp),
    timeText(record?.expiresAt),
  ])
  table.fit(rows)
  out.write(`${summary.join('\n')}\n\n${table.header()}${table.rows(rows)}`)
  return exitCode.ok
}
