import { majority } from '@caskade/cluster/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'

/**
 * Throws unless a strong key meets a request's `r` or `w` anyway. A write reaches a majority of the voting replicas,
 * and a linearizable read sees all that a read of every replica would. Without `key`, all partitions must meet it.
 */
export function checkStrongQuorum(
  localMember: LocalMember | undefined,
  name: 'r' | 'w',
  count: number,
  key: Uint8Array | undefined,
): void {
  if (count === 1) return
  const replicas = fewestReplicas(localMember, key)
  const largest = name === 'r' ? replicas : majority(replicas)
  if (count <= largest) return
  const remedy = count > replicas ? 'add replicas' : 'use a multi-master bucket'
  throw new RequestError(
    'CASKADE_WRONG_BUCKET_KIND',
    `a strong key with ${replicas} ${replicas === 1 ? 'replica' : 'replicas'} supports at most ` +
      `${name}=${largest}, got ${name}=${count}: lower or omit ${name}, or ${remedy}`,
  )
}

/** While replicas change, a partition has several configurations, and the request may run under any of them. */
function fewestReplicas(localMember: LocalMember | undefined, key: Uint8Array | undefined): number {
  const rows = localMember?.node.topology?.rows
  if (rows === undefined) return 1
  const configs = key === undefined ? rows.flat() : rows[localMember!.partitionOf(key, 0, key.length)]!
  return Math.min(...configs.map(({ owners }) => owners.length))
}
