/**
 * Consistency level of a multi-master request: how many replicas must take part.
 *
 * - `quorum` (default): the bucket's r and w. Hints do not count. If r + w > n, a read sees every write that was
 *   acknowledged before the read began.
 * - `all`: every replica.
 * - `one`: any one replica.
 * - `eventual`: a sloppy write quorum of the bucket's w, in which a hint on a fallback node counts for its replica. If
 *   fewer nodes respond, it succeeds like `one`. A read queries any one replica.
 * - `session`: the bucket's w. A read returns once it has found every write that `sessionContext` covers.
 */
export type Level = 'one' | 'quorum' | 'all' | 'eventual' | 'session'

/** Identifies a write across retries: 64 random bits. Both halves are 0 if the write has no id. */
export interface RequestId {
  readonly high: number
  readonly low: number
}

/**
 * Precondition of a write. Only the replica that coordinates the write (assigns its dot and timestamp) checks the
 * condition, against its local record, and rejects the write if the condition fails.
 */
export type Condition = { readonly ifAbsent: true } | { readonly ifVersion: number }

/** A hybrid logical timestamp. */
export interface Stamp {
  readonly stampMs: number
  readonly stampLogical: number
}

/** The dot and timestamp of the write that a conditional write has read. `actor` is 0 if the key had no record. */
export interface Origin extends Stamp {
  readonly actor: number
  readonly counter: number
}

/**
 * How a replica must mint a conditional write that a leader has ordered (docs/internals/cluster/conditions.md). The
 * write needs a majority, and fails with CASKADE_CONDITION if the replica has a write that the leader's read has not
 * seen.
 */
export interface ConditionalMint extends Stamp {
  /** Makes the write a revision of this one (docs/internals/cluster/conditions.md#revisions). */
  readonly origin?: Origin | undefined
  /** The context and `repairedMs` of the leader's read. The write replaces `seen` unless it has a context of its own. */
  readonly seen: Uint8Array | undefined
  readonly repairedMs: number
}

interface Request {
  /** Id chosen by the caller. `NodeSink.reply` passes it back with the result. */
  readonly id: number
  readonly bucket: string
  readonly level?: Level
  /**
   * Deadline on this node's monotonic clock. A request that is still in flight at the deadline fails, with
   * CASKADE_UNCERTAIN if it may have written.
   */
  readonly deadlineMs: number
}

export interface GetRequest extends Request {
  readonly type: 'get'
  readonly key: Uint8Array
  /** Overrides the read quorum of the consistency level. */
  readonly r?: number
  /**
   * Causal context that a read at level `session` must cover. Build it with `joinContexts` from the contexts of all
   * responses to the session's writes and `session` reads of this key.
   */
  readonly sessionContext?: Uint8Array
  /**
   * Whether a conditional write will act on the result. The read then asks at least a majority, leaves its result on a
   * majority, and returns `repairedMs`.
   */
  readonly isForUpdate?: boolean | undefined
  /**
   * In a bucket whose quorums do not overlap, makes the read ask enough replicas to see every acknowledged write, as far
   * as they can answer. It waits up to `resendIntervalMs` for `responsive` ones, and until its deadline for `reachable` ones.
   */
  readonly widensTo?: 'responsive' | 'reachable' | undefined
  /** Whether the value goes only to a client and is never stored again. Its checksum is then verified only once. */
  readonly isPlain?: boolean | undefined
  /** Whether the caller needs only the first byte of each value. The rest may be missing from the result. */
  readonly isHeadOnly?: boolean | undefined
}

export interface GetManyRequest extends Request {
  readonly type: 'getMany'
  readonly keys: readonly Uint8Array[]
  readonly r?: number
  /** One `GetRequest.sessionContext` per key. Used only at level `session`. */
  readonly sessionContexts?: readonly (Uint8Array | undefined)[]
}

interface Write extends Request {
  readonly key: Uint8Array
  /**
   * Causal context from the read whose values this write replaces. A write without a context is concurrent with all
   * existing values, except under the `lww` rule, where it replaces them.
   */
  readonly context?: Uint8Array
  readonly w?: number
  readonly requestId?: RequestId
  readonly condition?: Condition
  readonly conditional?: ConditionalMint | undefined
  /** Under `lww`, the timestamp that a plain write shares with those of other keys. See `SharedStamps`. */
  readonly stamp?: Stamp | undefined
  /**
   * Makes a write without a context replace every sibling that an acknowledged quorum write has left, as if a quorum
   * read had supplied its context. Use it only if `canReplaceAll` is true.
   */
  readonly replacesAll?: boolean | undefined
}

/** All sibling values of a key from a backup or export. The `siblingsMax` limit does not apply to them. */
export interface RestoredRecord {
  /** The siblings, newest first. Never empty. An `expiresAt` of 0 means no expiry. */
  readonly values: readonly { readonly value: Uint8Array; readonly expiresAt: number }[]
  /**
   * Whether the write replaces all siblings that the coordinating replica has, including those that the write's causal
   * context does not cover. Repeating the write then adds no duplicate siblings.
   */
  readonly replaces: boolean
}

export interface PutRequest extends Write {
  readonly type: 'put'
  readonly value: Uint8Array
  /** Expiry time, in milliseconds since 1970. */
  readonly expiresAt?: number
  /**
   * Siblings to write instead of `value`. Not allowed if the bucket uses last-writer-wins (`lww`).
   */
  readonly restoredRecord?: RestoredRecord | undefined
}

export interface DeleteRequest extends Write {
  readonly type: 'delete'
}

/**
 * A request to a multi-master bucket. The node references the request's byte arrays until it replies, so the caller
 * must not modify them before then.
 */
export type ClientRequest = GetRequest | GetManyRequest | PutRequest | DeleteRequest
