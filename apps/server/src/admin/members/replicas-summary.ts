import { bucketLosses, bucketNames, type Topology } from '@caskade/cluster/internal'
import { bucketLabel } from '../../keyspace/bucket-table.js'
import { bytesText, countOf, countText } from '../../number-text.js'
import { quorumsText } from '../bucket-status.js'
import { nodeNames } from '../node-names.js'

export const standaloneMessage =
  'This node is standalone and has the only copy. The replication factor applies once other nodes join it.'

export function factorMessage(replicas: number, before: number = replicas): string {
  return replicas === before
    ? `The replication factor is ${replicas}.`
    : `The replication factor changes from ${before} to ${replicas}.`
}

/**
 * Warns if there are too few nodes for the replication factor. `copies` is the number of replicas that the current
 * nodes allow.
 */
export function fewerNodesMessages(replicas: number, copies: number): string[] {
  if (copies >= replicas) return []
  return [`Only ${countOf(copies, 'node')} can hold partitions: add ${replicas - copies} more for ${replicas} copies.`]
}

/**
 * Says what a replication factor means for the multi-master buckets: which keep a smaller N, and which get other
 * quorums. `before` and `after` are the topologies around the change.
 */
export function bucketMessages(before: Topology, after: Topology = before): string[] {
  const { replicas } = after.settings
  const requestedIn = ({ buckets }: Topology, name: string) => {
    const bucket = buckets.find((each) => each.name === name)
    return bucket?.change ?? bucket
  }
  return (after.prefixes ?? []).flatMap((bucket) => {
    const [old, next] = [requestedIn(before, bucket.multiMaster), requestedIn(after, bucket.multiMaster)]
    if (old === undefined || next === undefined) return []
    if (next.n !== old.n) return `The ${bucketLabel(bucket)} changes from ${quorumsText(old)} to ${quorumsText(next)}.`
    if (next.n >= replicas) return []
    return (
      `The ${bucketLabel(bucket)} keeps n=${next.n}. ` +
      `To raise it, run "caskade replicas ${replicas} --raise-buckets".`
    )
  })
}

/** Names the buckets that may lose writes because dead nodes give away their partitions, as those with W=1 do. */
export function singleCopyMessages(topology: Topology, dead: readonly number[]): string[] {
  const departing = topology.members
    .filter(({ number, state }) => dead.includes(number) && (state === 'leaving' || state === 'drained'))
    .map(({ number }) => number)
  const losses = departing.length === 0 ? [] : bucketLosses(topology, departing)
  const prefixes = losses.filter(({ mayLoseWrites }) => mayLoseWrites.length > 0).map(({ name }) => name)
  if (prefixes.length === 0) return []
  return [
    `In ${bucketNames(prefixes)}, acknowledged writes may be lost if they exist only on dead ` +
      `${nodeNames(departing)}.`,
  ]
}

/** Says how many copies a change needs. `bytes` is the size of them all. */
export function copiesMessages(copies: number, bytes: number, bucketCopies: number): string[] {
  if (copies + bucketCopies === 0) return ['The change needs no new copies of partitions.']
  const size = bucketCopies === 0 ? `, about ${bytesText(bytes)}` : ''
  return [
    ...(copies > 0 ? [`The change needs ${countText(copies)} new copies of partitions${size}.`] : []),
    ...(bucketCopies > 0
      ? [
          `The multi-master records of ${countText(bucketCopies)} partition replicas must also be copied, to ` +
            'nodes that already have the strong records.',
          `All copies together take about ${bytesText(bytes)}.`,
        ]
      : []),
  ]
}

/** Describes the redundancy after a change. `holders` is the number of nodes that will then hold partitions. */
export function replicasAfterMessage(copies: number, holders: number): string {
  if (copies > 1) return `Afterwards each partition has ${copies} copies.`
  return holders === 1
    ? 'Afterwards the cluster has only one copy of each record, on one node.'
    : 'Afterwards each partition has one copy: there is no redundancy, and a lost disk loses its records.'
}
