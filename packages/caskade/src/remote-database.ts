import type { CallOptions, ClientOptions } from '@caskade/client'
import type { Database, Key } from './database.js'
import type { Encodings } from './record-codec.js'

export interface RequestOptions<V = unknown> extends Omit<CallOptions, 'session'> {
  /**
   * Makes one value of the siblings that concurrent writes have left in a multi-master bucket, the latest first. Reads return
   * its result, and `update` begins with it. Without it, reads return the latest.
   */
  merge?(values: V[], key: Key): V
}

export interface RemoteOptions<V = unknown> extends RequestOptions<V>, ClientOptions, Encodings {}

/**
 * A database on a server or in a cluster. A write that fails has changed nothing, unless the error has the code
 * `CASKADE_UNCERTAIN`.
 */
export interface RemoteDatabase<V = unknown, K extends Key = string> extends Database<V, K> {
  /** The same database with other options: `db.with({ signal }).get(key)`. Closing either closes both. */
  with(options: RequestOptions<V>): this
  /**
   * The same database for one user. Any owner may answer its reads, but they see all that it has written and read before.
   * `token`: goes on with an earlier session.
   */
  session(token?: string): RemoteSession<V, K>
}

export interface RemoteSession<V = unknown, K extends Key = string> extends RemoteDatabase<V, K> {
  /** Some letters and digits that stand for what the session has seen so far. */
  readonly token: string
}
