/**
 * A key: text, which is stored as UTF-8, or bytes. 1 to 65,535 bytes. Keys are sorted by their bytes.
 */
export type Key = string | Uint8Array

/** Returns values as the bytes that are stored, whatever their type. */
export interface AsBytes {
  encoding: 'bytes'
}

export interface PutOptions {
  /** Milliseconds until the record expires; by default, it never does. */
  ttl?: number | undefined
}

/** The write happens only if these hold; nothing comes between the check and the write. `undefined` is a `TypeError`. */
export interface Condition {
  /** The record has this version. `0`: there is no record. */
  ifVersion?: number
  /** There is no record. */
  ifNotExists?: boolean
}

export interface KeyRange {
  /** Keys that begin with this. */
  prefix?: Key
  gt?: Key
  gte?: Key
  lt?: Key
  lte?: Key
}

export interface ScanOptions extends KeyRange {
  /** From the last key to the first. */
  reverse?: boolean
  /** At most so many records. */
  limit?: number
}

export interface Entry<V = unknown, K extends Key = string> {
  key: K
  value: V
  /** Grows with every write of the record. In a multi-master bucket it only changes. */
  version: number
  /** Milliseconds since the epoch; `undefined`: never. */
  expiresAt: number | undefined
}

export type BatchOperation<V = unknown> =
  | ({ type: 'put'; key: Key; value: V } & PutOptions & Condition)
  | ({ type: 'del'; key: Key } & Pick<Condition, 'ifVersion'>)

export type Change<V = unknown, K extends Key = string> =
  | ({ type: 'put' } & Entry<V, K>)
  | { type: 'del'; key: K; version: number }
  /** `clear` deleted the keys from `gte` up to `lt`, or all from `gte` on. */
  | { type: 'clear'; gte: Uint8Array; lt: Uint8Array | undefined; version: number }

export interface WatchOptions {
  /** Only changes of keys that begin with this. */
  prefix?: Key
  /** Ends the iteration: it throws the signal's reason. */
  signal?: AbortSignal
}

export interface StreamOptions extends WatchOptions {
  /**
   * The cursor of a change: those after it. A date: those from then on. `'snapshot'`: a `put` for each record, and then
   * all changes.
   */
  since: string | Date
}

/** An event of `watch` with `since`. */
export type StreamChange<V = unknown, K extends Key = string> = (
  | Change<V, K>
  /** Nothing has changed under the prefix up to this cursor. */
  | { type: 'progress' }
  /** Writes may be lost, or have gone past the history: read all records again. */
  | { type: 'reset' }
) & {
  /** Pass it as `since` to go on after this event, at any node. Until a snapshot is complete it is `'snapshot'`. */
  cursor: string
  /** It ends a commit: the events so far leave the records as they have been at one moment. */
  last: boolean
}

export interface HistoryOptions {
  /** So long changes are kept. At first one day. */
  keepMs?: number
  /** The oldest changes go earlier if the history takes more of one disk. At first 4 GiB. */
  bytesMax?: number
}

export type HistoryState =
  | { isOn: false }
  | (Required<HistoryOptions> & {
      isOn: true
      /** The oldest cursor from which changes can be read. */
      oldest: string
      /** From this cursor on come the changes that are made from now on. */
      newest: string
      /** The span that is really kept. */
      keptMs: number
      /** About so much disk space it takes. In a cluster: at one node. */
      bytes: number
    })

/**
 * Results in the order of their keys. Each iteration begins anew, and sees the database as it is at that time.
 * With a server, it also sees some writes that are made while it goes on.
 */
export interface Results<T> extends AsyncIterable<T> {
  toArray(): Promise<T[]>
}

/** In ascending order: `null`, `false`, `true`, numbers, and strings by their UTF-8 bytes. */
export type IndexValue = null | boolean | number | string

/** The paths to what an index can take from a `T`: its members that are no objects, with dots between the names. */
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

export interface IndexOptions<T = unknown> {
  /** Only records whose keys begin with this. Default: all. */
  prefix?: string
  /** One to four, such as `customer.id`. An array at one of them gives an entry for each element. */
  paths: readonly IndexPath<T>[]
}

