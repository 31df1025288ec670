import type { ReplicasPlan, ReplicasReport } from '../../admin/members/member-schema.js'
import { replicationFactorOf } from '../../config/replication-factor.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { canPrompt, isConfirmed } from '../confirmation.js'
import { CliError, exitCode } from '../exit-code.js'
import { dryRunText, notWaitingText, planText } from './plan-text.js'
import { waitForMoves } from './wait-for-moves.js'

const path = '/api/v1/cluster/replicas'

/** Shows the replication factor, or changes it. */
export const replicas: Command = async (context) => {
  const { args, config, out } = context
  const requested = args[0] === undefined ? undefined : parseFactor(args[0])
  const [dryRun, isTable] = [config.boolean('dry-run'), config.text('output') === 'table']
  const raiseBuckets = config.boolean('raise-buckets')
  if (raiseBuckets && requested === undefined)
    throw new CliError(
      exitCode.usage,
      '--raise-buckets needs the replication factor: caskade replicas 5 --raise-buckets',
    )
  const change = { replicas: requested, raiseBuckets }
  const print = (text: string) => isTable && out.write(text)
  using client = await NodeClient.from(config)
  let result: object
  if (requested === undefined) {
    const report = await client.json<ReplicasReport>(path)
    print(`${report.summary.join('\n')}\n`)
    result = report
  } else {
    const plan = await client.json<ReplicasPlan>(path, { ...change, dryRun: true })
    print(planText(plan))
    if (dryRun) print(dryRunText)
    else {
      const isLowered = plan.replicas < plan.before
      if (isLowered && !config.boolean('confirm')) await confirmLowering(plan, context)
      await client.json(path, { ...change, confirm: isLowered })
      if (!config.boolean('wait')) print(notWaitingText)
    }
    result = { ...plan, dryRun }
  }
  if (config.boolean('wait') && !dryRun) print(await waitForMoves([client], context))
  if (!isTable) out.write(`${JSON.stringify(result)}\n`)
  return exitCode.ok
}

function parseFactor(text: string): number {
  if (/^\d+$/.test(text)) return replicationFactorOf(Number(text))
  throw new CliError(exitCode.usage, `the replication factor must be a number, got ${text}`)
}

async function confirmLowering({ before, replicas }: ReplicasPlan, context: CommandContext): Promise<void> {
  const warning =
    `the replication factor from ${before} to ${replicas} deletes copies, and the cluster then tolerates fewer ` +
    'failures'
  if (!canPrompt(context)) throw new CliError(exitCode.usage, `lowering ${warning}: repeat the command with --confirm`)
  if (!(await isConfirmed(context, `Lowering ${warning}.`))) throw new CliError(exitCode.failed, 'nothing was changed')
}
