import { type CommandStore, tokenKeys, tokenMs } from '@caskade/cluster'
import {
  databaseKeys,
  databasePrefixes,
  type Entry,
  LimitError,
  prepareScan,
  type ScanOptions,
  type Store,
  valueTag,
} from '@caskade/engine'
import { loadKeys, loadOperations } from '../keyspace/key-loading.js'
import { candidates, isListed, type KeyRange, withPauses } from '../keyspace/keys.js'
import { type Outcome, type RecordOperation, readRecords, runEncoded, runOperations } from '../keyspace/operations.js'
import { decodeOutcome, encodeOperations } from '../keyspace/passed-command-format.js'
import { answerBytesMax, pageBytesMax } from './answer-limits.js'
import type { EntryPage } from './buckets/bucket-listing.js'
import type { ListedRange } from './partitions.js'
import { OperationsRequest } from './request.js'
import type { Consistency, Done, KeyObserver, Route, SessionAsker } from './route.js'
import { visitInSlices } from './sliced-visit.js'

/** The store of this node has all records, and bodies run on it directly. */
export class AloneRoute implements Route {
  readonly epoch = 0
  readonly partHere = 1
  readonly runMsMax = Number.POSITIVE_INFINITY
  readonly messageBytesMax = Number.POSITIVE_INFINITY
  readonly #store: Store
  readonly #route: () => Route
  readonly #observer: () => KeyObserver
  readonly #tokenKey: (token: Uint8Array) => Uint8Array

  /** `partitionCount`: how many there would be in a cluster. `route`: for a request that has waited, because the node may no longer be alone. */
  constructor(store: Store, partitionCount: number, observer: () => KeyObserver, route: () => Route) {
    this.#route = route
    this.#store = store
    this.#observer = observer
    this.#tokenKey = tokenKeys(partitionCount)
  }

  async read(keys: readonly Buffer[], consistency: Consistency, asker: SessionAsker): Promise<(Entry | undefined)[]> {
    const loading = loadKeys(this.#store.loader, keys)
    if (loading !== undefined) {
      await loading
      return this.#route().read(keys, consistency, asker)
    }
    return readRecords(this.#store, keys, keys.length === 1 ? undefined : answerBytesMax)
  }

  run(request: OperationsRequest, asker: SessionAsker): Promise<Done> {
    const loading = loadOperations(this.#store.loader, request)
    return loading === undefined ? this.#run(request) : loading.then(() => this.#route().run(request, asker))
  }

  async #run({ operations, token }: OperationsRequest): Promise<Done> {
    const store = this.#store
    const outcome = this.#observer().observe(store, (view) =>
      token === undefined
        ? runOperations(view, operations, store.clock.now())
        : this.#runOnce(view, operations, this.#tokenKey(token)),
    )
    if (outcome.version !== 0) await acknowledged(store)
    return outcome
  }

  /** As the home of a transaction does it in a cluster. */
  #runOnce(view: CommandStore, operations: readonly RecordOperation[], tokenKey: Uint8Array): Outcome {
    const store = this.#store
    const command = encodeOperations(operations, true)
    const known = store.getSync(tokenKey)
    if (known !== undefined) return decodeOutcome(known, command)
    return store.atomic(() => {
      const now = store.clock.now()
      const reply = runEncoded(view, command, now)
      const outcome = decodeOutcome(reply, command)
      if (outcome.version !== 0) store.putSync(tokenKey, reply, { tag: valueTag.hidden, expiresAt: now + tokenMs })
      return outcome
    })
  }

  /** A node alone has no buckets, so all operations are chosen. */
  runParts(operations: readonly RecordOperation[], chosen: readonly number[], asker: SessionAsker): Promise<Done> {
    const request = new OperationsRequest(operations)
    const loading = loadOperations(this.#store.loader, request)
    return loading === undefined
      ? this.#run(request)
      : loading.then(() => this.#route().runParts(operations, chosen, asker))
  }

  async list(range: ListedRange): Promise<EntryPage> {
    const { database, limit, bytesMax = pageBytesMax } = range
    const entries: Entry[] = []
    let bytes = 0
    for await (const entry of this.#store.scan(scanOptionsOf(range))) {
      if (!isListed(database, entry, range.withPages)) continue
      bytes += entry.key.length + entry.value.length
      if (entries.push(entry) === limit || bytes >= bytesMax) return { entries, last: entry.key }
    }
    return { entries, last: undefined }
  }

  async visit(range: ListedRange, visit: (entry: Entry) => boolean): Promise<void> {
    const { database, limit } = range
    if (limit !== undefined && !this.#store.prepareScan()) await prepareScan(this.#store)
    const options = scanOptionsOf(range)
    const entries =
      database === undefined ? withPauses(this.#store, options) : candidates(this.#store, database, options)
    // With a limit the caller wants one page, which has no write in the middle.
    const sliceMs = limit === undefined ? undefined : Number.POSITIVE_INFINITY
    return visitInSlices(entries, (entry) => !isListed(database, entry) || visit(entry), sliceMs)
  }

  async clear(database: number | undefined): Promise<undefined> {
    const store = this.#store
    this.#observer().flushed(database)
    if (database === undefined) await store.clear()
    else if (store.capabilities.ordered) await deleteRanges(store, database)
    else
      await this.visit({ database }, ({ key }) => {
        store.deleteSync(key)
        return true
      })
  }

  clearRanges(ranges: readonly KeyRange[]): boolean {
    const store = this.#store
    // The deletion of a range causes no keyspace events.
    if (!store.capabilities.ordered || this.#observer().isOn) return false
    try {
      store.atomic(() => {
        for (const { gte, lt } of ranges) store.deleteRangeSync(lt === undefined ? { gte } : { gte, lt })
      })
      return true
    } catch (error) {
      // The entries of indexes fit into no batch.
      if (error instanceof LimitError) return false
      throw error
    }
  }

  leaderOf(): 'self' {
    return 'self'
  }

  async isGone(): Promise<boolean> {
    return true
  }
}

const scanOptionsOf = ({ prefix, gte, lt, after, reverse, keysOnly = true }: ListedRange): ScanOptions => ({
  prefix,
  gte,
  lt,
  after,
  reverse,
  keysOnly,
})

async function deleteRanges(store: Store, database: number): Promise<void> {
  if (database !== 0) store.deleteRangeSync({ prefix: databasePrefixes[database]! })
  // The other databases are empty. `clear` also frees the disk space at once.
  else if ([...store.scan({ ...databaseKeys, limit: 1, keysOnly: true })].length === 0) await store.clear()
  else
    store.atomic(() => {
      store.deleteRangeSync({ lt: databaseKeys.gte })
      store.deleteRangeSync({ gte: databaseKeys.lt })
    })
}

/**
 * Waits until the latest write is as durable as the setting `durability` promises, and while the store slows writers
 * down.
 */
async function acknowledged(store: Store): Promise<void> {
  const durable = store.durable()
  if (durable !== undefined) await durable
  const backpressure = store.backpressure()
  if (backpressure !== undefined) await backpressure
}
