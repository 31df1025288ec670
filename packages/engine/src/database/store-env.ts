import { ownedCopy } from '../bytes/copy-bytes.js'
import { CaskadeError } from '../errors/errors.js'
import type { Catalog } from '../interface/catalog.js'
import { entryOf } from '../interface/entry.js'
import { type QueryStepRange, queryStep } from '../interface/query-step.js'
import type { Entry, Store } from '../interface/store.js'
import { inTurns, listPage } from '../store-parts/listing.js'
import type { PlainWrites } from '../store-parts/store-features.js'
import { type Runtime, realRuntime } from '../tools/runtime.js'
import { runGarbageStep } from './collections/collector.js'
import {
  type CatalogEdit,
  type DatabaseEnv,
  type GarbageStep,
  type IndexWork,
  type Page,
  type PageRange,
  pageBytesMax,
} from './database-env.js'
import { recordKeyOf } from './indexes/index-key-format.js'
import { workOnIndex } from './indexes/index-writes.js'
import { Tasks } from './tasks.js'

/** The services that `ManifestCatalog` provides to a `StoreEnv`, for a store that supports history and indexes. */
export interface DerivingHost {
  readonly plain: PlainWrites
  catalog(): Catalog | undefined
  /** Throws if the store is closed, or holds only part of a cluster's records. */
  admit(): void
  /** Throws unless the store currently accepts writes. */
  admitWrite(): void
  isDiskFull(): boolean
}

/**
 * Default number of keys that one `list` call returns. A background task processes this many keys in a millisecond or
 * two, before it yields to the event loop.
 */
const keysPerStep = 256

/**
 * Returns a store's `DatabaseEnv`. A store that supports history and indexes has its own, which is closed with the
 * store. For any other store, each call creates a new `DatabaseEnv`, and the caller must close its `tasks`.
 */
export const envOf = (store: Store, runtime: Runtime = realRuntime): DatabaseEnv =>
  (store.catalog as { env?: DatabaseEnv } | undefined)?.env ?? new StoreEnv(store, runtime)

/**
 * The `DatabaseEnv` of a standalone store. There are no other nodes, so metadata changes take effect immediately, and
 * background tasks access the store directly. `ManifestCatalog` creates it for a store that has `Store.catalog`, and
 * `envOf` for any other store.
 */
export class StoreEnv implements DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  readonly #host: DerivingHost | undefined
  readonly #listeners: Parameters<DatabaseEnv['onChange']>[0][] = []

  /** Without a `host`, the environment does not support indexes. */
  constructor(store: Store, runtime: Runtime, host?: DerivingHost) {
    this.store = store
    this.runtime = runtime
    this.tasks = new Tasks(runtime)
    this.#host = host
  }

  leads(): boolean {
    return true
  }

  admit(): void {
    this.#host?.admit()
  }

  get catalog(): Catalog | undefined {
    return this.#host === undefined ? this.store.bareCatalog?.value : this.#host.catalog()
  }

  async change(edit: CatalogEdit, isBare = false): Promise<void> {
    const catalog = (isBare ? this.store.bareCatalog : undefined) ?? this.store.catalog
    if (catalog === undefined)
      throw new CaskadeError('CASKADE_WRONG_STORE', 'history and indexes are not supported by this kind of store')
    const stored = catalog.change(edit)
    if (this.#host === undefined) this.changed()
    await stored
  }

  onChange(listener: (catalog: Catalog | undefined) => void): void {
    this.#listeners.push(listener)
  }

  /** Notifies the `onChange` listeners. `ManifestCatalog` calls it when changed database metadata has taken effect. */
  changed(): void {
    for (const listener of this.#listeners) listener(this.catalog)
  }

  /**
   * In a cluster, this method waits until all writes use the current metadata. A standalone store's writes always do,
   * so here it only checks that the store accepts writes.
   */
  async announce(): Promise<void> {
    this.#host?.admitWrite()
  }

  async spread(): Promise<void> {}

  catchUp(): undefined {}

  async list({
    gte,
    lt,
    after,
    reverse = false,
    limit = keysPerStep,
    withRecords,
    withValues,
  }: PageRange): Promise<Page> {
    this.admit()
    const { store } = this
    const singleStepPage =
      withRecords && lt && this.#listInOneStep({ gte, lt, after, reverse, limit, bytesMax: pageBytesMax })
    if (singleStepPage) return singleStepPage
    const content = withValues ? { bytesMax: pageBytesMax, sortsAhead: false } : { keysOnly: true }
    const listed = inTurns(this.runtime, listPage(store, { gte, lt, after, reverse, limit, ...content }))
    if (withRecords !== true) return listed
    let isOfOneMoment = !(listed instanceof Promise)
    const page = listed instanceof Promise ? await listed : listed
    const entries: Entry[] = []
    let bytes = 0
    for (const { key } of page.entries) {
      const recordKey = recordKeyOf(key)
      for (let loading = this.#load(recordKey); loading !== undefined; loading = this.#load(recordKey)) {
        isOfOneMoment = false
        await loading
      }
      if (!isOfOneMoment) this.admit()
      const record = store.getEntry(recordKey)
      if (record === undefined) continue
      record.key = key
      entries.push(record)
      bytes += record.value.length
      if (bytes >= pageBytesMax) return { entries, last: key, isOfOneMoment }
    }
    return { entries, last: page.last, isOfOneMoment }
  }

  #listInOneStep(range: QueryStepRange): Page | undefined {
    const entries: Entry[] = []
    const step = queryStep(this.store, range, {
      take(keys, entryStart, _, end, record) {
        const value = ownedCopy(record.bytes, record.valueStart, record.valueEnd)
        entries.push(entryOf(record, ownedCopy(keys, entryStart, end), value))
      },
    })
    return step && { entries, last: step.last, isOfOneMoment: true }
  }

  #load(key: Uint8Array): Promise<void> | undefined {
    return this.store.loader?.load(key, 0, key.length)
  }

  async has(key: Uint8Array): Promise<boolean> {
    return this.store.borrow(key, 0, key.length) !== undefined
  }

  async work(work: IndexWork): Promise<Uint8Array[]> {
    const { plain } = this.#host!
    const found: Uint8Array[] = []
    for (let { keys } = work; keys.length > 0;) {
      if (work.action === 'add') await this.store.backpressure()
      this.admit()
      const step = () => workOnIndex(plain, { ...work, keys })
      if (work.action === 'add') this.#admitEntries()
      const done = work.action === 'add' ? plain.atomic(step) : step()
      found.push(...done.found)
      keys = keys.slice(done.count)
      await this.runtime.nextTurn()
    }
    return found
  }

  #admitEntries(): void {
    this.#host!.admitWrite()
    if (this.#host!.isDiskFull())
      throw new CaskadeError(
        'CASKADE_DISK_FULL',
        'an index cannot be built while the disk is nearly full: free space, or drop the index',
      )
  }

  async collect(step: GarbageStep): Promise<number> {
    this.admit()
    return runGarbageStep(this.store, step)
  }

  async remove({ gte, lt }: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    if ((await this.list({ gte, lt, limit: 1 })).entries.length === 0) return
    this.admit()
    this.#host!.admitWrite()
    this.#host!.plain.deleteRange(gte, lt)
  }

  sync(): Promise<void> {
    return this.store.sync()
  }
}
