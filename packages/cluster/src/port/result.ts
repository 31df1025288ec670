/** A value of a key. If there are several, they were written concurrently. */
export interface ResultValue {
  readonly value: Uint8Array
  /** When the value was written, in milliseconds since 1970, by the hybrid logical clock of the node that minted it. */
  readonly timestampMs: number
  /** Milliseconds since 1970. 0: never. */
  readonly expiresAt: number
}

/**
 * - CASKADE_UNCERTAIN: the write may have happened, or may still happen. Retry it with the same request id, or read.
 * - CASKADE_UNAVAILABLE: too few owners answered. A write did not happen.
 * - CASKADE_CONDITION: the condition does not hold. The write did not happen.
 * - CASKADE_TOO_MANY_SIBLINGS: the write would leave more than `siblingsMax` values. It did not happen.
 * - CASKADE_OVERLOADED: too many requests are open. Nothing happened.
 * - CASKADE_DISK_FULL, CASKADE_READ_ONLY: no owner could store the write. It did not happen.
 * - CASKADE_BAD_REQUEST: unknown bucket, impossible r or w, a malformed context or that of another key. Nothing happened.
 */
export type ResultCode =
  | 'CASKADE_UNCERTAIN'
  | 'CASKADE_UNAVAILABLE'
  | 'CASKADE_CONDITION'
  | 'CASKADE_TOO_MANY_SIBLINGS'
  | 'CASKADE_OVERLOADED'
  | 'CASKADE_DISK_FULL'
  | 'CASKADE_READ_ONLY'
  | 'CASKADE_BAD_REQUEST'

export interface ValueResult {
  readonly status: 'ok'
  /**
   * For a read: the values, the latest first. For a write: empty if the written value is now the only one. Otherwise
   * all values, because the returned context covers them too, and the client's next write would replace them.
   */
  readonly values: readonly ResultValue[]
  /** Identifies the values, for `ifVersion`. It is a hash, so versions have no order. 0: there is no value. */
  readonly version: number
  /** To be passed with the next write of this key. */
  readonly context: Uint8Array
  /** When the latest value was written. */
  readonly timestampMs: number
}

export interface NotFoundResult {
  readonly status: 'notFound'
  readonly version: number
  /** Empty if the key has no record. Otherwise it covers the deletion or expiry. */
  readonly context: Uint8Array
}

export interface ErrorResult {
  readonly status: 'error'
  readonly code: ResultCode
  readonly message: string
}

export interface ManyResult {
  readonly status: 'many'
  /** In the order of the requested keys. */
  readonly results: readonly KeyResult[]
}

export type KeyResult = ValueResult | NotFoundResult | ErrorResult
export type Result = KeyResult | ManyResult
