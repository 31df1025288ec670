import type { ResultCode } from '../port/result.js'

/** The outcome of a request to another node, as one byte. */
export const replyStatus = {
  ok: 0,
  /** Only for a get: there is no record of the key. */
  absent: 1,
  /** The sender's topology has older owners of the partition than the receiver's. Nothing was done. */
  stale: 2,
  /** The sender's topology has newer owners. The receiver fetches it. Nothing was done. */
  behind: 3,
  diskFull: 4,
  readOnly: 5,
  /** The receiver cannot read its own record. Nothing was done. */
  damaged: 6,
  overloaded: 7,
  /** A forwarded write was minted, but too few owners acknowledged it in time. */
  uncertain: 8,
  /** A forwarded write was not minted. */
  unavailable: 9,
  condition: 10,
  badRequest: 11,
} as const

export type ReplyStatus = (typeof replyStatus)[keyof typeof replyStatus]

const codes: readonly (ResultCode | undefined)[] = [
  undefined,
  undefined,
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNAVAILABLE',
  'CASKADE_DISK_FULL',
  'CASKADE_READ_ONLY',
  'CASKADE_UNAVAILABLE',
  'CASKADE_OVERLOADED',
  'CASKADE_UNCERTAIN',
  'CASKADE_UNAVAILABLE',
  'CASKADE_CONDITION',
  'CASKADE_BAD_REQUEST',
]

/** The error code for a client whose request fails with this status. */
export const resultCodeOf = (status: number): ResultCode => codes[status] ?? 'CASKADE_UNAVAILABLE'
