import { hybridTimeOf } from '../bytes/hybrid-time.js'
import type { Catalog, CatalogHistory, StoreCatalog } from '../catalog.js'
import { CaskadeError } from '../errors.js'
import { derivedKeys } from '../hidden-key-format.js'
import type { CatalogState } from '../manifest/manifest-state.js'
import { newCatalog, newTimelineId } from '../new-ids.js'
import { type Runtime, realRuntime } from '../runtime.js'
import { tagIs } from '../spaces.js'
import type { Store } from '../store.js'
import type { FeatureHost, StoreFeatures } from '../store-features.js'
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
 * It is *active*, and routes all writes through `Commits`, once the catalog holds more than users and eviction
 * settings. It is inactive after `handOver` has passed the catalog to a cluster. See
 * docs/engine/history.md#the-catalog.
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
  /** Recovery results from `open` that have not been persisted yet. See `#finishStart`. */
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
    // Record the store's start time as two hybrid clock ticks before now. A cursor issued immediately can be up to two
    // ticks old, and would otherwise be rejected as dating from when the store was down.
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
   * Persists the outcome of recovery: the restart (a new `Timeline`), a history `reset` if writes may have been lost, a
   * new database id for a copied store, and the rebuild of stale indexes. On a full disk the store opens without this
   * step, but history readers get no changes until it has succeeded.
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
    // The previous process left in shared memory how far its history readers had read (`HistoryWitness`). The next open
    // needs that to detect lost writes, so remove it only once the manifest durably refers to this process's memory.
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
   * If commit timestamps are ahead of the clock, records the affected period in `history.ahead`, so that backups offer
   * no restore point in that period.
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
      // Fsync immediately if an index is dropped. Otherwise a power loss could restore the index, yet keep later writes
      // that did not maintain it.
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
    // Suppress the unhandled rejection. The store has already recorded the failure, and readers receive it.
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
   * Returns the initial state for when history or indexes are first enabled, keeping any stored users and eviction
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
          'this database has keys that begin with a zero byte, "caskade", a zero byte, "db" and a byte from 32 to 47. ' +
            'History and indexes need those: give the records other keys first',
        )
  }

  #checkStandalone(feature: string): void {
    if (this.#isHandedOver)
      throw new CaskadeError(
        'CASKADE_WRONG_STORE',
        `this directory has a part of the records of a cluster: connect to a node to use its ${feature}`,
      )
  }

  #checkOpen(): void {
    if (this.#isStopped) throw new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')
  }

  #admitReader(): void {
    if (this.#isHandedOver) throw new CaskadeError('CASKADE_UNAVAILABLE', 'this node is becoming a cluster: try again')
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
      // Lower the persisted upper bound on timestamps to the present. It is normally seconds ahead, and the cluster's
      // timestamps would start from it.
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
   * Returns a timestamp for a history reader that all future commits will exceed, even after a crash. If the manifest's
   * upper bound on timestamps cannot be raised, as on a full disk, the result advances only with commits.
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
