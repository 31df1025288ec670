import type { Topology } from '@caskade/cluster'
import type { AbortOptions } from '@caskade/engine'
import { encodeReads } from '../keyspace/forwarded-command-format.js'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'

/*
 * Backup fallback for clusters on protocol version 5, which have no change history. The backup is a checkpoint of one
 * member's store, so that member must hold every partition.
 */

const pollMs = 10

export const countPartitionsHeld = ({ rows }: Topology, member: number): number =>
  rows.filter((each) => each.every(({ owners }) => owners.includes(member))).length

/** Throws a `RequestError` unless this member is a replica of every partition. */
export function checkHoldsAllPartitions({ partitions }: Router): void {
  const { topology, member } = partitions!.node
  const heldCount = countPartitionsHeld(topology!, member)
  if (heldCount < partitions!.count)
    throw new RequestError(
      'CASKADE_UPGRADE_NEEDED',
      `this node has only ${heldCount} of the ${partitions!.count} partitions, so no backup was made. It can fetch the others ` +
        'after "caskade upgrade finish". Until then, use "caskade export"',
    )
}

/**
 * Waits until this member's store has every write that was acknowledged before the call. Rejects with a `RequestError`
 * if the member is missing partitions or does not catch up in time.
 */
export async function catchUpWithLeaders(router: Router, { signal }: AbortOptions): Promise<void> {
  checkHoldsAllPartitions(router)
  const partitions = router.partitions!
  const emptyRead = encodeReads([], 0)
  const responses = await Promise.all(
    Array.from({ length: partitions.count }, (_, partition) => partitions.execute(partition, emptyRead, false)),
  )
  const isBehind = ({ version }: { version: number }, partition: number) =>
    (router.strong!.readLocalReplica(partition, 0, () => true)?.version ?? -1) < version
  for (
    const deadlineMs = partitions.runtime.nowMs() + partitions.requestTimeoutMs;
    responses.some(isBehind);
    await partitions.runtime.sleep(pollMs)
  ) {
    signal?.throwIfAborted()
    if (partitions.runtime.nowMs() > deadlineMs)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `this node lacks writes of ${responses.filter(isBehind).length} partitions, so no backup was made: try again, or ask another node`,
      )
  }
}
