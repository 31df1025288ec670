import { bucketLabel, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { countOf } from '../../number-text.js'

export const standaloneMessage =
  'This node is standalone and has the only copy. The factor applies once other nodes join it.'

export function factorMessage(replicas: number, before: number = replicas): string {
  return replicas === before
    ? `The replication factor is ${replicas}.`
    : `The replication factor goes from ${before} to ${replicas}.`
}

/**
 * Warns if there are too few nodes for the replication factor. `copies` is the number of replicas that the current
 * nodes allow.
 */
export function fewerNodesMessages(replicas: number, copies: number): string[] {
  if (copies >= replicas) return []
  return [`Only ${countOf(copies, 'node')} can hold partitions: add ${replicas - copies} for ${replicas} copies.`]
}

/**
 * Names the multi-master buckets whose replica count (N) is below the replication factor, because raising the factor
 * does not raise a bucket's N.
 */
export const smallerBucketMessages = (replicas: number, buckets: readonly MultiMasterBucket[]): string[] =>
  buckets
    .filter(({ replication }) => replication.n < replicas)
    .map((bucket) => `The ${bucketLabel(bucket)} keeps n=${bucket.replication.n}: "caskade bucket put" changes that.`)

/** Describes the redundancy after a change. `holders` is the number of nodes that will then hold partitions. */
export function replicasAfterMessage(copies: number, holders: number): string {
  if (copies > 1) return `Afterwards each partition has ${copies} copies.`
  return holders === 1
    ? 'Afterwards only one node has the records.'
    : 'Afterwards each partition has one copy: there is no redundancy, and a lost disk loses its records.'
}
