import type { ExactNumber } from '@caskade/engine'

/** A key of 1 to 65,535 bytes. A string is stored as UTF-8, and keys sort bytewise. */
export type Key = string | Uint8Array

/** The option that makes a read return values as their raw stored bytes, whatever their type. */
export interface AsBytes {
  /**
   * Returns each value as its stored bytes: UTF-8 for a string, and JSON text for JSON data.
   * @default values are decoded
   */
  encoding: 'bytes'
}

/** Options for writing a record. */
export interface PutOptions {
  /**
   * Time to live in milliseconds, above 0. The record expires after this time.
   * @default no expiry, except that `update` keeps the record's current expiry
   */
  ttl?: number | undefined
}

/** Options of `update`. */
export interface UpdateOptions extends PutOptions {
  /**
   * Whether `update` detects conflicts in a multi-master bucket, by writing with `ifVersion`. It then needs the key's
   * leader and a majority of its replicas. Everywhere else, `update` always detects conflicts.
   * @default true, unless the quorums of the call or the bucket need no majority, or `merge` is set and the bucket keeps
   * siblings
   */
  conditional?: boolean | undefined
}

/**
 * Conditions for a compare-and-set write, which are checked atomically with the write. Omit an unused condition:
 * passing `undefined` throws a `TypeError`.
 */
export interface Condition {
  /**
   * Writes only if the record has this version. 0 means that the key must not exist.
   * @default no condition
   */
  ifVersion?: number
  /**
   * Writes only if the key does not exist.
   * @default false
   */
  ifNotExists?: boolean
}

/** The option of `put` and `del` for a key in a multi-master bucket of a cluster. */
export interface ContextOption {
  /**
   * The `context` of a change from `watch`. Under the rule `siblings`, the write replaces only the values of that change,
   * and later ones remain as siblings. It cannot be combined with a condition.
   * @default the write replaces all values
   */
  context?: string | undefined
}

/** A range of keys in bytewise order. A key must satisfy all given bounds; without bounds, the range has every key. */
export interface KeyRange {
  /**
   * Includes only keys that start with this prefix.
   * @default all keys
   */
  prefix?: Key
  /**
   * Exclusive lower bound: includes only keys greater than this key.
   * @default no bound
   */
  gt?: Key
  /**
   * Inclusive lower bound: includes only keys greater than or equal to this key.
   * @default no bound
   */
  gte?: Key
  /**
   * Exclusive upper bound: includes only keys less than this key.
   * @default no bound
   */
  lt?: Key
  /**
   * Inclusive upper bound: includes only keys less than or equal to this key.
   * @default no bound
   */
  lte?: Key
}

/** The key range, direction and limit of `keys`, `entries` and `scan`. */
export interface ScanOptions extends KeyRange {
  /**
   * Iterates in descending key order. Without `limit`, multi-master buckets reject this option with
   * `CASKADE_WRONG_BUCKET_KIND`.
   * @default false
   */
  reverse?: boolean
  /**
   * Maximum number of records to return.
   * @default Infinity
   */
  limit?: number
  /**
   * Lets a whole multi-master bucket come in any order, which is faster. It changes nothing for strong keys and
   * embedded stores.
   * @default false
   */
  unordered?: boolean | undefined
}

/** A record with its key, value, version and expiry time. */
export interface Entry<V = unknown, K extends Key = string> {
  /** The record's key: a string, or bytes if the database was opened with `keyEncoding: 'bytes'`. */
  key: K
  /** The record's value. */
  value: V
  /**
   * The record's version, for `ifVersion`. It increases with every write, not necessarily by one. In a multi-master
   * bucket, versions are unordered and can only be compared for equality.
   */
  version: number
  /** Expiry time in milliseconds since the Unix epoch, or `undefined` if the record never expires. */
  expiresAt: number | undefined
}

/** One operation of `Database.batch`: a `put` or a `del`, optionally with a condition. */
export type BatchOperation<V = unknown> =
  | ({ type: 'put'; key: Key; value: V } & PutOptions & Condition)
  | ({ type: 'del'; key: Key } & Pick<Condition, 'ifVersion'>)

/** The further fields of a change to a key in a multi-master bucket. */
export interface MultiMasterFields<V = unknown> {
  /** The causal context. Pass it to `put` or `del` to replace exactly the values of this change. */
  context?: string
  /**
   * All concurrent values, the latest first, if there are several. `value` is then the result of the `merge` option, or
   * the latest one.
   */
  siblings?: V[]
}

/**
 * A write that `Database.watch` reports. Its `type` is one of:
 * - `put`: a record was written.
 * - `del`: a key was deleted.
 * - `clear`: all keys from `gte` up to but excluding `lt` were deleted. If `lt` is `undefined`, the range has no upper
 *   bound.
 */
export type Change<V = unknown, K extends Key = string> =
  | ({ type: 'put' } & Entry<V, K> & MultiMasterFields<V>)
  | ({ type: 'del'; key: K; version: number } & Pick<MultiMasterFields, 'context'>)
  | { type: 'clear'; gte: Uint8Array; lt: Uint8Array | undefined; version: number }

