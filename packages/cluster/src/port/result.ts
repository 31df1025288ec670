import type { Origin, Stamp } from './client-request.js'

/** What a read with `isForUpdate` has found of the key's only value or, without one, of its latest write. */
export interface FoundWrite {
  readonly origin: Origin
  /** Its time of revision, or else its timestamp. */
  readonly latest: Stamp
}

/** One value of a key. A key has several values (siblings) if they were written concurrently. */
export interface ResultValue {
  readonly value: Uint8Array
  /**
   * When the value was written, in milliseconds since 1970, by the hybrid logical clock of the replica that coordinated
   * the write.
   */
  readonly timestampMs: number
  /** Expiry time in milliseconds since 1970, or 0 for no expiry. */
  readonly expiresAt: number
}

/**
 * Error codes of multi-master requests.
 *
 * - CASKADE_UNCERTAIN: the write may have been applied, or may still be. Retry with the same request id, or read the
 *   key.
 * - CASKADE_UNAVAILABLE: too few replicas responded. A write was not applied.
 * - CASKADE_CONDITION: the precondition failed. The write was not applied.
 * - CASKADE_TOO_MANY_SIBLINGS: the write would leave more than `siblingsMax` values, and was not applied.
 * - CASKADE_OVERLOADED: too many requests are in flight. The request had no effect.
 * - CASKADE_DISK_FULL, CASKADE_EXHAUSTED, CASKADE_READ_ONLY: no replica could store the write. It was not applied.
 * - CASKADE_BAD_REQUEST: unknown bucket, invalid r or w, or a context that is malformed or belongs to another key. The
 *   request had no effect.
 */
export type ResultCode =
  | 'CASKADE_UNCERTAIN'
  | 'CASKADE_UNAVAILABLE'
  | 'CASKADE_CONDITION'
  | 'CASKADE_TOO_MANY_SIBLINGS'
  | 'CASKADE_OVERLOADED'
  | 'CASKADE_DISK_FULL'
  | 'CASKADE_EXHAUSTED'
  | 'CASKADE_READ_ONLY'
  | 'CASKADE_BAD_REQUEST'

export interface ValueResult {
  readonly status: 'ok'
  /**
   * The key's values, newest first. After a write, the list is empty if the written value is the only one. Otherwise it
   * has all siblings, because the returned context covers them and the client's next write would replace them.
   */
  readonly values: readonly ResultValue[]
  /** Hash of the values, for `ifVersion`. Versions have no order. 0 means that the key has no value. */
  readonly version: number
  /** Causal context to pass with the next write of this key. */
  readonly context: Uint8Array
  /** Write time of the newest value, in milliseconds since 1970. */
  readonly timestampMs: number
  /** After a read with `isForUpdate`: the timestamp up to which every replica has received all writes. */
  readonly repairedMs?: number | undefined
  readonly foundWrite?: FoundWrite | undefined
  /** Set if such a read has reached too few replicas to see every write that the bucket's W has acknowledged. */
  readonly mayMissWrites?: true | undefined
}

export interface NotFoundResult {
  readonly status: 'notFound'
  readonly version: number
  /** Causal context that covers the deletion or expiry. Empty if the key has no record. */
  readonly context: Uint8Array
  /** See `ValueResult.repairedMs`. */
  readonly repairedMs?: number | undefined
  readonly foundWrite?: FoundWrite | undefined
}

export interface ErrorResult {
  readonly status: 'error'
  readonly code: ResultCode
  readonly message: string
}

export interface ManyResult {
  readonly status: 'many'
  /** One result per key, in the order of the request. */
  readonly results: readonly KeyResult[]
}

export type KeyResult = ValueResult | NotFoundResult | ErrorResult
export type Result = KeyResult | ManyResult
