import { type Treatment, treatmentOf } from '../../store/store-error-policy.js'

/**
 * The outcome of a request to another node, as one byte. Data can have been written only if the status is `ok`,
 * `uncertain`, `unpacked` or `unverified`.
 */
export const replyStatus = {
  ok: 0,
  /** There is no record of the key. */
  absent: 1,
  /** The sender's replica set for the partition is outdated. */
  stale: 2,
  /** The receiver's replica set for the partition is outdated, so the receiver fetches the newer topology. */
  behind: 3,
  diskFull: 4,
  readOnly: 5,
  /** The receiver cannot read its own record. */
  damaged: 6,
  overloaded: 7,
  /** The write was applied, but too few replicas acknowledged it in time. */
  uncertain: 8,
  unavailable: 9,
  condition: 10,
  badContext: 11,
  tooLarge: 12,
  tooManySiblings: 13,
  /** The receiver is out of file descriptors or threads. */
  exhausted: 14,
  /** The answer does not fit into the reply to a block. The sender must repeat the request in a message of its own. */
  unpacked: 15,
  /** As `ok`, but the receiver may have forgotten acknowledged writes, so its answer completes no quorum for reading. */
  unverified: 16,
} as const

export type ReplyStatus = (typeof replyStatus)[keyof typeof replyStatus]

export const isTopologyMismatch = (status: number): boolean =>
  status === replyStatus.stale || status === replyStatus.behind

const statusByTreatment: Record<Exclude<Treatment, 'stop'>, ReplyStatus> = {
  full: replyStatus.diskFull,
  exhausted: replyStatus.exhausted,
  'read-only': replyStatus.readOnly,
  heal: replyStatus.damaged,
  failed: replyStatus.damaged,
}

/** Converts a store error into a reply status. Other errors are rethrown. */
export function statusOf(error: unknown): ReplyStatus {
  const treatment = treatmentOf(error)
  if (treatment === 'stop') throw error
  return statusByTreatment[treatment]
}
