import type { Entry } from '@caskade/engine'
import type { KeyRange } from '../keyspace/keys.js'
import type { Observe, OperationsOutcome, RecordOperation } from '../keyspace/operations.js'
import type { EntryPage } from './buckets/bucket-listing.js'
import type { ListedRange } from './partitions.js'
import type { CountedKeys, KeySelection, RangeWatcher } from './ranges/key-selection.js'
import type { OperationsRequest } from './request.js'

/**
 * - `strong`: sees every write that was answered before.
 * - `session`: sees all that the client has seen, by its session token.
 * - `eventual`: may miss the latest writes.
 */
export type Consistency = 'strong' | 'session' | 'eventual'

/** `version`: `undefined` if the last write was in another partition than the command. */
export interface OperationsResult extends Omit<OperationsOutcome, 'version'> {
  readonly version: number | undefined
}

/** A client that passes on what earlier answers have told it. Both are text, as the client has them. */
export interface Requester {
  /** See `SessionToken`. */
  readonly session: string | undefined
  /** Of a key in a multi-master bucket. */
  readonly context: string | undefined
  /** These two are results, also of a request that fails afterwards. */
  setSession(session: string): void
  setContext(context: string): void
  /** Throws unless the client has the rights for these. Absent: it has all rights. */
  readonly checkPermissions?: ((operations: readonly RecordOperation[]) => void) | undefined
}

/** Makes keyspace events of what bodies do. */
export interface KeyObserver {
  readonly isOn: boolean
  readonly observe: Observe
  /** All records of the database are deleted without events. `undefined`: of all databases. */
  flushed(database: number | undefined): void
  /** `isDirect`: the deletion has gone through no journal. */
  evicted?(key: Uint8Array, isDirect: boolean): void
}

/** The way to the keys outside of multi-master buckets: that of a node alone, or that of a cluster. */
export interface Route {
  /** Of the topology. 0: there is none. `undefined`: the node is joining its cluster. */
  readonly epoch: number | undefined
  /** Of which part of all records this node has a copy. */
  readonly localFraction: number
  /** No body may run longer. */
  readonly runMsMax: number
  /** No published message may be longer. */
  readonly messageBytesMax: number
  /**
   * Fewer than there are keys: they have more than `responseBytesMax` bytes. `isAtomic`: a strong read of up to
   * `transactionKeysMax` keys sees all of another transaction or nothing of it. Otherwise that holds within each partition.
   */
  read(
    keys: readonly Buffer[],
    consistency: Consistency,
    requester: Requester,
    isAtomic: boolean,
  ): Promise<(Entry | undefined)[]>
  /** Does all operations, or none if a condition fails. */
  run(request: OperationsRequest, requester: Requester): Promise<OperationsResult>
  /** Does the `selected` operations. Those of one partition are done together or not at all. */
  runPerPartition(
    operations: readonly RecordOperation[],
    selected: readonly number[],
    requester: Requester,
  ): Promise<OperationsResult>
  list(range: ListedRange): Promise<EntryPage>
  visit(range: ListedRange, visit: (entry: Entry) => boolean): Promise<void>
  count(keys: CountedKeys, watcher: RangeWatcher): Promise<number>
  /** Deletes key by key, so history and keyspace events have each of them. */
  deleteKeys(keys: KeySelection, watcher: RangeWatcher): Promise<void>
  /** Deletes the records of a database, or of all. */
  clear(database: number | undefined): Promise<void>
  /** Deletes the ranges in one step. False: that is not possible, and nothing was done. */
  clearRanges(ranges: readonly KeyRange[]): boolean
  /** Who orders the writes of this stored key. */
  leaderOf(key: Uint8Array): 'self' | 'other' | 'none'
  /** For a key whose record has expired in the store of this node: whether no earlier write can still give it more time. */
  confirmExpired(key: Uint8Array): Promise<boolean>
}
