import type { HistorySettings } from './catalog.js'

/** A position in the history. Changes are ordered by `time`, then by `order`. */
export interface HistoryPosition {
  /** Hybrid timestamp of the commit. `wallMsOf` converts it to milliseconds since the epoch. */
  readonly time: number
  /**
   * Tie-breaker among changes with the same `time`. It encodes the commit's hash slot, the write's index in the commit,
   * and which run of the database (between two restarts) made the write.
   */
  readonly order: number
}

/** One of the concurrent values of a multi-master key. */
export interface HistorySibling {
  readonly value: Uint8Array
  /** The value's tag. See `valueTag`. */
  readonly tag: number
  /** Expiry time in milliseconds since the epoch, or 0 if the value never expires. */
  readonly expiresAt: number
  /** Time of the write, in milliseconds since the epoch. */
  readonly timestampMs: number
}

/** The whole state of a key in a multi-master bucket. */
export interface MultiMasterState {
  /** The causal context, with which a write replaces these siblings. It is empty if nothing is left of a deleted key. */
  readonly context: Uint8Array
  /** The key's values, the latest first. A deleted key has none. */
  readonly siblings: readonly HistorySibling[]
}

/** One write in the history. The object and its bytes are shared between readers, so do not modify them. */
export interface HistoryChange extends HistoryPosition {
  /**
   * The kind of change. After a `reset`, reread all records: writes may have been lost or have bypassed the history, or
   * the cursor belongs to changes that a rollback of the database has undone.
   */
  readonly type: 'put' | 'delete' | 'deleteRange' | 'reset'
  /** The key as stored, including any Redis database prefix. For `deleteRange`, the inclusive start of the range. */
  readonly key: Uint8Array
  /** The value of a `put`. For `deleteRange`, the exclusive end of the range, or empty if the range is unbounded. */
  readonly value: Uint8Array
  /** The record's tag, from 0 to 15. See `valueTag`. */
  readonly tag: number
  /** Expiry time in milliseconds since the epoch, or 0 if the record never expires. */
  readonly expiresAt: number
  /** The record's version. It equals `time`, unless the writer supplied a version. */
  readonly version: number
  /** Whether this is the last change of its commit among those that match the request. */
  readonly last: boolean
  /**
   * Set for a key of a multi-master bucket. `value`, `tag` and `expiresAt` are then those of the latest sibling. Such
   * changes may repeat, and quick writes to a key may merge into one. A `reset` with this field concerns only
   * multi-master keys.
   */
  readonly multiMaster?: MultiMasterState | undefined
}

