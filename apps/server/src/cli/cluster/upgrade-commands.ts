import { highestProtocol } from '@caskade/cluster/internal'
import type { UpgradeReport } from '../../admin/members/member-schema.js'
import { type HttpRequest, NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { Table } from '../output/table.js'

export const status: Command = (context) => run(context, { path: '/api/v1/cluster/upgrade' }, statusText)

export const finish: Command = (context) =>
  run(context, { method: 'POST', path: '/api/v1/cluster/upgrade/finish' }, ({ summary }) => linesOf(summary))

async function run(
  { config, out }: CommandContext,
  request: HttpRequest,
  textOf: (report: UpgradeReport) => string,
): Promise<ExitCode> {
  const client = await NodeClient.from(config)
  try {
    const { body } = await client.ask(request)
    const report: UpgradeReport = JSON.parse(body.toString())
    out.write(config.text('output') === 'table' ? textOf(report) : `${body}\n`)
    // A node of an older release does not know this release's cluster protocol version. It may therefore report success
    // although the cluster has not been upgraded to that version.
    if (request.method === 'POST' && report.highest < highestProtocol) throw oldReleaseError(client)
    return exitCode.ok
  } finally {
    client.close()
  }
}

const oldReleaseError = ({ url }: NodeClient): CliError =>
  new CliError(
    exitCode.failed,
    `${url.origin} still runs an old release: restart it with the new one, or give another node with --url`,
  )

const linesOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('')

function statusText({ summary, nodes, waiting }: UpgradeReport): string {
  const table = new Table([{ title: 'NODE' }, { title: 'ADDRESS' }, { title: 'SPEAKS UP TO' }], Infinity)
  const rows = table.rows(nodes.map(({ node, peers, highest }) => [`${node}`, peers, `${highest ?? 'no answer'}`]))
  const parts = [linesOf(summary)]
  if (nodes.length > 0) parts.push(table.header() + rows)
  if (waiting.length > 0)
    parts.push(linesOf(['Waiting for "caskade upgrade finish":', ...waiting.map((text) => `- ${text}`)]))
  return parts.join('\n')
}
