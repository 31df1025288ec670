import type { Checkup } from '../../admin/checkup.js'
import { partitionWarnings } from '../../redis/partition-notes/partition-advice.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { canPrompt, isConfirmed } from '../confirmation.js'
import { CliError, exitCode } from '../exit-code.js'
import { warn } from '../output/terminal-text.js'

/**
 * Before a second node joins a standalone node, warns about how partitioning will affect the applications that use it.
 * This first join fixes the number of partitions, so on a terminal the user is also asked to confirm.
 */
export async function warnBeforeFirstJoin(node: NodeClient, context: CommandContext): Promise<void> {
  const { config, err } = context
  // Ignore failures: a user may have permission to add nodes but not to request the node's self-check.
  const response = await node.ask({ method: 'POST', path: '/api/v1/checkup' }).catch(() => undefined)
  const report = response && (JSON.parse(response.body.toString()) as Checkup).partitionNotes
  if (report === undefined || report.notes.length === 0) return
  warn(
    err,
    partitionWarnings(report).map(({ text, advice }) => `${text}\n  ${advice}`),
  )
  if (report.isFixed || config.boolean('dry-run')) return
  if (!canPrompt(context))
    return warn(err, [
      'Once the first node has joined, the number of partitions cannot be changed, except by restoring a ' +
        'backup into a new cluster.',
    ])
  if (!(await isConfirmed(context, 'This join makes the number of partitions permanent.')))
    throw new CliError(exitCode.failed, 'no node was added')
}
