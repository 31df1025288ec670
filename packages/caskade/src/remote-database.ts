import type { CallOptions, ClientOptions, ServerDiskUsage } from '@caskade/client'
import type { Database, Key } from './database.js'
import type { Encodings } from './record-codec.js'

/** Per-request options of a remote database. Pass them to `open` as defaults, or to `RemoteDatabase.with`. */
export interface RequestOptions<V = unknown> extends Omit<CallOptions, 'session'> {
  /**
   * Resolves the siblings that concurrent writes leave in a multi-master bucket into one value. `values` has the latest
   * first. Reads return the result without writing it back, and `update` starts from it.
   * @default reads return the latest sibling, and `update` throws a `TypeError` if there are siblings
   */
  merge?(values: V[], key: Key): V
}

/** Options of `open` for a server or cluster: connection settings, request defaults and encodings. */
export interface RemoteOptions<V = unknown> extends RequestOptions<V>, ClientOptions, Encodings {}

/**
 * A database on a server or cluster, as `open` returns it for a `caskade://` URL.
 *
 * Requests are retried until `timeoutMs`, and a retry never applies a write twice. A failed write has no effect, unless
 * the error has the code `CASKADE_UNCERTAIN`. Only `clear` can fail partway.
 */
export interface RemoteDatabase<V = unknown, K extends Key = string> extends Database<V, K> {
  /**
   * Returns a handle to this database with other request options. Both share their connections, so closing either
   * closes both.
   * @throws `TypeError` or `RangeError` if an option is invalid.
   * @example
   * ```ts
   * import { open } from 'caskade'
   *
   * await using remote = await open('caskade://127.0.0.1:7379')
   * console.log(await remote.with({ consistency: 'eventual', timeoutMs: 500 }).get('user:1'))
   * ```
   */
  with(options: RequestOptions<V>): this
  /**
   * Returns a handle with session consistency: read-your-writes and monotonic reads. Any replica that has caught up
   * with the session may serve its reads. Pass the `token` of an earlier session to continue it, even in another
   * process.
   * @throws `TypeError` if `token` is not a session token.
   * @example
   * ```ts
   * import { open } from 'caskade'
   *
   * await using remote = await open('caskade://127.0.0.1:7379')
   * const session = remote.session()
   * await session.put('cart:1', ['book'])
   * console.log(await remote.session(session.token).get('cart:1')) // [ 'book' ]
   * ```
   */
  session(token?: string): RemoteSession<V, K>
  /**
   * Measures the data directories of all nodes, including journals and multi-master buckets, and estimates how much of
   * that is live data. The totals count a record once for each replica, and `nodes` has the figures of each node.
   * @throws `CASKADE_UNAVAILABLE` or `CASKADE_CLOSED` if a node is unreachable, or the database is closed.
   * @throws `CASKADE_FORBIDDEN` if the user may not run `INFO`.
   * @example
   * ```ts
   * import { open } from 'caskade'
   *
   * await using remote = await open('caskade://127.0.0.1:7379')
   * for (const { node, diskBytes } of (await remote.diskUsage()).nodes) console.log(node, diskBytes)
   * ```
   */
  diskUsage(): Promise<ServerDiskUsage>
}

/** A remote database handle with read-your-writes and monotonic reads, as `RemoteDatabase.session` returns it. */
export interface RemoteSession<V = unknown, K extends Key = string> extends RemoteDatabase<V, K> {
  /**
   * A short alphanumeric string that encodes the latest version this session has seen. Pass it to
   * `RemoteDatabase.session` to continue the session, for example through a cookie.
   */
  readonly token: string
}