/** Options of `Database.watch`. */
export interface WatchOptions {
  /**
   * Reports only changes to keys that start with this prefix.
   * @default all keys
   */
  prefix?: Key
  /**
   * Cancels the stream: the iteration then throws the signal's reason.
   * @default none, or the `signal` of a remote database
   */
  signal?: AbortSignal
  /**
   * Asks for only the strong keys. Without `since`, the keys of multi-master buckets cannot be included, so by default a
   * prefix that can have such keys is refused.
   * @default undefined
   */
  multiMaster?: false | undefined
}

/**
 * Options of `Database.watch` for a resumable change stream, which requires the change history to be on (see
 * `Database.history`).
 */
export interface StreamOptions extends Omit<WatchOptions, 'multiMaster'> {
  /**
   * Where the stream starts:
   * - the `cursor` of an event: directly after that event.
   * - a `Date`: at the first change made at or after that time.
   * - `'snapshot'`: with a `put` for every existing record, followed by all later changes.
   */
  since: string | Date
  /**
   * Includes the keys of multi-master buckets. Their changes arrive at least once, and quick writes to a key may merge
   * into one change. They are always included if no other keys can have the prefix.
   * @default true
   */
  multiMaster?: boolean | undefined
}

/**
 * An event of `Database.watch` with `since`. It is a `Change` (`put`, `del` or `clear`), or has one of these types:
 * - `progress`: only advances the cursor. Nothing else has changed under the prefix up to that cursor.
 * - `reset`: writes may have been lost, or may be missing from the history. Read all records again, for example with
 *   `since: 'snapshot'`.
 */
export type StreamChange<V = unknown, K extends Key = string> = (
  | Change<V, K>
  | { type: 'progress' }
  | { type: 'reset' }
) & {
  /**
   * The position of this event. Pass it as `since` to resume after the event, on any node. Until a snapshot is
   * complete, the cursor is `'snapshot'`, which restarts the snapshot.
   */
  cursor: string
  /** Whether this event ends a commit. If so, the events up to here add up to a consistent state of the records. */
  last: boolean
}

/**
 * Retention limits of the history, the log of recent writes that change streams read. An omitted option keeps its
 * current setting if the history is already on.
 */
export interface HistoryOptions {
  /**
   * How long changes are retained, in milliseconds. At least 1,000.
   * @default 86_400_000 (one day)
   */
  keepMs?: number
  /**
   * Maximum disk space for the history on each node, in bytes. At least 1 MiB. Above this size, the oldest changes are
   * removed before `keepMs` has passed.
   * @default 4 GiB
   */
  bytesMax?: number
}

/** The result of `Database.history`: whether the history is on and, if so, its settings and what it retains. */
export type HistoryState =
  | { isOn: false }
  | (Required<HistoryOptions> & {
      /** Whether the history is on. */
      isOn: true
      /** The oldest cursor from which changes can be read. */
      oldest: string
      /** The cursor at the current end of the history. Pass it as `since` to receive only future changes. */
      newest: string
      /** The time span that is actually retained, from `oldest` to `newest`, in milliseconds. */
      keptMs: number
      /**
       * Approximate disk space that the history uses, in bytes. In a cluster, this covers only the node that responds.
       */
      bytes: number
      /**
       * Present in a cluster whose history includes multi-master buckets. `unpublishedMs` is the age of the oldest change
       * that is not in the history yet, among the nodes that respond. `unreachableNodes` counts the others.
       */
      multiMaster?: { unpublishedMs: number; unreachableNodes: number } | undefined
    })

/**
 * The results of a range read, in key order. Iterate with `for await`, or call `toArray`.
 *
 * Each iteration runs the read again, and sees the database as of the iteration's start. With a server, it may also see
 * concurrent writes. Bitcask stores return their keys unordered.
 */
export interface Results<T> extends AsyncIterable<T> {
  /** Reads all results into an array. */
  toArray(): Promise<T[]>
}

/**
 * A value that an index can store. The ascending order is `null`, `false`, `true`, numbers, then strings by their UTF-8
 * bytes.
 */
export type IndexValue = null | boolean | number | bigint | ExactNumber | string

/**
 * The dotted property paths of `T` that an index can use, such as `'customer.id'`. Each ends at a scalar or an array.
 */
export type IndexPath<T, Depth extends unknown[] = []> = unknown extends T
  ? string
  : Depth['length'] extends 5
    ? string
    : T extends IndexValue | undefined | readonly unknown[] | Uint8Array
      ? never
      : {
          [Name in keyof T & string]-?:
            | (unknown extends T[Name]
                ? Name
                : [Extract<T[Name], IndexValue | readonly unknown[]>] extends [never]
                  ? never
                  : Name)
            | `${Name}.${IndexPath<T[Name], [...Depth, 0]>}`
        }[keyof T & string]

