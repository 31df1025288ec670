import type { StoredPartition } from './journal-storage.js'
import { noRanges } from './key-ranges.js'
import { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { reservedAhead } from './reserved-times.js'
import type { StrongDeps } from './strong-deps.js'

/** What a node may believe of a partition at its start, by its log and by how its last process has ended. */
export function restoreReplica(
  { storage, config, table }: StrongDeps,
  data: ReplicaData,
  { partition, state, commit, journal }: StoredPartition,
): Replica {
  const { hadPowerLoss, isDamaged } = storage
  const replica = new Replica(partition, journal, table)
  replica.promisedTerm = state.promisedTerm
  replica.isRejoining = journal.last > 0
  const { applied } = state
  const isKnown = journal.termAt(applied.number) === applied.term
  // Not if damage has taken the entries after it.
  replica.lastSynced = isKnown ? applied : { number: journal.base, term: journal.termAt(journal.base)! }
  replica.time = state.time
  replica.hasIntactLog = state.hasIntactLog && !(hadPowerLoss && config.durability === 'process')
  replica.partial = state.partial && !isDamaged
  // After the end of the machine, the store may lack pieces that the log has noted.
  replica.resume = replica.partial && !hadPowerLoss ? state.resume : undefined
  replica.damaged = state.damaged
  replica.damagedRanges = replica.unrepaired = state.damagedRanges ?? noRanges
  // After the end of the machine, the store may lack what was applied since. It is applied again.
  replica.commit = hadPowerLoss ? replica.lastSynced.number : Math.max(replica.lastSynced.number, commit)
  replica.appliedTime = journal.entry(replica.commit)?.time ?? 0
  // Entries that the journal has lost may have had all times that were reserved. Without a loss, only the time that was
  // reached counts: the clock may have been put back.
  const reserved = storage.reservedTime - (replica.hasIntactLog && !isDamaged ? reservedAhead : 0)
  const lostEntriesTime = hadPowerLoss || isDamaged ? reserved : 0
  replica.time = Math.max(replica.time, journal.entry(journal.last)?.time ?? 0, lostEntriesTime)
  replica.maybeAppliedIndex = journal.last
  replica.recoveredCommit = commit
  if (hadPowerLoss) data.save(replica)
  // Perhaps an earlier process wrote them, but did not sync.
  replica.promiseLsn = storage.lsn
  replica.termLsn = storage.lsn
  return replica
}

/**
 * Promises may be lost, and even all that the log had of a partition. But no promised term is later than the latest in
 * the topology.
 */
export function markJournalDamaged({ storage }: StrongDeps, data: ReplicaData, replica: Replica, term: number): void {
  data.save(replica, { promisedTerm: Math.max(replica.promisedTerm, term), hasIntactLog: false, damaged: true })
  replica.promiseLsn = storage.lsn
}
