import type { Topology } from '@caskade/cluster'
import type { AbortOptions } from '@caskade/engine'
import { encodeReads } from '../keyspace/passed-command-format.js'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'

/* A cluster of protocol 5 has no history. There a backup is the store of one member, which must have everything. */

const pollMs = 10

export const partitionsOwned = ({ rows }: Topology, member: number): number =>
  rows.filter((each) => each.every(({ owners }) => owners.includes(member))).length

/** @throws RequestError unless this member owns every partition */
export function checkOwnsAll({ partitions }: Router): void {
  const { topology, member } = partitions!.node
  const owned = partitionsOwned(topology!, member)
  if (owned < partitions!.count)
    throw new RequestError(
      'CASKADE_UPGRADE_NEEDED',
      `this node has only ${owned} of the ${partitions!.count} partitions, so no backup was made. It can fetch the others ` +
        'after "caskade upgrade finish". Until then, use "caskade export"',
    )
}

/** Resolves when the store of this member has every write that was acknowledged before. Rejects with a `RequestError`. */
export async function catchUpWithLeaders(router: Router, { signal }: AbortOptions): Promise<void> {
  checkOwnsAll(router)
  const partitions = router.partitions!
  const nothing = encodeReads([], 0)
  const answers = await Promise.all(
    Array.from({ length: partitions.count }, (_, partition) => partitions.ask(partition, nothing, false)),
  )
  const isBehind = ({ version }: { version: number }, partition: number) =>
    (router.strong!.readCopy(partition, 0, () => true)?.version ?? -1) < version
  for (
    const deadlineMs = partitions.runtime.nowMs() + partitions.requestTimeoutMs;
    answers.some(isBehind);
    await partitions.runtime.sleep(pollMs)
  ) {
    signal?.throwIfAborted()
    if (partitions.runtime.nowMs() > deadlineMs)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `this node lacks writes of ${answers.filter(isBehind).length} partitions, so no backup was made: try again, or ask another node`,
      )
  }
}
