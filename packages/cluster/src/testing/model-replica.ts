import { PartitionJournal } from '../strong/journal/partition-journal.js'
import type { PartitionTable } from '../strong/journal/partition-table.js'
import { Replica } from '../strong/journal/replica.js'
import { ModelJournalStorage } from './model-journal.js'
import { entriesOf } from './scripted-messages.js'

/** Returns a replica of partition 1 that belongs to no node, with entries of these terms (see `entriesOf`). */
export function modelReplica(terms: readonly number[] = [], commit = 0, table?: PartitionTable): Replica {
  const storage = new ModelJournalStorage()
  const replica = new Replica(1, new PartitionJournal(storage), table)
  const { journal } = replica
  for (const entry of entriesOf(0, terms))
    journal.appendOffset(entry.term, storage.append(1, { number: journal.last, term: journal.lastTerm }, entry, 0))
  replica.commit = commit
  replica.promisedTerm = journal.lastTerm
  return replica
}
