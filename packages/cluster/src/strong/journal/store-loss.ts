import { journalVersions } from './journal-format.js'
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
 * Whether a replica with damaged records may still report an intact log (strong.md, rule 30). That needs journal
 * version 2, because earlier releases would treat such a replica as having no entries.
 */
export const keepsLogIntact = ({ version }: Pick<JournalStorage, 'version'>): boolean => version >= 2

/**
 * Whether damaged records are repaired in place (strong.md, rule 39), instead of being discarded and refetched
 * (strong.md, rules 30, 31 and 38).
 */
export const repairsInPlace = ({ version }: Pick<JournalStorage, 'version'>): boolean =>
  version >= journalVersions.ranges

/**
 * Logs each partition's state after the store was found to have lost writes: the commit index falls back to the last
 * fsynced entry, and lost records are marked as damaged. Returns the updated partitions. Fsync the journal before
 * modifying the store.
 */
export function recordStoreLoss(
  storage: Pick<JournalStorage, 'save' | 'version'>,
  stored: Iterable<StoredPartition>,
  loss: StoreLoss,
): StoredPartition[] {
  return Array.from(stored, ({ partition, state: before, journal }) => {
    // The records of an unfinished snapshot or deletion (`partial`) need not be marked as damaged, because they are
    // deleted anyway.
    const hasLostRecords = loss === 'records' && !before.partial
    const isDamaged = hasLostRecords && !repairsInPlace(storage)
    const commit = before.applied.number
    const state = {
      ...before,
      commit,
      last: journal.last,
      resume: undefined,
      damaged: before.damaged || isDamaged,
      damagedRanges: hasLostRecords && !isDamaged ? allKeys : before.damagedRanges,
      hasIntactLog: before.hasIntactLog && (!isDamaged || keepsLogIntact(storage)),
    }
    storage.save(partition, state)
    return { partition, state, commit, journal }
  })
}
