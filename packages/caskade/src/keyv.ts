import { AdapterDatabase } from './adapter-database.js'
import { fromStored, toStored } from './adapter-value-format.js'
import { caches } from './cache-limit.js'
import type { Database } from './database.js'
import { prefixOf, SharedKeyvState } from './shared-keyv-state.js'

type Listener = (...values: unknown[]) => void

/** Some 100,000 years. A longer time to live is none. */
const ttlMaxMs = 2 ** 52
/** A note outlives its record by so much. */
const markerMarginMs = 60_000
/** What Keyv 6 puts between namespace and key. */
const keyv6Separator = '::'

/**
 * A store for [Keyv](https://keyv.org) 5 and 6, and for what stands on Keyv, such as cache-manager:
 *
 *     new Keyv({ store: new KeyvCaskade(open('./cache')) })
 *
 * Give each namespace a store of its own. They can share one database.
 */
// It must not have `setMany`. Keyv 6 would then leave namespaces to the store, and two Keyvs on one store would mix their keys.
export class KeyvCaskade {
  /** Keyv 5 iterates only over stores of a dialect that it knows. */
  readonly opts = { dialect: 'sqlite' }
  readonly #database: AdapterDatabase
  /** Of all instances of Keyv 5 that use this store. */
  readonly #namespaces = new Set<string | undefined>()
  #namespace: string | undefined
  #keyvCount = 0
  #isKeyv6 = false
  #isConnected = true
  #hasWarned = false

  /**
   * Also takes the promise of `open`, so that a module can create the store without `await`. If the directory is locked or the
   * server is down, the store warns once, and its calls fail until one of them can open the database.
   */
  constructor(database: Database | Promise<Database>) {
    if (typeof database !== 'object' || database === null)
      throw new TypeError("KeyvCaskade takes a database, or its promise: new KeyvCaskade(open('./cache'))")
    this.#database = new AdapterDatabase(database)
    this.#updateShared((shared) => shared.storeCount++)
  }

  #updateShared(update: (shared: SharedKeyvState) => void): void {
    this.#database.whenOpen((database) => update(SharedKeyvState.of(database)))
  }

  /** Set by Keyv 5, which also puts it before the keys, with a colon. */
  get namespace(): string | undefined {
    return this.#namespace
  }

  set namespace(namespace: string | undefined) {
    // The only Keyv of this store has changed its namespace.
    if (this.#keyvCount <= 1) this.#namespaces.clear()
    this.#namespaces.add(namespace || undefined)
    this.#namespace = namespace
    if (namespace) this.#updateShared(({ namespaces }) => namespaces.add(namespace))
  }

  /** Only Keyv 6 asks. Without capabilities, it adds its namespace to the keys itself, and gives a `ttl` as Keyv 5 does. */
  get capabilities(): undefined {
    this.#isKeyv6 = true
    return undefined
  }

  async get<T>(key: string): Promise<T | undefined> {
    const database = await this.#database.get()
    return fromStored(await this.#withMarker(database, key, database.get(key))) as T | undefined
  }

  async getMany<T>(keys: string[]): Promise<(T | undefined)[]> {
    const database = await this.#database.get()
    const values = keys.some((key) => this.#markerOf(key))
      ? Promise.all(keys.map((key) => this.#withMarker(database, key, database.get(key))))
      : database.getMany(keys)
    return (await values).map(fromStored) as (T | undefined)[]
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    // As Keyv reads it: a negative time is over at once, and 0, NaN or Infinity is none.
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

  async delete(key: string): Promise<boolean> {
    const marker = this.#markerOf(key)
    const database = await this.#database.get()
    const [existed] = await Promise.all([database.del(key), marker && database.del(marker)])
    return existed
  }

  /** With `useKeyPrefix: false` a key does not show its namespace. Then an empty record in the namespace names the key. */
  #markerOf(key: string): string | undefined {
    if (!this.#namespace) return undefined
    for (const namespace of this.#namespaces) if (key.startsWith(prefixOf(namespace))) return undefined
    return markerPrefixOf(this.#namespace) + key
  }

  /** `clear` finds a key by its note. So the note is used whenever the key is, and in a cache a key without it counts as evicted. */
  #withMarker<T>(database: Database, key: string, reading: Promise<T>): Promise<T | undefined> {
    const isCache = caches.has(database)
    // A server may evict too.
    const marker = isCache || !('getSync' in database) ? this.#markerOf(key) : undefined
    if (marker === undefined) return reading
    return Promise.all([reading, database.has(marker)]).then(([found, hasMarker]) =>
      hasMarker || !isCache ? found : undefined,
    )
  }

  /** Whether all keys had a value. For Keyv 6: whether each had. */
  async deleteMany(keys: string[]): Promise<boolean> {
    const deleted = await Promise.all(keys.map((key) => this.delete(key)))
    return this.#isKeyv6 ? (deleted as never) : deleted.every(Boolean)
  }

  async has(key: string): Promise<boolean> {
    const database = await this.#database.get()
    return (await this.#withMarker(database, key, database.has(key))) === true
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)))
  }

  /** Keyv 6 calls it only if it has no namespace. Otherwise it deletes what `iterator` yields. */
  async clear(): Promise<void> {
    const ambiguity = this.#warnIfShared('clear')
    if (ambiguity !== undefined) throw new Error(ambiguity)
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

  async *iterator(namespace?: string): AsyncGenerator<[string, unknown], void> {
    // Keyv's own test suite demands the keys of the last namespace.
    this.#warnIfShared('iterator')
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
   * Keyv 5 keeps the namespace in the store, and does not say which Keyv calls. It also drops an error of `clear` if nobody
   * listens, so this warns too. `undefined`: the store has one namespace.
   */
  #warnIfShared(call: string): string | undefined {
    if (this.#namespaces.size <= 1) return undefined
    const names = [...this.#namespaces].map((namespace) => namespace ?? '(none)').join(', ')
    const message =
      `${call}() cannot tell which of the namespaces ${names} is meant, because they share one KeyvCaskade. ` +
      'Give each its own: new Keyv({ store: new KeyvCaskade(db), namespace })'
    if (!this.#hasWarned) process.emitWarning(message, { code: 'CASKADE_SHARED_KEYV_STORE' })
    this.#hasWarned = true
    return message
  }

  /** Closes the database when its last store is disconnected. */
  async disconnect(): Promise<void> {
    if (this.#isConnected) this.#updateShared((shared) => shared.storeCount--)
    this.#isConnected = false
    const database = await this.#database.release()
    if (database !== undefined && SharedKeyvState.of(database).storeCount === 0) await database.close()
  }

  /** Each Keyv listens for errors of connections, once, when it gets the store. Here, each call throws its own. */
  on(event: string, _listener: Listener): this {
    if (event !== 'error') return this
    this.#keyvCount++
    this.#updateShared((shared) => shared.keyvCount++)
    return this
  }
}

const markerPrefixOf = (namespace: string | undefined): string => `${prefixOf(namespace)}\0`