export interface QueryOptions {
  /** The values at the first paths of the index. */
  eq?: readonly IndexValue[]
  /** This and the next four are for the value at the path after those. */
  gt?: IndexValue
  gte?: IndexValue
  lt?: IndexValue
  lte?: IndexValue
  startsWith?: string
  /** From the last value to the first. */
  reverse?: boolean
  /** At most so many records. */
  limit?: number
  /** Goes on after a `page` of the same query. */
  cursor?: string | undefined
}

/** Records in the order of their values. One that changes meanwhile may come twice, or not at all. */
export interface QueryResults<T> extends Results<T> {
  /** Up to `limit` records, and the cursor for those after them. `undefined`: none follow. The last page may be empty. */
  page(): Promise<{ entries: T[]; cursor: string | undefined }>
  /** Why it may find nothing or too much, in words for people: the index is empty, or has values of another type. */
  explain(): Promise<string | undefined>
}

export interface IndexState {
  name: string
  prefix: string
  paths: readonly string[]
  /** Until then, queries fail with `CASKADE_INDEX_NOT_READY`. */
  isReady: boolean
  /** While it is not ready: about so many records have been indexed. */
  scanned?: number
  /** Why it is not being built now, such as a full disk. */
  problem?: { code: string; message: string }
  /** Records that lack entries: for more than 1,000 elements, arrays at two paths, a key of more than 4,096 bytes. */
  skipped: { longArrays: number; twoArrays: number; longKeys: number; unmatched?: number }
  /** Only if it has no entries although there are records: why. `skipped.unmatched` counts those that were looked at, up to 100. */
  hint?: string
}

/**
 * What the function of `Database.transaction` reads and writes with. It sees its own writes. Until it has ended, nobody else
 * does: so `getEntry` tells version 0 for them.
 */
export interface Transaction<V = unknown, K extends Key = string>
  extends Pick<Database<V, K>, 'get' | 'getMany' | 'getEntry' | 'has'> {
  put(key: Key, value: V, options?: PutOptions): void
  del(key: Key): void
}

/**
 * A database of records: `V` is the type of its values, `K` the type in which it returns keys.
 *
 * Values are strings, bytes (`Uint8Array`), and what JSON can hold: `null`, booleans, finite numbers, arrays and plain
 * objects. They are returned as the type that was written, bytes always as a `Buffer`. Others, such as `undefined`, a `Date` or a `Map`, are a
 * `TypeError`.
 */
export interface Database<V = unknown, K extends Key = string> extends AsyncDisposable {
  /** `undefined`: there is no record. */
  get(key: Key, options: AsBytes): Promise<Uint8Array | undefined>
  get<T extends V = V>(key: Key): Promise<T | undefined>
  /** Values in the order of `keys`. */
  getMany(keys: readonly Key[], options: AsBytes): Promise<(Uint8Array | undefined)[]>
  getMany<T extends V = V>(keys: readonly Key[]): Promise<(T | undefined)[]>
  /** The value with its version and expiry. */
  getEntry(key: Key, options: AsBytes): Promise<Entry<Uint8Array, K> | undefined>
  getEntry<T extends V = V>(key: Key): Promise<Entry<T, K> | undefined>
  has(key: Key): Promise<boolean>

  /** Resolves to the record's new version, or to `undefined` if a condition does not hold. */
  put(key: Key, value: V, options?: PutOptions & { ifVersion?: undefined; ifNotExists?: undefined }): Promise<number>
  put(key: Key, value: V, options: PutOptions & Condition): Promise<number | undefined>
  /** Resolves to whether a record was deleted. */
  del(key: Key, options?: Pick<Condition, 'ifVersion'>): Promise<boolean>
  /**
   * Changes only the expiry of a record that exists: to `ttl` milliseconds from now, or with `null` to never. Resolves to the
   * record's new version, or to `undefined` if there is no record or the condition does not hold.
   */
  expire(key: Key, ttl: number | null, options?: Pick<Condition, 'ifVersion'>): Promise<number | undefined>
  /** All operations or none, also after a crash. Resolves to `false` if a condition does not hold. */
  batch(operations: readonly BatchOperation<V>[]): Promise<boolean>
  /**
   * Replaces a value by what `change` returns for it, and resolves to that. If another write came first, `change` is called
   * again, with the newer value. The record keeps its expiry unless `ttl` is given.
   */
  update<T extends V = V>(key: Key, change: (value: T | undefined) => T | Promise<T>, options?: PutOptions): Promise<T>
  /**
   * Makes all writes of `run` at once, or none if it throws, and resolves to what it returns. If others have changed a record
   * that it has read, `run` is called again, as often as needed. So it should do nothing else that must happen only once.
   */
  transaction<T>(run: (tx: Transaction<V, K>) => T | Promise<T>): Promise<T>
  /** Deletes all records of a range; without an argument, all there are. A range or bound that is `undefined` is a `TypeError`. */
  clear(range?: KeyRange): Promise<void>

