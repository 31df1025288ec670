import { actorOf } from '../multi-master/causality/actor.js'
import { encodeRecord } from '../multi-master/record/record-format.js'
import type { Sibling } from '../multi-master/record/record-state.js'

const first: Sibling = {
  actor: actorOf(1, 1),
  counter: 1,
  stampMs: 1,
  stampLogical: 0,
  expiresAt: 0,
  tombstone: false,
  requestHigh: 0,
  requestLow: 0,
  value: new Uint8Array(0),
}

/** Encodes a multi-master record with a single sibling (value). */
export function singleRecord(fields: Partial<Sibling>): Uint8Array {
  const sibling = { ...first, ...fields }
  return encodeRecord({ history: [sibling.actor, sibling.counter], siblings: [sibling] })
}
