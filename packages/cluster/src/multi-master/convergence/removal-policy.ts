import type { MemberNumber } from '../../port/identity.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import type { RecordState, Sibling } from '../record/record-state.js'

/** What another replica has answered about a key. One that is dead or incomplete has no answer. */
export interface ReplicaResponse {
  readonly member: MemberNumber
  readonly record: Uint8Array | undefined
  readonly state: RecordState | undefined
  /** The replica's own repaired time. A new owner has none yet. */
  readonly repairedMs: number
}

export const hasSeen = ({ state }: ReplicaResponse, { actor, counter }: Sibling): boolean =>
  covers(state?.history ?? emptyVector, actor, counter)

/** The replica has had every write up to its repaired time. If it does not know this one, it has collected its deletion. */
export const confirmsDeletion = (response: ReplicaResponse, value: Sibling): boolean =>
  value.stampMs <= response.repairedMs && !hasSeen(response, value)

/**
 * - `live`: no replica confirms a deletion.
 * - `deleted`: all other replicas confirm it.
 * - `unconfirmed`: some confirm it, and the others cannot tell.
 * - `disputed`: some confirm it, and another has the value.
 */
export type ValueVerdict = 'live' | 'deleted' | 'unconfirmed' | 'disputed'

/**
 * Judges a stored value by the answers of the other replicas, of which there are `others`. The target of a move
 * (`isTarget`) is no replica yet, and judges in place of the one that it has copied the value from.
 */
export function evaluateValue(
  value: Sibling,
  responses: readonly ReplicaResponse[],
  others: number,
  isTarget: boolean,
): ValueVerdict {
  const confirmations = responses.filter((response) => confirmsDeletion(response, value)).length
  const holders = responses.filter((response) => hasSeen(response, value)).length
  if (confirmations === 0) return 'live'
  if (confirmations + (isTarget && holders === 1 ? 1 : 0) === others) return 'deleted'
  return holders === 0 ? 'unconfirmed' : 'disputed'
}
