import type { CommandStore } from '@caskade/cluster'
import type { PartitionStore } from '@caskade/cluster/internal'
import {
  type BorrowedRecord,
  databasePrefixes,
  type Entry,
  type RecordLoader,
  valueTag,
  type WriteOptions,
} from '@caskade/engine'
import { type Batches, bufferOf, prefetchPrefixed, tagIs } from '@caskade/engine/internal'
import {
  type BucketTable,
  bucketChangingError,
  checkFit,
  type KeyBucket,
  type MultiMasterBucket,
} from './bucket-table.js'
import { isJson } from './json-scanner.js'
import { keyName, storedKey } from './keys.js'

export interface KeyAccess {
  /** The key, including any database prefix, as a latin1 string. */
  readonly key: string
  /** `miss` is a read that found no record. `create` is a put of a key that is known not to have existed. */
  readonly kind: 'miss' | 'create' | 'put' | 'delete' | 'event'
  /**
   * The class letter and name of a keyspace event that the command raised explicitly. Set only if `kind` is `event`.
   */
  readonly event?: readonly [letter: string, name: string]
  /** The expiry time that the command gave the record, or 0 for none. */
  readonly expiresAt: number
}

/** Collects a command's key accesses, from which keyspace events are derived. */
export interface KeyAccessRecorder {
  readonly accesses: KeyAccess[]
  /** Whether to read each key before a put, to distinguish `create` from `put`. */
  readonly readsBeforePut: boolean
}

/** What a script has done so far. */
export interface ScriptRecord {
  writtenBytes: number
  /** The stored keys at which it has read JSON, as latin1 strings. Valid JSON that it writes there stays JSON. */
  readonly jsonKeys: Set<string>
}

/** Estimated memory overhead per write, in addition to its key and value. */
const writeBytes = 16

/**
 * Wraps the store on which a command runs, whether standalone, at a leader or in a multi-master bucket. This wrapper (a
 * view) can add the database prefix to keys, apply a bucket's default TTL, follow a script's reads and writes, and record accesses for
 * keyspace events.
 *
 * `inDatabase`, `inBuckets`, `inScript` and `withRecorder` each return a new view with one of these features
 * added. Views never nest: a view of a view copies its settings and wraps the underlying store directly.
 */
class KeyView implements PartitionStore {
  readonly store: CommandStore
  database = 0
  buckets: BucketTable | undefined
  script: ScriptRecord | undefined
  recorder: KeyAccessRecorder | undefined

  constructor(base: CommandStore) {
    this.store = baseStoreOf(base)
    if (!(base instanceof KeyView)) return
    this.database = base.database
    this.buckets = base.buckets
    this.script = base.script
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
    else if (record.tag === valueTag.json) this.script?.jsonKeys.add(keyName(source, start, end))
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
    const bucket = this.#checkBucket(key, keyStart, keyEnd)
    const ttlMs = bucket?.ttlMs ?? 0
    if (bucket?.mustFit !== undefined)
      checkFit(bucket.mustFit, {
        key: key.subarray(keyStart, keyEnd),
        value: value.subarray(valueStart, valueEnd),
        tag,
        expiresAt,
      })
    if (this.script !== undefined) this.script.writtenBytes += writeBytes + keyEnd - keyStart + valueEnd - valueStart
    if (this.recorder !== undefined && tagIs.listed(tag)) {
      const isNew = this.recorder.readsBeforePut && this.#isMissing(key, keyStart, keyEnd)
      this.#recordAccess(isNew ? 'create' : 'put', key, keyStart, keyEnd, expiresAt)
    }
    const expiry = expiresAt === 0 && ttlMs !== 0 ? this.nowMs + ttlMs : expiresAt
    const staysJson =
      this.script?.jsonKeys.size &&
      tag === valueTag.raw &&
      this.script.jsonKeys.has(keyName(key, keyStart, keyEnd)) &&
      isJson(bufferOf(value, valueStart, valueEnd))
    const storedTag = staysJson ? valueTag.json : tag
    return this.store.putFrom(key, keyStart, keyEnd, value, valueStart, valueEnd, expiry, storedTag, stamp)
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
    if (this.script !== undefined) this.script.writtenBytes += writeBytes + end - start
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

  /** The underlying store's prefetcher for records on disk. It expects keys that include the database prefix. */
  get loader(): RecordLoader | undefined {
    return this.store.loader
  }

  get batches(): Batches | undefined {
    return this.store.batches
  }

  // `nowMs`, `postpone` and `afterCommit` work only at a leader, where the underlying store is a `PartitionStore`.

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

  /** Returns the key's bucket, if it has one. Throws if the bucket is multi-master, or is being changed. */
  #checkBucket(source: Uint8Array, start: number, end: number): KeyBucket | undefined {
    const bucket = this.buckets?.of(source, start, end)
    if (bucket !== undefined && (bucket.replication !== undefined || bucket.state !== 'active'))
      throw bucketChangingError(bucket)
    return bucket
  }

