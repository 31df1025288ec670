import { resolve } from 'node:path'
import { checkOptionsObject, LockedError } from '@caskade/engine'
import { AdapterDatabase } from './adapter-database.js'
import { fromStored, toStored } from './adapter-value-format.js'
import type { Database } from './database.js'
import { isDirectory, type OpenOptions, open } from './open.js'
import type { RemoteOptions } from './remote-database.js'

/**
 * Driver options for a database that the driver opens on first use. The other options are passed to `open`, except that
 * `lockWaitMs` defaults to 20,000 milliseconds for a directory.
 */
interface BaseOptions extends OpenOptions, RemoteOptions {
  /** The database directory, or the `caskade://` URL of a server. Each mount needs its own directory. */
  base: string
  /** Ignored. Nitro passes the driver's name along with the other options. */
  driver?: string
}

/**
 * Options of the unstorage driver, in one of two forms:
 * - `{ base, … }`: a directory or server URL with the options of `open`. The driver opens the database on first use.
 *   For a directory, `lockWaitMs` defaults to 20,000 milliseconds.
 * - `{ database }`: an open database, or the promise that `open` returns. `dispose` closes it.
 */
export type DriverOptions = BaseOptions | { database: Database | Promise<Database> }

/** Options of `setItem` and `setItemRaw`. */
interface ItemOptions {
  /**
   * Time to live in seconds, as in other unstorage drivers. 0 and `Infinity` mean no expiry.
   * @default no expiry
   */
  ttl?: number
}

/**
 * Default wait for the directory lock. After a reload, `nitro dev` keeps the old worker running until its requests
 * finish.
 */
const lockWaitMsDefault = 20_000

/**
 * Creates a driver for [unstorage](https://unstorage.unjs.io), which Nitro and Nuxt also use. In their configuration,
 * write `{ driver: 'caskade/unstorage', base: './storage' }`.
 *
 * If the database cannot be opened, storage calls reject with the error of `open`, such as `CASKADE_LOCKED`. After a
 * transient failure, later calls retry the `open`.
 * @throws `TypeError` if `options` has neither `base` nor `database`.
 * @example
 * ```ts
 * import caskadeDriver from 'caskade/unstorage'
 * import { createStorage } from 'unstorage'
 *
 * const storage = createStorage({ driver: caskadeDriver({ base: './storage' }) })
 * await storage.setItem('greeting', 'hello', { ttl: 60 })
 * console.log(await storage.getItem('greeting')) // hello
 * await storage.dispose()
 * ```
 */
export default function caskadeDriver(options: DriverOptions) {
  const { database, dispose } = sourceOf(options)
  const get = async (key: string) => fromStored(await (await database()).get(key)) ?? null
  const put = async (key: string, value: unknown, item?: ItemOptions) => {
    checkOptionsObject('an item', item ?? undefined)
    await (await database()).put(key, toStored(value), { ttl: ttlMsOf(item?.ttl) })
  }

  return {
    name: 'caskade',
    options,
    flags: { ttl: true },
    /** Resolves to the underlying database, and opens it if necessary. */
    getInstance: database,
    /** Resolves to whether the key exists and has not expired. */
    hasItem: async (key: string) => (await database()).has(key),
    /** Reads an item. Resolves to `null` if the key does not exist. */
    getItem: get as (key: string) => Promise<string | null>,
    /** Stores an item that unstorage has serialized, optionally with a `ttl` in seconds. */
    setItem: put as (key: string, value: string, item?: ItemOptions) => Promise<void>,
    /** Reads a value that `setItemRaw` has stored. Resolves to `null` if the key does not exist. */
    getItemRaw: get,
    /** Stores any value that `structuredClone` can copy, optionally with a `ttl` in seconds. */
    setItemRaw: put,
    /** Deletes an item, if it exists. */
    removeItem: async (key: string) => {
      await (await database()).del(key)
    },
    /** Lists the keys that start with `base`. unstorage omits `base` to list the entire mount. */
    getKeys: async (base = '') => (await database()).keys({ prefix: base }).toArray(),
    /** Deletes the keys that start with `base`, or all keys if `base` is omitted. */
    clear: async (base = '') => (await database()).clear({ prefix: base }),
    /** Closes the database, or cancels a wait for its directory lock. */
    dispose,
  }
}

const ttlMsOf = (seconds: number | undefined): number | undefined =>
  seconds && seconds !== Number.POSITIVE_INFINITY ? seconds * 1000 : undefined

interface DatabaseSource {
  database(): Promise<Database>
  dispose(): Promise<void>
}

function sourceOf(options: DriverOptions): DatabaseSource {
  if (typeof (options as BaseOptions | undefined)?.base === 'string') return lazySource(options as BaseOptions)
  if (options === undefined || !('database' in options) || typeof options.database !== 'object')
    throw new TypeError(
      'the Caskade driver for unstorage needs the option "base" (a directory or a URL) or the option "database"',
    )
  const given = new AdapterDatabase(options.database)
  return { database: () => given.get(), dispose: async () => (await given.release())?.close() }
}

/**
 * Opens the database on first use. Nitro also creates each driver in a thread that never uses it, and that thread must
 * not take the directory lock.
 */
function lazySource({ base, driver: _, ...options }: BaseOptions): DatabaseSource {
  const location = isDirectory(base) ? resolve(base) : base
  if (isDirectory(base)) options.lockWaitMs ??= lockWaitMsDefault
  let current: AdapterDatabase | undefined
  return {
    database() {
      // No warning is needed: the call that starts the `open` also receives its error.
      current ??= new AdapterDatabase(open(location, options), { warns: false })
      const used = current
      return used.get().catch((error: unknown) => {
        // Discard the failed `open`, so that the next call starts a new one. After a lock timeout, keep it instead: its
        // retries do not wait for the lock again.
        if (current === used && !(error instanceof LockedError)) current = undefined
        throw error
      })
    },
    async dispose() {
      const last = current
      current = undefined
      await (await last?.release())?.close()
    },
  }
}
