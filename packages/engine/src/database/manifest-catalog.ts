import { hybridTimeOf } from '../bytes/hybrid-time.js'
import { closedError } from '../errors/closed-error.js'
import { CaskadeError } from '../errors/errors.js'
import type { Catalog, CatalogHistory, StoreCatalog } from '../interface/catalog.js'
import { newCatalog, newTimelineId } from '../interface/new-ids.js'
import type { Store } from '../interface/store.js'
import { derivedKeys } from '../keys/hidden-key-format.js'
import { tagIs } from '../keys/spaces.js'
import type { CatalogState } from '../manifest/manifest-state.js'
import type { FeatureHost, StoreFeatures } from '../store-parts/store-features.js'
import { type Runtime, realRuntime } from '../tools/runtime.js'
import { ClockJumps, withAheadSpan } from './history/clock-lead-policy.js'
import { CommitTimes } from './history/commit-times.js'
import { Commits } from './history/commits.js'
import { HistoryWitness } from './history/history-witness.js'
import { StoredHistory } from './history/stored-history.js'
import { recoveredTimes, unrecordedAheadSpan } from './history/stored-times.js'
import { emptyHistoryAt, withLastId, withOpen } from './history/timeline-policy.js'
import { IndexBuilder } from './indexes/index-builder.js'
import { dropsIndex, withIndexesReset } from './indexes/index-policy.js'
import { Indexes } from './indexes/indexes.js'
import { StoreEnv } from './store-env.js'

/** Maximum fraction of the time that background tasks may use while the application is writing. */
const busyShare = 0.25
const readOnlyProblem = {
  code: 'CASKADE_READ_ONLY',
  message: 'an index cannot be built in a store that was opened with readOnly',
} as const

/**
 * Keeps a store's catalog (its metadata) in the manifest, and connects the features that depend on it: commit
 * timestamps, history, indexes and background tasks. Opening a store creates one, and the backend calls it through
 * `StoreFeatures`.
 *
 * Once history or an index has been enabled, it routes all writes through `Commits`, and is called *active*. Storing
 * only users and eviction settings does not activate it. It becomes inactive when `handOver` passes the catalog to a
 * cluster. See docs/internals/engine/history.md#the-catalog.
 */
export class ManifestCatalog implements StoreFeatures {
  readonly env: StoreEnv
  readonly history: StoredHistory
  readonly indexes: Indexes
  readonly #host: FeatureHost
  readonly #runtime: Runtime
  #state: CatalogState | undefined
  /** Set only while this store assigns commit timestamps, and writes history records and index entries itself. */
  #active: { readonly commits: Commits; readonly times: CommitTimes } | undefined
  #isHandedOver = false
  #isStopped = false
  /**
   * What `open` found out about this restart, until `#finishStart` has persisted it: the latest recovered timestamp
   * (`from`), the start time (`began`), and whether writes may have been lost.
   */
  #pendingStart: { readonly from: number; readonly began: number; readonly mayHaveLost: boolean } | undefined
  readonly #jumps = new ClockJumps()
  #witness: HistoryWitness | undefined
  #persisted: Promise<void> = Promise.resolve()
  #stopTimer: (() => void) | undefined

