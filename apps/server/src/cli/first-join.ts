import { createInterface } from 'node:readline'
import type { Checkup } from '../admin/checkup.js'
import { partitionWarnings } from '../redis/partition-notes/partition-advice.js'
import type { CommandContext } from './command-context.js'
import { CliError, exitCode } from './exit-code.js'
import type { NodeClient } from './node-client.js'
import { warn } from './terminal-text.js'

/** The first join fixes the number of partitions. Warns of what that does to programs, and on a terminal asks whether to go on. */
export async function warnBeforeFirstJoin(node: NodeClient, { config, input, err }: CommandContext): Promise<void> {
  // A user may have the right to add nodes, and not that for a checkup.
  const answer = await node.ask({ method: 'POST', path: '/api/v1/checkup' }).catch(() => undefined)
  const found = answer && (JSON.parse(answer.body.toString()) as Checkup).partitionNotes
  if (found === undefined || found.notes.length === 0) return
  warn(
    err,
    partitionWarnings(found).map(({ text, advice }) => `${text}\n  ${advice}`),
  )
  if (found.isFixed || config.boolean('dry-run')) return
  if (err.isTTY !== true || !('isTTY' in input && input.isTTY === true))
    return warn(err, [
      'This join fixes the number of partitions. To change it later, restore a backup into a new cluster.',
    ])
  err.write('This join fixes the number of partitions. Go on? [y/N] ')
  const lines = createInterface({ input })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  if (!/^y(es)?$/i.test(value.trim())) throw new CliError(exitCode.failed, 'no node was added')
}
