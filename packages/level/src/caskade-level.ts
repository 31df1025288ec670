import { existsSync } from 'node:fs'
import {
  type BorrowedRecord,
  borrowPlain,
  destroyStore,
  type EncryptionOptions,
  encryptStore,
  expiryAfter,
  isOfCollection,
  ownedCopy,
  rangesSparingPages,
  repairStore,
  type Store,
  storeExists,
  textOf,
  Utf8Scratch,
  withMembers,
  withoutHead,
} from '@caskade/engine'
import {
  type AsyncReads,
  asyncReadsOf,
  kindOf,
  notLoaded,
  openWholeStore,
  prefetchPlainAt,
  threadTurn,
  withMembersLater,
  yieldAfter,
  yieldIfDue,
} from '@caskade/engine/internal'
import {
  type AbstractChainedBatch,
  type AbstractIterator,
  type AbstractKeyIterator,
  AbstractLevel,
  type AbstractSnapshot,
  type AbstractValueIterator,
} from 'abstract-level'
import { guardCalls } from './call-guards.js'
import { LevelError, toLevelError, toWriteError } from './level-error.js'
import { EntryIterator, KeyIterator, ValueIterator } from './level-iterators.js'
import {
  type BatchOperation,
  type BatchOptions,
  type ChainedBatchPutOptions,
  type ChainedBatchWriteOptions,
  type DatabaseOptions,
  type DelOptions,
  type ExpiryOptions,
  engineOptions,
  type GetManyOptions,
  type GetOptions,
  type HasManyOptions,
  type HasOptions,
  type IteratorOptions,
  type KeyIteratorOptions,
  type OpenOptions,
  type PutOptions,
  type StartEndOptions,
  type ValueIteratorOptions,
  type WriteOptions,
} from './level-options.js'
import { levelProperty } from './level-property.js'
import { type Encoded, encodedKey, type LevelRange, storedRange } from './level-range.js'
import { LevelSnapshot } from './level-snapshot.js'
import { refuseLevelDb } from './leveldb-directory.js'
import type { ReaderOptions } from './range-reader.js'
import { isZeros } from './stored-key.js'

type MaybePromise<T> = T | Promise<T>

interface ReadContext {
  valueEncoding?: string
  snapshot?: LevelSnapshot
}

interface EncodedOperation {
  type: 'put' | 'del'
  key: Encoded
  value: Encoded
  ttl?: number | undefined
}

/** Number of keys that a `clear` with a limit or a snapshot deletes in one batch. */
const keysPerClear = 1000

const manifest = {
  encodings: { buffer: true, utf8: true, view: true },
  has: true,
  createIfMissing: true,
  errorIfExists: true,
  explicitSnapshots: true,
  getSync: true,
  additionalMethods: { approximateSize: true, compactRange: true },
  signals: { iterators: true },
}

/**
 * A batch that is built by chaining `put` and `del` calls, and committed atomically by `write`. `db.batch()` returns
 * it.
 */
export interface ChainedBatch<TDatabase, KDefault, VDefault>
  extends AbstractChainedBatch<TDatabase, KDefault, VDefault> {
  /** Adds a put to the batch. */
  put(key: KDefault, value: VDefault): this
  /** Adds a put to the batch, with options such as a `ttl` in milliseconds, encodings or a sublevel. */
  put<K = KDefault, V = VDefault>(key: K, value: V, options: ChainedBatchPutOptions<TDatabase, K, V>): this
  /** Commits the batch atomically, and closes it. */
  write(): Promise<void>
  /** Commits the batch atomically, and closes it. With `sync: true`, the promise resolves after an fsync. */
  write(options: ChainedBatchWriteOptions): Promise<void>
}

