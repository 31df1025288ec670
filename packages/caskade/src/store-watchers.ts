import {
  CaskadeError,
  type Change,
  isDerivedChange,
  isOfCollection,
  isPageKey,
  keptBuffer,
  type Store,
  versionMin,
  withoutHead,
} from '@caskade/engine'
import { type ChangeSubscription, futureChanges, WatcherTable, WatchQueue } from '@caskade/engine/internal'

export type VersionedChange = Change & { readonly version: number }

interface Watcher {
  readonly prefix: Uint8Array
  readonly queue: WatchQueue<VersionedChange>
}

/**
 * The watchers without `since` of an embedded database. They share one reader of the log, which runs while there are
 * any, and which hands each change only to those whose prefix has it.
 */
export class StoreWatchers {
  readonly #store: Store
  readonly #watchers = new WatcherTable<Watcher>()
  #subscription: ChangeSubscription | undefined

  constructor(store: Store) {
    this.#store = store
  }

  /** Returns a queue of all future changes to keys under `prefix`, until the store closes. */
  add(prefix: Uint8Array, signal: AbortSignal | undefined): WatchQueue<VersionedChange> {
    const changes = futureChanges(this.#store)
    // The new watcher must not get earlier changes.
    this.#subscription?.drain()
    if (this.#subscription === undefined) {
      const withVersion = versionAssigner(this.#store)
      this.#subscription = changes.subscribe({
        onChange: (change, round) => this.#distribute(withVersion(change), round),
        onEnd: (error) => this.#end(error),
      })
    }
    const watcher: Watcher = { prefix: keptBuffer(prefix), queue: new WatchQueue(signal, () => this.#remove(watcher)) }
    this.#watchers.add(watcher)
    if (signal?.aborted) watcher.queue.cancel()
    return watcher.queue
  }

  #distribute(change: VersionedChange | undefined, round: number): void {
    if (change !== undefined) for (const { queue } of this.#watchers.of(change)) queue.push(change, round)
  }

  #remove(watcher: Watcher): void {
    this.#watchers.delete(watcher)
    if (this.#watchers.all.size > 0) return
    this.#subscription?.stop()
    this.#subscription = undefined
  }

  #end(error: unknown): void {
    const isClosed = error instanceof CaskadeError && error.code === 'CASKADE_CLOSED'
    for (const { queue } of this.#watchers.all) queue.end(isClosed ? undefined : error)
  }
}

/**
 * Returns a function that assigns each change its version, and drops changes to internal records, such as index entries
 * and the B-tree pages of Redis collections. The log stores no timestamp for a deletion, so a deletion gets a version
 * between those of the changes before and after it.
 */
function versionAssigner(store: Store): (change: Change) => VersionedChange | undefined {
  let latest = store.catalog?.latest ?? 0
  let beginsBatch = true
  return (change) => {
    const guessed = latest + Number(beginsBatch)
    beginsBatch = change.batchEnd
    if (store.catalog?.value !== undefined && isDerivedChange(change)) return undefined
    if (change.type !== 'deleteRange' && isPageKey(change.key) && store.isFormatRaised === true) return undefined
    latest = change.type === 'put' ? change.version : latest < versionMin ? change.sequence : guessed
    if (change.type === 'put' && isOfCollection(change.tag)) return withoutHead({ ...change, value: new Uint8Array() })
    return { ...change, version: latest }
  }
}
