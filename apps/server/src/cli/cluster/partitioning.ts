import type { Checkup } from '../../admin/checkup.js'
import { partitionWarnings } from '../../redis/partition-notes/partition-advice.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { canPrompt, isConfirmed } from '../confirmation.js'
import { CliError, exitCode } from '../exit-code.js'
import { warn } from '../output/terminal-text.js'

/**
 * Before a join or a bucket turns a standalone node into a cluster, says how partitioning will affect the applications
 * that use it. If it affects any, the user must confirm, because this fixes the number of partitions.
 */
export async function confirmPartitioning(node: NodeClient, context: CommandContext, isDryRun: boolean): Promise<void> {
  const { config, err } = context
  // Ignore failures: a user may have permission for the change but not to request the node's self-check.
  const response = await node.ask({ method: 'POST', path: '/api/v1/checkup' }).catch(() => undefined)
  const report = response && (JSON.parse(response.body.toString()) as Checkup).partitionNotes
  if (report === undefined || report.isFixed || report.notes.length === 0) return
  warn(
    err,
    partitionWarnings(report).map(({ text, advice }) => `${text}\n  ${advice}`),
  )
  if (isDryRun || config.boolean('confirm')) return
  const consequence = 'makes the number of partitions permanent'
  if (!canPrompt(context))
    throw new CliError(
      exitCode.usage,
      `this ${consequence}: follow the advice above, or repeat the command with --confirm`,
    )
  if (!(await isConfirmed(context, `This ${consequence}.`))) throw new CliError(exitCode.failed, 'nothing was changed')
}
