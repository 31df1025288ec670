import type { StoreHistory } from './store-history.js'
import type { StoreIndexes } from './store-indexes.js'

/** Retention settings of the history (change log). Changes are deleted as soon as either limit is exceeded. */
export interface HistorySettings {
  /**
   * How long changes are retained, in milliseconds. At least 1000.
   * @default 86_400_000 (one day)
   */
  readonly keepMs: number
  /**
   * Maximum disk space for the history on each node, in bytes. Beyond it, the oldest changes are deleted. At least 1
   * MiB.
   * @default 4 GiB
   */
  readonly bytesMax: number
}

/** A span between two hybrid timestamps. */
export interface TimeSpan {
  readonly from: number
  readonly to: number
}

/**
 * The part of the history between one start of the database and the next. It covers the hybrid timestamps after `from`,
 * up to the next timeline's `from`.
 */
export interface Timeline {
  /**
   * Id of this timeline (a period between restarts): 12 random hexadecimal digits. It is empty until the history is
   * first read during the timeline. No cursor can refer to a timeline without an id, so the next restart can continue
   * that timeline.
   */
  readonly id: string
  readonly from: number
  /**
   * The latest hybrid timestamp from before the restart that began this timeline. It can be later than `from`, because
   * a cluster may hold commits that no history reader has received.
   */
  readonly stopped?: number
  /** Hybrid timestamp of the database start that began this timeline (a period between restarts). */
  readonly began: number
}

/** The settings and state of the history (change log), as stored in the database's metadata. */
export interface CatalogHistory extends HistorySettings {
  /** Hybrid timestamp after which every commit is in the history. It is 0 while a cluster is enabling the history. */
  readonly since: number
  /** The history's periods between one database start and the next, oldest first. */
  readonly timelines?: readonly Timeline[] | undefined
  /**
   * Periods in which commit timestamps ran ahead of the wall clock. A write acknowledged during such a period may have
   * any timestamp up to the period's end.
   */
  readonly ahead?: readonly TimeSpan[] | undefined
}

/** The definition and build state of a secondary index, as stored in the catalog. */
export interface CatalogIndex {
  readonly name: string
  readonly prefix: string
  readonly paths: readonly string[]
  /**
   * Unique number that prefixes the keys of the index's entries. It is never reused, and a rebuild assigns a new one.
   */
  readonly number: number
  /**
   * The rules by which records get entries. Without it, the index has version 1, which leaves out values that are stored
   * as strings or bytes, and rounds long numbers. Such an index is upgraded in the background.
   */
  readonly version?: 2 | undefined
  /**
   * Progress of the index build, absent once the index is ready. `after` is the last indexed key in base64, and
   * `scanned` counts the records scanned so far. With `hasStrongEntries`, only multi-master buckets remain to be indexed.
   */
  readonly building?: { readonly after: string; readonly scanned: number; readonly hasStrongEntries?: true } | undefined
}

/** A set of permissions, as Redis ACL rules. Strings are latin1-encoded bytes. */
export interface CatalogSelector {
  /** Key rules, such as `~app:*` or `%R~*`. */
  readonly keys: readonly string[]
  /** Glob patterns of the permitted publish/subscribe channels. */
  readonly channels: readonly string[]
  /** Command rules, such as `+@read` or `-keys`. They apply in order, starting with no command allowed. */
  readonly commands: readonly string[]
}

/** A server's user account. The store only persists it, and enforces no permissions. */
export interface CatalogUser {
  readonly name: string
  /** Unique id. A user that is deleted and recreated gets a new one. */
  readonly id: string
  readonly isOn: boolean
  /** Password hashes, each in the form `scrypt:SALT:HASH`. */
  readonly passwords: readonly string[]
  readonly takesAnyPassword?: true
  /**
   * The user's permission sets (Redis ACL selectors). A request is allowed only if a single selector permits all of it.
   */
  readonly selectors: readonly CatalogSelector[]
}

/**
 * An eviction policy, named as in Redis. `allkeys-` policies may evict any key, and `volatile-` policies only keys with
 * an expiry. LFU policies run as LRU.
 */
export type EvictionPolicy = `${'allkeys' | 'volatile'}-${'lru' | 'lfu' | 'random'}` | 'volatile-ttl' | 'noeviction'

/** The size limit and eviction policy of a database that is used as a cache. */
export interface EvictionSettings {
  /** Limit on the bytes of live keys and values, counting one replica. 0 means no limit. */
  readonly maxmemory: number
  readonly policy: EvictionPolicy
}

