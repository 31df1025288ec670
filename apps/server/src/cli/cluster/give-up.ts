import type { GiveUpReport } from '../../admin/members/member-schema.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { exitCode } from '../exit-code.js'

export const giveUp: Command = async ({ config, args, out }) => {
  using client = await NodeClient.from(config)
  const query = new URLSearchParams({ nodes: args.join(), acceptLoss: String(config.boolean('accept-loss')) })
  const { body } = await client.ask({ method: 'POST', path: `/api/v1/cluster/give-up?${query}` })
  const { summary } = JSON.parse(body.toString()) as GiveUpReport
  out.write(`${config.text('output') === 'table' ? summary.join('\n') : body}\n`)
  return exitCode.ok
}
