import type { Catalog, HistorySettings, StoreCatalog } from '../../interface/catalog.js'
import { newTimelineId } from '../../interface/new-ids.js'
import type { StoreClock } from '../../interface/store.js'
import type {
  HistoryPage,
  HistoryPosition,
  HistoryRequest,
  HistoryStatus,
  StoreHistory,
} from '../../interface/store-history.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import { prepareScan } from '../../store-parts/scan-iterator.js'
import type { FeatureHost } from '../../store-parts/store-features.js'
import type { DatabaseEnv } from '../database-env.js'
import type { TaskHandle, TaskRound } from '../tasks.js'
import { slotMarkOfTime } from './commits.js'
import { CursorTooOldError, comparePositions, endOfTime, isBetweenCommits } from './cursor-format.js'
import { HistoryFeed, type SourcePage } from './history-feed.js'
import {
  endOfHistoryKey,
  historyKeyAfter,
  historyKeyBytes,
  historyKeys,
  newHistoryKey,
  writeHistoryKey,
} from './history-format.js'
import { checkHistorySettings, historyOff, historyStatusOf, isTrimOverdue, withHistory } from './history-policy.js'
import { ChangeList, HistorySpace } from './history-records.js'
import { RecentCommits } from './recent-commits.js'
import { cursorAfter } from './timeline-format.js'
import { emptyHistoryAt } from './timeline-policy.js'
import { Trimmer } from './trimmer.js'

/** The services that `ManifestCatalog` provides to `StoredHistory`. All times are hybrid timestamps. */
export interface CatalogHooks {
  /** Whether the store writes its own history: it is standalone, writable and open, and assigns commit timestamps. */
  isActive(): boolean
  /**
   * Throws if the store has joined a cluster, and so no longer serves its own history.
   *
   * Pass `isReading` for a history read that is already in progress. Joining a cluster then gives the retryable error
   * `CASKADE_UNAVAILABLE`, and a closed store throws too.
   */
  admit(isReading?: boolean): void
  /**
   * Persists the metadata that history cursors refer to, such as the id of the current timeline (the part of the
   * history since the last restart). Call it before giving a cursor to a client.
   */
  beginReading(): void
  recordClockLead(): void
  /**
   * Returns a closed timestamp: every future commit will have a higher one. With `forReaders`, that holds even after a
   * crash, once `whenDurable` has resolved.
   */
  closeTime(forReaders?: boolean): number
  /** Resolves when the store's metadata (catalog) is on disk. */
  whenDurable(): Promise<void>
  /**
   * Records in shared memory, for crash recovery, how much of the history a reader is about to receive. `commit` is the
   * timestamp of the newest commit that the reader may get, and `closed` is the highest timestamp that its cursor may
   * have.
   */
  recordRead(commit: number, closed: number): void
}

/** Minimum interval between polls, in milliseconds, so that readers receive closely spaced commits together. */
const coalesceMs = 5
/** Estimated size of a history record without its value, in bytes. */
const recordBytes = historyKeyBytes + 8
const changesPerPageMax = 2000

/**
 * The history (change log) of a standalone store, as returned by `historyOf`. `ManifestCatalog` owns it and reports
 * each commit to it. It reads batches of changes for a `HistoryFeed`, and runs the `Trimmer`, which deletes old
 * changes.
 *
 * A batch is returned only after the store's writes and metadata have reached their durability level. It never extends
 * past the closed timestamp, below which no new commit can appear. See docs/internals/engine/history.md.
 */
export class StoredHistory implements StoreHistory {
  readonly #host: FeatureHost
  readonly #env: DatabaseEnv
  readonly #hooks: CatalogHooks
  readonly #feed: HistoryFeed
  readonly #space: HistorySpace
  readonly #trimmer: Trimmer
  readonly #trimming: TaskHandle
  readonly #key = newHistoryKey()
  #recent = new RecentCommits(0)
  /** Timestamp of the newest known history record. */
  #lastCommit = 0
  /** The timestamps passed to `hold` that are not released yet. History reads stop just before the smallest one. */
  readonly #holds = new Set<number>()
  /** Wakes the poll for new changes that is waiting in `#pause`. */
  #wake: (() => void) | undefined
  #hasUpdates = false
  #readAtMs = 0
  #trimsAtMs = 0
  #lastTrim: Promise<unknown> = Promise.resolve()
  /** Set once the history is off and all its records have been deleted. */
  #isEmptied = false

