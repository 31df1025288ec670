import { countText } from '../../number-text.js'
import { nodeNames } from '../node-names.js'
import type { GiveUpReport } from './member-schema.js'

/** What is lost with nodes that are given up, in sentences. */
export function giveUpSummary(report: Omit<GiveUpReport, 'summary'>, hasMultiMaster: boolean): string[] {
  const { nodes, done, partitions, affected } = report
  const some = (count: number) => `${countText(count)} of ${countText(partitions)} partitions`
  const copied = affected.filter(({ node }) => node !== undefined)
  const sentences = [`Without ${nodeNames(nodes)}:`]
  if (affected.length < partitions) sentences.push(`${some(partitions - affected.length)} lose nothing.`)
  if (copied.length > 0) {
    const times = copied.map(({ completeUntil = 0 }) => completeUntil)
    const until = Math.min(...times)
    const which = until > 0 ? `Acknowledged writes after ${new Date(until).toISOString()}` : 'Acknowledged writes'
    sentences.push(`${some(copied.length)} go on from the newest copy that is left. ${which} may be lost.`)
  }
  if (copied.length < affected.length)
    sentences.push(`${some(affected.length - copied.length)} have no copy left. All their records are lost.`)
  if (affected.length > 0) sentences.push('A transaction may be lost in one partition and kept in another.')
  if (hasMultiMaster) sentences.push('Multi-master buckets lose the writes that only these nodes had.')
  sentences.push(
    done
      ? `The cluster has given up ${nodeNames(nodes)}.`
      : 'Nothing was changed. To go on, repeat the command with --accept-loss. That cannot be undone.',
  )
  return sentences
}
