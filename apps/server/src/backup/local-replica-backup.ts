import type { AbortOptions } from '@caskade/engine'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'
import { partitionsHeld, waitForLocalReplicas } from '../routing/strong/local-replicas.js'

/*
 * Backup fallback for clusters on protocol version 5, which have no change history. The backup is a checkpoint of one
 * member's store, so that member must hold every partition.
 */

/** Throws a `RequestError` unless this member is a replica of every partition. */
export function checkHoldsAllPartitions({ localMember }: Router): void {
  const { topology, member } = localMember!.node
  const heldCount = partitionsHeld(topology!, member).length
  if (heldCount < localMember!.partitionCount)
    throw new RequestError(
      'CASKADE_UPGRADE_NEEDED',
      `no backup was made, because this node has only ${heldCount} of the ${localMember!.partitionCount} partitions, ` +
        'and cannot fetch the others until "caskade upgrade finish" has run. ' +
        'Until then, use "caskade export"',
    )
}

/**
 * Waits until this member's store has every write that was acknowledged before the call. Rejects with a `RequestError`
 * if the member is missing partitions or does not catch up in time.
 */
export async function catchUpWithLeaders(router: Router, { signal }: AbortOptions): Promise<void> {
  checkHoldsAllPartitions(router)
  const behindCount = await waitForLocalReplicas(
    router.clusterParts!,
    router.localMember!.timeouts.requestTimeoutMs,
    signal,
  )
  if (behindCount > 0)
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      `no backup was made, because this node is behind in ${behindCount} partitions: ` +
        'try again, or ask another node',
    )
}
