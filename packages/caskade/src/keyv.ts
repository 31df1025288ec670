import { prefixSuccessor } from '@caskade/engine'
import { AdapterDatabase } from './adapter-database.js'
import { fromStored, toStored } from './adapter-value-format.js'
import { caches } from './cache-limit.js'
import type { Database, KeyRange } from './database.js'

type Listener = (...values: unknown[]) => void

/** Longest time to live, over 100,000 years. A longer one is treated as no expiry. */
const ttlMaxMs = 2 ** 52
/** Extra lifetime of the marker record that ties a key to its namespace, beyond the key's own TTL. See `#markerOf`. */
const markerMarginMs = 60_000
/** The separator that Keyv 6 puts between namespace and key. */
const keyv6Separator = '::'

/**
 * A storage adapter for [Keyv](https://keyv.org) 5 and 6, and for libraries built on Keyv, such as cache-manager. It
 * works with an embedded or a remote database.
 *
 * Create one `KeyvCaskade` for each namespace. Several of them can share one database.
 * @example
 * ```ts
 * import { open } from 'caskade'
 * import { KeyvCaskade } from 'caskade/keyv'
 * import Keyv from 'keyv'
 *
 * const cache = new Keyv({ store: new KeyvCaskade(open('./cache', { maxmemory: '100mb' })) })
 * await cache.set('greeting', 'hello', 60_000)
 * console.log(await cache.get('greeting')) // hello
 * await cache.disconnect()
 * ```
 */
// Do not add `setMany`: Keyv 6 would then leave namespacing to the store, and two Keyvs on one store would mix their
// keys.
export class KeyvCaskade {
  /** Read by Keyv 5, which supports iteration only for stores with a known dialect. This store does not use SQLite. */
  readonly opts = { dialect: 'sqlite' }
  readonly #database: AdapterDatabase
  /** The namespaces of all Keyv 5 instances that use this store. */
  readonly #namespaces = new Set<string | undefined>()
  #namespace: string | undefined
  #keyvCount = 0
  #isKeyv6 = false
  #isConnected = true
  #hasWarned = false

  /**
   * Creates a store on an open database, or on the promise that `open` returns, so that no `await` is needed.
   *
   * If `open` fails, the store emits a `CASKADE_OPEN_FAILED` process warning, and its calls reject with the error.
   * After a transient failure, such as a locked directory or an unreachable server, later calls retry the `open`.
   * @throws `TypeError` if `database` is not an object, such as a path.
   * @example
   * ```ts
   * import { KeyvCaskade } from 'caskade/keyv'
   * import Keyv from 'keyv'
   *
   * const pages = new Keyv({ store: new KeyvCaskade(db), namespace: 'pages' })
   * await pages.set('/', '<h1>Hello</h1>')
   * ```
   */
  constructor(database: Database | Promise<Database>) {
    if (typeof database !== 'object' || database === null)
      throw new TypeError("KeyvCaskade needs a database, or a promise of one: new KeyvCaskade(open('./cache'))")
    this.#database = new AdapterDatabase(database)
    this.#updateShared((shared) => shared.storeCount++)
  }