  constructor(host: FeatureHost, env: DatabaseEnv, hooks: CatalogHooks) {
    this.#host = host
    this.#env = env
    this.#hooks = hooks
    const { store } = host
    this.#feed = new HistoryFeed(
      {
        get catalog(): Catalog | undefined {
          hooks.admit(true)
          return env.catalog
        },
        get clock(): StoreClock {
          return store.clock
        },
        read: (after, pageBytes) => this.#read(after, pageBytes),
        pause: () => this.#pause(),
      },
      env.runtime,
    )
    this.#space = new HistorySpace(store, (lower, upper) => {
      if (!hooks.isActive()) return
      host.admit()
      host.plain.deleteRange(lower, upper)
    })
    this.#trimmer = new Trimmer({
      get catalog() {
        return hooks.isActive() ? env.catalog : undefined
      },
      change: async (edit) => (hooks.isActive() ? env.change(edit) : undefined),
      space: this.#space,
      clockMs: () => store.clock.now(),
      isDiskFull: host.isDiskFull,
      async closedMs() {
        const nowMs = store.clock.now()
        hooks.closeTime()
        return nowMs
      },
      whenDurable: hooks.whenDurable,
      leftoversUpTo: () => store.catalog!.latest,
    })
    this.#trimming = env.tasks.add({
      name: this.#trimmer.name,
      isWanted: () => hooks.isActive() && (env.catalog!.history !== undefined || !this.#isEmptied),
      run: this.#trim,
      onError: ({ message }) =>
        host.onEvent?.({ level: 'warn', name: 'history-not-trimmed', details: { reason: message } }),
    })
  }

  readonly set = async (settings: Partial<HistorySettings> | false): Promise<void> => {
    checkHistorySettings(settings)
    this.#hooks.admit()
    const env = this.#env
    if (settings === false && env.catalog?.history === undefined) return
    await env.change((catalog) => {
      const changed = withHistory(catalog, settings, this.#hooks.closeTime())
      const { history } = changed
      return history && !catalog.history
        ? { ...changed, history: emptyHistoryAt(history, history.since, newTimelineId(env.runtime)) }
        : changed
    })
    await env.tasks.runOnce(this.#trimmer.name, 'full', this.#trim)
  }

  readonly status = async (): Promise<HistoryStatus> => {
    this.#hooks.admit()
    if (this.#env.catalog?.history === undefined) return { isOn: false }
    this.#hooks.beginReading()
    const { end } = await this.#read(undefined, 0)
    return historyStatusOf(this.#env.catalog, end.time, this.#space.bytes)
  }

  readonly read = async (request: HistoryRequest): Promise<HistoryPage> => {
    this.#hooks.admit()
    this.#hooks.beginReading()
    return this.#feed.read(request)
  }

  get stats(): StoreCatalog['figures'] {
    return { bytes: this.#env.catalog?.history === undefined ? 0 : this.#space.bytes, readers: this.#feed.readers }
  }

  // Lifecycle and commit notifications, which `ManifestCatalog` sends

  /**
   * Initialises this object when the store starts assigning hybrid timestamps to its commits. All new commits will have
   * timestamps above `latest`. `lastCommit` is the timestamp of the newest existing history record.
   */
  begin(latest: number, lastCommit: number): void {
    this.#recent = new RecentCommits(latest)
    this.#lastCommit = lastCommit
  }

  onCommit(time: number, records: number, bytes: number): void {
    this.#lastCommit = time
    if (records === 1) this.#recent.add(time)
    else this.#recent.skip(time)
    this.#space.writtenBytes += bytes + records * recordBytes
    this.#isEmptied = false
    this.wakeReaders()
    if (this.#host.store.clock.latestMs >= this.#trimsAtMs) this.trimSoon()
  }

  /** Makes history reads stop just before the timestamp `time`, until the returned function is called. */
  hold(time: number): () => void {
    this.#holds.add(time)
    return () => {
      this.#holds.delete(time)
      this.wakeReaders()
    }
  }

  wakeReaders(): void {
    this.#hasUpdates = true
    this.#wake?.()
  }

  trimSoon(): void {
    this.#trimsAtMs = this.#host.store.clock.latestMs + 1000
    this.#trimming.wake()
  }

  /**
   * Trims the history immediately if it is far beyond its retention limits. A short-lived process would otherwise exit
   * before the background task that trims the history has run.
   */
  async trimIfOverdue(bytesIn: (range: KeyInterval) => number): Promise<void> {
    const history = this.#env.catalog?.history
    const bytesAfter = (time: number) => bytesIn({ lower: historyKeyAfter(endOfTime(time)), upper: historyKeys.lt })
    if (history !== undefined && isTrimOverdue(history, { nowMs: this.#host.store.clock.now(), bytesAfter }))
      await this.#env.tasks.runOnce(this.#trimmer.name, 'full', this.#trim)
  }

  close(): void {
    this.#feed.close()
    this.wakeReaders()
  }

  /**
   * Trims the history to its retention limits, after any trim that is already running. `set` awaits this trim, so that
   * a change of the history settings resolves only once the excess records are deleted and, if they are large enough,
   * compacted.
   */
  readonly #trim = (round: TaskRound): Promise<void> => {
    const trimmed = this.#lastTrim.then(async () => {
      const [wasOff, lastCommit] = [this.#env.catalog?.history === undefined, this.#lastCommit]
      this.#hooks.recordClockLead()
      await this.#trimmer.run(round)
      this.#isEmptied = wasOff && lastCommit === this.#lastCommit
    })
    this.#lastTrim = trimmed.catch(() => {})
    return trimmed
  }

  // Waiting for changes and reading them, on behalf of `HistoryFeed`

  async #pause(): Promise<void> {
    const { runtime } = this.#env
    if (!this.#hasUpdates)
      await new Promise<void>((resolve) => {
        const cancel = runtime.after(1000, () => this.#wake?.())
        this.#wake = () => {
          this.#wake = undefined
          cancel()
          resolve()
        }
      })
    const delayMs = this.#readAtMs + coalesceMs - runtime.nowMs()
    await (delayMs > 1 ? runtime.sleep(delayMs) : runtime.nextTurn())
    this.#hasUpdates = false
    this.#readAtMs = runtime.nowMs()
  }

  async #read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage> {
    const { store, isReadOnly } = this.#host
    const firstTime = after && after.time + Number(comparePositions(after, endOfTime(after.time)) === 0)
    // Await here even if there is no scan to prepare. The caller may be inside a synchronous atomic batch, whose
    // uncommitted writes must not be read, and the await lets that batch end first.
    await (firstTime === undefined || this.#recent.from(firstTime) ? null : prepareScan(store))
    this.#hooks.admit(true)
    const catalog = this.#env.catalog!
    const { history } = catalog
    if (history === undefined) throw historyOff()
    const oldest = endOfTime(history.since)
    if (after !== undefined && comparePositions(after, oldest) < 0)
      throw new CursorTooOldError(cursorAfter(catalog, oldest.time))
    const latest = this.#hooks.closeTime(true)
    const closed = endOfTime(Math.min(latest, ...[...this.#holds].map((time) => time - 1)))
    const list = new ChangeList()
    const isFull = () => list.bytes >= pageBytes || list.changes.length >= changesPerPageMax
    const recentTimes = after && this.#recent.from(firstTime!)
    const end =
      after && (recentTimes ? this.#fetch(recentTimes, closed, list, isFull) : this.#scan(after, closed, list, isFull))
    const lastCommit = this.#lastCommit
    await Promise.all([this.#hooks.whenDurable(), isReadOnly ? undefined : store.durable()])
    this.#hooks.recordRead(lastCommit, latest)
    // Without `after`, the caller only wants to know where the history ends. It may next wait for `HistoryFeed` to read
    // up to that position, so wake the feed's polling loop now.
    if (after === undefined) this.wakeReaders()
    return { changes: list.changes, end: end ?? closed, latest, isNewest: end === undefined }
  }

  /**
   * Adds the history records of the commits with the timestamps `times` to `list`, using point lookups. Commits after
   * the position `closed` are left out. If `list` fills up early, returns the position reached, and otherwise
   * `undefined`.
   */
  #fetch(
    times: Iterable<number>,
    closed: HistoryPosition,
    list: ChangeList,
    isFull: () => boolean,
  ): HistoryPosition | undefined {
    const key = this.#key
    for (const time of times) {
      if (time > closed.time) break
      if (isFull()) return endOfTime(time - 1)
      const { bytes, valueStart, valueEnd } = this.#host.store.borrow(
        key,
        0,
        writeHistoryKey(key, time, slotMarkOfTime(time), -1),
      )!
      list.add(key, 0, bytes, valueStart, valueEnd)
    }
    return undefined
  }

  #scan(
    after: HistoryPosition,
    closed: HistoryPosition,
    list: ChangeList,
    isFull: () => boolean,
  ): HistoryPosition | undefined {
    const range = { gt: historyKeyAfter(after), lte: historyKeyAfter(closed) }
    for (const { keyBytes, keyStart, bytes, valueStart, valueEnd } of this.#host.store.borrowRange(range)) {
      list.add(keyBytes, keyStart, bytes, valueStart, valueEnd)
      if (!isFull()) continue
      const end = endOfHistoryKey(keyBytes, keyStart)
      // If the result ends after a complete commit, report that its entire timestamp has been read. That is safe
      // because a standalone store has only one commit per timestamp.
      return isBetweenCommits(end) ? endOfTime(end.time) : end
    }
    return undefined
  }
}