/** The definition of a secondary index, for `Database.createIndex`. */
export interface IndexOptions<T = unknown> {
  /**
   * Indexes only records whose keys start with this prefix, of at most 1,024 bytes.
   * @default '' (all records)
   */
  prefix?: string
  /**
   * One to four dotted property paths, such as `'customer.id'`, in the order by which the index sorts. If one path
   * holds an array, each distinct element gets an index entry.
   */
  paths: readonly IndexPath<T>[]
}

/**
 * The conditions and paging of `Database.query`. `eq` fixes the values at the index's leading paths, and the bounds
 * apply to the next path. Bounds cross types: `{ gte: 5 }` also matches all strings.
 */
export interface QueryOptions {
  /**
   * Exact values for the index's leading paths, in the order of the paths.
   * @default []
   */
  eq?: readonly IndexValue[]
  /**
   * Exclusive lower bound for the value at the first index path that `eq` does not cover.
   * @default no bound
   */
  gt?: IndexValue
  /**
   * Inclusive lower bound for the value at the first index path that `eq` does not cover.
   * @default no bound
   */
  gte?: IndexValue
  /**
   * Exclusive upper bound for the value at the first index path that `eq` does not cover.
   * @default no bound
   */
  lt?: IndexValue
  /**
   * Inclusive upper bound for the value at the first index path that `eq` does not cover.
   * @default no bound
   */
  lte?: IndexValue
  /**
   * Matches only strings with this prefix, at the first index path that `eq` does not cover.
   * @default no condition
   */
  startsWith?: string
  /**
   * Returns records in descending index order.
   * @default false
   */
  reverse?: boolean
  /**
   * Maximum number of records to return, and the page size of `page()`.
   * @default Infinity
   */
  limit?: number
  /**
   * The cursor that `page()` returned for the same query. The results continue after that page.
   * @default the start of the results
   */
  cursor?: string | undefined
}

/**
 * The results of `Database.query`, in index order. A query is not a snapshot: a record that is modified concurrently
 * may appear twice, or not at all.
 */
export interface QueryResults<T> extends Results<T> {
  /**
   * Reads up to `limit` records, and returns them with the `cursor` for the next page. The cursor is `undefined` if no
   * records follow. The last page may be empty.
   * @example
   * ```ts
   * await db.createIndex('by-age', { prefix: 'user:', paths: ['age'] })
   * const { entries, cursor } = await db.query('by-age', { limit: 20 }).page()
   * console.log(entries)
   * if (cursor !== undefined) console.log(await db.query('by-age', { limit: 20, cursor }).page())
   * ```
   */
  page(): Promise<{ entries: T[]; cursor: string | undefined }>
  /**
   * Diagnoses a query that finds nothing or too much. Resolves to a human-readable hint if records have no entry, or the
   * index's values have another type than the query's, and otherwise to `undefined`.
   */
  explain(): Promise<string | undefined>
}

/** The definition and build status of a secondary index, as `Database.indexes` returns it. */
export interface IndexState {
  /** The name that was passed to `createIndex`. */
  name: string
  /** The key prefix of the indexed records. An empty prefix covers all records. */
  prefix: string
  /** The indexed property paths, in the order by which the index sorts. */
  paths: readonly string[]
  /** Whether all existing records are indexed. While this is `false`, queries fail with `CASKADE_INDEX_NOT_READY`. */
  isReady: boolean
  /** Present while an index of release 0.6.0 or older awaits its upgrade, and still misses some records. */
  isOutdated?: true
  /** Approximate number of records indexed so far. Present only while the index is being built. */
  scanned?: number
  /** The error that currently stalls the build, such as a full disk. */
  problem?: { code: string; message: string }
  /**
   * In a multi-master bucket, the nodes that are building their own entries, by their numbers in `caskade status`. A
   * ready index answers without them, as long as each partition has a read quorum. Absent if there are none.
   */
  buildingNodes?: readonly { node: number; scanned: number; problem?: { code: string; message: string } }[]
  /**
   * Numbers of records that have no index entries, and that every query reads instead. Each count stops at 10,000.
   * - `longArrays`: an array has more than 1,000 distinct elements, or needs more than 256 KiB of entries.
   * - `twoArrays`: several paths hold arrays, whose combinations exceed these limits.
   * - `longKeys`: the key is longer than 4,096 bytes.
   * - `unmatched`: the sampled records that `hint` describes, at most 100.
   */
  skipped: { longArrays: number; twoArrays: number; longKeys: number; unmatched?: number }
  /** A human-readable reason why the index is empty although records exist under its prefix. Absent otherwise. */
  hint?: string
}

/** The result of `Database.diskUsage`. */
export interface DiskUsage {
  /**
   * Disk space of the database's directory in bytes, as `du` shows it: the allocated blocks of all files, including the
   * log, preallocated space, and files that await their deletion. 0 for a database in memory.
   */
  diskBytes: number
  /**
   * An estimate of the part of `diskBytes` that current records take, after compression, and with their indexes and
   * history. Overwritten, deleted and expired records can count until a compaction finds them.
   */
  liveBytes: number
}

