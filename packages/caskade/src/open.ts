import { resolve } from 'node:path'
import {
  checkOptionsObject,
  checkSignal,
  MemoryStore,
  openStore,
  type OpenOptions as StoreOptions,
} from '@caskade/engine'
import { type CacheOptions, evictionFrom } from './cache-limit.js'
import type { AsBytes, Database, EmbeddedDatabase, Key } from './database.js'
import type { Encodings } from './record-codec.js'
import type { RemoteDatabase, RemoteOptions } from './remote-database.js'
import { RetryableOpen } from './retryable-open.js'
import { StoreDatabase } from './store-database.js'

/** Options of the storage engine, and the form in which keys and values are returned. */
export interface OpenOptions extends StoreOptions, Encodings, CacheOptions {}

/** `caskade://[[user]:password@]host[:port][,host[:port]…]`: the Redis ports of one or more nodes. `caskades://`: those with TLS. */
export type ServerUrl = `caskade://${string}` | `caskades://${string}`

/**
 * From the first segment straight to a large one: the flushes of small ones cost more than their puts. But not yet to 64 MiB,
 * where V8 answers the mapping with a full collection of the program's heap.
 */
const segmentGrowthDefault = 48

interface KeysAsBytes {
  keyEncoding: 'bytes'
}

/** Connects to a server or a cluster. */
export function open(
  url: ServerUrl,
  options: RemoteOptions<Uint8Array> & AsBytes & KeysAsBytes,
): Promise<RemoteDatabase<Uint8Array, Uint8Array>>
export function open(url: ServerUrl, options: RemoteOptions<Uint8Array> & AsBytes): Promise<RemoteDatabase<Uint8Array>>
export function open<V = unknown>(
  url: ServerUrl,
  options: RemoteOptions<V> & KeysAsBytes,
): Promise<RemoteDatabase<V, Uint8Array>>
export function open<V = unknown>(url: ServerUrl, options?: RemoteOptions<V>): Promise<RemoteDatabase<V>>
/**
 * Opens the database in a directory, and creates it if there is none. Only one process can have it open: `lockWaitMs`
 * waits for another to close it. `:memory:` is a database without files, for tests. If the text may also be a URL,
 * give the result the type `Database`.
 */
export function open(
  directory: string,
  options: OpenOptions & AsBytes & KeysAsBytes,
): Promise<EmbeddedDatabase<Uint8Array, Uint8Array>>
export function open(directory: string, options: OpenOptions & AsBytes): Promise<EmbeddedDatabase<Uint8Array>>
export function open<V = unknown>(
  directory: string,
  options: OpenOptions & KeysAsBytes,
): Promise<EmbeddedDatabase<V, Uint8Array>>
export function open<V = unknown>(directory: string, options?: OpenOptions): Promise<EmbeddedDatabase<V>>
/** Only a server has these options. */
export function open<V = unknown>(url: string, options: RemoteOptions<V>): Promise<RemoteDatabase<V>>
export function open(location: string, given: OpenOptions & RemoteOptions = {}): Promise<Database<unknown, Key>> {
  let resolvedLocation: string | undefined
  return new RetryableOpen(async (lockWait) => {
    // The working directory may change before a retry.
    resolvedLocation ??= isDirectory(location) ? resolve(location) : location
    return (await openOnce(resolvedLocation, given, lockWait)) as Database
  }).promise
}

const schemeOf = (location: string): string | undefined => /^([a-z][a-z0-9+.-]+):\/\//i.exec(location)?.[1]

export const isDirectory = (location: string): boolean =>
  typeof location === 'string' && location !== '' && location !== ':memory:' && schemeOf(location) === undefined

async function openOnce(
  location: string,
  given: OpenOptions & RemoteOptions,
  lockWait: AbortSignal | undefined,
): Promise<Database<unknown, Key>> {
  checkOptionsObject('open', given)
  const { encoding, keyEncoding, maxmemory, maxmemoryPolicy, ...options } = given
  for (const [name, value] of Object.entries({ encoding, keyEncoding }))
    if (value !== undefined && value !== 'bytes') throw new TypeError(`${name} is 'bytes' or absent, not ${value}`)
  const scheme = schemeOf(location)
  if (scheme !== undefined && (maxmemory ?? maxmemoryPolicy) !== undefined)
    throw new TypeError('maxmemory is an option for a directory: a server takes --maxmemory, or CONFIG SET maxmemory')
  // A program with a directory does not load the client.
  if (scheme === 'caskade' || scheme === 'caskades')
    return (await import('./client-database.js')).openRemote(location, given)
  if (scheme !== undefined)
    throw new TypeError(`${scheme}://… is not a directory: give a path such as './data', or 'caskade://host:7379'`)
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
      : await openStore(location, { ...options, ...lockOptions, uniqueVersions, segmentGrowth })
  return new StoreDatabase(store, { encoding, keyEncoding }, options, eviction)
}
