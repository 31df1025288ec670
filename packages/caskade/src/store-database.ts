import { isAsyncFunction } from 'node:util/types'
import type { StoredRecord } from '@caskade/client'
import {
  type BorrowedEntry,
  type BorrowedRecord,
  borrowPlain,
  CaskadeError,
  EventTurn,
  expiryAfter,
  historyOf,
  indexesOf,
  isOfCollection,
  isThenable,
  keptBuffer,
  type OpenOptions,
  rangesSparingPages,
  type Store,
  type Entry as StoredEntry,
  type StoreHistory,
  type StoreIndexes,
  Utf8Scratch,
  versionOf,
  withMembers,
} from '@caskade/engine'
import {
  type AsyncReads,
  allocatedBytes,
  asyncReadsOf,
  Collector,
  checkNoMemberBackup,
  deleteOrphans,
  type EvictionLimit,
  envOf,
  nextTurn,
  notLoaded,
  prefetchPlainAt,
  threadTurn,
  type WatchQueue,
  withMembersLater,
  yieldAfter,
  yieldIfDue,
} from '@caskade/engine/internal'
import { caches, startEviction } from './cache-limit.js'
import {
  checkBatch,
  checkExpire,
  checkFunction,
  checkGetMany,
  checkOptions,
  checkWatch,
  clearedRange,
} from './call-options.js'
import { changeHistory, changeStream } from './change-stream.js'
import { Conflicts } from './conflicts.js'
import type {
  AsBytes,
  BatchOperation,
  Change,
  CompactOptions,
  Condition,
  DiskUsage,
  EmbeddedDatabase,
  EmbeddedResults,
  Entry,
  HistoryOptions,
  HistoryState,
  IndexOptions,
  IndexState,
  Key,
  KeyRange,
  PutOptions,
  QueryOptions,
  QueryResults,
  ScanOptions,
  StreamChange,
  StreamOptions,
  Transaction,
  UpdateOptions,
  WatchOptions,
} from './database.js'
import { createIndex, IndexResults } from './index-calls.js'
import { KeyTurns } from './key-turns.js'
import {
  checkText,
  type Encodings,
  encodeKey,
  encodeRange,
  encodeValue,
  RecordDecoder,
  refuseCollection,
  refuseSpread,
} from './record-codec.js'
import { notWritten, putDirectly } from './record-writer.js'
import { pagesUnder, StoreResults } from './store-results.js'
import { StoreWatchers, type VersionedChange } from './store-watchers.js'
import { runTransaction, type TransactionKey } from './transaction.js'

/**
 * After this many conflicts, an attempt starts in an event loop callback of its own. No other caller can then run until
 * it awaits an event, so a function that awaits only its own reads has no conflict.
 */
const conflictsBeforeIsolation = 3

/**
 * Implements `EmbeddedDatabase` on an engine `Store`, for `open` with a directory or `:memory:`.
 *
 * It owns the store and two background tasks, and stops them in `close`: cache eviction, and a `Collector`, which
 * deletes the B-tree pages of deleted Redis collections. A condition is checked and its write applied in one
 * synchronous step, so no locks are needed. Asynchronous writes then wait for durability and backpressure, and
 * asynchronous reads and writes periodically yield to the event loop.
 */
export class StoreDatabase<V, K extends Key> implements EmbeddedDatabase<V, K> {
  readonly #store: Store
  readonly #reads: AsyncReads
  readonly #clock: () => number
  readonly #decoder: RecordDecoder<K>
  readonly #scratch = new Utf8Scratch()
  readonly #turns = new KeyTurns()
  readonly #watchers: StoreWatchers
  /**
   * Deletes the B-tree pages that deleted Redis collections leave behind. Only a server creates collections, so for
   * most directories this is `undefined`.
   */
  readonly #collector: Collector | undefined
  readonly #finishEviction: (() => Promise<unknown>) | undefined
  #isClosed = false

  constructor(
    store: Store,
    encodings: Encodings,
    options: Pick<OpenOptions, 'onEvent' | 'runtime'>,
    eviction: readonly EvictionLimit[] = [],
  ) {
    this.#store = store
    this.#reads = asyncReadsOf(store)
    this.#watchers = new StoreWatchers(store)
    this.#clock = store.clock.now
    this.#decoder = new RecordDecoder(encodings, store.clock)
    if (eviction.length > 0 && store.stats().readOnlyReason === undefined) {
      this.#finishEviction = startEviction(store, eviction, options, () => this.#collector?.wake())
      caches.add(this)
    }
    if (store.isFormatRaised !== true || store.stats().readOnlyReason !== undefined) return
    const warn = ({ message: reason }: Error) =>
      options.onEvent?.({ level: 'warn', name: 'pages-not-removed', details: { reason } })
    this.#collector = new Collector(envOf(store, options.runtime), warn, true)
    this.#collector.wake()
  }

