import type { Entry } from '@caskade/engine'
import type { KeyRange } from '../keyspace/keys.js'
import type { OperationsOutcome, RecordOperation } from '../keyspace/operations.js'
import type { EntryPage } from './multi-master/bucket-listing.js'
import type { CountedKeys, KeySelection, RangeWatcher } from './request/key-selection.js'
import type { OperationsRequest } from './request/request.js'
import type { Arrival, Deadline } from './request/request-timeouts.js'
import type { ResultSink } from './request/result-sink.js'
import type { ListedRange } from './strong/cluster-scans.js'

/**
 * The consistency of a read in a strong bucket:
 *
 * - `strong`: sees every write that was acknowledged before the read.
 * - `session`: sees everything that the client has seen, according to its session token.
 * - `eventual`: may miss recent writes.
 */
export type Consistency = 'strong' | 'session' | 'eventual'

/**
 * The outcome of a list of operations. `version` is the record version that the last write got. It is `undefined` if
 * that write may have gone to a different partition from the one that executed the operations.
 */
export interface OperationsResult extends Omit<OperationsOutcome, 'version'> {
  readonly version: number | undefined
}

/**
 * The client of a request. `session` and `context` are tokens from earlier responses, in the text form in which the
 * client sends them back.
 */
export interface Requester {
  /** The client's session token. See `SessionToken`. */
  readonly session: string | undefined
  /** The causal context for a key in a multi-master bucket. */
  readonly context: string | undefined
  /**
   * Sets the session token for the response. Like `setContext`, it may be called even if the request fails afterwards.
   */
  setSession(session: string): void
  setContext(context: string): void
  /** Throws unless the client is permitted to run these operations. Absent if the client has all permissions. */
  readonly checkPermissions?: ((operations: readonly RecordOperation[]) => void) | undefined
}

/**
 * Executes requests for keys outside multi-master buckets. `StandaloneRoute` implements it on the local store, and
 * `StrongRoute` on a cluster.
 */
export interface Route {
  /** The topology's epoch: 0 on a standalone node, and `undefined` while the node is joining its cluster. */
  readonly epoch: number | undefined
  /** The fraction of all records, from 0 to 1, of which this node holds a replica. */
  readonly localFraction: number
  /** Maximum time for which one command may run on the event loop. */
  readonly runMsMax: number
  /** Maximum size of a published message. */
  readonly messageBytesMax: number
  /**
   * Reads records. Returns fewer entries than there are keys if the values exceed `responseBytesMax`.
   *
   * With `isAtomic`, a strong read sees all of a transaction or none of it.
   */
  read(
    keys: readonly Buffer[],
    consistency: Consistency,
    requester: Requester,
    isAtomic: boolean,
  ): Promise<(Entry | undefined)[]>
  /** Reads one record. Like `run`, it may throw instead of calling `sink`. */
  readOne(
    key: Buffer,
    consistency: Consistency,
    requester: Requester,
    sink: ResultSink<Entry | undefined>,
    arrival?: Arrival,
  ): void
  /** Applies all operations, or none if a condition fails. */
  run(request: OperationsRequest, requester: Requester, sink: ResultSink<OperationsResult>, arrival?: Arrival): void
  /** Applies the operations whose indexes are in `selected`. They are atomic only within each partition. */
  runPerPartition(
    operations: readonly RecordOperation[],
    selected: readonly number[],
    requester: Requester,
  ): Promise<OperationsResult>
  list(range: ListedRange, deadline?: Deadline): Promise<EntryPage>
  /** `deadline` applies to the first page. */
  visit(range: ListedRange, visit: (entry: Entry) => boolean, deadline?: Deadline): Promise<void>
  count(keys: CountedKeys, watcher: RangeWatcher): Promise<number>
  /** Deletes the selected keys individually, so that the change history and keyspace events include each key. */
  deleteKeys(keys: KeySelection, watcher: RangeWatcher): Promise<void>
  /** Deletes all records of one database, or of all databases if `database` is `undefined`. */
  clear(database: number | undefined, deadline?: Deadline): Promise<void>
  /** Deletes the ranges in one atomic write. Returns false, without deleting anything, if that is not possible. */
  clearRanges(ranges: readonly KeyRange[]): boolean
  /** Returns which node leads the partition of this stored key. `none` means that there is no live leader. */
  leaderOf(key: Uint8Array): 'self' | 'other' | 'none'
  /**
   * Call for a key that has expired in the local store. Resolves to true only if the expiry is final, which means that
   * no write that is already in flight can still extend the key's TTL.
   */
  confirmExpired(key: Uint8Array): Promise<boolean>
}