/** Options of `Database.compact`. */
export interface CompactOptions {
  /**
   * Cancels the call, which then throws the signal's reason. A server finishes the compaction of its current node.
   * @default none, or the `signal` of a remote database
   */
  signal?: AbortSignal | undefined
}

/**
 * The handle through which the callback of `Database.transaction` reads and writes.
 *
 * Writes are buffered until the commit, and only this transaction's reads see them before then. `getEntry` reports
 * version 0 for such a buffered write. Using the handle after the callback has finished throws an error.
 */
export interface Transaction<V = unknown, K extends Key = string>
  extends Pick<Database<V, K>, 'get' | 'getMany' | 'getEntry' | 'has'> {
  /**
   * Buffers a write of `value` to `key`, which takes effect when the transaction commits.
   * @throws `TypeError` or `RangeError` if the value or an option is invalid.
   */
  put(key: Key, value: V, options?: PutOptions): void
  /** Buffers a deletion of `key`, which takes effect when the transaction commits. */
  del(key: Key): void
}

/**
 * A key-value database, embedded or on a server, as `open` returns it. `V` is the type of its values, and `K` the type
 * in which it returns keys.
 *
 * A value is a string, a `Uint8Array` or JSON data: `null`, booleans, finite numbers, `BigInt`s, arrays and plain
 * objects. Reads return the type that was written, and bytes always as a `Buffer`. An integer returns as a `BigInt` only
 * if a number would change its digits, and such a fraction as an `ExactNumber`. Writing any other value, such as
 * `undefined`, a `Date` or a `Map`, throws a `TypeError`.
 *
 * Invalid arguments throw a `TypeError` or `RangeError`, and change nothing. Other failures throw a `CaskadeError` with
 * a `code`.
 */
export interface Database<V = unknown, K extends Key = string> extends AsyncDisposable {
  /** Reads the value of a key as its raw stored bytes. Resolves to `undefined` if the key does not exist. */
  get(key: Key, options: AsBytes): Promise<Uint8Array | undefined>
  /**
   * Reads the value of a key. Resolves to `undefined` if the key does not exist or has expired.
   * @throws `TypeError` or `RangeError` if the key is invalid.
   * @throws `CASKADE_CORRUPTION` if the stored data is corrupt.
   * @throws `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is unreachable or closed.
   * @example
   * ```ts
   * await db.put('user:1', { name: 'Ada' })
   * const user = await db.get<{ name: string }>('user:1')
   * console.log(user?.name) // Ada
   * ```
   */
  get<T extends V = V>(key: Key): Promise<T | undefined>
  /** Reads several values as their raw stored bytes, in the order of `keys`. A missing key gives `undefined`. */
  getMany(keys: readonly Key[], options: AsBytes): Promise<(Uint8Array | undefined)[]>
  /**
   * Reads several values, in the order of `keys`. A missing key gives `undefined`. With a server, the read is atomic
   * for keys in strong buckets, and takes up to 200,000 keys.
   * @throws `TypeError` or `RangeError` if a key is invalid.
   * @throws `CASKADE_CORRUPTION` if the stored data is corrupt.
   * @throws `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is unreachable or closed.
   * @example
   * ```ts
   * await db.put('a', 1)
   * console.log(await db.getMany(['a', 'missing'])) // [ 1, undefined ]
   * ```
   */
  getMany<T extends V = V>(keys: readonly Key[]): Promise<(T | undefined)[]>
  /** Reads a record with its version, expiry and raw value bytes. Resolves to `undefined` if the key does not exist. */
  getEntry(key: Key, options: AsBytes): Promise<Entry<Uint8Array, K> | undefined>
  /**
   * Reads a record with its version and expiry time. Resolves to `undefined` if the key does not exist.
   * @throws `TypeError` or `RangeError` if the key is invalid.
   * @throws `CASKADE_CORRUPTION` if the stored data is corrupt.
   * @throws `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is unreachable or closed.
   * @example
   * ```ts
   * await db.put('session:1', 'ada', { ttl: 60_000 })
   * const entry = await db.getEntry('session:1')
   * console.log(entry?.version, entry?.expiresAt)
   * ```
   */
  getEntry<T extends V = V>(key: Key): Promise<Entry<T, K> | undefined>
  /** Resolves to whether the key exists and has not expired. */
  has(key: Key): Promise<boolean>

