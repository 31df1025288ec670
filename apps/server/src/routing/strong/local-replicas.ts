import type { Topology } from '@caskade/cluster'
import { encodeReads } from '../../keyspace/forwarded-command-format.js'
import type { Router } from '../router.js'

const pollMs = 10

/** Returns the partitions of which `member` is a replica in every active configuration. */
export const partitionsHeld = ({ rows }: Topology, member: number): number[] =>
  [...rows.keys()].filter((partition) => rows[partition]!.every(({ owners }) => owners.includes(member)))

/**
 * Waits up to `timeoutMs` until this member's replicas have applied every write that was acknowledged before the call.
 * Resolves to the number of partitions that still lack writes, and rejects if a leader cannot be reached.
 */
export async function waitForLocalReplicas(router: Router, timeoutMs: number, signal?: AbortSignal): Promise<number> {
  const partitions = router.partitions!
  const { runtime, node } = partitions
  const emptyRead = encodeReads([], 0)
  let behind = await Promise.all(
    partitionsHeld(node.topology!, node.member).map(async (partition) => {
      const { version } = await partitions.execute(partition, emptyRead, false)
      return { partition, version }
    }),
  )
  for (const deadlineMs = runtime.nowMs() + timeoutMs; ; await runtime.sleep(pollMs)) {
    behind = behind.filter(
      ({ partition, version }) => (router.strong!.readLocalReplica(partition, 0, () => true)?.version ?? -1) < version,
    )
    if (behind.length === 0) return 0
    signal?.throwIfAborted()
    if (runtime.nowMs() > deadlineMs) return behind.length
  }
}
