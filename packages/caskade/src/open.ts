import { resolve } from 'node:path'
import { checkOptionsObject, checkSignal, MemoryStore, type OpenOptions as StoreOptions } from '@caskade/engine'
import { checkOpenOptions, describeValue, lazyImport, openWholeStore } from '@caskade/engine/internal'
import { checkNodeVersion } from '@caskade/engine/internal/node-version'
import { type CacheOptions, evictionFrom } from './cache-limit.js'
import type { AsBytes, Database, EmbeddedDatabase, Key } from './database.js'
import type { Encodings } from './record-codec.js'
import type { RemoteDatabase, RemoteOptions } from './remote-database.js'
import { RetryableOpen } from './retryable-open.js'
import { StoreDatabase } from './store-database.js'

const loadClientDatabase = lazyImport(() => import('./client-database.js'))

/**
 * Options of `open` for an embedded database: the storage engine's options, the encodings of returned keys and values,
 * and cache eviction.
 *
 * Two defaults differ from those of `@caskade/engine`: `uniqueVersions` is `true`, and `segmentGrowth` is 48.
 */
export interface OpenOptions extends StoreOptions, Encodings, CacheOptions {}

/**
 * The URL of a server or cluster: `caskade://[[user]:password@]host[:port][,host[:port]…]`. It lists the Redis ports of
 * one or more seed nodes, by default port 7379. `caskades://` uses TLS, by default on port 9379.
 */
export type ServerUrl = `caskade://${string}` | `caskades://${string}`

/**
 * Default factor by which each log segment is larger than the previous one. It goes from the first 1 MiB segment
 * straight to a large one, because flushing small segments costs more than the puts that fill them. The second segment
 * stays below 64 MiB, the size at which a new mapping makes V8 run a full garbage collection.
 */
const segmentGrowthDefault = 48

/** The option that makes a database return keys as bytes. */
interface KeysAsBytes {
  /**
   * Returns keys as bytes, which is required for keys that are not valid UTF-8.
   * @default keys are returned as strings
   */
  keyEncoding: 'bytes'
}

/** Connects to a server or cluster. The database returns both keys and values as raw bytes. */
export function open(
  url: ServerUrl,
  options: RemoteOptions<Uint8Array> & AsBytes & KeysAsBytes,
): Promise<RemoteDatabase<Uint8Array, Uint8Array>>
/** Connects to a server or cluster. The database returns values as their raw stored bytes. */
export function open(url: ServerUrl, options: RemoteOptions<Uint8Array> & AsBytes): Promise<RemoteDatabase<Uint8Array>>
/** Connects to a server or cluster. The database returns keys as bytes. */
export function open<V = unknown>(
  url: ServerUrl,
  options: RemoteOptions<V> & KeysAsBytes,
): Promise<RemoteDatabase<V, Uint8Array>>
/**
 * Connects to a server or cluster, and resolves once a seed node has responded. Requests are routed to each key's
 * leader and retried on failover. Open the database once per process.
 * @throws `TypeError` or `RangeError` if the URL or an option is invalid.
 * @throws `CASKADE_UNAVAILABLE` if no seed node responds within `timeoutMs`.
 * @throws `CASKADE_UNAUTHORIZED` if the user or password is wrong or missing.
 * @example
 * ```ts
 * import { open } from 'caskade'
 *
 * const remote = await open('caskade://127.0.0.1:7379', { timeoutMs: 5000 })
 * await remote.put('user:1', { name: 'Ada' })
 * await remote.close()
 * ```
 */
export function open<V = unknown>(url: ServerUrl, options?: RemoteOptions<V>): Promise<RemoteDatabase<V>>
/** Opens or creates the embedded database in a directory. The database returns both keys and values as raw bytes. */
export function open(
  directory: string,
  options: OpenOptions & AsBytes & KeysAsBytes,
): Promise<EmbeddedDatabase<Uint8Array, Uint8Array>>
/** Opens or creates the embedded database in a directory. The database returns values as their raw stored bytes. */
export function open(directory: string, options: OpenOptions & AsBytes): Promise<EmbeddedDatabase<Uint8Array>>
/** Opens or creates the embedded database in a directory. The database returns keys as bytes. */
export function open<V = unknown>(
  directory: string,
  options: OpenOptions & KeysAsBytes,
): Promise<EmbeddedDatabase<V, Uint8Array>>
/**
 * Opens the embedded database in a directory, and creates it if there is none. `':memory:'` creates a database without
 * files, for tests. If the string may also be a server URL, give the result the type `Database`.
 *
 * Only one process can have a directory open for writing. Set `lockWaitMs` to wait until another process closes it.
 * @throws `TypeError` or `RangeError` if the path or an option is invalid.
 * @throws `CASKADE_LOCKED` if the directory is already open, in this or another process.
 * @throws `CASKADE_CORRUPTION` if a file is corrupt.
 * @throws `CASKADE_WRONG_KEY` if an encryption key is wrong or missing, or was given for an unencrypted database.
 * @throws `CASKADE_WRONG_STORE` if the directory was created with another `store` backend, or is a server's and
 * has only a part of the records in its store.
 * @throws `CASKADE_NEWER_FORMAT` if a newer release wrote the directory.
 * @throws `CASKADE_IO` or `CASKADE_DISK_FULL` if its files cannot be read or created.
 * @example
 * ```ts
 * import { open } from 'caskade'
 *
 * const users = await open<{ name: string }>('./data')
 * await users.put('user:1', { name: 'Ada' })
 * console.log(await users.get('user:1')) // { name: 'Ada' }
 * await users.close()
 * ```
 */