  keys(options?: ScanOptions): Results<K>
  /** Keys with their values. */
  entries(options: ScanOptions & AsBytes): Results<[K, Uint8Array]>
  entries<T extends V = V>(options?: ScanOptions): Results<[K, T]>
  /** Keys with all that is known of their records. */
  scan(options: ScanOptions & AsBytes): Results<Entry<Uint8Array, K>>
  scan<T extends V = V>(options?: ScanOptions): Results<Entry<T, K>>
  /**
   * Every write after a cursor: once, in one order, and each commit in one piece. It needs `history`. It goes on through
   * changes of leaders and lost connections, and ends when the database is closed. Throws `CASKADE_TOO_OLD` if the next
   * change is no longer kept.
   */
  watch<T extends V = V>(options: StreamOptions): AsyncIterable<StreamChange<T, K>>
  /**
   * Every write from now on, in order. Records that expire are no change. Ends when the database is closed. Throws
   * `CASKADE_TOO_OLD` if the reader is so slow that the next change is no longer kept. With a server, also if a
   * connection ends or a leader changes. In a cluster, only the changes of each key are in order.
   */
  watch<T extends V = V>(options?: WatchOptions): AsyncIterable<Change<T, K>>
  /**
   * With `true` or options it switches the history on, which keeps every write for `watch` with `since`. `false` switches
   * it off, and removes it. Without an argument it changes nothing. Resolves to what is kept.
   */
  history(options?: HistoryOptions | boolean): Promise<HistoryState>

  /**
   * Creates an index on values in JSON records, and resolves when the existing ones are in it. From then on each write changes
   * the record and the index together. The same call again does nothing.
   */
  createIndex<T extends V = V>(name: string, options: IndexOptions<T>): Promise<void>
  /** Resolves to whether there was one. */
  dropIndex(name: string): Promise<boolean>
  indexes(): Promise<IndexState[]>
  /** The records that have these values at the paths of an index. */
  query(index: string, options: QueryOptions & AsBytes): QueryResults<Entry<Uint8Array, K>>
  query<T extends V = V>(index: string, options?: QueryOptions): QueryResults<Entry<T, K>>

  close(): Promise<void>
}

/** Results that can also be read with `for … of`. */
export interface EmbeddedResults<T> extends Results<T>, Iterable<T> {}

/** A database in a directory of this process. It can also be used without promises. */
export interface EmbeddedDatabase<V = unknown, K extends Key = string> extends Database<V, K> {
  getSync(key: Key, options: AsBytes): Uint8Array | undefined
  getSync<T extends V = V>(key: Key): T | undefined
  /** When it returns, the write survives a crash of the process. `durability` is not awaited. */
  putSync(key: Key, value: V, options?: PutOptions & Condition): number | undefined
  delSync(key: Key, options?: Pick<Condition, 'ifVersion'>): boolean
  /**
   * Runs `apply`, which must not be asynchronous. All its writes happen, or none if it throws. Nothing comes between its
   * reads and its writes.
   */
  atomic<T>(apply: () => T): Promise<T>
  /** Writes a copy of the database, as it is now, to a directory that is empty or absent. */
  backup(directory: string): Promise<void>

  keys(options?: ScanOptions): EmbeddedResults<K>
  entries(options: ScanOptions & AsBytes): EmbeddedResults<[K, Uint8Array]>
  entries<T extends V = V>(options?: ScanOptions): EmbeddedResults<[K, T]>
  scan(options: ScanOptions & AsBytes): EmbeddedResults<Entry<Uint8Array, K>>
  scan<T extends V = V>(options?: ScanOptions): EmbeddedResults<Entry<T, K>>
}
