import { bucketLabel } from '../../keyspace/bucket-table.js'
import { countText } from '../../number-text.js'
import { nodeNames } from '../node-names.js'
import type { GiveUpReport } from './member-schema.js'

/** Describes which data is lost by forcibly removing the dead nodes, in human-readable sentences. */
export function giveUpSummary(report: Omit<GiveUpReport, 'summary'>): string[] {
  const { nodes, done, partitions, affected, buckets = [] } = report
  const partitionsText = (count: number) => `${countText(count)} of ${countText(partitions)} partitions`
  const recoverable = affected.filter(({ node }) => node !== undefined)
  const messages = [`Without ${nodeNames(nodes)}:`]
  const withLosses = new Set([
    ...affected.map(({ partition }) => partition),
    ...buckets.flatMap(({ mayLoseWrites, withoutCopy }) => [...mayLoseWrites, ...withoutCopy]),
  ])
  if (withLosses.size < partitions) messages.push(`${partitionsText(partitions - withLosses.size)} lose nothing.`)
  if (recoverable.length > 0) {
    const times = recoverable.map(({ completeUntil = 0 }) => completeUntil)
    const until = Math.min(...times)
    const which = until > 0 ? `Acknowledged writes after ${new Date(until).toISOString()}` : 'Acknowledged writes'
    messages.push(
      `${partitionsText(recoverable.length)} continue from the newest copy that is left. ${which} may be lost.`,
    )
  }
  if (recoverable.length < affected.length)
    messages.push(
      `${partitionsText(affected.length - recoverable.length)} have no copy left. All their records are lost.`,
    )
  if (affected.length > 0) messages.push('A transaction may be lost in one partition and kept in another.')
  for (const { mayLoseWrites, withoutCopy, ...bucket } of buckets) {
    if (mayLoseWrites.length > 0)
      messages.push(
        `The ${bucketLabel(bucket)} may lose acknowledged writes in ${partitionsText(mayLoseWrites.length)}.`,
      )
    if (withoutCopy.length > 0)
      messages.push(
        `The ${bucketLabel(bucket)} has no copy left in ${partitionsText(withoutCopy.length)}. Its records there are lost.`,
      )
  }
  if (buckets.length > 0) messages.push('Multi-master buckets lose the writes that only these nodes had.')
  messages.push(
    done
      ? `The cluster has given up ${nodeNames(nodes)}.`
      : 'Nothing was changed. To proceed, repeat the command with --accept-loss. That cannot be undone.',
  )
  return messages
}