  // Point reads. They run synchronously on the store, and the asynchronous ones finish later if they need the disk.

  getSync<T>(key: Key, options?: AsBytes): T {
    checkOptions('get', options)
    return this.#value(key, options) as T
  }

  async get<T>(key: Key, options?: AsBytes): Promise<T> {
    checkOptions('get', options)
    const value = this.#reads.now(this.#value, key, options)
    return (value === notLoaded ? only(this.#valuesLater([key], options)) : yieldIfDue(value, 1)) as T
  }

  async getMany<T>(keys: readonly Key[], options?: AsBytes): Promise<T[]> {
    checkGetMany(keys, options)
    const read = (key: Key, i: number) => {
      prefetchPlainAt(this.#store, keys, i)
      return this.#value(key, options)
    }
    const values = this.#reads.many(keys, read, (cold) => this.#valuesLater(cold, options))
    return (Array.isArray(values) ? yieldIfDue(values, keys.length) : yieldAfter(values, keys.length)) as T[]
  }

  async getEntry<T>(key: Key, options?: AsBytes): Promise<T> {
    checkOptions('getEntry', options)
    const stored = this.#readEntry(encodeKey(key))
    if (stored instanceof Promise) return this.#decodeLater(stored, { ...options }) as T
    return yieldIfDue((stored && this.#decoder.entry(stored, options)) as T, 1)
  }

  async #decodeLater(reading: Promise<StoredRecord | undefined>, options: Encodings): Promise<unknown> {
    const stored = await reading
    return stored && this.#decoder.entry(stored, options)
  }

  async has(key: Key): Promise<boolean> {
    const exists = this.#reads.now(this.#exists, key, undefined)
    if (exists !== notLoaded) return yieldIfDue(exists, 1)
    return only(this.#reads.borrowLater([encodeKey(key)], undefined, this.#isFound))
  }

  readonly #exists = (key: Key): boolean => this.#borrow(key, true) !== undefined

  readonly #value = (key: Key, options: AsBytes | undefined): unknown => {
    const record = this.#borrow(key, true)
    if (record === undefined) return undefined
    const expanded = isOfCollection(record.tag) ? withMembers(this.#store, encodeKey(key), record) : record
    return this.#decoder.value(expanded, options)
  }

  #valuesLater(keys: readonly Key[], given: AsBytes | undefined): Promise<unknown[]> {
    const options = { ...given }
    return withMembersLater(this.#reads, keys.map(encodeKey), true, (record, key) =>
      this.#isFound(record, key) ? this.#decoder.value(record, options) : undefined,
    )
  }

  /** Whether a read from disk has found its key. If so, it counts as a use of the key for cache eviction. */
  readonly #isFound = (record: BorrowedRecord | undefined, key: Uint8Array): record is BorrowedRecord => {
    if (record !== undefined) this.#store.onRead?.(key, 0, key.length)
    return record !== undefined
  }

  /** Returns a copy of a record, or a promise of it if it must be read from disk. */
  #readEntry(key: Uint8Array): StoredRecord | undefined | Promise<StoredRecord | undefined> {
    const entry = this.#reads.now(this.#entry, key, undefined)
    return entry === notLoaded ? only(withMembersLater(this.#reads, [key], false, this.#copyRecord)) : entry
  }

  readonly #entry = (key: Uint8Array): StoredEntry | undefined => {
    const entry = this.#store.getEntry(key)
    if (entry === undefined || !isOfCollection(entry.tag)) return entry
    const head = this.#borrow(key)
    return head && { ...entry, value: withMembers(this.#store, key, head).bytes }
  }

  readonly #copyRecord = (record: BorrowedRecord | undefined, key: Uint8Array): StoredRecord | undefined => {
    if (!this.#isFound(record, key)) return undefined
    const { bytes, valueStart, valueEnd, tag, expiresAt } = record
    return { key, value: keptBuffer(bytes, valueStart, valueEnd), tag, version: versionOf(record), expiresAt }
  }

  /** Reads a record without copying it. The result is valid until the next call on the store. */
  #borrow(key: Key, isPlain = false): BorrowedRecord | undefined {
    const scratch = this.#scratch
    if (typeof key === 'string' && scratch.reserve(key.length)) {
      checkText(key)
      const end = scratch.write(key, 0)
      return borrowPlain(this.#store, scratch.bytes, 0, end, isPlain)
    }
    const bytes = encodeKey(key)
    return borrowPlain(this.#store, bytes, 0, bytes.length, isPlain)
  }

  // Writes, which are applied synchronously and acknowledged afterwards.

  putSync(key: Key, value: V, options?: PutOptions & Condition): number | undefined {
    checkOptions('put', options)
    if (options !== undefined && !this.#conditionHolds(key, options)) return undefined
    return this.#write(key, value, this.#expiryAfter(options?.ttl))
  }

  async put(key: Key, value: V, options?: PutOptions & Condition): Promise<number> {
    // The result is `undefined` only if a condition fails, and the overload with conditions declares that.
    return this.#acknowledge(this.putSync(key, value, options) as number, 1)
  }

  delSync(key: Key, options?: Pick<Condition, 'ifVersion'>): boolean {
    checkOptions('del', options)
    const version = this.#version(key)
    if (version === 0 || (options?.ifVersion ?? version) !== version) return false
    this.#store.deleteSync(encodeKey(key))
    return true
  }

  async del(key: Key, options?: Pick<Condition, 'ifVersion'>): Promise<boolean> {
    return this.#acknowledge(this.delSync(key, options), 1)
  }

  async expire(key: Key, ttl: number | null, options?: Pick<Condition, 'ifVersion'>): Promise<number | undefined> {
    checkExpire(ttl, options)
    const record = this.#store.getEntry(encodeKey(key))
    if (record === undefined || (options?.ifVersion ?? record.version) !== record.version)
      return yieldIfDue(undefined, 1)
    const written = { expiresAt: this.#expiryAfter(ttl ?? undefined), tag: record.tag, writtenAt: this.#clock() }
    return this.#acknowledge(this.#store.putSync(record.key, record.value, written), 1)
  }

  async batch(operations: readonly BatchOperation<V>[], none?: never): Promise<boolean> {
    checkBatch(operations, none)
    if (!operations.every((operation) => this.#conditionHolds(operation.key, operation)))
      return yieldIfDue(false, operations.length)
    this.#store.atomic(() => {
      for (const operation of operations) {
        if (operation.type === 'del') this.delSync(operation.key)
        else this.#write(operation.key, operation.value, this.#expiryAfter(operation.ttl))
      }
    })
    return this.#acknowledge(true, operations.length)
  }

  async update<T extends V>(
    key: Key,
    change: (value: T | undefined) => T | Promise<T>,
    options?: UpdateOptions,
  ): Promise<T> {
    checkFunction('update', change)
    checkOptions('update', options)
    // Any other function may be synchronous, and must then take effect now, in the order of the calls.
    let turn = !this.#turns.isIdle && isAsyncFunction(change) ? this.#turns.begin(key) : undefined
    let conflicts: Conflicts | undefined
    try {
      for (;;) {
        const waiting = turn && this.#turns.wait(turn)
        if (waiting !== undefined) {
          await yieldAfter(waiting, 1)
          conflicts?.restart()
        }
        if (conflicts !== undefined && conflicts.count >= conflictsBeforeIsolation) await nextTurn()
        const record = this.#borrow(key)
        refuseCollection('update', record)
        const version = versionOf(record)
        const expiresAt = record?.expiresAt ?? 0
        const old = record && (this.#decoder.value(record) as T)
        const changed = change(old)
        let value: T
        if (isThenable(changed)) {
          turn ??= this.#turns.begin(key)
          value = (await changed) as T
          if (this.#version(key) !== version) {
            conflicts ??= new Conflicts('embedded update')
            conflicts.add()
            await threadTurn.spend(1)
            continue
          }
        } else value = changed as T
        refuseSpread('update', old, value)
        this.#write(key, value, options?.ttl === undefined ? expiresAt : this.#expiryAfter(options.ttl))
        return this.#acknowledge(value, 1)
      }
    } finally {
      if (turn !== undefined) this.#turns.end(turn)
    }
  }

  transaction<T>(run: (tx: Transaction<V, K>) => T | Promise<T>): Promise<T> {
    const conflicts = new Conflicts('embedded transaction')
    return runTransaction(
      {
        read: async (key) => {
          if (conflicts.count >= conflictsBeforeIsolation) return this.#entry(key)
          const stored = this.#readEntry(key)
          return stored instanceof Promise ? stored : yieldIfDue(stored, 1)
        },
        entry: (record, options) => this.#decoder.entry(record, options),
        expiryAfter: (ttl) => this.#expiryAfter(ttl),
        commit: (reads, writes) => this.#commit(reads, writes),
        afterConflict: async () => {
          conflicts.add()
          if (conflicts.count >= conflictsBeforeIsolation) await nextTurn()
        },
      },
      run,
    )
  }

  async #commit(reads: readonly TransactionKey[], writes: readonly TransactionKey[]): Promise<boolean> {
    const isSame = ({ key, record }: TransactionKey) => this.#version(key) === (record?.version ?? 0)
    if (!reads.every(isSame)) return yieldIfDue(false, reads.length)
    if (writes.length === 0) return yieldIfDue(true, reads.length)
    this.#store.atomic(() => {
      const writtenAt = this.#clock()
      for (const { key, record } of writes) {
        if (record === undefined) this.delSync(key)
        else this.#store.putSync(key, record.value, { expiresAt: record.expiresAt, tag: record.tag, writtenAt })
      }
    })
    return this.#acknowledge(true, reads.length + writes.length)
  }

  async clear(...range: [KeyRange?]): Promise<void> {
    const store = this.#store
    for (const part of rangesSparingPages(store, encodeRange(clearedRange(range)))) await store.deleteRange(part)
    this.#collector?.wake()
    await threadTurn.spend(1)
  }

  async atomic<T>(apply: () => T): Promise<T> {
    checkFunction('atomic', apply)
    return this.#acknowledge(this.#store.atomic(apply), 1)
  }

  /** Returns the record's version, or 0 if the key does not exist. */
  #version(key: Key): number {
    return versionOf(this.#borrow(key))
  }

  #conditionHolds(key: Key, { ifVersion, ifNotExists }: Condition): boolean {
    if (ifVersion !== undefined && this.#version(key) !== ifVersion) return false
    return ifNotExists !== true || this.#version(key) === 0
  }

  #expiryAfter(ttl: number | undefined): number {
    return ttl === undefined ? 0 : expiryAfter(ttl, this.#clock())
  }

  #write(key: Key, value: unknown, expiresAt: number): number {
    const version = putDirectly(this.#store, key, value, expiresAt)
    if (version !== notWritten) return version
    const { data, tag } = encodeValue(value)
    const bytes = typeof data === 'string' ? Buffer.from(data) : data
    return this.#store.putSync(encodeKey(key), bytes, { expiresAt, tag, writtenAt: this.#clock() })
  }

  /**
   * Returns `result` after waiting for durability, for the store's backpressure, and periodically for an event loop
   * turn.
   */
  #acknowledge<T>(result: T, operations: number): T | Promise<T> {
    const durable = this.#store.durable()
    const pause = this.#store.backpressure()
    if ((durable ?? pause) === undefined) return yieldIfDue(result, operations)
    return resolveAfter([durable, pause, threadTurn.spend(operations)], result)
  }

  // Range scans and change streams.

  keys(options?: ScanOptions): EmbeddedResults<K> {
    checkOptions('keys', options)
    return this.#results(options, true, (record) => this.#decoder.borrowedKey(record))
  }

  entries<T>(options?: ScanOptions & Encodings): EmbeddedResults<[K, T]> {
    checkOptions('entries', options)
    return this.#results(options, false, (record) => [
      this.#decoder.borrowedKey(record),
      this.#decoder.listedValue(record, options) as T,
    ])
  }

  scan<T>(options?: ScanOptions & Encodings): EmbeddedResults<Entry<T, K>> {
    checkOptions('scan', options)
    return this.#results(options, false, (record) => ({
      key: this.#decoder.borrowedKey(record),
      value: this.#decoder.listedValue(record, options) as T,
      version: versionOf(record),
      expiresAt: this.#decoder.expiry(record.expiresAt),
    }))
  }

