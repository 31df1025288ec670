import { hiddenKind } from './locks.js'
import { column, lineLength, type PartitionTable } from './partition-table.js'
import type { Replica } from './replica.js'

/** Named counts of what a component holds for unfinished work, such as locks, queued commands and bytes of a budget. */
export type Held = Readonly<Record<string, number>>

/** Adds up the counts by name, and omits those that are 0. */
export function sumHeld(parts: Iterable<Held>): Held {
  const sums: Record<string, number> = {}
  for (const part of parts)
    for (const [name, count] of Object.entries(part)) if (count !== 0) sums[name] = (sums[name] ?? 0) + count
  return sums
}

/** Counts what one replica holds. Locks count only at the leader, because they block nothing elsewhere. */
export function heldByReplica(replica: Replica, { numbers }: PartitionTable): Held {
  const { partition, waiters, leaderState, incomingSnapshot, locks, journal, commit } = replica
  const common = {
    commitWaiters: waiters.length,
    incomingSnapshots: Number(incomingSnapshot !== undefined),
    repairs: Number(replica.needsRepair),
  }
  if (leaderState === undefined) return common
  const open = [...(locks?.open ?? [])]
  return {
    ...common,
    uncommittedEntries: journal.last - commit,
    uncommittedBytes: leaderState.pendingBytes + numbers[partition * lineLength + column.packedBytes]!,
    uncommittedKeys: leaderState.pending.size,
    leaseWaiters: leaderState.reads.length / 4,
    outgoingSnapshots: leaderState.progress.filter(({ snapshot }) => snapshot !== undefined).length,
    locks: open.filter(({ kind }) => kind === hiddenKind.lock).length,
    lockedKeys: locks?.lockedKeyCount ?? 0,
    outcomes: open.filter(({ kind }) => kind === hiddenKind.outcome).length,
  }
}