  /**
   * Writes a record, replacing any previous value and expiry. Resolves to the record's new version.
   *
   * Once the promise resolves, the write survives a process crash. The `durability` setting determines whether it also
   * survives a power loss.
   * @throws `TypeError` or `RangeError` if the key, the value or an option is invalid.
   * @throws `CASKADE_TOO_LARGE` if the value exceeds a server's size limit.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * await db.put('user:1', { name: 'Ada' })
   * await db.put('session:1', 'ada', { ttl: 60_000 }) // expires in a minute
   * ```
   */
  put(
    key: Key,
    value: V,
    options?: PutOptions & ContextOption & { ifVersion?: undefined; ifNotExists?: undefined },
  ): Promise<number>
  /**
   * Writes a record only if the conditions hold (compare-and-set). Resolves to the record's new version, or to
   * `undefined` if a condition fails.
   * @throws `TypeError` or `RangeError` if the key, the value or an option is invalid, or a condition is `undefined`.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * const version = await db.put('seat:12', 'Ada', { ifNotExists: true })
   * if (version !== undefined) await db.put('seat:12', 'Grace', { ifVersion: version })
   * ```
   */
  put(key: Key, value: V, options: PutOptions & Condition): Promise<number | undefined>
  /**
   * Deletes a record. Resolves to `true` if it was deleted, or to `false` if the key does not exist or `ifVersion` does
   * not match.
   * @throws `TypeError` or `RangeError` if the key or an option is invalid.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is read-only, unreachable or
   * closed. Nothing was deleted.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * await db.put('session:1', 'ada')
   * console.log(await db.del('session:1')) // true
   * ```
   */
  del(key: Key, options?: Pick<Condition, 'ifVersion'> & ContextOption): Promise<boolean>
  /**
   * Sets the expiry of an existing record to `ttl` milliseconds from now, without changing its value. `null` removes
   * the expiry. Resolves to the record's new version, or to `undefined` if the key does not exist or `ifVersion` does
   * not match.
   * @throws `TypeError` or `RangeError` if the key, `ttl` or an option is invalid, or the record has siblings.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * await db.put('session:1', 'ada')
   * await db.expire('session:1', 60_000) // expires in a minute
   * ```
   */
  expire(key: Key, ttl: number | null, options?: Pick<Condition, 'ifVersion'>): Promise<number | undefined>
  /**
   * Applies several writes atomically: all or none take effect, even after a crash. Resolves to `true`, or to `false`
   * if a condition fails, in which case nothing is written. Conditions refer to the state before the batch.
   * @throws `TypeError` or `RangeError` if an operation is invalid.
   * @throws `CASKADE_TOO_LARGE` if the batch exceeds a server's size limit.
   * @throws `CASKADE_WRONG_BUCKET_KIND` if the batch uses a multi-master bucket, and has several operations.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * const isApplied = await db.batch([
   *   { type: 'put', key: 'user:2', value: { name: 'Grace' }, ifNotExists: true },
   *   { type: 'del', key: 'invitation:2' },
   * ])
   * console.log(isApplied)
   * ```
   */
  batch(operations: readonly BatchOperation<V>[]): Promise<boolean>
  /**
   * Atomic read-modify-write: replaces a value with the result of `change`, and resolves to the new value. `change`
   * receives `undefined` if the key does not exist, and is called again with the newer value after a conflicting write.
   * The record keeps its expiry unless `ttl` is given. The updates of one key by one database take turns, for up to a
   * second each.
   *
   * In a multi-master bucket it is a conditional write, unless you have chosen availability: see
   * `UpdateOptions.conditional`. A concurrent update then becomes a sibling, or the last one wins.
   * @throws `TypeError` if the new value is invalid, the key holds a Redis collection, or the record has siblings and
   * the `merge` option is not set.
   * @throws `CASKADE_TOO_MANY_CONFLICTS` after a minute of conflicts. Nothing was written.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * const visits = await db.update<number>('visits', (count = 0) => count + 1)
   * console.log(visits)
   * ```
   */
  update<T extends V = V>(
    key: Key,
    change: (value: T | undefined) => T | Promise<T>,
    options?: UpdateOptions,
  ): Promise<T>
  /**
   * Runs an optimistic transaction, and resolves to the result of `run`. The writes made through `tx` commit atomically
   * when `run` returns. If `run` throws, nothing is written and the error is rethrown.
   *
   * If a record that `run` has read changes before the commit, `run` is called again. It should therefore use only
   * `tx`, and have no side effects.
   * @throws `CASKADE_TOO_MANY_CONFLICTS` after a minute of conflicts. Nothing was written.
   * @throws `CASKADE_WRONG_BUCKET_KIND` if it reads a key in a multi-master bucket.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is
   * read-only, full, unreachable or closed. Nothing was written.
   * @throws `CASKADE_UNCERTAIN` if the outcome is unknown, as after a server timeout or a failed fsync.
   * @example
   * ```ts
   * await db.transaction(async (tx) => {
   *   const [ada = 10, grace = 0] = await tx.getMany<number>(['ada', 'grace'])
   *   tx.put('ada', ada - 3)
   *   tx.put('grace', grace + 3)
   * })
   * ```
   */
  transaction<T>(run: (tx: Transaction<V, K>) => T | Promise<T>): Promise<T>
  /**
   * Deletes all records in a range or, without an argument, all records in the database. In a cluster this is not
   * atomic, and may fail partway.
   * @throws `TypeError` if the range or one of its bounds is passed as `undefined`, which would delete more than
   * intended.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is read-only, unreachable or
   * closed.
   * @throws `CASKADE_UNCERTAIN` if records may have been deleted, or may still be, as after a timeout.
   * @example
   * ```ts
   * await db.clear({ prefix: 'session:' })
   * console.log(await db.keys({ prefix: 'session:' }).toArray()) // []
   * ```
   */
  clear(range?: KeyRange): Promise<void>

