import type { RunningNode } from '@caskade/cluster'
import type { Topology } from '@caskade/cluster/internal'
import { encodeReads } from '../../keyspace/forwarded-command-format.js'
import type { LocalMember } from '../member/local-member.js'
import type { Partitions } from './partitions.js'

interface ReplicaDeps {
  readonly localMember: Pick<LocalMember, 'node' | 'runtime'>
  readonly partitions: Pick<Partitions, 'execute'>
}

const pollMs = 10

/** Returns the partitions of which `member` is a replica in every active configuration. */
export const partitionsHeld = ({ rows }: Topology, member: number): number[] =>
  [...rows.keys()].filter((partition) => rows[partition]!.every(({ owners }) => owners.includes(member)))

/** Returns the version that the local replica has applied, or -1 if it cannot be read. */
function localVersion({ strong, now }: RunningNode, partition: number): number {
  const isReadable = strong?.readHere(partition, 0, now) !== undefined && !strong.isHealing
  return isReadable ? strong.status(partition)!.appliedTime : -1
}

/**
 * Waits up to `timeoutMs` until this member's replicas have applied every write that was acknowledged before the call.
 * Resolves to the number of partitions that still lack writes, and rejects if a leader cannot be reached.
 */
export async function waitForLocalReplicas(
  { localMember, partitions }: ReplicaDeps,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<number> {
  const { runtime, node } = localMember
  const emptyRead = encodeReads([], 0)
  let behind = await Promise.all(
    partitionsHeld(node.topology!, node.member).map(async (partition) => {
      const { version } = await partitions.execute(partition, emptyRead, false)
      return { partition, version }
    }),
  )
  for (const deadlineMs = runtime.nowMs() + timeoutMs; ; await runtime.sleep(pollMs)) {
    behind = behind.filter(({ partition, version }) => localVersion(node, partition) < version)
    if (behind.length === 0) return 0
    signal?.throwIfAborted()
    if (runtime.nowMs() > deadlineMs) return behind.length
  }
}
