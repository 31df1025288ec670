import type { StoreHistory } from './store-history.js'
import type { StoreIndexes } from './store-indexes.js'

export interface HistorySettings {
  /** Older changes are removed. */
  readonly keepMs: number
  /** The oldest changes are removed when the history takes more of one disk. */
  readonly bytesMax: number
}

/** Both are hybrid times. */
export interface TimeSpan {
  readonly from: number
  readonly to: number
}

/** The part of a history from one start of the database to the next. It has the hybrid times after `from`. */
export interface Timeline {
  /** 12 random hexadecimal digits. Empty: several opens share it, and it gets its id with the first reader. */
  readonly id: string
  readonly from: number
  /** The latest time from before the start, if that is after `from`: a cluster may have commits that no reader has got. */
  readonly stopped?: number
  /** When the database started. */
  readonly began: number
}

export interface CatalogHistory extends HistorySettings {
  /** A hybrid time: every later commit is in the history. 0: a cluster is switching it on. */
  readonly since: number
  /** The oldest first. */
  readonly timelines?: readonly Timeline[] | undefined
  /** Writes that were acknowledged within one of these spans may have any time up to its end. */
  readonly ahead?: readonly TimeSpan[] | undefined
}

export interface CatalogIndex {
  readonly name: string
  readonly prefix: string
  readonly paths: readonly string[]
  /** Its entries have it in their keys. No other index gets it, nor this one if it is built again. */
  readonly number: number
  /** Absent: it is ready. `after`: in base64, the last key of the records that have been indexed. */
  readonly building?: { readonly after: string; readonly scanned: number } | undefined
}

/** Rights, as rules of Redis's ACL. Text is latin1. */
export interface CatalogSelector {
  /** Such as `~app:*` or `%R~*`. */
  readonly keys: readonly string[]
  /** Patterns. */
  readonly channels: readonly string[]
  /** Such as `+@read` or `-keys`. They apply in order, beginning with no command. */
  readonly commands: readonly string[]
}

/** A user of a server. A store keeps it, and checks no rights. */
export interface CatalogUser {
  readonly name: string
  /** A user that is deleted and created again gets another one. */
  readonly id: string
  readonly isOn: boolean
  /** Each is `scrypt:SALT:HASH`. */
  readonly passwords: readonly string[]
  readonly takesAnyPassword?: true
  /** A request needs one that allows all of it. */
  readonly selectors: readonly CatalogSelector[]
}

/** Redis's names. Each evicts the least recently used keys: `allkeys` any, `volatile` only those with an expiry. */
export type EvictionPolicy = `${'allkeys' | 'volatile'}-${'lru' | 'lfu' | 'random'}` | 'volatile-ttl' | 'noeviction'

export interface EvictionSettings {
  /** Bytes of live keys and values, in one copy. 0: there is no limit. */
  readonly maxmemory: number
  readonly policy: EvictionPolicy
}

/**
 * What a database knows besides its records, as plain JSON. A store alone keeps it in its manifest, a cluster in its
 * topology. A change keeps the fields that it does not know.
 */
export interface Catalog {
  /** 32 hexadecimal digits. It stays when a directory becomes a cluster. A checkpoint gets a new one. */
  readonly id: string
  readonly indexes?: readonly CatalogIndex[] | undefined
  /** So many numbers have been given to indexes. */
  readonly indexCount?: number
  /** Absent: history is off. */
  readonly history?: CatalogHistory | undefined
  /** In a cluster: how often the history was set, and up to which time it was last on (0: that is not known yet). */
  readonly switched?: number
  readonly historyEnd?: number
  /** Whether only backups want the history. It counts while `number` equals `switched`. */
  readonly lastSwitch?: { readonly number: number; readonly isTemporary: boolean }
  readonly users?: readonly CatalogUser[]
  /** How often they were changed. */
  readonly userChanges?: number
  /** Of a server. A store keeps it, and evicts nothing. `flags`: those with which a node has last set it, as JSON. */
  readonly eviction?: (EvictionSettings & { readonly flags?: string }) | undefined
}

/** The catalog of a store, and what it switches on. */
export interface StoreCatalog {
  readonly indexes: StoreIndexes
  /** `undefined`: no feature has ever been switched on. */
  readonly value: Catalog | undefined
  /** The hybrid time of the latest commit, or a later one. 0: the store gives no such times. */
  readonly latest: number
  readonly history: StoreHistory
  /** About how much disk space the history takes, and how many readers wait for changes. */
  readonly figures: { readonly bytes: number; readonly readers: number }
  /**
   * Puts the result of `edit` in force at once, and resolves when it is on disk. With the first catalog the directory gets
   * format 2, and versions become hybrid times. Then the keys of `derivedKeys` are the store's own: writes to them are
   * refused, deleted ranges keep them, and a scan yields them only if its range has no other keys.
   */
  change(edit: (catalog: Catalog) => Catalog): Promise<void>
  /**
   * From now on a cluster writes versions and derived records, and the store takes them as any others, also after the next
   * open. Returns the latest hybrid time that the store has used; 0: it has no catalog.
   */
  handOver(): number
  /** The reverse, for a directory that is used alone again. If a cluster has written to it, it gets a new id and history. */
  takeBack(): void
}
