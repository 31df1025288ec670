import { bucketNames } from '@caskade/cluster/internal'
import { countOf, countText } from '../number-text.js'
import type { BucketStatus, ClusterReport } from './cluster-schema.js'
import { nodeNames } from './node-names.js'

/* Describes multi-master buckets for `status`, `doctor` and the admin page, each by its own N, R and W. */

type Report = Pick<ClusterReport, 'buckets' | 'partitions' | 'copiesWanted'>
type Quorums = Pick<BucketStatus, 'n' | 'r' | 'w'>

export const quorumsText = ({ n, r, w }: Quorums): string => `n=${n} r=${r} w=${w}`

export const lacksQuorum = ({ unreadable, unwritable }: Pick<BucketStatus, 'unreadable' | 'unwritable'>): boolean =>
  unreadable + unwritable > 0

/** Returns one sentence for all buckets of which `describe` says the same. It skips those of which it says nothing. */
function grouped({ buckets = [] }: Report, describe: (bucket: BucketStatus) => string | false | undefined): string[] {
  const groups = new Map<string, string[]>()
  for (const bucket of buckets) {
    const text = describe(bucket)
    if (text) groups.getOrInsert(text, []).push(bucket.prefix)
  }
  return Array.from(groups, ([text, prefixes]) => `In ${bucketNames(prefixes)}, ${text}.`)
}

/** Names the buckets in which quorum reads, quorum writes or conditional writes fail. */
export const missingQuorumMessages = (report: Report): string[] => [
  ...plainQuorumMessages(report),
  ...grouped(report, ({ withoutMajority = 0 }) => {
    const where = `${countText(withoutMajority)} of ${countOf(report.partitions, 'partition')}`
    return withoutMajority > 0 && `conditional writes fail in ${where}, because no majority of the replicas is alive`
  }),
]

const plainQuorumMessages = (report: Report): string[] =>
  grouped(report, (bucket) => {
    const { unreadable, unwritable, deadReplicas } = bucket
    if (!lacksQuorum(bucket)) return undefined
    const inPartitions = (count: number) => `in ${countText(count)} of ${countOf(report.partitions, 'partition')}`
    const failures =
      unreadable === unwritable
        ? [`reads and writes fail ${inPartitions(unreadable)}`]
        : [
            ...(unreadable > 0 ? [`reads fail ${inPartitions(unreadable)}`] : []),
            ...(unwritable > 0 ? [`writes fail ${inPartitions(unwritable)}`] : []),
          ]
    const dead = `${nodeNames(deadReplicas)} ${deadReplicas.length === 1 ? 'is' : 'are'} dead`
    return `${failures.join(' and ')}: ${dead}, and the quorums are ${quorumsText(bucket)}`
  })

/** Describes each unfinished change of N, R or W: the quorums in force, and the dead nodes that it waits for. */
export const quorumChangeMessages = (report: Report): string[] =>
  grouped(report, (bucket) => {
    const { change } = bucket
    if (change === undefined) return undefined
    const waiting = change.waitsFor.length > 0 ? `; it waits for dead ${nodeNames(change.waitsFor)}` : ''
    return `${quorumsText(bucket)} apply until the change to ${quorumsText(change.to)} has finished${waiting}`
  })

/** Names the buckets that have fewer replicas than the partitions, for which the other figures are too high. */
export const fewerCopiesMessages = (report: Report): string[] =>
  grouped(report, ({ n, fewestCopies, change }) => {
    if (n >= report.copiesWanted || change !== undefined) return undefined
    const living = fewestCopies < n ? `, and some have ${fewestCopies || 'none'} on live nodes` : ''
    return `keys have only ${n} ${n === 1 ? 'copy' : 'copies'}${living}`
  })
