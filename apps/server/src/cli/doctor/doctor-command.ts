import type { ClusterReport } from '../../admin/cluster-schema.js'
import { nodeNames } from '../../admin/node-names.js'
import { countOf } from '../../number-text.js'
import { nodeAccess } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import type { Command } from '../command-context.js'
import { exitCode } from '../exit-code.js'
import { findingsOf, topics } from './findings.js'
import { inspectNode } from './node-inspection.js'

export const doctor: Command = async ({ config, out }) => {
  const access = await nodeAccess(config)
  const client = new NodeClient({ ...access, timeoutMs: config.number('timeout-ms') })
  const { body } = await client.ask({ path: '/api/v1/cluster' }).finally(() => client.close())
  const report: ClusterReport = JSON.parse(body.toString())
  const liveNodes = report.nodes.filter(({ state }) => state !== 'dead')
  const inspections = await Promise.all(
    liveNodes.map((member) => inspectNode(member, access, member.node === report.node)),
  )
  const byTopic = findingsOf(report, inspections)
  const findings = topics.flatMap((topic) => byTopic[topic].map((finding) => ({ topic, ...finding })))
  const problems = findings.filter(({ level }) => level === 'problem').length
  const checkups = inspections.flatMap(({ checkup }) => checkup ?? [])
  const unchecked = report.nodes.map(({ node }) => node).filter((node) => !checkups.some((each) => each.node === node))
  if (config.text('output') === 'table') {
    for (const topic of topics) {
      const lines = byTopic[topic].flatMap(({ level, text, advice }) => [`${level}: ${text}`, `  ${advice}`])
      out.write(`${topic.padEnd(11)}${lines.join('\n'.padEnd(12)) || 'ok'}\n`)
    }
    const counts = `${countOf(problems, 'problem')}, ${countOf(findings.length - problems, 'warning')}`
    out.write(`\nChecked ${countOf(checkups.length, 'node')}: ${counts}.\n`)
    if (unchecked.length > 0) out.write(`Clock, disk and limits of ${nodeNames(unchecked)} are not known.\n`)
  } else out.write(`${JSON.stringify({ findings, checkups, unchecked })}\n`)
  return problems === 0 ? exitCode.ok : exitCode.failed
}
