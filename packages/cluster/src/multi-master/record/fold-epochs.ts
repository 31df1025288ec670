import type { Actor } from '../../port/identity.js'
import { epochOfActor, foldOf } from '../causality/actor.js'
import { readActor, vectorEntryBytes } from '../causality/vector-bytes.js'
import { joinVectors } from '../causality/version-vector.js'
import { decodeRecord, encodeRecord, historyAt, siblingsAt } from './record-format.js'

/**
 * Prunes the record's version vector. `actor` is a member in one epoch, and all entries for that member's earlier
 * epochs are replaced by one summary entry (see `foldOf`). The record must have seen every write to its key from those
 * epochs.
 */
export function foldEpochs(record: Uint8Array, actor: Actor): Uint8Array {
  const fold = foldOf(actor)
  for (let entry = historyAt, end = siblingsAt(record); entry < end; entry += vectorEntryBytes) {
    const other = readActor(record, entry)
    if (other <= fold || other >= actor) continue
    const { history, siblings } = decodeRecord(record)
    return encodeRecord({ history: joinVectors(history, [fold, epochOfActor(actor) - 1]), siblings })
  }
  return record
}