  /**
   * Lists the keys in a range, in key order.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` from the iteration if the database is
   * corrupt, unreachable or closed.
   * @example
   * ```ts
   * const lastTen = await db.keys({ prefix: 'user:', reverse: true, limit: 10 }).toArray()
   * console.log(lastTen)
   * ```
   */
  keys(options?: ScanOptions): Results<K>
  /** Lists the `[key, value]` pairs in a range, in key order, with values as their raw stored bytes. */
  entries(options: ScanOptions & AsBytes): Results<[K, Uint8Array]>
  /**
   * Lists the `[key, value]` pairs in a range, in key order.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` from the iteration if the database is
   * corrupt, unreachable or closed.
   * @example
   * ```ts
   * for await (const [key, user] of db.entries<{ name: string }>({ prefix: 'user:' })) {
   *   console.log(key, user.name)
   * }
   * ```
   */
  entries<T extends V = V>(options?: ScanOptions): Results<[K, T]>
  /** Lists the records in a range with their versions and expiry times, and with values as their raw stored bytes. */
  scan(options: ScanOptions & AsBytes): Results<Entry<Uint8Array, K>>
  /**
   * Lists the records in a range, in key order, with their values, versions and expiry times.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` from the iteration if the database is
   * corrupt, unreachable or closed.
   * @example
   * ```ts
   * for await (const { key, version, expiresAt } of db.scan({ prefix: 'session:', limit: 100 })) {
   *   console.log(key, version, expiresAt)
   * }
   * ```
   */
  scan<T extends V = V>(options?: ScanOptions): Results<Entry<T, K>>
  /**
   * Opens a resumable change stream (change data capture). It delivers every write after `since` exactly once, in a
   * total order, and keeps the events of a commit together. The stream survives leader changes and lost connections,
   * and ends when the database is closed. It requires the history: see `history`. For multi-master buckets, see
   * `StreamOptions.multiMaster`.
   * @throws `CASKADE_HISTORY_OFF` from the iteration if the history is off.
   * @throws `CASKADE_BAD_CURSOR` from the iteration if the cursor is malformed or from another database.
   * @throws `CASKADE_TOO_OLD` from the iteration if the next change is no longer retained. Restart from `'snapshot'`.
   * @example
   * ```ts
   * await db.history(true)
   * for await (const event of db.watch({ prefix: 'user:', since: 'snapshot' })) {
   *   if (event.type === 'put') console.log(event.key, event.value)
   *   if (event.last) break // to resume later, pass event.cursor as since
   * }
   * ```
   */
  watch<T extends V = V>(options: StreamOptions): AsyncIterable<StreamChange<T, K>>
  /**
   * Streams every write made after this call, in order, until the database is closed. Expiry causes no event. In a
   * cluster, changes are ordered only per key. For a resumable stream, pass `since`.
   * @throws `CASKADE_TOO_OLD` from the iteration if the reader is over 16 MiB behind in its own changes. With a
   * server, a lost connection or a leader change also causes this error. Watch again, then reread the records.
   * @throws `CASKADE_WRONG_BUCKET_KIND` from the iteration if keys with the prefix can be multi-master, which needs
   * `since`. See `WatchOptions.multiMaster`.
   * @example
   * ```ts
   * const changes = db.watch({ prefix: 'user:' })
   * await db.put('user:1', 'Ada')
   * for await (const change of changes) {
   *   if (change.type === 'put') console.log(change.key, change.value) // user:1 Ada
   *   break
   * }
   * ```
   */
  watch<T extends V = V>(options?: WatchOptions): AsyncIterable<Change<T, K>>
  /**
   * Configures the history, which retains recent writes for `watch` with `since`, and resolves to its state.
   *
   * `true` or an options object turns the history on. `false` turns it off and deletes the retained changes. Without an
   * argument, the call only returns the state. The history is off in a new database.
   * @throws `TypeError` or `RangeError` if an option is invalid.
   * @throws `CASKADE_WRONG_STORE` if the history is turned on in a Bitcask store.
   * @example
   * ```ts
   * const state = await db.history({ keepMs: 7 * 86_400_000 })
   * if (state.isOn) console.log(state.oldest, state.newest)
   * ```
   */
  history(options?: HistoryOptions | boolean): Promise<HistoryState>

