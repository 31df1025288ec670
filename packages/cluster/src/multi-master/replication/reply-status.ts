import { storeErrorCode } from '../../store/store-error.js'

/** The outcome of a request to another node, as one byte. Only after `ok` and `uncertain` was anything written. */
export const replyStatus = {
  ok: 0,
  /** There is no record of the key. */
  absent: 1,
  /** The sender's topology has older owners of the partition than the receiver's. */
  stale: 2,
  /** The sender's topology has newer owners. The receiver fetches it. */
  behind: 3,
  diskFull: 4,
  readOnly: 5,
  /** The receiver cannot read its own record. */
  damaged: 6,
  overloaded: 7,
  /** A write was minted, but too few owners acknowledged it in time. */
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

/** The status for a store's error. Other errors are thrown on. */
export function statusOf(error: unknown): ReplyStatus {
  const code = storeErrorCode(error)
  if (code === undefined) throw error
  if (code === 'CASKADE_DISK_FULL') return replyStatus.diskFull
  return code === 'CASKADE_READ_ONLY' ? replyStatus.readOnly : replyStatus.damaged
}
