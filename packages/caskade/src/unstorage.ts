import type { Database } from './database.js'
import { type OpenOptions, open } from './open.js'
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

/** A driver for [unstorage](https://unstorage.unjs.io), and so for Nitro and Nuxt. */
export default function caskadeDriver(options: DriverOptions) {
  const opening = Promise.resolve('base' in options ? openBase(options) : options.database)
  // Each method throws this error, so it is not an unhandled rejection.
  opening.catch(() => {})

  return {
    name: 'caskade',
    options,
    flags: { ttl: true },
    getInstance: () => opening,
    hasItem: async (key: string) => (await opening).has(key),
    getItem: async (key: string) => ((await (await opening).get(key)) ?? null) as string | null,
    setItem: async (key: string, value: string, { ttl }: ItemOptions = {}) => {
      await (await opening).put(key, value, ttl ? { ttl: ttl * 1000 } : undefined)
    },
    getItemRaw: async (key: string) => (await (await opening).get(key)) ?? null,
    setItemRaw: async (key: string, value: unknown, { ttl }: ItemOptions = {}) => {
      await (await opening).put(key, value, ttl ? { ttl: ttl * 1000 } : undefined)
    },
    removeItem: async (key: string) => {
      await (await opening).del(key)
    },
    getKeys: async (base: string) => (await opening).keys({ prefix: base }).toArray(),
    clear: async (base: string) => (await opening).clear({ prefix: base }),
    dispose: async () => (await opening).close(),
  }
}

const openBase = ({ base, driver: _, ...options }: BaseOptions): Promise<Database> => open(base, options)