/** The size limit of a server's strong bucket. */
export interface BucketLimit {
  readonly prefix: string
  /** Limit on the bytes of the bucket's live keys and values, counting one replica. */
  readonly maxBytes: number
  /** The prefixes of the buckets inside it, whose keys it neither counts nor evicts. */
  readonly nested?: readonly string[] | undefined
}

/**
 * The mark of an unfinished restore into a server, import from a running Redis, or rewrite of the expiries in a cluster
 * whose time stood still. Nodes refuse clients meanwhile.
 */
export interface CatalogLoading {
  readonly kind: 'restore' | 'import' | 'time'
  /** Id of the run that owns the database: 12 hexadecimal digits. A run that resumes another replaces it. */
  readonly id: string
  /** Whether the database was empty after it had been closed, so that all its keys come from the restore or import. */
  readonly isChecked: boolean
  /** What is being restored, or how far the expiries are rewritten, as JSON. Absent for an import, and while a restore is being discarded. */
  readonly plan?: string | undefined
}

/**
 * A database's metadata, as plain JSON. A standalone store keeps the catalog in its manifest, and a cluster in its
 * topology. Code that edits the catalog must preserve unknown fields.
 */
export interface Catalog {
  /**
   * Database id of 32 hexadecimal digits. It is preserved when a standalone store becomes a cluster. A checkpoint gets
   * a new id.
   */
  readonly id: string
  /** While an index is upgraded, its successor follows it under the same name. */
  readonly indexes?: readonly CatalogIndex[] | undefined
  /** Counter from which each new or rebuilt index gets its unique `CatalogIndex.number`. */
  readonly indexCount?: number
  /** History settings and state. Absent while the history is off. */
  readonly history?: CatalogHistory | undefined
  /** In a cluster, the number of times that the history (change log) has been enabled, disabled or reconfigured. */
  readonly switched?: number
  /**
   * In a cluster, the hybrid timestamp at which the history (change log) ended when it was last disabled. It is 0 while
   * the cluster is still determining that timestamp.
   */
  readonly historyEnd?: number
  /**
   * The last change of the history (change log) settings. `isTemporary` means that the history is on only for backups.
   * The entry is out of date if its `number` differs from the counter `switched`.
   */
  readonly lastSwitch?: { readonly number: number; readonly isTemporary: boolean }
  readonly users?: readonly CatalogUser[]
  /** Number of times that `users` has been changed. */
  readonly userChanges?: number
  /**
   * Set if the database was restored without the users that it had. A node then refuses clients, unless it has a
   * password or `users` has rules for `default`.
   */
  readonly awaitsLogin?: true
  readonly loading?: CatalogLoading | undefined
  /** Id of the last run that has removed `loading`, from which it learns the outcome after a lost reply. */
  readonly lastLoadingId?: string
  /**
   * A server's eviction settings. The store only persists them, and evicts nothing. `flags` holds, as JSON, the
   * command-line flags from which a node last set them.
   */
  readonly eviction?: (EvictionSettings & { readonly flags?: string }) | undefined
  /** Like `eviction`, for single buckets. Absent if there are none. */
  readonly bucketLimits?: readonly BucketLimit[] | undefined
}

/** Access to a store's catalog (its metadata), and to the features that the catalog enables: history and indexes. */
export interface StoreCatalog {
  /** The store's secondary indexes. */
  readonly indexes: StoreIndexes
  /** The store's current metadata, or `undefined` if none has ever been written. */
  readonly value: Catalog | undefined
  /** Upper bound on the hybrid timestamps of all commits so far, or 0 if the store does not assign such timestamps. */
  readonly latest: number
  /** The store's history (change log). */
  readonly history: StoreHistory
  /** History statistics: its approximate disk usage in bytes, and the number of readers waiting for changes. */
  readonly figures: { readonly bytes: number; readonly readers: number }
  /**
   * Applies `edit` to the catalog (the store's metadata) immediately, and resolves when the result is on disk.
   *
   * The first call upgrades the directory to on-disk format 2, and makes record versions hybrid timestamps. It also
   * reserves the key range `derivedKeys` for history records and index entries: writes to it are rejected, range
   * deletions skip it, and a scan yields its keys only if the scan's range lies entirely within it.
   */
  change(edit: (catalog: Catalog) => Catalog): Promise<void>
  /**
   * Hands the catalog (the store's metadata) over to a cluster, which then writes record versions, history records and
   * index entries itself. From then on, even after reopening, the store treats those records and entries as ordinary
   * data. Returns the latest hybrid timestamp that the store has used, or 0 if it has no catalog.
   */
  handOver(): number
  /**
   * Reverses `handOver`, for a directory that becomes standalone again. If a cluster has written to the directory, it
   * gets a new id and an empty history.
   */
  takeBack(): void
}
