/**
 * How many owners must take part in a request:
 *
 * - `quorum` (default): the bucket's r and w, with r + w > n. Hints do not count. A read sees every write that was
 *   acknowledged before the read began.
 * - `all`: every owner.
 * - `one`: any one owner.
 * - `eventual`: the bucket's w, where a hint on a fallback counts in its owner's place. A read asks any one owner.
 * - `session`: the bucket's w. A read is answered once it has found everything that `sessionContext` has seen.
 */
export type Level = 'one' | 'quorum' | 'all' | 'eventual' | 'session'

/** 64 random bits, the same for all retries of one write. Both halves are 0 if there is no id. */
export interface RequestId {
  readonly high: number
  readonly low: number
}

/** The write is refused unless this holds. Checked by the owner that mints the write, against its own record only. */
export type Condition = { readonly ifAbsent: true } | { readonly ifVersion: number }

interface Request {
  /** Chosen by the caller, who gets it back in `NodeSink.reply`. */
  readonly id: number
  readonly bucket: string
  readonly level?: Level
  /**
   * On this node's monotonic clock. A request that is still open then fails: with CASKADE_UNCERTAIN if it may have
   * written.
   */
  readonly deadlineMs: number
}

export interface GetRequest extends Request {
  readonly type: 'get'
  readonly key: Uint8Array
  /** Overrides the r of the level. */
  readonly r?: number
  /**
   * For the level `session`: `joinContexts` of the contexts of all answers that this session got for its writes and
   * `session` reads of this key.
   */
  readonly sessionContext?: Uint8Array
}

export interface GetManyRequest extends Request {
  readonly type: 'getMany'
  readonly keys: readonly Uint8Array[]
  readonly r?: number
  /** For the level `session`: for each key what `GetRequest.sessionContext` is for one. */
  readonly sessionContexts?: readonly (Uint8Array | undefined)[]
}

interface Write extends Request {
  readonly key: Uint8Array
  /**
   * The context of the read whose values this write replaces. Without it the write is concurrent with all existing
   * values, except under the rule `lww`, where it replaces them.
   */
  readonly context?: Uint8Array
  readonly w?: number
  readonly requestId?: RequestId
  readonly condition?: Condition
}

/** All values of a key from a backup or export. `siblingsMax` does not apply to them. */
export interface RestoredRecord {
  /** At least one, the latest first. An `expiresAt` of 0 means never. */
  readonly values: readonly { readonly value: Uint8Array; readonly expiresAt: number }[]
  /** It also replaces the minter's siblings that the context does not cover, so repeating it is harmless. */
  readonly replaces: boolean
}

export interface PutRequest extends Write {
  readonly type: 'put'
  readonly value: Uint8Array
  /** Milliseconds since 1970. */
  readonly expiresAt?: number
  /** Written instead of `value`. Not for the rule `lww`. Needs the protocol gate `recordCopies`. */
  readonly restoredRecord?: RestoredRecord | undefined
}

export interface DeleteRequest extends Write {
  readonly type: 'delete'
}

/** The node keeps references to the byte arrays until it answers. The caller must not change them before that. */
export type ClientRequest = GetRequest | GetManyRequest | PutRequest | DeleteRequest
