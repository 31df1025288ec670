import type { JournalStorage, StoredPartition } from './journal-storage.js'
import { allKeys } from './key-ranges.js'

/**
 * What the store has lost at startup, compared with the sequence numbers in the journal.
 *
 * - `tail`: only the newest writes, which were not fsynced. The journal still has their entries.
 * - `records`: possibly any record. Fsynced writes are missing, or a repair has modified the store.
 */
export type StoreLoss = 'tail' | 'records'

/** The store's sequence numbers, as logged in the journal. */
export interface RecordedSequences {
  /** The store's sequence number when the journal was last written. */
  readonly reached: number
  /** The sequence number up to which the store had fsynced. */
  readonly synced: number
}

/**
 * Checks the store against the journal at startup (strong.md, rule 32). `sequence` is that of the store's newest write.
 * Returns `undefined` if nothing is lost.
 */
export function storeLossOf(
  recorded: RecordedSequences,
  sequence: number,
  wasRepaired: boolean,
): StoreLoss | undefined {
  if (wasRepaired || sequence < recorded.synced) return 'records'
  return sequence < recorded.reached ? 'tail' : undefined
}

/**
 * Logs each partition's state after the store was found to have lost writes: the commit index falls back to the last
 * fsynced entry, and lost records are marked as damaged. Returns the updated partitions. Fsync the journal before
 * modifying the store.
 */
export function recordStoreLoss(
  storage: Pick<JournalStorage, 'save'>,
  stored: Iterable<StoredPartition>,
  loss: StoreLoss,
): StoredPartition[] {
  return Array.from(stored, ({ partition, state: before, journal }) => {
    // The records of an unfinished snapshot or deletion (`partial`) need not be marked as damaged, because they are
    // deleted anyway.
    const hasLostRecords = loss === 'records' && !before.partial
    const commit = before.applied.number
    const damagedRanges = hasLostRecords ? allKeys : before.damagedRanges
    const state = { ...before, commit, last: journal.last, resume: undefined, damagedRanges }
    storage.save(partition, state)
    return { partition, state, commit, journal }
  })
}
