import type { CommandStore, PartitionStore } from '@caskade/cluster'
import {
  type BorrowedRecord,
  databasePrefixes,
  type Entry,
  type RecordLoader,
  type WriteOptions,
} from '@caskade/engine'
import { type Batches, prefetchPrefixed, tagIs } from '@caskade/engine/internal'
import { type BucketTable, bucketChangingError } from './bucket-table.js'
import { keyName, storedKey } from './keys.js'

export interface KeyAccess {
  /** As stored, latin1. */
  readonly key: string
  /** `miss`: a read has found no record. `create`: a put of a key that is known to have had none. */
  readonly kind: 'miss' | 'create' | 'put' | 'delete' | 'event'
  /** One that a command has named, with its class. */
  readonly event?: readonly [letter: string, name: string]
  /** That the body has given the record. 0: none. */
  readonly expiresAt: number
}

/** What a body has done, for keyspace events. */
export interface KeyAccessRecorder {
  readonly accesses: KeyAccess[]
  /** Tells `create` from `put`, which costs a read. */
  readonly readsBeforePut: boolean
}

export interface WriteCounter {
  writtenBytes: number
}

/** Estimated memory of a write besides its key and value. */
const writeBytes = 16

/**
 * The store as the body of a request sees it, on every route. Each function below makes a view that does one thing more. A
 * view of a view is again one object over the store.
 */
class KeyView implements PartitionStore {
  readonly store: CommandStore
  database = 0
  buckets: BucketTable | undefined
  counter: WriteCounter | undefined
  recorder: KeyAccessRecorder | undefined

  constructor(base: CommandStore) {
    this.store = baseStoreOf(base)
    if (!(base instanceof KeyView)) return
    this.database = base.database
    this.buckets = base.buckets
    this.counter = base.counter
    this.recorder = base.recorder
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    if (start === end) return undefined
    if (this.database === 0) return this.#borrow(source, start, end)
    const key = storedKey(this.database, source, start, end)
    return this.#borrow(key, 0, key.length)
  }