  /**
   * Creates a secondary index on properties of JSON records, and resolves once the existing records are indexed. From
   * then on, each write updates the record and the index atomically. The call is idempotent.
   *
   * The name has 1 to 64 letters, digits, `_`, `-` and `.`, and does not start with a dot.
   * @throws `TypeError` or `RangeError` if the name or the definition is invalid.
   * @throws `CASKADE_INDEX_EXISTS` if an index with this name has another prefix or other paths.
   * @throws `CASKADE_UNKNOWN_INDEX` if the index is dropped before it is ready.
   * @throws `CASKADE_DISK_FULL` if a full disk stalls the build.
   * @throws `CASKADE_WRONG_STORE` in a Bitcask store.
   * @throws `CASKADE_WRONG_BUCKET_KIND` if the prefix covers a multi-master bucket's keys and others.
   * @example
   * ```ts
   * await db.createIndex('by-city', { prefix: 'user:', paths: ['address.city', 'age'] })
   * console.log(await db.query('by-city', { eq: ['London'] }).toArray())
   * ```
   */
  createIndex<T extends V = V>(name: string, options: IndexOptions<T>): Promise<void>
  /**
   * Removes a secondary index, but not its records. Resolves to whether the index existed.
   * @throws `TypeError` or `RangeError` if the name is invalid.
   * @example
   * ```ts
   * await db.createIndex('by-name', { paths: ['name'] })
   * console.log(await db.dropIndex('by-name')) // true
   * ```
   */
  dropIndex(name: string): Promise<boolean>
  /**
   * Lists the secondary indexes with their build status, in the order of their creation.
   * @example
   * ```ts
   * for (const { name, paths, isReady } of await db.indexes()) {
   *   console.log(name, paths, isReady)
   * }
   * ```
   */
  indexes(): Promise<IndexState[]>
  /** Finds records through a secondary index, in index order, with values as their raw stored bytes. */
  query(index: string, options: QueryOptions & AsBytes): QueryResults<Entry<Uint8Array, K>>
  /**
   * Finds records through a secondary index, in index order.
   * @throws `TypeError` or `RangeError` if an option is invalid.
   * @throws `CASKADE_UNKNOWN_INDEX` from reading the results if the index does not exist.
   * @throws `CASKADE_INDEX_NOT_READY` from reading the results if the index is still being built.
   * @throws `CASKADE_BAD_CURSOR` from reading the results if `cursor` is malformed or from another query.
   * @example
   * ```ts
   * await db.createIndex('by-city', { prefix: 'user:', paths: ['address.city', 'age'] })
   * for await (const { key, value } of db.query('by-city', { eq: ['London'], gte: 18 })) {
   *   console.log(key, value)
   * }
   * ```
   */
  query<T extends V = V>(index: string, options?: QueryOptions): QueryResults<Entry<T, K>>

  /**
   * Measures the disk space that the database uses, and estimates how much of it is live data. In a cluster, both
   * figures are sums over all nodes, so a record counts once for each replica.
   * @throws `CASKADE_IO` if the directory cannot be read.
   * @throws `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if a node is unreachable, or the database is closed.
   * @throws `CASKADE_FORBIDDEN` if a server's user may not run `INFO`.
   * @example
   * ```ts
   * const { diskBytes, liveBytes } = await db.diskUsage()
   * console.log(`${diskBytes} bytes on disk, of which about ${liveBytes} are live`)
   * ```
   */
  diskUsage(): Promise<DiskUsage>
  /**
   * Rewrites all files without the records that were overwritten, deleted or expired before the call, and resolves once
   * the old files are deleted. Reads and writes continue meanwhile. Background compactions already keep the disk usage
   * in proportion to the live data, so call this only to free space at once, as after a large deletion.
   *
   * A cluster compacts one node at a time, and `timeoutMs` does not limit the total time. If a node fails, the others
   * are still compacted, and the error names the node.
   * @throws `TypeError` if an option is invalid.
   * @throws `CASKADE_DISK_FULL` or `CASKADE_CORRUPTION` if the new files have no room, or the old ones are corrupt.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if the database is read-only, a node is
   * unreachable, or the database is closed.
   * @throws `CASKADE_FORBIDDEN` if a server's user may not run `CASKADE.COMPACT`.
   * @example
   * ```ts
   * await db.clear({ prefix: 'import:' })
   * await db.compact()
   * console.log(await db.diskUsage())
   * ```
   */
  compact(options?: CompactOptions): Promise<void>

  /**
   * Closes the database and ends its change streams. It first waits for pending reads or in-flight requests, and an
   * embedded database then releases its directory lock. Later reads and writes throw `CASKADE_CLOSED`. Closing again
   * does nothing, and `await using` closes automatically.
   * @example
   * ```ts
   * await db.put('user:1', { name: 'Ada' })
   * await db.close()
   * ```
   */
  close(): Promise<void>
}

/** The results of a range read on an embedded database, which can also be iterated synchronously with `for … of`. */
export interface EmbeddedResults<T> extends Results<T>, Iterable<T> {}

/**
 * A database that runs in this process, in a directory or in memory. It adds synchronous calls and `backup` to
 * `Database`.
 */
