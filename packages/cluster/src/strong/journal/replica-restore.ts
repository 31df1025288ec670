import type { StoredPartition } from './journal-storage.js'
import { noRanges } from './key-ranges.js'
import { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { reservedAhead } from './reserved-times.js'
import type { StrongDeps } from './strong-deps.js'

/**
 * Rebuilds a `Replica` at startup from its logged state. After a power loss or log corruption, it assumes only what
 * must have survived.
 */
export function restoreReplica(
  { storage, config, table }: StrongDeps,
  data: ReplicaData,
  { partition, state, commit, journal }: StoredPartition,
): Replica {
  const { hadPowerLoss, isDamaged } = storage
  const replica = new Replica(partition, journal, table)
  // Corruption may have removed the promise and left the entries of its term.
  replica.promisedTerm = Math.max(state.promisedTerm, journal.lastTerm)
  replica.isRejoining = journal.last > 0
  const { applied } = state
  const isKnown = journal.termAt(applied.number) === applied.term
  // Fall back to the journal's base if corruption has removed the applied entry.
  replica.lastSynced = isKnown ? applied : { number: journal.base, term: journal.termAt(journal.base)! }
  replica.time = state.time
  replica.hasIntactLog = state.hasIntactLog && !(hadPowerLoss && config.durability === 'process')
  replica.partial = state.partial && !isDamaged
  // Do not resume an unfinished snapshot after a power loss, because the store may be missing chunks that the log has
  // recorded.
  replica.resume = replica.partial && !hadPowerLoss ? state.resume : undefined
  replica.damaged = state.damaged
  replica.damagedRanges = replica.unrepaired = state.damagedRanges ?? noRanges
  const loggedCommit = Math.min(commit, journal.last)
  // After a power loss, the store may be missing the entries after `lastSynced`, so they are applied again.
  replica.commit = hadPowerLoss ? replica.lastSynced.number : Math.max(replica.lastSynced.number, loggedCommit)
  replica.appliedTime = journal.entry(replica.commit)?.time ?? 0
  // Choose the time from which to continue after a power loss or log corruption. If entries may be lost, use the logged
  // upper bound on entry times (`reservedTime`), because a lost entry may have had any time up to it. Otherwise use the
  // time at which that bound was logged, in case the clock has been set back.
  const reserved = storage.reservedTime - (replica.hasIntactLog && !isDamaged ? reservedAhead : 0)
  const lostEntriesTime = hadPowerLoss || isDamaged ? reserved : 0
  replica.time = Math.max(replica.time, journal.entry(journal.last)?.time ?? 0, lostEntriesTime)
  replica.maybeAppliedIndex = journal.last
  replica.recoveredCommit = commit
  if (hadPowerLoss) data.save(replica)
  // An earlier process may have written the promise and the last term without fsyncing them.
  replica.promiseLsn = storage.lsn
  replica.termLsn = storage.lsn
  return replica
}

/**
 * Marks a partition as damaged after log corruption, which may have destroyed its promises or everything that was
 * logged for it. The replica then promises `term`, the latest term in the topology, because no lost promise can be for
 * a higher term.
 */
export function markJournalDamaged({ storage }: StrongDeps, data: ReplicaData, replica: Replica, term: number): void {
  data.save(replica, { promisedTerm: Math.max(replica.promisedTerm, term), hasIntactLog: false, damaged: true })
  replica.promiseLsn = storage.lsn
}