  #borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    this.#checkBucket(source, start, end)
    const record = this.store.borrow(source, start, end)
    if (record === undefined) this.#recordAccess('miss', source, start, end)
    return record
  }

  prefetch(source: Uint8Array, bounds: Int32Array, count: number, isForWrites = false): void {
    if (this.database === 0) this.store.prefetch?.(source, bounds, count, isForWrites)
    else if (!isForWrites) prefetchPrefixed(this.store, databasePrefixes[this.database]!, source, bounds, count)
  }

  getEntry(key: Uint8Array): Entry | undefined {
    if (key.length === 0) return undefined
    const stored = this.database === 0 ? key : storedKey(this.database, key)
    this.#checkBucket(stored, 0, stored.length)
    const entry = this.store.getEntry(stored)
    return stored === key ? entry : entry && { ...entry, key: new Uint8Array(key) }
  }

  putFrom(
    source: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number {
    const key = this.database === 0 ? source : storedKey(this.database, source, start, end)
    const keyStart = key === source ? start : 0
    const keyEnd = key === source ? end : key.length
    const ttlMs = this.#checkBucket(key, keyStart, keyEnd)
    if (this.counter !== undefined) this.counter.writtenBytes += writeBytes + keyEnd - keyStart + valueEnd - valueStart
    if (this.recorder !== undefined && tagIs.listed(tag)) {
      const isNew = this.recorder.readsBeforePut && this.#isMissing(key, keyStart, keyEnd)
      this.#recordAccess(isNew ? 'create' : 'put', key, keyStart, keyEnd, expiresAt)
    }
    const expiry = expiresAt === 0 && ttlMs !== 0 ? this.nowMs + ttlMs : expiresAt
    return this.store.putFrom(key, keyStart, keyEnd, value, valueStart, valueEnd, expiry, tag, stamp)
  }

  putSync(key: Uint8Array, value: Uint8Array, { expiresAt = 0, tag = 0, writtenAt = 0 }: WriteOptions = {}): number {
    return this.putFrom(key, 0, key.length, value, 0, value.length, expiresAt, tag, writtenAt)
  }

  deleteFrom(source: Uint8Array, start: number, end: number): number {
    if (this.database === 0) return this.#delete(source, start, end)
    const key = storedKey(this.database, source, start, end)
    return this.#delete(key, 0, key.length)
  }

  #delete(source: Uint8Array, start: number, end: number): number {
    this.#checkBucket(source, start, end)
    if (this.counter !== undefined) this.counter.writtenBytes += writeBytes + end - start
    if (this.recorder !== undefined && !this.#isMissing(source, start, end))
      this.#recordAccess('delete', source, start, end)
    return this.store.deleteFrom(source, start, end)
  }

  deleteSync(key: Uint8Array): number {
    return this.deleteFrom(key, 0, key.length)
  }

  atomic<T>(apply: () => T): T {
    return this.store.atomic(apply)
  }

  /** It takes keys as the store has them. */
  get loader(): RecordLoader | undefined {
    return this.store.loader
  }

  get batches(): Batches | undefined {
    return this.store.batches
  }

  // Only at a leader.

  get nowMs(): number {
    return (this.store as PartitionStore).nowMs
  }

  postpone(): void {
    const store = this.store as PartitionStore
    store.postpone()
  }

  afterCommit(effect: () => void): void {
    const store = this.store as PartitionStore
    store.afterCommit(effect)
  }

  /** Returns the time to live that the bucket of the key gives its records, or 0. */
  #checkBucket(source: Uint8Array, start: number, end: number): number {
    const bucket = this.buckets?.of(source, start, end)
    if (bucket?.replication !== undefined) throw bucketChangingError(bucket)
    return bucket?.ttlMs ?? 0
  }

  #recordAccess(kind: KeyAccess['kind'], source: Uint8Array, start: number, end: number, expiresAt = 0): void {
    this.recorder?.accesses.push({ key: keyName(source, start, end), kind, expiresAt })
  }

  #isMissing(source: Uint8Array, start: number, end: number): boolean {
    try {
      return this.store.borrow(source, start, end) === undefined
    } catch {
      // The record is damaged, or a transaction has not fetched it. Either must not keep the body from writing.
      return false
    }
  }
}

/** The store of a view, or the store itself. */
export const baseStoreOf = (store: CommandStore): CommandStore => (store instanceof KeyView ? store.store : store)

/** Each view answers that the empty key has no record. A store would throw. */
export const asView = (store: CommandStore): CommandStore => (store instanceof KeyView ? store : new KeyView(store))

/** Which database the store shows. */
export const databaseOf = (store: CommandStore): number => (store instanceof KeyView ? store.database : 0)

/** Adds the prefix of a database to all keys. `store` may show any database. */
export function inDatabase(store: CommandStore, database: number): CommandStore {
  if (database === databaseOf(store)) return store
  const view = new KeyView(store)
  view.database = database
  return view
}

/**
 * At a leader: gives records the expiry of their bucket. It refuses keys of multi-master buckets, which come from nodes that
 * do not know the bucket yet.
 */
export function inBuckets(store: PartitionStore, buckets: BucketTable | undefined): PartitionStore {
  if (buckets === undefined) return store
  const view = new KeyView(store)
  view.buckets = buckets
  return view
}

/** For the pages of collections: their keys have no database and no bucket, and nobody hears of them. */
export function hiddenViewOf(store: CommandStore): CommandStore {
  if (!(store instanceof KeyView)) return store
  return store.counter === undefined ? store.store : withWriteCounter(store.store, store.counter)
}

export function recordEvent(store: CommandStore, letter: string, name: string, key: Uint8Array): void {
  if (!(store instanceof KeyView)) return
  store.recorder?.accesses.push({
    key: keyName(storedKey(store.database, key)),
    kind: 'event',
    event: [letter, name],
    expiresAt: 0,
  })
}

export function withWriteCounter(store: CommandStore, counter: WriteCounter): CommandStore {
  const view = new KeyView(store)
  view.counter = counter
  return view
}

export function withRecorder(store: CommandStore, recorder: KeyAccessRecorder): CommandStore {
  const view = new KeyView(store)
  view.recorder = recorder
  return view
}
