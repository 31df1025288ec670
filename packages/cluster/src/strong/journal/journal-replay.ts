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
   * The store's last logged sequence number and fsynced sequence number. `undefined` if the log does not record them.
   */
  storeSequence: number | undefined
  syncedSequence: number | undefined
  /** Upper bound, logged in advance, on the hybrid times of this node's entries. */
  reservedTime = 0
  timeFloorMs = 0
  /** Whether there was a power loss that the saved partition states do not reflect yet. */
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
    // If the log was trimmed, the first replayed entry may come after the `applied` entry of this state record. The
    // state record is then outdated, and a later one in the log replaces it.
    const isInJournal =
      applied.number < journal.base ? last >= journal.base : journal.termAt(applied.number) === applied.term
    if (isInJournal) journal.truncateAfter(last)
    else journal.reset(applied)
  }

  /**
   * Replays the entry that follows `before`. A trimmed log may begin with any entry. If `commit` is `undefined`, the
   * previous commit index stays.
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