/** Selects the changes that `StoreHistory.read` returns. */
export interface HistoryRequest {
  /**
   * Where to start: after a cursor (a string), or at a time in milliseconds since the epoch (a number). If omitted, the
   * page has no changes and only reports the current end of the history.
   */
  readonly since?: string | number | undefined
  /**
   * Returns only changes to keys that begin with these bytes, including any Redis database prefix. Changes of type
   * `reset` that may concern such keys, and range deletions that overlap the prefix, are returned too.
   * @default undefined (all keys)
   */
  readonly prefix?: Uint8Array | undefined
  /**
   * Returns only changes that clients of this Redis database (0 to 15) can see. A collection's internal records are
   * omitted, and a change to the collection's own key has an empty value.
   * @default undefined (all changes)
   */
  readonly database?: number | undefined
  /**
   * Also returns the changes of keys in multi-master buckets. With `false`, a prefix that has no other keys is refused.
   * @default true if `database` is 0
   */
  readonly multiMaster?: boolean | undefined
  /**
   * Maximum number of changes in the page. A limit below 1 counts as 1. A page also ends after about 256 KiB.
   * @default 1000
   */
  readonly limit?: number | undefined
  /**
   * Maximum time to wait for a change if there is none yet, in milliseconds.
   * @default 0
   */
  readonly waitMs?: number | undefined
  /** Cancels the read, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** One page of changes, as returned by `StoreHistory.read`. */
export interface HistoryPage {
  /** The database's id, which `cursorOf` needs to build a cursor. */
  readonly id: string
  /** The changes, in commit order. */
  readonly changes: readonly HistoryChange[]
  /**
   * Position up to which the page is complete: no earlier change is missing or can still appear. Pass
   * `cursorOf(id, end)` as the next `since`.
   */
  readonly end: HistoryPosition
  /** Upper bound on the hybrid timestamps of all commits at the time that the page was read. */
  readonly latest: number
  /** Whether the page reaches the current end of the history. */
  readonly isNewest: boolean
  /** True if the request had no `multiMaster`, and its prefix covers keys of a multi-master bucket. */
  readonly hasMultiMaster?: boolean | undefined
}

/** How far the history lags behind the writes to multi-master buckets, which it receives asynchronously. */
export interface PublicationStatus {
  /**
   * Age of the oldest change that is not in the history yet, in milliseconds, or 0 if there is none. The history has all
   * that the responding nodes had stored this long before the request.
   */
  readonly unpublishedMs: number
  /** Number of members that did not respond. They may hold older changes that no other node has. */
  readonly unreachableNodes: number
}

/** Whether the history is on and, if so, its settings and extent. */
export type HistoryStatus =
  | { readonly isOn: false }
  | (HistorySettings & {
      readonly isOn: true
      /** The oldest cursor from which changes can still be read. */
      readonly oldest: string
      /** Cursor at the current end of the history. Reading from it returns only future changes. */
      readonly newest: string
      /** Time span that the history currently covers, from `oldest` to `newest`, in milliseconds. */
      readonly keptMs: number
      /** Approximate disk space that the history uses, in bytes. In a cluster, this covers only the responding node. */
      readonly bytes: number
      /** Set in a cluster that publishes the changes of multi-master buckets, which needs protocol 10. */
      readonly multiMaster?: PublicationStatus | undefined
    })

/**
 * A database's change log, for change data capture: every write appears exactly once, in a single total order. Get it
 * with `historyOf(store)`. Embedded stores, nodes and clients share this interface.
 */
export interface StoreHistory {
  /**
   * Enables the history or changes its retention. Omitted settings keep their current values. Passing `false` disables
   * the history and deletes it. Resolves once the change is in effect.
   *
   * @throws `CASKADE_WRONG_STORE` for a Bitcask store, or a cluster member's directory that was opened directly.
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @throws `TypeError` or `RangeError` if a setting is unknown or below its minimum.
   * @example
   * ```ts
   * import { historyOf } from '@caskade/engine'
   *
   * await historyOf(store).set({ keepMs: 3_600_000 }) // retain one hour of changes
   * ```
   */
  set(settings: Partial<HistorySettings> | false): Promise<void>
  /**
   * Reports whether the history is on and, if so, its settings, its size, and its oldest and newest cursors. With
   * `prefix`, the field `multiMaster` need cover only the buckets that can have keys with that prefix.
   *
   * @throws `CASKADE_WRONG_STORE` for a cluster member's directory that was opened directly.
   * @example
   * ```ts
   * import { historyOf } from '@caskade/engine'
   *
   * const status = await historyOf(store).status()
   * if (status.isOn) console.log(`${status.keptMs} ms of changes in ${status.bytes} bytes`)
   * ```
   */
  status(prefix?: Uint8Array): Promise<HistoryStatus>
  /**
   * Reads one page of changes after `request.since`. To continue, pass `cursorOf(page.id, page.end)` as the next
   * `since`.
   *
   * @throws `CASKADE_HISTORY_OFF` if the history is not enabled.
   * @throws `CASKADE_BAD_CURSOR` if the cursor is malformed or belongs to another database.
   * @throws `CASKADE_TOO_OLD` if changes after `since` are no longer retained.
   * @throws `CASKADE_WRONG_STORE` for a Bitcask store, or a cluster member's directory that was opened directly.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @example
   * ```ts
   * import { cursorOf, historyOf } from '@caskade/engine'
   *
   * const history = historyOf(store)
   * await history.set({})
   * const start = await history.read({})
   * await store.put(Buffer.from('user:1'), Buffer.from('Ada'))
   * const { changes } = await history.read({ since: cursorOf(start.id, start.end) })
   * console.log(changes.map(({ type }) => type)) // [ 'put' ]
   * ```
   */
  read(request: HistoryRequest): Promise<HistoryPage>
}
