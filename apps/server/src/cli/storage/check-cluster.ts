import { setTimeout as sleep } from 'node:timers/promises'
import { nodeNames } from '../../admin/node-names.js'
import type { ScrubReport } from '../../admin/scrub/scrub-schema.js'
import { hasFoundDamage, isComplete } from '../../admin/scrub/scrub-summary.js'
import { bytesText, countText } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'

const path = '/api/v1/cluster/check'
const pollMs = 200
const progressEveryMs = 2000

export const checkCluster: Command = async ({ config, args, out, err }) => {
  if (args.length > 0) throw new CliError(exitCode.usage, '--cluster does not take a directory: give a node with --url')
  using client = await NodeClient.from(config)
  const poll = async (): Promise<ScrubReport> => {
    const { status, body } = await client.ask({ path, accept: [404] })
    if (status === 404)
      throw new CliError(exitCode.failed, `${client.url.origin} has restarted during the check: run it again`)
    return JSON.parse(body.toString())
  }
  let report: ScrubReport = JSON.parse((await client.ask({ method: 'POST', path })).body.toString())
  for (let shown = { step: '', text: '', atMs: 0 }; report.step !== 'ended';) {
    const next = { step: report.step, text: progressText(report), atMs: performance.now() }
    const isDue = next.step !== shown.step || (next.text !== shown.text && next.atMs - shown.atMs >= progressEveryMs)
    if (isDue && config.boolean('progress')) err.write(`${next.text}\n`)
    if (isDue) shown = next
    await sleep(pollMs)
    report = await poll()
  }
  out.write(config.text('output') === 'table' ? `${report.summary.join('\n')}\n` : `${JSON.stringify(report)}\n`)
  if (hasFoundDamage(report)) return exitCode.corruption
  return isComplete(report) ? exitCode.ok : exitCode.failed
}

function progressText({ step, done, bytes, records, damagedNodes }: ScrubReport): string {
  const percentText = `${Math.floor(100 * done)} %`
  if (step === 'files') return `verifying checksums: ${percentText}, ${bytesText(bytes)}`
  if (step === 'copies') return `comparing copies: ${percentText}, ${countText(records)} records`
  return damagedNodes.length === 0
    ? 'asking the nodes for damage'
    : `waiting for the repair of ${nodeNames(damagedNodes)}`
}
