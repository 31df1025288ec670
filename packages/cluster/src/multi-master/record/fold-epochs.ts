import type { Actor } from '../../port/identity.js'
import { epochOfActor, foldOf } from '../causality/actor.js'
import { readActor, vectorEntryBytes } from '../causality/vector-bytes.js'
import { joinVectors } from '../causality/version-vector.js'
import { decodeRecord, encodeRecord, historyAt, siblingsAt } from './record-format.js'

/**
 * Shortens the record's version vector. A member has a new actor id in each of its epochs, and `actor` is the current
 * one. The entries for the member's earlier actor ids are replaced by a single entry that covers them all (see
 * `foldOf`). The record must have seen every write to its key by those earlier actors.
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