  constructor(host: FeatureHost, runtime: Runtime = realRuntime) {
    this.#host = host
    this.#runtime = runtime
    this.#state = host.initialState
    const env = new StoreEnv(host.store, runtime, {
      plain: host.plain,
      // If the indexes may not match the records, report them as unbuilt, even before `#finishStart` has persisted that
      // they must be rebuilt.
      catalog: () =>
        this.#state?.hasStaleIndexes === true ? withIndexesReset(this.value!, runtime.random()) : this.value,
      admit: () => {
        this.#checkOpen()
        this.#checkStandalone('indexes')
      },
      admitWrite: () => {
        host.admit()
        this.#finishStart()
      },
      isDiskFull: host.isDiskFull,
    })
    this.env = env
    let lastSeenTime = 0
    env.tasks.share = () => {
      const isIdle = lastSeenTime === this.latest
      lastSeenTime = this.latest
      return this.#active && (isIdle ? 1 : busyShare)
    }
    this.history = new StoredHistory(host, env, {
      isActive: () => this.#canPersist,
      admit: (isReading) => (isReading ? this.#admitReader() : this.#checkStandalone('history')),
      beginReading: () => this.#beginReading(),
      recordClockLead: () => this.#recordClockLead(),
      closeTime: (forReaders) => (forReaders ? this.#closeForReaders() : (this.#active?.times.close() ?? 0)),
      whenDurable: () => this.#persisted,
      recordRead: (commit, closed) => {
        this.#witness?.recordCommit(commit)
        this.#witness?.recordClosed(closed)
      },
    })
    const builder = new IndexBuilder(env, {
      isWanted: () => this.#canPersist,
      onError: ({ message }) =>
        host.onEvent?.({ level: 'warn', name: 'index-not-built', details: { reason: message } }),
      noteEveryMs: 1000,
    })
    env.onChange(() => builder.wake())
    this.indexes = new Indexes(env, () => (host.isReadOnly ? readOnlyProblem : builder.problem))
  }

  open(): void {
    this.#isHandedOver = this.#state?.handedOverAt !== undefined
    if (this.#state === undefined || this.#state.isBare === true || this.#isHandedOver) return
    const { latest, lastCommit, mayHaveLost } = recoveredTimes(this.#host, this.#state)
    this.#activate(latest, lastCommit)
    const { isReadOnly, store } = this.#host
    // A history cursor that is issued right now can have a hybrid timestamp up to two ticks in the past. Backdate the
    // store's start time by that much. Otherwise such a cursor would seem to date from the downtime, and be rejected.
    const began = hybridTimeOf(store.clock.now()) - 2
    if (!isReadOnly) this.#pendingStart = { from: this.latest, began, mayHaveLost }
    this.#bestEffort(() => this.#finishStart())
    this.#recordClockLead()
    this.env.changed()
  }

  readonly finishOwed: StoreFeatures['finishOwed'] = async (tableBytesIn) => {
    if (this.#canPersist) await this.history.trimIfOverdue(tableBytesIn)
  }

  get value(): Catalog | undefined {
    return this.#state?.value
  }

  get figures(): StoreCatalog['figures'] {
    return this.history.stats
  }

  get latest(): number {
    return this.#active?.times.latest ?? 0
  }

  #activate(latest: number, lastCommit: number): void {
    const { store, plain, everySecond, isReadOnly } = this.#host
    const times = new CommitTimes(latest, store.clock.now)
    const commits = new Commits(plain, times, store.clock, (time, records, bytes) =>
      this.#onCommit(time, records, bytes),
    )
    commits.catalog = this.#state!.value
    this.#active = { commits, times }
    this.history.begin(times.latest, lastCommit)
    this.#host.setCommitHook(commits)
    if (!isReadOnly) this.#stopTimer = everySecond?.(() => this.history.trimSoon())
  }

  /**
   * Persists what recovery found. It records the restart as a new `Timeline`, gives a copied store a new database id,
   * and schedules stale indexes for a rebuild. If writes may have been lost, it logs a `reset`, which makes history
   * readers reread all records. On a full disk the store opens anyway, but those readers get no changes until this has
   * succeeded.
   */
  #finishStart(): void {
    if (this.#pendingStart === undefined) return
    const { mayHaveLost, ...start } = this.#pendingStart
    const { commits, times } = this.#active!
    const { past, openIn, hasStaleIndexes, ...state } = this.#state!
    let value = hasStaleIndexes === true ? withIndexesReset(state.value, this.#runtime.random()) : state.value
    const { history } = value
    if (past === 'copied')
      value = {
        ...value,
        ...newCatalog(this.#runtime),
        ...(history && { history: emptyHistoryAt(history, times.close(), newTimelineId(this.#runtime)) }),
      }
    else if (history !== undefined) {
      if (mayHaveLost) commits.reset()
      value = { ...value, history: withOpen(history, start, () => newTimelineId(this.#runtime)) }
    }
    this.#persist({ ...state, value })
    this.#pendingStart = undefined
    // Remove the shared memory in which the previous process recorded its history readers' progress. Wait until the
    // manifest durably names this process's shared memory instead: until then, recovery needs the old one to detect
    // lost writes.
    this.#persisted.then(() => HistoryWitness.remove(this.#host.witnesses, openIn)).catch(() => {})
  }

  /**
   * Prepares the metadata for a history reader. In particular, if the current timeline (period between restarts) has no
   * id yet, it gets one, because cursors include that id.
   */
  #beginReading(): void {
    this.#finishStart()
    this.#recordClockLead()
    const history = this.value?.history
    if (history?.timelines?.at(-1)?.id === '' && this.#canPersist)
      this.#persistHistory(withLastId(history, newTimelineId(this.#runtime)))
  }

  /**
   * If commit timestamps are ahead of the wall clock, adds the affected period to the list `history.ahead`. A restore
   * to a time in that period would miss writes, so backups offer no restore point there.
   */
  #recordClockLead(): void {
    const history = this.value?.history
    if (history === undefined || !this.#canPersist) return
    this.#bestEffort(() => {
      const span = unrecordedAheadSpan(this.#host.store, history, this.latest, this.#jumps)
      if (span !== undefined) this.#persistHistory(withAheadSpan(history, span))
    })
  }

  get #canPersist(): boolean {
    return this.#active !== undefined && !this.#host.isReadOnly && !this.#isStopped
  }

  #persistHistory(history: CatalogHistory): void {
    this.#persist({ ...this.#state!, value: { ...this.value!, history } })
  }

  /** Appends a new state to the manifest and makes it current. If it throws, nothing has changed. */
  #persist(state: CatalogState): void {
    const { witnesses, persist } = this.#host
    const active = this.#active
    const reserved = Math.max(state.reserved, this.latest)
    const needsWitness = active !== undefined && state.value.history !== undefined && state.openIn === undefined
    const witness = needsWitness ? new HistoryWitness(witnesses) : undefined
    witness?.recordCommit(0)
    if (active !== undefined) (witness ?? this.#witness)?.recordClosed(this.latest)
    const next = { ...state, reserved, ...(witness && { openIn: witness.id }) }
    try {
      // Fsync immediately if this change drops an index. Otherwise a power loss could undo the drop but keep later
      // writes, and the index would reappear without entries for them.
      this.#persisted = persist(next, dropsIndex(this.value, next.value))
    } catch (error) {
      witness?.close()
      HistoryWitness.remove(witnesses, witness?.id)
      throw error
    }
    if (witness !== undefined) {
      this.#witness?.close()
      this.#witness = witness
    }
    // Suppress the unhandled rejection if the manifest write fails. The store records that failure itself, and history
    // readers receive the error when they await this promise.
    this.#persisted.catch(() => {})
    const isChanged = next.value !== this.value
    this.#state = next
    if (active !== undefined) {
      active.times.reserved = reserved
      active.commits.catalog = next.value
    }
    if (isChanged) this.env.changed()
  }

  /** Runs work that no caller waits for, ignoring storage errors. Such work is retried later. */
  #bestEffort(work: () => void): void {
    try {
      work()
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
    }
  }

  // Editing the catalog (the store's metadata), and handing it over to a cluster

  async change(edit: (catalog: Catalog) => Catalog): Promise<void> {
    this.#host.admit()
    this.#finishStart()
    const isFirst = this.#state === undefined || this.#state.isBare === true
    if (isFirst && !this.#isHandedOver) this.#refuseForeignRecords()
    const state = isFirst ? { ...this.#firstState(), ...(this.#isHandedOver && { handedOverAt: -1 }) } : this.#state!
    if (isFirst && !this.#isHandedOver) {
      this.#persist(state)
      this.#activate(0, 0)
    }
    this.#persist({ ...state, value: edit(state.value) })
    this.history.wakeReaders()
    await this.#persisted
  }

  /**
   * Returns the metadata to store when history or an index is first enabled. It keeps any existing users and eviction
   * settings. A copied store gets a new database id, because it must not share the original's.
   */
  #firstState(): CatalogState {
    const { value, past } = this.#state ?? {}
    return {
      value: value === undefined || past === 'copied' ? { ...value, ...newCatalog(this.#runtime) } : value,
      reserved: 0,
    }
  }

  get bare(): Store['bareCatalog'] {
    return { value: this.value, change: (edit) => this.#changeBare(edit) }
  }

  async #changeBare(edit: (catalog: Catalog) => Catalog): Promise<void> {
    if (this.#active !== undefined || this.#isHandedOver) return this.change(edit)
    this.#host.admit()
    this.#persist({ ...this.#state, value: edit(this.value ?? newCatalog(this.#runtime)), reserved: 0, isBare: true })
    await this.#persisted
  }

  #refuseForeignRecords(): void {
    for (const { tag } of this.#host.store.borrowRange({ ...derivedKeys, limit: 1, keysOnly: true }))
      if (!tagIs.derived(tag))
        throw new RangeError(
          'history and indexes cannot be used, because this database has keys with their reserved prefix ' +
            '("\\0caskade\\0db", followed by a byte from 32 to 47): ' +
            'rename those keys first',
        )
  }

  #checkStandalone(feature: string): void {
    if (this.#isHandedOver)
      throw new CaskadeError(
        'CASKADE_WRONG_STORE',
        'this directory belongs to a cluster member, and has only part of the records: ' +
          `connect to a node to use the ${feature}`,
      )
  }

  #checkOpen(): void {
    if (this.#isStopped) throw closedError()
  }

  #admitReader(): void {
    if (this.#isHandedOver)
      throw new CaskadeError('CASKADE_UNAVAILABLE', 'this standalone node is becoming a member of a cluster: try again')
    this.#checkOpen()
  }

  rebuildIndexes(first?: Uint8Array, last?: Uint8Array): void {
    if (this.#active === undefined) return
    const value = withIndexesReset(this.value!, this.#runtime.random(), first, last)
    if (value !== this.value) this.#persist({ ...this.#state!, value })
  }

  handOver(): number {
    const state = this.#state
    if (state !== undefined && state.isBare !== true && !this.#isHandedOver) {
      this.#beginReading()
      // The cluster's timestamps will start from the upper bound stored in the manifest. That bound is normally seconds
      // ahead of the clock, so lower it to the present.
      const reserved = this.#active!.times.close()
      this.#persist({ ...this.#state!, reserved, handedOverAt: this.#host.store.stats().sequence })
      this.#stopTimer?.()
      this.#active = undefined
      this.#host.setCommitHook(undefined)
      this.history.wakeReaders()
    }
    this.#isHandedOver = true
    return this.#state?.reserved ?? 0
  }

  takeBack(): void {
    this.#isHandedOver = false
    if (this.#state?.handedOverAt === undefined) return
    const { handedOverAt, ...state } = this.#state
    this.#state =
      handedOverAt === this.#host.store.stats().sequence ? state : { ...state, past: 'copied', hasStaleIndexes: true }
    this.open()
  }

  // Reacting to commits, and persisting the upper bound on their timestamps

  #onCommit(time: number, records: number, bytes: number): void {
    const { times } = this.#active!
    const nowMs = this.#host.store.clock.latestMs
    if (times.reservationDue(nowMs) !== 0) this.#reserve(nowMs)
    if (records > 0) this.history.onCommit(time, records, bytes)
    else if (this.value!.history !== undefined) this.#witness?.recordClosed(times.latest)
  }

  /**
   * Raises the manifest's upper bound on commit timestamps if that is due. Commits do not wait for the fsync, but
   * history readers do.
   */
  #reserve(nowMs: number): void {
    const reserved = this.#active!.times.reservationDue(nowMs)
    if (reserved !== 0) this.#bestEffort(() => this.#persist({ ...this.#state!, reserved }))
  }

  /**
   * Returns a closed timestamp for a history reader: all future commits will be later, even after a crash. To advance
   * it to the present, the manifest's upper bound on timestamps may have to be raised. If that fails, as on a full
   * disk, the latest timestamp already used is returned instead.
   */
  #closeForReaders(): number {
    const { store, isReadOnly } = this.#host
    const { times } = this.#active!
    const nowMs = store.clock.now()
    if (!isReadOnly) this.#reserve(nowMs)
    return isReadOnly || times.reservationDue(nowMs) !== 0 ? times.latest : times.close()
  }

  beginReset(): () => void {
    if (this.#active === undefined || this.value!.history === undefined) return () => {}
    return this.history.hold(this.#active.commits.reset())
  }

  // Stopping background work and closing

  stop(): void {
    this.#recordClockLead()
    this.#isStopped = true
    this.#stopTimer?.()
    this.env.tasks.close()
    this.history.close()
  }

  close(isOnDisk: boolean): void {
    const times = this.#active?.times
    this.#active = undefined
    this.#witness?.close()
    if (this.#state === undefined || this.#host.isReadOnly) return
    const { openIn, ...state } = this.#state
    if (times !== undefined && isOnDisk && this.#pendingStart === undefined)
      this.#bestEffort(() => this.#persist({ ...state, reserved: times.latest }))
    this.discardWitness(openIn)
  }

  discardWitness(openIn = this.#state?.openIn): void {
    HistoryWitness.remove(this.#host.witnesses, openIn)
  }
}
