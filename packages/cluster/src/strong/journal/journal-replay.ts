import { type EntryId, noEntry } from './entry.js'
import type { JournalStorage, PartitionState, StoredPartition } from './journal-storage.js'
import { PartitionJournal } from './partition-journal.js'

interface ReplayedPartition {
  state: PartitionState
  commit: number
  readonly journal: PartitionJournal
}

const emptyState: PartitionState = {
  promisedTerm: 0,
  hasIntactLog: true,
  applied: noEntry,
  commit: 0,
  time: 0,
  last: 0,
  partial: false,
  damaged: false,
}

/**
 * Rebuilds the state and journal of each partition at startup. The journal storage passes it every log record in order,
 * through `replayRecord`.
 */
export class JournalReplay {
  version = 1
  /**
   * The key-value store's current sequence number and its fsynced sequence number, as last recorded in the journal.
   * `undefined` if the journal does not record them.
   */
  storeSequence: number | undefined
  syncedSequence: number | undefined
  /**
   * Upper bound on the hybrid timestamps of this node's log entries. The node logs this bound before it uses such
   * timestamps.
   */
  reservedTime = 0
  timeFloorMs = 0
  /**
   * Whether the log records a power loss from which recovery has not finished, so that the logged partition states do
   * not account for it yet.
   */
  hadPowerLoss = false
  readonly #storage: Pick<JournalStorage, 'read'>
  readonly #partitions = new Map<number, ReplayedPartition>()

  constructor(storage: Pick<JournalStorage, 'read'>) {
    this.#storage = storage
  }

  #replayedPartition(partition: number): ReplayedPartition {
    let replayed = this.#partitions.get(partition)
    if (replayed === undefined) {
      replayed = { state: emptyState, commit: 0, journal: new PartitionJournal(this.#storage) }
      this.#partitions.set(partition, replayed)
    }
    return replayed
  }

  state(partition: number, state: PartitionState): void {
    const replayed = this.#replayedPartition(partition)
    const { journal } = replayed
    const { applied, last } = state
    replayed.state = state
    replayed.commit = state.commit
    // A partition's replayed journal may begin after the entry that this state record calls `applied`, if the start of
    // the log was trimmed. Such a state record is outdated, and a later one in the log replaces it.
    const isInJournal =
      applied.number < journal.base ? last >= journal.base : journal.termAt(applied.number) === applied.term
    if (isInJournal) journal.truncateAfter(last)
    else journal.reset(applied)
  }

  /**
   * Replays one log entry, whose predecessor is `before`. If the predecessor has not been replayed, as at the start of
   * a trimmed log, the partition's journal restarts at this entry. If `commit` is `undefined`, the commit index is
   * unchanged.
   */
  entry(partition: number, before: EntryId, term: number, commit: number | undefined, offset: number): void {
    const replayed = this.#replayedPartition(partition)
    const { journal } = replayed
    const number = before.number + 1
    replayed.commit = commit ?? replayed.commit
    if (number > journal.base && journal.termAt(number) === term) {
      journal.relocate(number, offset)
      return
    }
    if (journal.termAt(before.number) === before.term) journal.truncateAfter(before.number)
    else journal.reset(before)
    journal.appendOffset(term, offset)
  }

  *result(): Iterable<StoredPartition> {
    for (const [partition, { state, commit, journal }] of this.#partitions)
      yield { partition, state, commit: Math.min(commit, journal.last), journal }
  }
}
