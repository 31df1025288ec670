import type { CommandStore } from '@caskade/cluster'
import { tokenKeys, tokenMs } from '@caskade/cluster/internal'
import {
  CaskadeError,
  databaseKeys,
  databasePrefixes,
  type Entry,
  LimitError,
  type Store,
  slotOfKey,
  valueTag,
} from '@caskade/engine'
import {
  firstIn,
  inTurns,
  type ListRange,
  listPage,
  type Runtime,
  type Steps,
  visitRecords,
} from '@caskade/engine/internal'
import { decodeOutcome, encodeOperations } from '../keyspace/forwarded-command-format.js'
import { loadKeys, loadOperations } from '../keyspace/key-loading.js'
import type { KeyRange } from '../keyspace/keys.js'
import {
  type OperationsOutcome,
  type RecordOperation,
  readRecords,
  runEncoded,
  runOperations,
  withoutValue,
} from '../keyspace/operations.js'
import { writeOrSplit } from './database/write-steps.js'
import type { EntryPage } from './multi-master/bucket-listing.js'
import type { KeyObserver } from './request/key-observer.js'
import { type CountedKeys, type KeySelection, type RangeWatcher, reportTo } from './request/key-selection.js'
import { OperationsRequest } from './request/request.js'
import { pageBytesMax, responseBytesMax } from './request/response-limits.js'
import { type ResultSink, resultFrom, settleWith } from './request/result-sink.js'
import type { Consistency, OperationsResult, Requester, Route } from './route.js'
import type { ListedRange } from './strong/cluster-scans.js'

/** Number of keys that `deleteKeys` deletes before it yields to the event loop. */
const keysPerStep = 1000

/**
 * Executes the requests of a standalone node directly on its store, which has all records. `Router` calls it.
 *
 * Keys are prefetched first, and a write is acknowledged once it is as durable as configured. The node may become
 * clustered while a request waits for the disk, so the request then checks again which `Route` must execute it.
 */
export class StandaloneRoute implements Route {
  readonly epoch = 0
  readonly localFraction = 1
  readonly runMsMax = Number.POSITIVE_INFINITY
  readonly messageBytesMax = Number.POSITIVE_INFINITY
  readonly #store: Store
  readonly #runtime: Pick<Runtime, 'nowMs' | 'nextTurn'>
  isStopped = false
  readonly #route: () => Route
  readonly #observer: () => KeyObserver
  readonly #tokenKey: (token: Uint8Array) => Uint8Array

