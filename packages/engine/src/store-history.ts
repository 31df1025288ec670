import type { HistorySettings } from './catalog.js'

/** A place in the history. Changes are ordered by `time`, then by `order`. */
export interface HistoryPosition {
  /** The hybrid time of the commit. */
  readonly time: number
  /** The slot mark of the commit, the place of the write in it, and for readers a tag of the timeline. */
  readonly order: number
}

/** One write. Readers share it and its bytes: change neither. */
export interface HistoryChange extends HistoryPosition {
  /** `reset`: writes may be lost or have gone past the history, or the cursor is of another past. Read all records again. */
  readonly type: 'put' | 'delete' | 'deleteRange' | 'reset'
  /** As stored, with the prefix of its database. Of a range: its first key. */
  readonly key: Uint8Array
  /** Of a range: the key after it. Empty: it has no end. */
  readonly value: Uint8Array
  readonly tag: number
  /** 0: never. */
  readonly expiresAt: number
  /** `time`, unless the writer has given the record a version. */
  readonly version: number
  /** No other change of the same commit follows. */
  readonly last: boolean
}

export interface HistoryRequest {
  /**
   * Changes after this cursor, or from this moment on (milliseconds since 1970). Absent: none, and the page only tells where
   * the history ends now.
   */
  readonly since?: string | number | undefined
  /** Only changes of keys that begin with it, as stored. */
  readonly prefix?: Uint8Array | undefined
  /** Only changes that the users of this database see: no page of a collection, and its head without bytes. Absent: all. */
  readonly database?: number | undefined
  /** At most so many changes. Default 1,000. A page also ends after about 256 KiB. */
  readonly limit?: number | undefined
  /** So long it waits if there is no change. Default 0. */
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface HistoryPage {
  /** Of the catalog. */
  readonly id: string
  readonly changes: readonly HistoryChange[]
  /** Up to here nothing is missing, and nothing will be added. `cursorOf` makes the next `since` of it. */
  readonly end: HistoryPosition
  /** No commit was later than this hybrid time when the page was read. */
  readonly latest: number
  /** Nothing follows at present. */
  readonly isNewest: boolean
}

export type HistoryStatus =
  | { readonly isOn: false }
  | (HistorySettings & {
      readonly isOn: true
      /** The oldest cursor from which changes can be read, and the one from which only future changes come. */
      readonly oldest: string
      readonly newest: string
      /** The span that is really kept, from `oldest` until now. */
      readonly keptMs: number
      /** About so much disk space it takes. In a cluster: at the node that answers. */
      readonly bytes: number
    })

/** Every write, once, in one order. A store, a node and a client have the same calls. */
export interface StoreHistory {
  /** Switches it on, or changes its settings; `false` switches it off, and removes it. Resolves when that is in force. */
  set(settings: Partial<HistorySettings> | false): Promise<void>
  status(): Promise<HistoryStatus>
  /** Throws `CASKADE_HISTORY_OFF`, `CASKADE_BAD_CURSOR` or `CASKADE_TOO_OLD`. */
  read(request: HistoryRequest): Promise<HistoryPage>
}
