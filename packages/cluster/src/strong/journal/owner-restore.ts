import type { StoredPartition } from './journal-storage.js'
import { noRanges } from './key-ranges.js'
import { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import { reservedAhead } from './reserved-times.js'
import type { StrongParts } from './strong-parts.js'

/** What a node may believe of a partition at its start, by its log and by how its last process has ended. */
export function restoredOwner(
  { storage, config, table }: StrongParts,
  data: OwnerData,
  { partition, state, commit, journal }: StoredPartition,
): Owner {
  const { wentDown, isDamaged } = storage
  const owner = new Owner(partition, journal, table)
  owner.promised = state.promised
  owner.isReturning = journal.last > 0
  const { applied } = state
  const isKnown = journal.termAt(applied.number) === applied.term
  // Not if damage has taken the entries after it.
  owner.saved = isKnown ? applied : { number: journal.base, term: journal.termAt(journal.base)! }
  owner.time = state.time
  owner.whole = state.whole && !(wentDown && config.durability === 'process')
  owner.partial = state.partial && !isDamaged
  // After the end of the machine, the store may lack pieces that the log has noted.
  owner.resume = owner.partial && !wentDown ? state.resume : undefined
  owner.damaged = state.damaged
  owner.damagedRanges = owner.unrepaired = state.damagedRanges ?? noRanges
  // After the end of the machine, the store may lack what was applied since. It is applied again.
  owner.commit = wentDown ? owner.saved.number : Math.max(owner.saved.number, commit)
  owner.appliedTime = journal.entry(owner.commit)?.time ?? 0
  // Entries that the journal has lost may have had all times that were reserved. Without a loss, only the time that was
  // reached counts: the clock may have been put back.
  const reserved = storage.reservedTime - (owner.whole && !isDamaged ? reservedAhead : 0)
  const lostTime = wentDown || isDamaged ? reserved : 0
  owner.time = Math.max(owner.time, journal.entry(journal.last)?.time ?? 0, lostTime)
  owner.appliedBefore = journal.last
  owner.committedBefore = commit
  if (wentDown) data.save(owner)
  // Perhaps an earlier process wrote them, but did not sync.
  owner.promiseLsn = storage.lsn
  owner.termLsn = storage.lsn
  return owner
}

/**
 * Promises may be lost, and even all that the log had of a partition. But no promised term is later than the latest in
 * the topology.
 */
export function noteDamage({ storage }: StrongParts, data: OwnerData, owner: Owner, term: number): void {
  data.save(owner, { promised: Math.max(owner.promised, term), whole: false, damaged: true })
  owner.promiseLsn = storage.lsn
}