  /**
   * `partitionCount` is the number of partitions that the node would have as a cluster. `route` returns the current
   * request executor, which changes if the node becomes clustered while a request is waiting.
   */
  constructor(store: Store, runtime: Runtime, partitionCount: number, observer: () => KeyObserver, route: () => Route) {
    this.#route = route
    this.#runtime = {
      nowMs: () => runtime.nowMs(),
      nextTurn: () =>
        this.isStopped
          ? Promise.reject(new CaskadeError('CASKADE_CLOSED', 'the node has stopped'))
          : runtime.nextTurn(),
    }
    this.#store = store
    this.#observer = observer
    this.#tokenKey = tokenKeys(partitionCount)
  }

  async read(
    keys: readonly Buffer[],
    consistency: Consistency,
    requester: Requester,
    isAtomic: boolean,
  ): Promise<(Entry | undefined)[]> {
    const loading = loadKeys(this.#store.loader, keys)
    if (loading !== undefined) {
      await loading
      return this.#route().read(keys, consistency, requester, isAtomic)
    }
    return readRecords(this.#store, keys, keys.length === 1 ? undefined : responseBytesMax)
  }

  readOne(key: Buffer, consistency: Consistency, requester: Requester, sink: ResultSink<Entry | undefined>): void {
    const keys = [key]
    const loading = loadKeys(this.#store.loader, keys)
    if (loading === undefined) sink.succeeded(readRecords(this.#store, keys)[0])
    else
      loading.then(() => this.#route().readOne(key, consistency, requester, sink)).catch((error) => sink.failed(error))
  }

  run(request: OperationsRequest, requester: Requester, sink: ResultSink<OperationsResult>): void {
    const loading = loadOperations(this.#store.loader, request)
    if (loading === undefined) this.#runLoaded(request, sink)
    else loading.then(() => this.#route().run(request, requester, sink)).catch((error) => sink.failed(error))
  }

  #runLoaded({ operations, token }: OperationsRequest, sink: ResultSink<OperationsResult>): void {
    const store = this.#store
    const outcome = this.#observer().observe(store, (view) =>
      token === undefined
        ? runOperations(view, operations, store.clock.now())
        : this.#runOnce(view, operations, this.#tokenKey(token)),
    )
    // A write waits until it is as durable as the `durability` setting promises, and until any backpressure has ended.
    const wait =
      outcome.version === 0 ? undefined : (store.durable()?.then(() => store.backpressure()) ?? store.backpressure())
    if (wait === undefined) sink.succeeded(outcome)
    else
      settleWith(
        sink,
        wait.then(() => outcome),
      )
  }

  /** Runs operations with an idempotency token, storing the reply under the token as a cluster's transaction does. */
  #runOnce(view: CommandStore, operations: readonly RecordOperation[], tokenKey: Uint8Array): OperationsOutcome {
    const store = this.#store
    const command = encodeOperations(operations, true)
    const storedReply = store.getSync(tokenKey)
    if (storedReply !== undefined) return decodeOutcome(storedReply, command)
    return store.atomic(() => {
      const now = store.clock.now()
      const reply = runEncoded(view, command, now)
      const outcome = decodeOutcome(reply, command)
      if (outcome.version !== 0) store.putSync(tokenKey, reply, { tag: valueTag.hidden, expiresAt: now + tokenMs })
      return outcome
    })
  }

  /** Ignores `selected`: a standalone node has no multi-master buckets, so all operations are selected. */
  runPerPartition(
    operations: readonly RecordOperation[],
    selected: readonly number[],
    requester: Requester,
  ): Promise<OperationsResult> {
    const request = new OperationsRequest(operations)
    const loading = loadOperations(this.#store.loader, request)
    return loading === undefined
      ? resultFrom((sink) => this.#runLoaded(request, sink))
      : loading.then(() => this.#route().runPerPartition(operations, selected, requester))
  }

  async list(range: ListedRange): Promise<EntryPage> {
    const { limit, bytesMax = pageBytesMax } = range
    return inTurns(this.#runtime, listPage(this.#store, { ...listRangeOf(range), limit, bytesMax }))
  }

  async visit(range: ListedRange, visit: (entry: Entry) => boolean): Promise<void> {
    return inTurns(this.#runtime, visitRecords(this.#store, listRangeOf(range), visit))
  }

  async count({ slot, ...keys }: CountedKeys, watcher: RangeWatcher): Promise<number> {
    let count = 0
    await this.visit(keys, ({ key }) => {
      const isCounted = slot === undefined || slot === slotOfKey(key, 0, key.length)
      if (isCounted) count++
      reportTo(watcher, Number(isCounted))
      return true
    })
    return count
  }

  async deleteKeys(keys: KeySelection, watcher: RangeWatcher): Promise<void> {
    const remove = async (entries: readonly Entry[]) => {
      const request = new OperationsRequest(entries.map(({ key }) => withoutValue('delete', Buffer.from(key))))
      await loadOperations(this.#store.loader, request)
      if (this.#route() !== this) return
      await resultFrom((sink) => this.#runLoaded(request, sink))
      reportTo(watcher, entries.length)
    }
    for (let after: Uint8Array | undefined; ; await this.#runtime.nextTurn()) {
      const { entries, last }: EntryPage = await this.list({ ...keys, ...(after && { after }), limit: keysPerStep })
      if (entries.length > 0) await writeOrSplit(entries, remove)
      if (this.#route() !== this) return this.#route().deleteKeys(keys, watcher)
      after = last
      if (after === undefined) return
    }
  }

  async clear(database: number | undefined): Promise<void> {
    const store = this.#store
    const { ordered } = store.capabilities
    let soleDatabaseAt = database === 0 && ordered ? inTurns(this.#runtime, onlyDatabaseZeroAt(store)) : undefined
    if (soleDatabaseAt instanceof Promise) {
      soleDatabaseAt = await soleDatabaseAt
      if (this.#route() !== this) return this.#route().clear(database)
    }
    this.#observer().flushed(database)
    // If all records are to be deleted, use `store.clear` rather than range deletions, because it also frees the disk
    // space immediately.
    if (database === undefined || soleDatabaseAt === store.stats().sequence) await store.clear()
    else if (ordered) deleteRanges(store, database)
    else
      await this.visit({ database }, ({ key }) => {
        store.deleteSync(key)
        return true
      })
  }

  clearRanges(ranges: readonly KeyRange[]): boolean {
    const store = this.#store
    // A range deletion emits no keyspace events, so it cannot be used while they are enabled.
    if (!store.capabilities.ordered || this.#observer().isOn) return false
    try {
      store.atomic(() => {
        for (const { gte, lt } of ranges) store.deleteRangeSync(lt === undefined ? { gte } : { gte, lt })
      })
      return true
    } catch (error) {
      // A range deletion must also delete the secondary index entries of its keys. A `LimitError` means that those
      // deletions do not fit into one write batch.
      if (error instanceof LimitError) return false
      throw error
    }
  }

  leaderOf(): 'self' {
    return 'self'
  }

  async confirmExpired(): Promise<boolean> {
    return true
  }
}

const listRangeOf = ({
  purpose = 'listed',
  database,
  prefix,
  gte,
  lt,
  after,
  reverse,
  keysOnly = true,
}: ListedRange): ListRange => ({
  purpose,
  database,
  prefix,
  gte,
  lt,
  after,
  reverse,
  keysOnly,
})

/**
 * Checks that Redis databases 1 to 15 are empty. Returns the store's sequence number at the time of that check, or
 * `undefined` if one of them has a record.
 */
function* onlyDatabaseZeroAt(store: Store): Steps<number | undefined> {
  let sequence: number | undefined
  // Repeat the check if writes arrived during it. A repeat is fast, because only those new writes must be sorted in the
  // memtable.
  for (let attempts = 0; attempts < 3 && sequence !== store.stats().sequence; attempts++) {
    sequence = store.stats().sequence
    if ((yield* firstIn(store, databaseKeys)) !== undefined) return undefined
  }
  return sequence
}

function deleteRanges(store: Store, database: number): void {
  if (database !== 0) store.deleteRangeSync({ prefix: databasePrefixes[database]! })
  else
    store.atomic(() => {
      store.deleteRangeSync({ lt: databaseKeys.gte })
      store.deleteRangeSync({ gte: databaseKeys.lt })
    })
}