  #recordAccess(kind: KeyAccess['kind'], source: Uint8Array, start: number, end: number, expiresAt = 0): void {
    this.recorder?.accesses.push({ key: keyName(source, start, end), kind, expiresAt })
  }

  #isMissing(source: Uint8Array, start: number, end: number): boolean {
    try {
      return this.store.borrow(source, start, end) === undefined
    } catch {
      // `borrow` throws if the record is corrupt, or if the running transaction has not fetched it from its partition.
      // This existence check must not make the caller's write fail, so assume that the record exists.
      return false
    }
  }
}

/** Returns the multi-master bucket of a key in the store's database, if it has one. */
export const multiMasterBucketOf = (store: CommandStore, key: Uint8Array): MultiMasterBucket | undefined =>
  store instanceof KeyView && store.database === 0 ? store.buckets?.stored.multiMasterOf(key) : undefined

/** Returns the store underneath a `KeyView` wrapper, or `store` itself if it is not wrapped. */
export const baseStoreOf = (store: CommandStore): CommandStore => (store instanceof KeyView ? store.store : store)

/**
 * Wraps a store in a `KeyView`, unless it is one already. The wrapper reports the empty key as missing, whereas a store
 * would throw.
 */
export const asView = (store: CommandStore): CommandStore => (store instanceof KeyView ? store : new KeyView(store))

/** Returns the Redis database that a `KeyView` wrapper selects, or 0 for an unwrapped store. */
export const databaseOf = (store: CommandStore): number => (store instanceof KeyView ? store.database : 0)

/**
 * Returns a store wrapper that adds the prefix of `database` to all keys, replacing any database that `store` has
 * selected.
 */
export function inDatabase(store: CommandStore, database: number): CommandStore {
  if (database === databaseOf(store)) return store
  const view = new KeyView(store)
  view.database = database
  return view
}

/**
 * Wraps a leader's store so that writes get their bucket's default TTL. The wrapper rejects multi-master keys, which
 * only nodes with an outdated topology send to a leader.
 */
export function inBuckets(store: PartitionStore, buckets: BucketTable | undefined): PartitionStore {
  if (buckets === undefined) return store
  const view = new KeyView(store)
  view.buckets = buckets
  return view
}

/**
 * Returns the store through which collections access their internal B-tree pages. Pages get no database prefix, bucket
 * settings or keyspace events, so those features of `store` are removed. Written bytes are still counted.
 */
export function hiddenViewOf(store: CommandStore): CommandStore {
  if (!(store instanceof KeyView)) return store
  return store.script === undefined ? store.store : inScript(store.store, store.script)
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

export function inScript(store: CommandStore, script: ScriptRecord): CommandStore {
  const view = new KeyView(store)
  view.script = script
  return view
}

export function withRecorder(store: CommandStore, recorder: KeyAccessRecorder): CommandStore {
  const view = new KeyView(store)
  view.recorder = recorder
  return view
}
