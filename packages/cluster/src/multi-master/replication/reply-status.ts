import { storeErrorCode } from '../../store/store-error.js'

/**
 * The outcome of a request to another node, as one byte. Data can have been written only if the status is `ok` or
 * `uncertain`.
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
} as const

export type ReplyStatus = (typeof replyStatus)[keyof typeof replyStatus]

export const isTopologyMismatch = (status: number): boolean =>
  status === replyStatus.stale || status === replyStatus.behind

/** Converts a store error into a reply status. Other errors are rethrown. */
export function statusOf(error: unknown): ReplyStatus {
  const code = storeErrorCode(error)
  if (code === undefined) throw error
  if (code === 'CASKADE_DISK_FULL') return replyStatus.diskFull
  return code === 'CASKADE_READ_ONLY' ? replyStatus.readOnly : replyStatus.damaged
}