  #results<T>(
    { reverse = false, limit = Number.POSITIVE_INFINITY, ...range }: ScanOptions = {},
    keysOnly: boolean,
    toResult: (record: BorrowedEntry) => T,
  ): EmbeddedResults<T> {
    // Apply the limit in `StoreResults`, not in the store's scan, because the internal records that `StoreResults`
    // skips must not count towards it.
    const options = { ...encodeRange(range), reverse, limit: limit > 0 ? Number.POSITIVE_INFINITY : limit, keysOnly }
    return new StoreResults(() => this.#store.borrowRange(options), limit, toResult)
  }

  watch<T extends V>(options: StreamOptions): AsyncIterable<StreamChange<T, K>>
  watch<T extends V>(options?: WatchOptions): AsyncIterable<Change<T, K>>
  watch(options: WatchOptions | StreamOptions = {}): AsyncIterable<unknown> {
    checkWatch(options)
    if ('since' in options)
      return changeStream(this.rawHistory, (prefix) => pagesUnder(this.#store, prefix), this.#decoder, options)
    const { prefix = '', signal } = options
    return this.#changes(this.#watchers.add(encodeKey(prefix), signal))
  }

  async *#changes(queue: WatchQueue<VersionedChange>): AsyncGenerator<Change<unknown, K>, undefined> {
    // The reader has its own count, and catches up without yielding, so that it keeps up with any writers.
    const turn = new EventTurn()
    for await (const change of queue.changes()) {
      yield this.#decoder.change(change)
      if (!queue.isFarBehind) await turn.spend(1)
    }
  }

  // Calls that manage and query secondary indexes.

  createIndex<T>(name: string, options: IndexOptions<T>): Promise<void> {
    return yieldAfter(createIndex(this.#indexes, name, options as IndexOptions), 1)
  }

  dropIndex(name: string): Promise<boolean> {
    return yieldAfter(this.#indexes.drop(name), 1)
  }

  indexes(): Promise<IndexState[]> {
    return yieldAfter(this.#indexes.list(), 1)
  }

  query<T>(index: string, options?: QueryOptions & Encodings): QueryResults<Entry<T, K>> {
    return new IndexResults(this.#indexes, index, options, this.#decoder, envOf(this.#store))
  }

  get #indexes(): StoreIndexes {
    return indexesOf(this.#store)
  }

  // Calls that measure and free disk space.

  async diskUsage(none?: never): Promise<DiskUsage> {
    checkOptions('diskUsage', none)
    this.#checkOpen()
    const { directory, liveBytes } = this.#store
    const diskBytes = directory === ':memory:' ? 0 : await allocatedBytes(directory)
    return yieldIfDue({ diskBytes, liveBytes: Math.min(Math.round(liveBytes), diskBytes) }, 1)
  }

  async compact(options?: CompactOptions): Promise<void> {
    checkOptions('compact', options)
    this.#checkOpen()
    const signal = options?.signal
    signal?.throwIfAborted()
    try {
      await deleteOrphans(envOf(this.#store), this.#collector, signal)
      // The store accepts a compaction until its `close` has flushed.
      this.#checkOpen()
      await this.#store.compactRange({ signal })
      await threadTurn.spend(1)
    } catch (error) {
      signal?.throwIfAborted()
      this.#checkOpen()
      throw error
    }
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new CaskadeError('CASKADE_CLOSED', 'the database is closed')
  }

  // Calls that configure the change history, copy the database and close it.

  history(options?: HistoryOptions | boolean): Promise<HistoryState> {
    return yieldAfter(changeHistory(this.rawHistory, options), 1)
  }

  /** The underlying store, through which `@caskade/backup` reaches the raw records of all Redis databases. */
  get rawStore(): Store {
    return this.#store
  }

  get rawHistory(): StoreHistory {
    return historyOf(this.#store)
  }

  async backup(directory: string): Promise<void> {
    checkNoMemberBackup(this.#store.directory)
    return this.#store.checkpoint(directory)
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#collector?.stop()
    return this.#finishEviction?.().then(() => this.#store.close()) ?? this.#store.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Returns the result of a read of one key from disk, and counts that read as an operation. */
const only = async <T>(results: Promise<T[]>): Promise<T> => yieldIfDue((await results)[0]!, 1)

/**
 * Resolves to `result` after all `waits`. Inlining this closure would make the callers allocate a context on every
 * call.
 */
const resolveAfter = <T>(waits: readonly (Promise<void> | undefined)[], result: T): Promise<T> =>
  Promise.all(waits).then(() => result)
