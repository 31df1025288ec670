import { journalVersions } from './journal-format.js'
import type { JournalStorage, StoredPartition } from './journal-storage.js'
import { allKeys } from './key-ranges.js'

/**
 * What the store lacks at a start, compared with what the journal has noted of it.
 *
 * - `tail`: its newest writes, which were not synced. The journal still has their entries.
 * - `records`: anything. Synced writes are gone, or a repair has changed the store.
 */
export type StoreLoss = 'tail' | 'records'

/** Sequences of the store. */
export interface RecordedSequences {
  /** The store had reached it when the journal was last written. */
  readonly reached: number
  /** The store had synced up to it. */
  readonly synced: number
}

/** Rule 32. `sequence`: of the newest write that the store has now. */
export function storeLossOf(
  recorded: RecordedSequences,
  sequence: number,
  wasRepaired: boolean,
): StoreLoss | undefined {
  if (wasRepaired || sequence < recorded.synced) return 'records'
  return sequence < recorded.reached ? 'tail' : undefined
}

/** Rule 30: earlier releases take a damaged owner that says it is whole for one without the entries. */
export const keepsLogIntact = ({ version }: Pick<JournalStorage, 'version'>): boolean => version >= 2

/** Whether rule 39 applies to damaged records, in place of rules 30, 31 and 38. */
export const repairsInPlace = ({ version }: Pick<JournalStorage, 'version'>): boolean =>
  version >= journalVersions.ranges

/** Saves each partition with what follows from the loss, and returns them so. Sync the journal before the store changes. */
export function recordStoreLoss(
  storage: Pick<JournalStorage, 'save' | 'version'>,
  stored: Iterable<StoredPartition>,
  loss: StoreLoss,
): StoredPartition[] {
  return Array.from(stored, ({ partition, state: before, journal }) => {
    // Incomplete records are removed anyway.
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
