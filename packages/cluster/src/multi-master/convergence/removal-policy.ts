import type { MemberNumber } from '../../port/identity.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import type { RecordState, Sibling } from '../record/record-state.js'

/**
 * Another replica's response when asked for its record of one key. Replicas that are dead or recovering from corruption
 * have no such response.
 */
export interface ReplicaResponse {
  readonly member: MemberNumber
  readonly record: Uint8Array | undefined
  readonly state: RecordState | undefined
  /**
   * The replica's repaired watermark: the timestamp up to which all replicas have every write. A new replica has none
   * yet, and reports 0.
   */
  readonly repairedMs: number
}

export const hasSeen = ({ state }: ReplicaResponse, { actor, counter }: Sibling): boolean =>
  covers(state?.history ?? emptyVector, actor, counter)

/**
 * Whether a replica's response proves that the value was deleted. The replica has received every write timestamped up
 * to `repairedMs`. If the value is that old and the replica has no trace of it, the value was deleted and its tombstone
 * purged.
 */
export const confirmsDeletion = (response: ReplicaResponse, value: Sibling): boolean =>
  value.stampMs <= response.repairedMs && !hasSeen(response, value)

/**
 * What the other replicas' responses imply about a local value.
 * - `live`: no replica confirms its deletion.
 * - `deleted`: all other replicas confirm its deletion.
 * - `unconfirmed`: some confirm the deletion, and the others cannot decide.
 * - `disputed`: some confirm the deletion, but another has the value.
 */
export type ValueVerdict = 'live' | 'deleted' | 'unconfirmed' | 'disputed'

/**
 * Decides from the other replicas' responses whether a local value was deleted. `others` is the number of those
 * replicas, and normally all of them must confirm the deletion. If the partition is still being copied to this node
 * (`isTarget`), one replica may still hold the value, since this node got it from there.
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
