/*
 * The state of a change of buckets that takes existing keys to another store: docs/internals/cluster/key-moves.md.
 * Keys are latin1 strings here, which sort in byte order.
 */

export interface KeyMove {
  /** The prefix of the bucket that is being created, changed or deleted. */
  readonly prefix: string
  /** The epoch of the latest step. All work of a move names it, and is refused once another step has followed. */
  readonly step: number
  /** Names the attempt that has taken the latest step. Empty until a node runs the move, and after a reversal. */
  readonly runner: string
  /** Ascending bounds. A key is still in the source if an odd number of them are at or below it. */
  readonly left: readonly string[]
  /** The keys that are moving now. Requests for them wait. */
  readonly window?: MoveWindow
  /** Whether copies of an abandoned window may still be on their way to a multi-master bucket. */
  readonly hasLateCopies: boolean
  readonly keysMoved: number
  /** The number of keys when the move began. */
  readonly keysTotal: number
  /** Why the move is waiting, or empty. */
  readonly problem: string
}

export interface MoveWindow {
  readonly gte: string
  readonly lt: string | undefined
  /**
   * - `held`: the source finishes the requests that it has.
   * - `closed`: both stores refuse clients, and the keys are copied.
   * - `switched`: the keys belong to the target, which some nodes do not know yet.
   */
  readonly phase: 'held' | 'closed' | 'switched'
}

/** A finished move. Cursors and retries from before it may mean something else now. */
export interface PastKeyMove {
  /** A prefix of all its keys. */
  readonly prefix: string
  /** Counts the cluster's moves from 1. */
  readonly number: number
  /** A hybrid time after all its writes to the strong partitions. */
  readonly endTime: number
}

export const isLeft = ({ left }: Pick<KeyMove, 'left'>, key: string): boolean =>
  left.findLastIndex((bound) => bound <= key) % 2 === 0

export const isInWindow = ({ gte, lt }: MoveWindow, key: string): boolean =>
  key >= gte && (lt === undefined || key < lt)