/** The methods that `CaskadeLevel` inherits from abstract-level, redeclared with this package's option types. */
export interface CaskadeLevel<KDefault, VDefault> {
  /**
   * Reads the value of a key. Resolves to `undefined` if the key does not exist or has expired.
   * @throws `LEVEL_INVALID_KEY` if the key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_CORRUPTION` if the stored data is corrupt.
   * @throws `LEVEL_DATABASE_NOT_OPEN` if the database is closed or has failed to open.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const level = new CaskadeLevel('./db')
   * console.log(await level.get('greeting'))
   * await level.close()
   * ```
   */
  get(key: KDefault): Promise<VDefault | undefined>
  /**
   * Reads the value of a key, with other encodings or from a snapshot. Resolves to `undefined` if the key does not
   * exist.
   * @throws `LEVEL_INVALID_KEY` if the key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_CORRUPTION` if the stored data is corrupt.
   * @throws `LEVEL_DATABASE_NOT_OPEN` if the database is closed or has failed to open.
   */
  get<K = KDefault, V = VDefault>(key: K, options: GetOptions<K, V>): Promise<V | undefined>
  /** Synchronously reads the value of a key, or `undefined` if it does not exist. The database must already be open. */
  getSync(key: KDefault): VDefault | undefined
  /**
   * Synchronously reads the value of a key, with other encodings or from a snapshot. The database must already be open.
   */
  getSync<K = KDefault, V = VDefault>(key: K, options: GetOptions<K, V>): V | undefined
  /** Reads several values, in the order of `keys`. A missing key gives `undefined`. */
  getMany(keys: KDefault[]): Promise<(VDefault | undefined)[]>
  /**
   * Reads several values in the order of `keys`, with other encodings or from a snapshot. A missing key gives
   * `undefined`.
   */
  getMany<K = KDefault, V = VDefault>(keys: K[], options: GetManyOptions<K, V>): Promise<(V | undefined)[]>
  /** Resolves to whether the key exists and has not expired. */
  has(key: KDefault): Promise<boolean>
  /** Resolves to whether the key exists, with another key encoding or in a snapshot. */
  has<K = KDefault>(key: K, options: HasOptions<K>): Promise<boolean>
  /** Resolves to whether each key exists, in the order of `keys`. */
  hasMany(keys: KDefault[]): Promise<boolean[]>
  /** Resolves to whether each key exists, with another key encoding or in a snapshot. */
  hasMany<K = KDefault>(keys: K[], options: HasManyOptions<K>): Promise<boolean[]>
  /**
   * Writes an entry, replacing any previous value and expiry.
   * @throws `LEVEL_INVALID_KEY` if a key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_INVALID_VALUE` if a value is `null`, `undefined` or larger than 256 MiB.
   * @throws `LEVEL_READONLY` if the database is read-only.
   * @throws `LEVEL_IO_ERROR` if the disk is full, or an fsync fails.
   */
  put(key: KDefault, value: VDefault): Promise<void>
  /**
   * Writes an entry, with options such as a `ttl` in milliseconds, `sync` or encodings.
   * @throws `TypeError` or `RangeError` if `options` is not an object, or `ttl` is invalid.
   * @throws `LEVEL_INVALID_KEY` if a key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_INVALID_VALUE` if a value is `null`, `undefined` or larger than 256 MiB.
   * @throws `LEVEL_READONLY` if the database is read-only.
   * @throws `LEVEL_IO_ERROR` if the disk is full, or an fsync fails.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const level = new CaskadeLevel('./db')
   * await level.put('session:1', 'ada', { ttl: 60_000, sync: true })
   * await level.close()
   * ```
   */
  put<K = KDefault, V = VDefault>(key: K, value: V, options: PutOptions<K, V>): Promise<void>
  /**
   * Deletes an entry. A missing key is not an error.
   * @throws `LEVEL_INVALID_KEY` if the key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_READONLY` if the database is read-only.
   */
  del(key: KDefault): Promise<void>
  /** Deletes an entry, with options such as `sync` or a key encoding. A missing key is not an error. */
  del<K = KDefault>(key: K, options: DelOptions<K>): Promise<void>
  /**
   * Applies several puts and deletions atomically: all or none take effect, even after a crash.
   * @throws `LEVEL_INVALID_KEY` if a key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_INVALID_VALUE` if a value is `null`, `undefined` or larger than 256 MiB.
   * @throws `LEVEL_READONLY` if the database is read-only.
   * @throws `LEVEL_IO_ERROR` if the disk is full, or an fsync fails.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const level = new CaskadeLevel('./db')
   * await level.batch([
   *   { type: 'put', key: 'user:2', value: 'Grace' },
   *   { type: 'del', key: 'invitation:2' },
   * ])
   * await level.close()
   * ```
   */
  batch(operations: BatchOperation<this, KDefault, VDefault>[]): Promise<void>
  /**
   * Applies several puts and deletions atomically, with options such as `sync`, encodings or a default `ttl`.
   * @throws `LEVEL_INVALID_KEY` if a key is `null`, `undefined` or longer than 65,535 bytes.
   * @throws `LEVEL_INVALID_VALUE` if a value is `null`, `undefined` or larger than 256 MiB.
   * @throws `LEVEL_READONLY` if the database is read-only.
   * @throws `LEVEL_IO_ERROR` if the disk is full, or an fsync fails.
   */
  batch<K = KDefault, V = VDefault>(
    operations: BatchOperation<this, K, V>[],
    options: BatchOptions<K, V>,
  ): Promise<void>
  /** Starts a chained batch. Nothing is written until its `write` is called. */
  batch(): ChainedBatch<this, KDefault, VDefault>
  /** Iterates over all `[key, value]` entries in key order, as of this call. */
  iterator(): AbstractIterator<this, KDefault, VDefault>
  /**
   * Iterates over the `[key, value]` entries in a range, in key order, as of this call or a given snapshot.
   * @throws `LEVEL_CORRUPTION` from the iteration if the stored data is corrupt.
   * @throws `LEVEL_ABORTED` from the iteration if `signal` is aborted.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const level = new CaskadeLevel('./db')
   * for await (const [key, value] of level.iterator({ gte: 'user:', limit: 10 })) {
   *   console.log(key, value)
   * }
   * await level.close()
   * ```
   */
  iterator<K = KDefault, V = VDefault>(options: IteratorOptions<K, V>): AbstractIterator<this, K, V>
  /** Iterates over all keys in order, as of this call. */
  keys(): AbstractKeyIterator<this, KDefault>
  /** Iterates over the keys in a range, as of this call or a given snapshot. */
  keys<K = KDefault>(options: KeyIteratorOptions<K>): AbstractKeyIterator<this, K>
  /** Iterates over all values in key order, as of this call. */
  values(): AbstractValueIterator<this, KDefault, VDefault>
  /** Iterates over the values in a range, in key order, as of this call or a given snapshot. */
  values<K = KDefault, V = VDefault>(options: ValueIteratorOptions<K, V>): AbstractValueIterator<this, K, V>
}