  #updateShared(update: (shared: SharedKeyvState) => void): void {
    this.#database.whenOpen((database) => update(SharedKeyvState.of(database)))
  }

  /** The namespace that Keyv 5 assigns to this store. Keyv prefixes each key with the namespace and a colon. */
  get namespace(): string | undefined {
    return this.#namespace
  }

  /** Keyv 5 sets the namespace when it is given this store, and whenever its own namespace changes. */
  set namespace(namespace: string | undefined) {
    // If at most one Keyv instance uses this store, the new namespace replaces the old one.
    if (this.#keyvCount <= 1) this.#namespaces.clear()
    this.#namespaces.add(namespace || undefined)
    this.#namespace = namespace
    if (namespace) this.#updateShared(({ namespaces }) => namespaces.add(namespace))
  }

  /**
   * Read only by Keyv 6, which is how this store detects that version. Because the store declares no capabilities, Keyv
   * 6 prefixes keys with its namespace itself, and passes a relative `ttl` as Keyv 5 does.
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true
    return undefined
  }

  /** Reads the value of a key. Resolves to `undefined` if the key does not exist or has expired. */
  async get<T>(key: string): Promise<T | undefined> {
    const database = await this.#database.get()
    return fromStored(await this.#withMarker(database, key, database.get(key))) as T | undefined
  }

  /** Reads several values, in the order of `keys`. A missing key gives `undefined`. */
  async getMany<T>(keys: string[]): Promise<(T | undefined)[]> {
    const database = await this.#database.get()
    const values = keys.some((key) => this.#markerOf(key))
      ? Promise.all(keys.map((key) => this.#withMarker(database, key, database.get(key))))
      : database.getMany(keys)
    return (await values).map(fromStored) as (T | undefined)[]
  }

  /**
   * Stores any value that `structuredClone` can copy, and resolves to `true`. `ttl` is the time to live in
   * milliseconds: without it or with 0 the value never expires, and a negative `ttl` deletes the key.
   */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    // Follow Keyv's semantics: a negative `ttl` expires immediately, and 0, NaN or Infinity means no expiry.
    if (typeof ttl === 'number' && ttl < 0) return this.delete(key).then(() => true)
    const ttlMs = ttl && !(ttl > ttlMaxMs - markerMarginMs) ? ttl : undefined
    const stored = toStored(value)
    const marker = this.#markerOf(key)
    const database = await this.#database.get()
    await Promise.all([
      marker && database.put(marker, '', { ttl: ttlMs && ttlMs + markerMarginMs }),
      database.put(key, stored, { ttl: ttlMs }),
    ])
    return true
  }

  /** Deletes a key, and resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    const marker = this.#markerOf(key)
    const database = await this.#database.get()
    const [existed] = await Promise.all([database.del(key), marker && database.del(marker)])
    return existed
  }

  /**
   * Returns the key of the marker record for `key`, or `undefined` if none is needed. With `useKeyPrefix: false`, a key
   * does not contain its namespace, so an empty marker record under the namespace's prefix lets `clear` and `iterator`
   * find it.
   */
  #markerOf(key: string): string | undefined {
    if (!this.#namespace) return undefined
    for (const namespace of this.#namespaces) if (key.startsWith(prefixOf(namespace))) return undefined
    return markerPrefixOf(this.#namespace) + key
  }

  /**
   * Reads a key together with its marker (the record that ties it to its namespace), so that LRU eviction counts both
   * as used. In an embedded cache, a key whose marker was evicted is reported as missing, because `clear` could not
   * find that key.
   */
  #withMarker<T>(database: Database, key: string, reading: Promise<T>): Promise<T | undefined> {
    const isCache = caches.has(database)
    // A server may evict keys too, so a remote database also reads the key's namespace marker, to keep it recently
    // used.
    const marker = isCache || !('getSync' in database) ? this.#markerOf(key) : undefined
    if (marker === undefined) return reading
    return Promise.all([reading, database.has(marker)]).then(([found, hasMarker]) =>
      hasMarker || !isCache ? found : undefined,
    )
  }

  /** Deletes several keys. Resolves to whether all of them existed or, under Keyv 6, to one boolean for each key. */
  async deleteMany(keys: string[]): Promise<boolean> {
    const deleted = await Promise.all(keys.map((key) => this.delete(key)))
    return this.#isKeyv6 ? (deleted as never) : deleted.every(Boolean)
  }

  /** Resolves to whether the key exists and has not expired. */
  async has(key: string): Promise<boolean> {
    const database = await this.#database.get()
    return (await this.#withMarker(database, key, database.has(key))) === true
  }

  /** Resolves to whether each key exists, in the order of `keys`. */
  async hasMany(keys: string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)))
  }

  /**
   * Deletes all keys of this store's namespace. Without a namespace, it deletes all records except the namespaces of
   * other Keyv instances in this process. A Keyv 6 with a namespace does not call this method, but deletes the keys
   * that `iterator` yields.
   * @throws `Error` if several Keyv 5 namespaces share this store, which makes the call ambiguous.
   */
  async clear(): Promise<void> {
    this.#refuseIfShared('clear')
    const namespace = this.#namespace
    const database = await this.#database.get()
    const shared = SharedKeyvState.of(database)
    const markerPrefix = markerPrefixOf(namespace)
    if (namespace)
      for await (const marker of database.keys({ prefix: markerPrefix }))
        await database.del(marker.slice(markerPrefix.length))
    for (const range of shared.rangesOf(namespace)) {
      if (!this.#isKeyv6 || shared.keyvCount <= 1) await database.clear(range)
      else for await (const key of database.keys(range)) if (!key.includes(keyv6Separator)) await database.del(key)
    }
  }

  /**
   * Yields the `[key, value]` pairs of a namespace. Without a namespace, it yields all records except the namespaces of
   * other Keyv instances in this process.
   * @throws `Error` from the iteration if a Keyv 5 with another namespace has since been given this store. Keyv 5 would
   * then list that namespace.
   */
  get iterator(): (namespace?: string) => AsyncGenerator<[string, unknown], void> {
    // Keyv 5 reads this property once, just after it has set its namespace.
    const owner = this.#namespace
    return (namespace) => this.#entries(namespace, owner)
  }

  async *#entries(namespace: string | undefined, owner: string | undefined): AsyncGenerator<[string, unknown], void> {
    if (owner !== this.#namespace) this.#refuseIfShared('iterator')
    const database = await this.#database.get()
    const shared = SharedKeyvState.of(database)
    const markerPrefix = markerPrefixOf(namespace)
    const skipsOtherNamespaces = this.#isKeyv6 && !namespace && shared.keyvCount > 1
    for (const range of shared.rangesOf(namespace))
      for await (const [key, stored] of database.entries(range)) {
        if (skipsOtherNamespaces && key.includes(keyv6Separator)) continue
        const userKey = namespace && key.startsWith(markerPrefix) ? key.slice(markerPrefix.length) : key
        const value = userKey === key ? stored : await database.get(userKey)
        if (value !== undefined) yield [userKey, fromStored(value)]
      }
  }

  /**
   * Throws if several namespaces share this store. Keyv 5 keeps the namespace in the store and does not identify the
   * calling Keyv, so the call is ambiguous. The first time, this also emits a process warning, because Keyv 5 drops an
   * error of `clear` if it has no listener.
   */
  #refuseIfShared(call: string): void {
    if (this.#namespaces.size <= 1) return
    const names = [...this.#namespaces].map((namespace) => namespace ?? '(none)').join(', ')
    const message =
      `${call}() cannot tell which of the namespaces ${names} is meant, because they share one KeyvCaskade. ` +
      'Give each its own: new Keyv({ store: new KeyvCaskade(db), namespace })'
    if (!this.#hasWarned) process.emitWarning(message, { code: 'CASKADE_SHARED_KEYV_STORE' })
    this.#hasWarned = true
    throw new Error(message)
  }

  /**
   * Disconnects this store, and closes the database once all its stores are disconnected. If no other store is waiting
   * for a pending `open`, the wait for the directory lock is cancelled.
   */
  async disconnect(): Promise<void> {
    if (this.#isConnected) this.#updateShared((shared) => shared.storeCount--)
    this.#isConnected = false
    const database = await this.#database.release()
    if (database !== undefined && SharedKeyvState.of(database).storeCount === 0) await database.close()
  }

  /**
   * Accepts the `error` listener that each Keyv registers once, and uses that call to count Keyv instances. The store
   * never emits events: each call rejects with its own error.
   */
  on(event: string, _listener: Listener): this {
    if (event !== 'error') return this
    this.#keyvCount++
    this.#updateShared((shared) => shared.keyvCount++)
    return this
  }
}

const markerPrefixOf = (namespace: string | undefined): string => `${prefixOf(namespace)}\0`

/** State shared by all `KeyvCaskade` stores of this process that use the same database. */
class SharedKeyvState {
  static readonly #byDatabase = new WeakMap<Database, SharedKeyvState>()
  /** The namespaces of Keyv 5 instances. Keyv 6 does not pass its namespace to the store. */
  readonly namespaces = new Set<string>()
  /** Number of stores that are still connected. */
  storeCount = 0
  /** Number of Keyv instances that have been given one of the stores. */
  keyvCount = 0

  static of(database: Database): SharedKeyvState {
    const shared = SharedKeyvState.#byDatabase.getOrInsertComputed(database, () => new SharedKeyvState())
    return shared
  }

  /** Returns the key ranges of a namespace, excluding known nested namespaces: `app:pages` is not part of `app`. */
  rangesOf(namespace: string | undefined): KeyRange[] {
    const prefix = prefixOf(namespace)
    const inner = [...this.namespaces]
      .map(prefixOf)
      .filter((other) => other !== prefix && other.startsWith(prefix))
      .map((other) => Buffer.from(other))
      .sort(Buffer.compare)
    const ranges: KeyRange[] = []
    let gte: Uint8Array = Buffer.from(prefix)
    for (const lt of inner) {
      if (Buffer.compare(lt, gte) < 0) continue
      ranges.push({ prefix, gte, lt })
      gte = prefixSuccessor(lt)!
    }
    return [...ranges, { prefix, gte }]
  }
}

const prefixOf = (namespace: string | undefined): string => (namespace ? `${namespace}:` : '')
