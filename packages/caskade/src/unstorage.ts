import { resolve } from 'node:path'
import { checkOptionsObject, LockedError } from '@caskade/engine'
import { AdapterDatabase } from './adapter-database.js'
import { fromStored, toStored } from './adapter-value-format.js'
import type { Database } from './database.js'
import { isDirectory, type OpenOptions, open } from './open.js'
import type { RemoteOptions } from './remote-database.js'

interface BaseOptions extends OpenOptions, RemoteOptions {
  /** The directory, or the URL of a server. */
  base: string
  /** Nitro gives the driver's own name too. */
  driver?: string
}

export type DriverOptions =
  | BaseOptions
  /** A database that is open, or the promise of `open`. `dispose` closes it. */
  | { database: Database | Promise<Database> }

interface ItemOptions {
  /** In seconds, as in other drivers. */
  ttl?: number
}

/** After a reload, `nitro dev` runs the old worker beside the new one until its requests have ended. */
const lockWaitMsDefault = 20_000

/** A driver for [unstorage](https://unstorage.unjs.io), and so for Nitro and Nuxt. */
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
    getInstance: database,
    hasItem: async (key: string) => (await database()).has(key),
    getItem: get as (key: string) => Promise<string | null>,
    setItem: put as (key: string, value: string, item?: ItemOptions) => Promise<void>,
    getItemRaw: get,
    setItemRaw: put,
    removeItem: async (key: string) => {
      await (await database()).del(key)
    },
    // unstorage gives no base for the whole mount.
    getKeys: async (base = '') => (await database()).keys({ prefix: base }).toArray(),
    clear: async (base = '') => (await database()).clear({ prefix: base }),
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
    throw new TypeError('the driver needs the option base, a directory or a URL, or the option database')
  const given = new AdapterDatabase(options.database)
  return { database: () => given.get(), dispose: async () => (await given.release())?.close() }
}

/** Nitro also creates each driver in a thread that does not use it, and that one must not take the lock. */
function lazySource({ base, driver: _, ...options }: BaseOptions): DatabaseSource {
  const location = isDirectory(base) ? resolve(base) : base
  if (isDirectory(base)) options.lockWaitMs ??= lockWaitMsDefault
  let current: AdapterDatabase | undefined
  return {
    database() {
      // A call starts the `open`, and so gets its error.
      current ??= new AdapterDatabase(open(location, options), { warns: false })
      const used = current
      return used.get().catch((error: unknown) => {
        // The next call starts over, but does not sit through a second wait for the lock.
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