/**
 * An abstract-level database on Caskade's LSM engine, which replaces `ClassicLevel` of classic-level 3. It cannot open
 * LevelDB directories: copy them with `npx caskade-level convert`.
 *
 * Each instance owns one database directory while it is open. Only one thread of one process may have a directory open
 * for writing. Reads and writes run in the calling thread, and yield to the event loop every 1,000 operations. An
 * asynchronous read waits for the disk in the background.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: the interface only adds option types to inherited methods
export class CaskadeLevel<KDefault = string, VDefault = string> extends AbstractLevel<
  string | Buffer | Uint8Array,
  KDefault,
  VDefault
> {
  readonly #location: string
  readonly #scratch = new Utf8Scratch()
  /** In-flight writes, clears and compactions, which `close()` waits for. */
  readonly #pending = new Set<Promise<unknown>>()
  #closing = new AbortController()
  #opened: Store | undefined

  /**
   * Creates a database for the directory `location`, and starts opening it. Asynchronous calls made meanwhile are
   * queued. The directory and its parents are created if needed, unless `createIfMissing` is `false` or `readOnly` is
   * set. Await `open()` to see why opening fails, such as `LEVEL_LOCKED`.
   * @throws `TypeError` if `location` is not a non-empty string.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const users = new CaskadeLevel<string, { name: string }>('./users', { valueEncoding: 'json' })
   * await users.put('user:1', { name: 'Ada' })
   * console.log(await users.get('user:1')) // { name: 'Ada' }
   * await users.close()
   * ```
   */
  constructor(location: string, options?: DatabaseOptions<KDefault, VDefault>) {
    checkLocation(location)
    super(manifest, options)
    this.#location = location
    guardCalls(this)
  }

  /** The database directory, as passed to the constructor. */
  get location(): string {
    return this.#location
  }

  get #reads(): AsyncReads {
    return asyncReadsOf(this.#store)
  }

  get #store(): Store {
    if (this.#opened === undefined) throw new LevelError('LEVEL_DATABASE_NOT_OPEN', 'Database is not open')
    return this.#opened
  }

  /**
   * Opens the database, or waits for the open that the constructor has started. If the database is already open,
   * `options` are ignored, except that `readOnly` on a writable database is an error.
   * @throws `LEVEL_DATABASE_NOT_OPEN` if opening fails. Its `cause` has the reason, with a code such as:
   * - `LEVEL_LOCKED`: the database is open elsewhere.
   * - `LEVEL_CORRUPTION`: a file is corrupt.
   * - `LEVEL_NOT_SUPPORTED`: the directory holds a LevelDB database, or `multithreading` is set.
   * - `LEVEL_IO_ERROR`: `createIfMissing` or `errorIfExists` forbids the open, an encryption key is wrong, or I/O has
   *   failed.
   * @throws `LEVEL_NOT_SUPPORTED` if `readOnly` is set and this instance is already open for writing.
   * @example
   * ```ts
   * import { CaskadeLevel } from '@caskade/level'
   *
   * const level = new CaskadeLevel('./db')
   * await level.open({ lockWaitMs: 30_000 })
   * await level.close()
   * ```
   */
  override open(options?: OpenOptions): Promise<void> {
    const opened = super.open(options as OpenOptions)
    if (!options?.readOnly) return opened
    return opened.then(() => {
      if (this.#opened === undefined || this.#opened.stats().readOnlyReason !== undefined) return
      throw new LevelError(
        'LEVEL_NOT_SUPPORTED',
        `${this.#location} is already open for writing: close it first, or pass readOnly to the constructor`,
      )
    })
  }

  protected async _open(options: OpenOptions): Promise<void> {
    if (options.multithreading)
      throw new LevelError(
        'LEVEL_NOT_SUPPORTED',
        'multithreading is not supported: open the database in one thread, and let other threads send requests to it',
      )
    refuseLevelDb(this.#location)
    const exists = storeExists(this.#location)
    if (!exists && options.readOnly)
      throw new LevelError('LEVEL_IO_ERROR', `${this.#location}: does not exist (readOnly is true)`)
    if (!exists && !options.createIfMissing)
      throw new LevelError('LEVEL_IO_ERROR', `${this.#location}: does not exist (createIfMissing is false)`)
    if (exists && options.errorIfExists)
      throw new LevelError('LEVEL_IO_ERROR', `${this.#location}: exists (errorIfExists is true)`)
    this.#opened = await openWholeStore(this.#location, {
      ...engineOptions(options),
      signal: this.#closing.signal,
    }).catch(rethrow)
  }

  /**
   * Waits for pending reads and writes, closes the database and releases its lock. If the database is still waiting
   * for the lock, that wait is cancelled.
   */
  override close(): Promise<void> {
    // Cancel the lock wait here, because abstract-level calls `_close` only after `_open` has finished.
    this.#closing.abort(
      new LevelError(
        'LEVEL_LOCKED',
        `${this.#location}: close() was called while open() was still waiting for the directory lock`,
      ),
    )
    const closed = super.close()
    const reset = (): void => {
      this.#closing = new AbortController()
    }
    // Return the original promise: one chained with `then` would settle only after a queued `open()` had changed the
    // database's status.
    closed.then(reset, reset)
    return closed
  }

  protected async _close(): Promise<void> {
    await Promise.allSettled(this.#pending)
    await this.#opened?.close()
    this.#opened = undefined
  }

  protected _get(key: Encoded, options: ReadContext): MaybePromise<Encoded | undefined> {
    const value = this.#reads.now(this.#value, key, options)
    return value === notLoaded ? only(this.#valuesLater([key], options)) : yieldIfDue(value, 1)
  }

  protected _getSync(key: Encoded, options: ReadContext): Encoded | undefined {
    return this.#value(key, options)
  }

  readonly #value = (key: Encoded, { valueEncoding, snapshot }: ReadContext): Encoded | undefined => {
    try {
      const asText = valueEncoding === 'utf8'
      if (snapshot !== undefined) {
        const entry = this.#store.getEntry(encodedKey(key), { snapshot: snapshot.snapshot })
        const value = entry && withoutHead(entry).value
        return value !== undefined && asText ? textOf(value, 0, value.length) : value
      }
      const record = this.#borrow(key)
      if (record === undefined) return undefined
      const isHead = isOfCollection(record.tag)
      return copyValue(isHead ? withMembers(this.#store, encodedKey(key), record) : record, asText)
    } catch (error) {
      throw toWriteError(error)
    }
  }

  async #valuesLater(keys: Encoded[], { valueEncoding, snapshot }: ReadContext): Promise<(Encoded | undefined)[]> {
    const asText = valueEncoding === 'utf8'
    const stored = keys.map(encodedKey)
    try {
      if (snapshot === undefined)
        return await withMembersLater(this.#reads, stored, true, (record) => record && copyValue(record, asText))
      return await this.#reads.borrowLater(stored, { snapshot: snapshot.snapshot }, (record) => {
        if (record === undefined) return undefined
        const { value } = withoutHead({
          tag: record.tag,
          value: record.bytes.subarray(record.valueStart, record.valueEnd),
        })
        return copyValue({ bytes: value, valueStart: 0, valueEnd: value.length }, asText)
      })
    } catch (error) {
      throw toWriteError(error)
    }
  }

  protected _getMany(keys: Encoded[], options: ReadContext): MaybePromise<(Encoded | undefined)[]> {
    // For strings, reading each key is faster than the engine's `getMany`, because it copies neither keys nor values.
    return this.#readMany(keys, options, this.#value, (cold) => this.#valuesLater(cold, options))
  }

  #readMany<T>(
    keys: Encoded[],
    options: ReadContext,
    read: (key: Encoded, options: ReadContext) => T,
    readLater: (keys: Encoded[]) => Promise<T[]>,
  ): MaybePromise<T[]> {
    const readAt = (key: Encoded, i: number): T => {
      prefetchPlainAt(this.#store, keys, i)
      return read(key, options)
    }
    const results = this.#reads.many(keys, readAt, readLater)
    return Array.isArray(results) ? yieldIfDue(results, keys.length) : yieldAfter(results, keys.length)
  }

  protected _has(key: Encoded, options: ReadContext): MaybePromise<boolean> {
    const exists = this.#reads.now(this.#exists, key, options)
    return exists === notLoaded ? only(this.#existLater([key], options)) : yieldIfDue(exists, 1)
  }

  protected _hasMany(keys: Encoded[], options: ReadContext): MaybePromise<boolean[]> {
    return this.#readMany(keys, options, this.#exists, (cold) => this.#existLater(cold, options))
  }

  readonly #exists = (key: Encoded, { snapshot }: ReadContext): boolean => {
    try {
      if (snapshot === undefined) return this.#borrow(key) !== undefined
      return this.#store.getSync(encodedKey(key), { snapshot: snapshot.snapshot }) !== undefined
    } catch (error) {
      throw toWriteError(error)
    }
  }

  async #existLater(keys: Encoded[], { snapshot }: ReadContext): Promise<boolean[]> {
    const options = snapshot && { snapshot: snapshot.snapshot }
    try {
      return await this.#reads.borrowLater(keys.map(encodedKey), options, (record) => record !== undefined)
    } catch (error) {
      throw toWriteError(error)
    }
  }

  #borrow(key: Encoded) {
    if (typeof key === 'string' && this.#scratch.reserve(key.length)) {
      const end = this.#scratch.write(key, 0)
      if (!isZeros(this.#scratch.bytes, end)) return borrowPlain(this.#store, this.#scratch.bytes, 0, end)
    }
    const bytes = encodedKey(key)
    return borrowPlain(this.#store, bytes, 0, bytes.length)
  }

  protected _iterator(options: ReaderOptions) {
    return new EntryIterator<this, KDefault, VDefault>(this, this.#store, options)
  }

  protected _keys(options: ReaderOptions) {
    return new KeyIterator<this, KDefault>(this, this.#store, options)
  }

  protected _values(options: ReaderOptions) {
    return new ValueIterator<this, KDefault, VDefault>(this, this.#store, options)
  }

  protected _snapshot(options: object): AbstractSnapshot {
    return new LevelSnapshot(this.#store.snapshot(), options)
  }

  protected _put(key: Encoded, value: Encoded, options: WriteOptions & ExpiryOptions): MaybePromise<void> {
    try {
      this.#putSync(key, value, options.ttl)
    } catch (error) {
      throw toWriteError(error)
    }
    return this.#acknowledge(options)
  }

  protected _del(key: Encoded, options: WriteOptions): MaybePromise<void> {
    try {
      this.#store.deleteSync(encodedKey(key))
    } catch (error) {
      throw toWriteError(error)
    }
    return this.#acknowledge(options)
  }

  protected _batch(operations: EncodedOperation[], options: WriteOptions): MaybePromise<void> {
    try {
      this.#store.atomic(() => {
        for (const { type, key, value, ttl } of operations) {
          if (type === 'put') this.#putSync(key, value, ttl)
          else this.#store.deleteSync(encodedKey(key))
        }
      })
    } catch (error) {
      throw toWriteError(error)
    }
    return this.#acknowledge(options, operations.length)
  }

  #putSync(key: Encoded, value: Encoded, ttl: number | undefined): void {
    const expiresAt = ttl === undefined ? 0 : expiryAfter(ttl, this.#store.clock.now())
    const scratch = this.#scratch
    if (typeof key === 'string' && typeof value === 'string' && scratch.reserve(key.length + value.length)) {
      const keyEnd = scratch.write(key, 0)
      if (!isZeros(scratch.bytes, keyEnd)) {
        const valueEnd = scratch.write(value, keyEnd)
        this.#store.putFrom(scratch.bytes, 0, keyEnd, scratch.bytes, keyEnd, valueEnd, expiresAt, 0, 0)
        return
      }
    }
    this.#store.putSync(encodedKey(key), typeof value === 'string' ? Buffer.from(value) : value, { expiresAt })
  }

  /** Waits for durability, for the store's backpressure, and periodically for an event loop turn. */
  #acknowledge({ sync }: WriteOptions, operations = 1): MaybePromise<void> {
    const store = this.#store
    const durable = sync ? store.sync() : store.durable()
    const pause = store.backpressure()
    const turn = threadTurn.spend(operations)
    if ((durable ?? pause ?? turn) === undefined) return undefined
    return this.#track(Promise.all([durable, pause, turn]).then(() => {}, rethrow))
  }

  /** Makes `close()` wait for `promise`. */
  #track<T>(promise: Promise<T>): Promise<T> {
    this.#pending.add(promise)
    const forget = () => this.#pending.delete(promise)
    promise.then(forget, forget)
    return promise
  }

  protected _clear(options: LevelRange & { limit: number; reverse: boolean; snapshot?: LevelSnapshot }) {
    return this.#track(this.#clear(options).catch(rethrow))
  }

  async #clear({
    limit,
    reverse,
    snapshot,
    ...bounds
  }: LevelRange & { limit: number; reverse: boolean; snapshot?: LevelSnapshot }): Promise<void> {
    const store = this.#store
    // Reject a clear on a read-only database even if the range has nothing to delete.
    const { readOnlyReason } = store.stats()
    if (readOnlyReason !== undefined) throw new LevelError('LEVEL_READONLY', readOnlyReason)
    const range = storedRange(bounds)
    if (limit < 0 && snapshot === undefined) {
      for (const part of rangesSparingPages(store, range)) await store.deleteRange(part)
      return threadTurn.spend(1)
    }
    const readView = snapshot && { snapshot: snapshot.snapshot }
    let keys: Uint8Array[] = []
    const remove = async () => {
      store.writeSync(keys.map((key) => ({ type: 'delete', key })))
      const count = keys.length
      keys = []
      await this.#acknowledge({}, count)
    }
    let left = limit
    for (const { key, tag } of store.scan({ ...range, ...readView, reverse, keysOnly: true })) {
      if (kindOf(tag) === 'page') continue
      if (left-- === 0) break
      keys.push(key)
      if (keys.length === keysPerClear) await remove()
    }
    await (keys.length > 0 ? remove() : threadTurn.spend(1))
  }

  /** Resolves to the approximate size on disk of the keys in `[start, end)`, in bytes. */
  async approximateSize(start: KDefault, end: KDefault): Promise<number>
  /** Resolves to the approximate size on disk of the keys in `[start, end)`, in bytes, with another key encoding. */
  async approximateSize<K = KDefault>(start: K, end: K, options: StartEndOptions<K>): Promise<number>
  async approximateSize(
    ...args: [start?: unknown, end?: unknown, options?: StartEndOptions<unknown>]
  ): Promise<number> {
    if (args.length < 2) throw new TypeError("The arguments 'start' and 'end' are required")
    if (this.status === 'opening') return this.deferAsync(() => this.approximateSize(...(args as [KDefault, KDefault])))
    const { start, end } = this.#startEnd('approximateSize', ...args)
    return yieldIfDue(this.#store.approximateSize({ gte: start, lt: end }), 1)
  }

  /**
   * Compacts the keys in `[start, end]`, which frees the disk space of overwritten, deleted and expired entries.
   * @throws `LEVEL_READONLY` if the database is read-only.
   */
  async compactRange(start: KDefault, end: KDefault): Promise<void>
  /**
   * Compacts the keys in `[start, end]`, with another key encoding.
   * @throws `LEVEL_READONLY` if the database is read-only.
   */
  async compactRange<K = KDefault>(start: K, end: K, options: StartEndOptions<K>): Promise<void>
  async compactRange(...args: [start?: unknown, end?: unknown, options?: StartEndOptions<unknown>]): Promise<void> {
    if (args.length < 2) throw new TypeError("The arguments 'start' and 'end' are required")
    if (this.status === 'opening') return this.deferAsync(() => this.compactRange(...(args as [KDefault, KDefault])))
    const { start, end } = this.#startEnd('compactRange', ...args)
    await this.#track(
      this.#store.compactRange({ gte: start, lt: Buffer.concat([end, new Uint8Array(1)]) }).catch(rethrow),
    )
  }

  #startEnd(method: string, start: unknown, end: unknown, options?: StartEndOptions<unknown>) {
    if (this.status !== 'open')
      throw new LevelError('LEVEL_DATABASE_NOT_OPEN', `Database is not open: cannot call ${method}()`)
    const keyEncoding = this.keyEncoding(options?.keyEncoding as 'utf8')
    const encode = (key: unknown) => encodedKey(keyEncoding.encode(key as string) as Encoded)
    return { start: encode(start), end: encode(end) }
  }

  /**
   * Returns a statistic by its LevelDB name: `leveldb.num-files-at-levelN`, `leveldb.stats`, `leveldb.sstables` or
   * `leveldb.approximate-memory-usage`. Returns an empty string for other names.
   * @throws `LEVEL_DATABASE_NOT_OPEN` if the database is not open.
   */
  getProperty(property: string): string {
    if (typeof property !== 'string') throw new TypeError("The first argument 'property' must be a string")
    if (this.status !== 'open') throw new LevelError('LEVEL_DATABASE_NOT_OPEN', 'Database is not open')
    return levelProperty(property, () => this.#store.stats())
  }

  /**
   * Deletes the files of a closed database, and its directory if nothing else remains. Does nothing if there is no
   * database.
   * @throws `LEVEL_LOCKED` if the database is open.
   * @throws `LEVEL_NOT_SUPPORTED` if the directory holds a LevelDB database.
   */
  static async destroy(location: string): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    if (storeExists(location)) await destroyStore(location).catch(rethrow)
  }

  /**
   * Repairs a closed, corrupt database so that it can be opened again. It keeps every record with a valid checksum, and
   * moves corrupt files to `lost/`. For an encrypted database, pass its keys as `encryption`.
   * @throws `LEVEL_LOCKED` if the database is open.
   * @throws `LEVEL_NOT_SUPPORTED` if the directory holds a LevelDB database.
   * @throws `LEVEL_IO_ERROR` if the directory does not exist, or an encryption key is wrong or missing.
   */
  static async repair(location: string, { encryption }: Pick<OpenOptions, 'encryption'> = {}): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    if (!existsSync(location)) throw new LevelError('LEVEL_IO_ERROR', `${location}: no such file or directory`)
    await repairStore(location, { encryption }).catch(rethrow)
  }

  /**
   * Encrypts a closed database in place, or rotates its key: every file is rewritten unless it already uses the first
   * of `keys`. If the call is interrupted, run it again.
   * @throws `LEVEL_LOCKED` if the database is open.
   * @throws `LEVEL_NOT_SUPPORTED` if the directory holds a LevelDB database.
   */
  static async encrypt(location: string, encryption: EncryptionOptions): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    await encryptStore(location, encryption).catch(rethrow)
  }
}

/** Returns the result of a read of one key from disk, and counts that read as an operation. */
const only = async <T>(results: Promise<T[]>): Promise<T> => yieldIfDue((await results)[0]!, 1)

const copyValue = (
  { bytes, valueStart, valueEnd }: Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd'>,
  asText: boolean,
): Encoded => (asText ? textOf(bytes, valueStart, valueEnd) : ownedCopy(bytes, valueStart, valueEnd))

function checkLocation(location: string): void {
  if (typeof location !== 'string' || location === '')
    throw new TypeError("The first argument 'location' must be a non-empty string")
}

function rethrow(error: unknown): never {
  throw toLevelError(error)
}
