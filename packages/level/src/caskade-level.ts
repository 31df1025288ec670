import { existsSync } from 'node:fs'
import {
  borrowPlain,
  destroyStore,
  type EncryptionOptions,
  EventTurn,
  encryptStore,
  expiryAfter,
  isOfCollection,
  openStore,
  rangesSparingPages,
  repairStore,
  type Store,
  storeExists,
  textOf,
  Utf8Scratch,
  withMembers,
  withoutHead,
} from '@caskade/engine'
import { kindOf, prefetchAt } from '@caskade/engine/internal'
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

/** A `clear` with a limit or a snapshot deletes so many keys in one batch. */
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

export interface ChainedBatch<TDatabase, KDefault, VDefault>
  extends AbstractChainedBatch<TDatabase, KDefault, VDefault> {
  put(key: KDefault, value: VDefault): this
  put<K = KDefault, V = VDefault>(key: K, value: V, options: ChainedBatchPutOptions<TDatabase, K, V>): this
  write(): Promise<void>
  write(options: ChainedBatchWriteOptions): Promise<void>
}

/** Inherited methods of abstract-level, with the option types of this package. */
export interface CaskadeLevel<KDefault, VDefault> {
  get(key: KDefault): Promise<VDefault | undefined>
  get<K = KDefault, V = VDefault>(key: K, options: GetOptions<K, V>): Promise<V | undefined>
  getSync(key: KDefault): VDefault | undefined
  getSync<K = KDefault, V = VDefault>(key: K, options: GetOptions<K, V>): V | undefined
  getMany(keys: KDefault[]): Promise<(VDefault | undefined)[]>
  getMany<K = KDefault, V = VDefault>(keys: K[], options: GetManyOptions<K, V>): Promise<(V | undefined)[]>
  has(key: KDefault): Promise<boolean>
  has<K = KDefault>(key: K, options: HasOptions<K>): Promise<boolean>
  hasMany(keys: KDefault[]): Promise<boolean[]>
  hasMany<K = KDefault>(keys: K[], options: HasManyOptions<K>): Promise<boolean[]>
  put(key: KDefault, value: VDefault): Promise<void>
  put<K = KDefault, V = VDefault>(key: K, value: V, options: PutOptions<K, V>): Promise<void>
  del(key: KDefault): Promise<void>
  del<K = KDefault>(key: K, options: DelOptions<K>): Promise<void>
  batch(operations: BatchOperation<this, KDefault, VDefault>[]): Promise<void>
  batch<K = KDefault, V = VDefault>(
    operations: BatchOperation<this, K, V>[],
    options: BatchOptions<K, V>,
  ): Promise<void>
  batch(): ChainedBatch<this, KDefault, VDefault>
  iterator(): AbstractIterator<this, KDefault, VDefault>
  iterator<K = KDefault, V = VDefault>(options: IteratorOptions<K, V>): AbstractIterator<this, K, V>
  keys(): AbstractKeyIterator<this, KDefault>
  keys<K = KDefault>(options: KeyIteratorOptions<K>): AbstractKeyIterator<this, K>
  values(): AbstractValueIterator<this, KDefault, VDefault>
  values<K = KDefault, V = VDefault>(options: ValueIteratorOptions<K, V>): AbstractValueIterator<this, K, V>
}