export function open<V = unknown>(directory: string, options?: OpenOptions): Promise<EmbeddedDatabase<V>>
/**
 * Connects to a server or cluster whose URL has the type `string`. This overload applies when `options` has an option
 * that exists only for servers, such as `timeoutMs`.
 * @throws `CASKADE_UNAVAILABLE` if no seed node responds within `timeoutMs`.
 * @throws `CASKADE_UNAUTHORIZED` if the user or password is wrong or missing.
 */
export function open<V = unknown>(url: string, options: RemoteOptions<V>): Promise<RemoteDatabase<V>>
export function open(location: string, given: OpenOptions & RemoteOptions = {}): Promise<Database<unknown, Key>> {
  let resolvedLocation: string | undefined
  return new RetryableOpen(async (lockWait) => {
    // Resolve the path only once, because the working directory may change before a retry.
    resolvedLocation ??= isDirectory(location) ? resolve(location) : location
    return (await openOnce(resolvedLocation, given, lockWait)) as Database
  }).promise
}

/** The options of an embedded database that are not options of its store. */
const ownOptions = ['encoding', 'keyEncoding', 'maxmemory', 'maxmemoryPolicy', 'maxBytes']

const schemeOf = (location: string): string | undefined => /^([a-z][a-z0-9+.-]+):\/\//i.exec(location)?.[1]

export const isDirectory = (location: string): boolean =>
  typeof location === 'string' && location !== '' && location !== ':memory:' && schemeOf(location) === undefined

async function openOnce(
  location: string,
  given: OpenOptions & RemoteOptions,
  lockWait: AbortSignal | undefined,
): Promise<Database<unknown, Key>> {
  checkNodeVersion()
  checkOptionsObject('open', given)
  const { encoding, keyEncoding, maxmemory, maxmemoryPolicy, maxBytes, ...options } = given
  for (const [name, value] of Object.entries({ encoding, keyEncoding }))
    if (value !== undefined && value !== 'bytes')
      throw new TypeError(`${name} must be 'bytes' or undefined, got ${describeValue(value)}`)
  const scheme = schemeOf(location)
  if (scheme !== undefined && (maxmemory ?? maxmemoryPolicy) !== undefined)
    throw new TypeError(
      'maxmemory applies only to an embedded database: on a server, use --maxmemory or CONFIG SET maxmemory',
    )
  if (scheme !== undefined && maxBytes !== undefined)
    throw new TypeError(
      'maxBytes applies only to an embedded database: on a server, use "caskade bucket put PREFIX --kind strong --max-bytes SIZE"',
    )
  // Import the client lazily, so that a program with an embedded database never loads it.
  if (scheme === 'caskade' || scheme === 'caskades') return (await loadClientDatabase()).openRemote(location, given)
  if (scheme !== undefined)
    throw new TypeError(`unsupported URL scheme ${scheme}://: give a path such as './data', or 'caskade://host:7379'`)
  if (location !== ':memory:') checkOpenOptions(location, options, { name: 'open()', ownOptions })
  const { uniqueVersions = true, segmentGrowth = segmentGrowthDefault } = options
  const eviction = evictionFrom(given)
  checkSignal(options.signal)
  const lockOptions =
    lockWait === undefined
      ? { lockWaitMs: 0 }
      : { signal: options.signal ? AbortSignal.any([lockWait, options.signal]) : lockWait }
  const store =
    location === ':memory:'
      ? new MemoryStore(options)
      : await openWholeStore(location, { ...options, ...lockOptions, uniqueVersions, segmentGrowth })
  return new StoreDatabase(store, { encoding, keyEncoding }, options, eviction)
}
