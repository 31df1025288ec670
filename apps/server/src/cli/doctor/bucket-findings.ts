import { bucketNames } from '@caskade/cluster/internal'
import { missingQuorumMessages, quorumChangeMessages } from '../../admin/bucket-status.js'
import { moveText } from '../../admin/bucket-text.js'
import type { BucketStatus, ClusterReport } from '../../admin/cluster-schema.js'
import { bucketLabel, strongBucketAdvice } from '../../keyspace/bucket-table.js'
import { sparedText } from '../../number-text.js'
import type { BucketLimitStats, EvictionStats } from '../../routing/database/node-eviction.js'
import { type Finding, problem, warning } from './finding.js'

const shellWord = (text: string): string =>
  /^[\w:./@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`

/** Reports multi-master buckets that lack a quorum, whose change cannot finish, or that have fewer replicas. */
export function* bucketFindings(report: ClusterReport): Generator<Finding> {
  const { buckets = [], replicas = 0, nodes } = report
  const dead = nodes.filter(({ state }) => state === 'dead').map(({ node }) => node)
  for (const bucket of buckets) {
    const own = { ...report, buckets: [bucket] }
    const waiting = bucket.change?.waitsFor.length ? quorumChangeMessages(own) : []
    for (const text of [...missingQuorumMessages(own), ...waiting]) yield problem(text, adviceFor(bucket, dead))
  }
  const { keyMove } = report
  if (keyMove?.problem !== undefined)
    yield problem(
      moveText(keyMove.prefix, keyMove),
      'It goes on by itself once that is solved. To go back, ask for the earlier settings of the bucket.',
    )
  const smaller = buckets.filter((bucket) => (bucket.change?.to ?? bucket).n < replicas).map(({ prefix }) => prefix)
  if (smaller.length > 0)
    yield warning(
      `The replication factor is ${replicas}, but there are fewer replicas (N) in ${bucketNames(smaller)}.`,
      `Unless that is intended, run "caskade replicas ${replicas} --raise-buckets".`,
    )
}

/** Reports the buckets that a size limit does not cover. */
export function evictionFindings(eviction: EvictionStats | undefined): Finding[] {
  if (eviction?.sparedBuckets === undefined || eviction.policy === 'noeviction') return []
  const text = `maxmemory is set, but ${sparedText(eviction.sparedBuckets)}.`
  return [warning(text, `Give those keys an expiry. If they belong to the cache, ${strongBucketAdvice}.`)]
}

/** Reports the limits of buckets that have no effect, or that do not protect the other keys. */
export function* limitFindings(
  limits: readonly BucketLimitStats[],
  eviction: EvictionStats | undefined,
): Generator<Finding> {
  for (const { prefix, isMultiMaster } of limits) {
    if (!isMultiMaster) continue
    const command = `caskade bucket put ${prefix === '' ? '--default' : shellWord(prefix)}`
    yield warning(
      `The size limit of the ${bucketLabel({ prefix })} has no effect, because its keys are multi-master.`,
      `Run "${command} --kind strong", or remove the limit with "${command} --kind multi-master --max-bytes 0".`,
    )
  }
  if (limits.length > 0 && eviction?.policy.startsWith('allkeys-'))
    yield warning(
      `Buckets have size limits, but maxmemory with ${eviction.policy} also evicts the keys outside them.`,
      'If those are no cache, run CONFIG SET maxmemory 0.',
    )
}

function adviceFor({ prefix, change, needsGiveUp }: BucketStatus, dead: readonly number[]): string {
  const ifLost = `Start the dead nodes. If they are lost: caskade node ${needsGiveUp ? 'give-up' : 'remove'} ${dead.join(' ')}`
  if (change?.from === undefined) return ifLost
  const { n, r, w } = change.from
  const command = `caskade bucket put ${shellWord(prefix)} --owners ${n} --read-quorum ${r} --write-quorum ${w}`
  return `${ifLost}. To revert the change: ${command}`
}