export interface EmbeddedDatabase<V = unknown, K extends Key = string> extends Database<V, K> {
  /** Synchronously reads the value of a key as its raw stored bytes. Returns `undefined` if the key does not exist. */
  getSync(key: Key, options: AsBytes): Uint8Array | undefined
  /**
   * Synchronously reads the value of a key. Returns `undefined` if the key does not exist or has expired. Unlike `get`,
   * it blocks the event loop if the value must be read from disk.
   * @throws `TypeError` or `RangeError` if the key is invalid.
   * @throws `CASKADE_CORRUPTION` if the stored data is corrupt.
   * @throws `CASKADE_CLOSED` if the database is closed.
   */
  getSync<T extends V = V>(key: Key): T | undefined
  /**
   * Synchronously writes a record. Returns its new version, or `undefined` if a condition fails. On return, the write
   * survives a process crash, but the call does not wait for the fsync that `durability` may require.
   * @throws `TypeError` or `RangeError` if the key, the value or an option is invalid.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_DISK_FULL` or `CASKADE_CLOSED` if the database is read-only, full or closed.
   */
  putSync(key: Key, value: V, options?: PutOptions & Condition): number | undefined
  /**
   * Synchronously deletes a record. Returns `false` if the key does not exist or `ifVersion` does not match. The call
   * does not wait for the fsync that `durability` may require.
   * @throws `TypeError` or `RangeError` if the key or an option is invalid.
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the database is read-only or closed.
   */
  delSync(key: Key, options?: Pick<Condition, 'ifVersion'>): boolean
  /**
   * Runs the synchronous function `apply` exactly once as a transaction, and resolves to its result. Use `getSync`,
   * `putSync` and `delSync` inside. No other call runs in between, and the writes commit atomically. If `apply` throws,
   * nothing is written and the error is rethrown.
   * @throws `TypeError` if `apply` returns a promise.
   * @throws `CASKADE_UNCERTAIN` if an fsync fails, so that the writes may not be durable.
   * @example
   * ```ts
   * import { open } from 'caskade'
   *
   * await using bank = await open<number>('./bank')
   * await bank.atomic(() => {
   *   bank.putSync('ada', (bank.getSync('ada') ?? 10) - 3)
   *   bank.putSync('grace', (bank.getSync('grace') ?? 0) + 3)
   * })
   * ```
   */
  atomic<T>(apply: () => T): Promise<T>
  /**
   * Writes a consistent copy of the database, as of this call, to a new or empty directory. Writes can continue
   * meanwhile. The copy shares files through hard links where possible, and `open` can open it.
   * @throws `CASKADE_IO` if the directory is not empty, or the copy cannot be written.
   * @throws `TypeError` if the database is in memory.
   * @example
   * ```ts
   * import { open } from 'caskade'
   *
   * await using local = await open('./data')
   * await local.backup(`./backups/${Date.now()}`)
   * ```
   */
  backup(directory: string): Promise<void>

  /**
   * Lists the keys in a range, in key order. Iterate with `for await` or `for … of`, or call `toArray`.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION` or `CASKADE_CLOSED` from the iteration if the database is corrupt or closed.
   * @example
   * ```ts
   * const lastTen = await db.keys({ prefix: 'user:', reverse: true, limit: 10 }).toArray()
   * console.log(lastTen)
   * ```
   */
  keys(options?: ScanOptions): EmbeddedResults<K>
  /** Lists the `[key, value]` pairs in a range, in key order, with values as their raw stored bytes. */
  entries(options: ScanOptions & AsBytes): EmbeddedResults<[K, Uint8Array]>
  /**
   * Lists the `[key, value]` pairs in a range, in key order. Iterate with `for await` or `for … of`, or call `toArray`.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION` or `CASKADE_CLOSED` from the iteration if the database is corrupt or closed.
   * @example
   * ```ts
   * for await (const [key, user] of db.entries<{ name: string }>({ prefix: 'user:' })) {
   *   console.log(key, user.name)
   * }
   * ```
   */
  entries<T extends V = V>(options?: ScanOptions): EmbeddedResults<[K, T]>
  /** Lists the records in a range with their versions and expiry times, and with values as their raw stored bytes. */
  scan(options: ScanOptions & AsBytes): EmbeddedResults<Entry<Uint8Array, K>>
  /**
   * Lists the records in a range, in key order, with their values, versions and expiry times. Iterate with `for await`
   * or `for … of`, or call `toArray`.
   * @throws `TypeError` if an option is invalid, or a listed key is not UTF-8 and `keyEncoding` is not `'bytes'`.
   * @throws `RangeError` from the iteration if `limit` is negative or `NaN`.
   * @throws `CASKADE_CORRUPTION` or `CASKADE_CLOSED` from the iteration if the database is corrupt or closed.
   * @example
   * ```ts
   * for await (const { key, version, expiresAt } of db.scan({ prefix: 'session:', limit: 100 })) {
   *   console.log(key, version, expiresAt)
   * }
   * ```
   */
  scan<T extends V = V>(options?: ScanOptions): EmbeddedResults<Entry<T, K>>
}