/**
 * An abstract-level database that replaces `ClassicLevel` of classic-level 3. Only one thread of one process may have
 * it open for writing; others get `LEVEL_LOCKED`.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: the interface only adds option types to inherited methods
export class CaskadeLevel<KDefault = string, VDefault = string> extends AbstractLevel<
  string | Buffer | Uint8Array,
  KDefault,
  VDefault
> {
  readonly #location: string
  readonly #turn = new EventTurn()
  readonly #scratch = new Utf8Scratch()
  /** `close()` waits for these. */
  readonly #pending = new Set<Promise<unknown>>()
  #closing = new AbortController()
  #opened: Store | undefined

  /** `location`: a directory. It and its parents are created if needed, unless `createIfMissing` is `false` or `readOnly` is set. */
  constructor(location: string, options?: DatabaseOptions<KDefault, VDefault>) {
    checkLocation(location)
    super(manifest, options)
    this.#location = location
    guardCalls(this)
  }

  /** As passed to the constructor. */
  get location(): string {
    return this.#location
  }

  get #store(): Store {
    if (this.#opened === undefined) throw new LevelError('LEVEL_DATABASE_NOT_OPEN', 'Database is not open')
    return this.#opened
  }

  /** abstract-level ignores the options if the database is already open. For `readOnly` that is an error. */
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
    this.#opened = await openStore(this.#location, { ...engineOptions(options), signal: this.#closing.signal }).catch(
      rethrow,
    )
  }

  /** Also ends a wait for the lock: abstract-level calls `_close` only after `_open` has ended. */
  override close(): Promise<void> {
    this.#closing.abort(new LevelError('LEVEL_LOCKED', `${this.#location}: closed while waiting for its lock`))
    const closed = super.close()
    const reset = (): void => {
      this.#closing = new AbortController()
    }
    // The caller gets this very promise: a derived one would settle after a queued `open()` has changed the status.
    closed.then(reset, reset)
    return closed
  }

  protected async _close(): Promise<void> {
    await Promise.allSettled(this.#pending)
    await this.#opened?.close()
    this.#opened = undefined
  }

  protected _get(key: Encoded, options: ReadContext): MaybePromise<Encoded | undefined> {
    return this.#yieldIfDue(this._getSync(key, options), 1)
  }

  protected _getSync(key: Encoded, { valueEncoding, snapshot }: ReadContext): Encoded | undefined {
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
      const { bytes, valueStart, valueEnd } = isHead ? withMembers(this.#store, encodedKey(key), record) : record
      return asText ? textOf(bytes, valueStart, valueEnd) : Buffer.from(bytes.subarray(valueStart, valueEnd))
    } catch (error) {
      throw toWriteError(error)
    }
  }

  protected _getMany(keys: Encoded[], options: ReadContext): MaybePromise<(Encoded | undefined)[]> {
    // For strings this is faster than `getMany` of the engine, because it copies neither keys nor values.
    return this.#readMany(keys, (key) => this._getSync(key, options))
  }

  #readMany<T>(keys: Encoded[], read: (key: Encoded) => T): MaybePromise<T[]> {
    const results = keys.map((key, i) => {
      prefetchAt(this.#store, keys, i)
      return read(key)
    })
    return this.#yieldIfDue(results, keys.length)
  }

  protected _has(key: Encoded, options: ReadContext): MaybePromise<boolean> {
    return this.#yieldIfDue(this.#hasSync(key, options), 1)
  }

  protected _hasMany(keys: Encoded[], options: ReadContext): MaybePromise<boolean[]> {
    return this.#readMany(keys, (key) => this.#hasSync(key, options))
  }

  #hasSync(key: Encoded, { snapshot }: ReadContext): boolean {
    try {
      if (snapshot === undefined) return this.#borrow(key) !== undefined
      return this.#store.getSync(encodedKey(key), { snapshot: snapshot.snapshot }) !== undefined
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

  #yieldIfDue<T>(result: T, operations: number): MaybePromise<T> {
    const turn = this.#turn.spend(operations)
    return turn === undefined ? result : turn.then(() => result)
  }

  protected _iterator(options: ReaderOptions) {
    return new EntryIterator<this, KDefault, VDefault>(this, this.#store, this.#turn, options)
  }

  protected _keys(options: ReaderOptions) {
    return new KeyIterator<this, KDefault>(this, this.#store, this.#turn, options)
  }

  protected _values(options: ReaderOptions) {
    return new ValueIterator<this, KDefault, VDefault>(this, this.#store, this.#turn, options)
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

  /** Waits for durability, for the store's backpressure, and now and then for a turn of the event loop. */
  #acknowledge({ sync }: WriteOptions, operations = 1): MaybePromise<void> {
    const store = this.#store
    const waits = [sync ? store.sync() : store.durable(), store.backpressure(), this.#turn.spend(operations)].filter(
      (wait) => wait !== undefined,
    )
    if (waits.length === 0) return undefined
    return this.#track(Promise.all(waits).then(() => {}, rethrow))
  }

  /** `close()` waits for `promise`. */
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
    // Also if the range has nothing to delete.
    const { readOnlyReason } = store.stats()
    if (readOnlyReason !== undefined) throw new LevelError('LEVEL_READONLY', readOnlyReason)
    const range = storedRange(bounds)
    if (limit < 0 && snapshot === undefined) {
      for (const part of rangesSparingPages(store, range)) await store.deleteRange(part)
      return
    }
    const readView = snapshot && { snapshot: snapshot.snapshot }
    let keys: Uint8Array[] = []
    const remove = async () => {
      store.writeSync(keys.map((key) => ({ type: 'delete', key })))
      keys = []
      await this.#acknowledge({}, keysPerClear)
    }
    let left = limit
    for (const { key, tag } of store.scan({ ...range, ...readView, reverse, keysOnly: true })) {
      if (kindOf(tag) === 'page') continue
      if (left-- === 0) break
      keys.push(key)
      if (keys.length === keysPerClear) await remove()
    }
    if (keys.length > 0) await remove()
  }

  /** Approximate size on disk of `[start, end)`, in bytes. */
  async approximateSize(start: KDefault, end: KDefault): Promise<number>
  async approximateSize<K = KDefault>(start: K, end: K, options: StartEndOptions<K>): Promise<number>
  async approximateSize(
    ...args: [start?: unknown, end?: unknown, options?: StartEndOptions<unknown>]
  ): Promise<number> {
    if (args.length < 2) throw new TypeError("The arguments 'start' and 'end' are required")
    if (this.status === 'opening') return this.deferAsync(() => this.approximateSize(...(args as [KDefault, KDefault])))
    const { start, end } = this.#startEnd('approximateSize', ...args)
    return this.#store.approximateSize({ gte: start, lt: end })
  }

  /** Compacts `[start, end]`: removes overwritten and deleted records from the disk. */
  async compactRange(start: KDefault, end: KDefault): Promise<void>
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

  /** Figures of the store by LevelDB's names, see README. Returns an empty string for unknown names. */
  getProperty(property: string): string {
    if (typeof property !== 'string') throw new TypeError("The first argument 'property' must be a string")
    if (this.status !== 'open') throw new LevelError('LEVEL_DATABASE_NOT_OPEN', 'Database is not open')
    return levelProperty(property, () => this.#store.stats())
  }

  /** Deletes the files of a database, and its directory if that is empty then. Does nothing if there is no database. */
  static async destroy(location: string): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    if (storeExists(location)) await destroyStore(location).catch(rethrow)
  }

  /**
   * Makes a damaged database usable again. Keeps every record with a correct checksum; damaged files move to `lost/`.
   */
  static async repair(location: string, { encryption }: Pick<OpenOptions, 'encryption'> = {}): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    if (!existsSync(location)) throw new LevelError('LEVEL_IO_ERROR', `${location}: no such file or directory`)
    await repairStore(location, { encryption }).catch(rethrow)
  }

  /** Encrypts a closed database in place, or all its files with a new first key. If it is interrupted, call it again. */
  static async encrypt(location: string, encryption: EncryptionOptions): Promise<void> {
    checkLocation(location)
    refuseLevelDb(location)
    await encryptStore(location, encryption).catch(rethrow)
  }
}

function checkLocation(location: string): void {
  if (typeof location !== 'string' || location === '')
    throw new TypeError("The first argument 'location' must be a non-empty string")
}

function rethrow(error: unknown): never {
  throw toLevelError(error)
}
