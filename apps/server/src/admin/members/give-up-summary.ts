import { countText } from '../../number-text.js'
import { nodeNames } from '../node-names.js'
import type { GiveUpReport } from './member-schema.js'

/** Describes which data is lost by forcibly removing the dead nodes, in human-readable sentences. */
export function giveUpSummary(report: Omit<GiveUpReport, 'summary'>, hasMultiMaster: boolean): string[] {
  const { nodes, done, partitions, affected } = report
  const partitionsText = (count: number) => `${countText(count)} of ${countText(partitions)} partitions`
  const recoverable = affected.filter(({ node }) => node !== undefined)
  const messages = [`Without ${nodeNames(nodes)}:`]
  if (affected.length < partitions) messages.push(`${partitionsText(partitions - affected.length)} lose nothing.`)
  if (recoverable.length > 0) {
    const times = recoverable.map(({ completeUntil = 0 }) => completeUntil)
    const until = Math.min(...times)
    const which = until > 0 ? `Acknowledged writes after ${new Date(until).toISOString()}` : 'Acknowledged writes'
    messages.push(
      `${partitionsText(recoverable.length)} go on from the newest copy that is left. ${which} may be lost.`,
    )
  }
  if (recoverable.length < affected.length)
    messages.push(
      `${partitionsText(affected.length - recoverable.length)} have no copy left. All their records are lost.`,
    )
  if (affected.length > 0) messages.push('A transaction may be lost in one partition and kept in another.')
  if (hasMultiMaster) messages.push('Multi-master buckets lose the writes that only these nodes had.')
  messages.push(
    done
      ? `The cluster has given up ${nodeNames(nodes)}.`
      : 'Nothing was changed. To go on, repeat the command with --accept-loss. That cannot be undone.',
  )
  return messages
}
