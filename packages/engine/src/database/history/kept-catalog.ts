import { randomBytes } from 'node:crypto'
import { hybridTimeOf } from '../../bytes/hybrid-time.js'
import type { Catalog, CatalogHistory, HistorySettings, StoreCatalog } from '../../catalog.js'
import { CaskadeError } from '../../errors.js'
import { derivedKeys } from '../../hidden-key-format.js'
import type { Witnesses } from '../../io/storage.js'
import type { CatalogState } from '../../manifest/manifest-state.js'
import { nextTurn, setTimeout, sleep } from '../../real-timers.js'
import { prepareScan } from '../../slice-iterator.js'
import type { Store, StoreEvent } from '../../store.js'
import type { HistoryPosition, HistoryStatus, StoreHistory } from '../../store-history.js'
import type { StoreIndexes } from '../../store-indexes.js'
import { valueTag } from '../../value-tag.js'
import type { IndexBuilder } from '../indexes/index-builder.js'
import { keptIndexes, withStale } from '../indexes/kept-indexes.js'
import type { IndexHost } from '../indexes/store-index-source.js'
import { ClockJumps, withAhead } from './clock-lead-policy.js'
import { CommitTimes } from './commit-times.js'
import { Commits, markOfTime, type PlainWrites } from './commits.js'
import { CursorTooOldError, comparePositions, endOfTime, isBetweenCommits } from './cursor-format.js'
import { HistoryFeed, type SourcePage } from './history-feed.js'
import { endOfHistoryKey, historyKeyAfter, historyKeyBytes, newHistoryKey, writeHistoryKey } from './history-format.js'
import { checkHistorySettings, historyOff, historyStatusOf, withHistory } from './history-policy.js'
import { ChangeList, HistorySpace, type HistoryStore } from './history-records.js'
import { HistoryWitness } from './history-witness.js'
import { RecentCommits } from './recent-commits.js'
import { recoveredTimes, unnotedAhead } from './stored-times.js'
import { cursorAfter } from './timeline-format.js'
import { begunAt, withLastId, withOpen } from './timeline-policy.js'

/** What a store gives its catalog. */
export interface CatalogHost {
  readonly store: HistoryStore & Pick<Store, 'clock' | 'durable' | 'stats'> & IndexHost['store']
  readonly plain: PlainWrites
  /** From the manifest. */
  readonly found: CatalogState | undefined
  readonly isReadOnly: boolean
  /** Absent: there are no files, and nothing can be lost. */
  readonly witnesses?: Witnesses
  /** Throws unless the catalog can be changed now. */
  admit(): void
  /** Appends the state to the manifest, or throws with nothing changed. Resolves when it is on disk. */
  note(state: CatalogState): Promise<void>
  /** From now on all writes go through these, and scans leave out derived records. `undefined`: no longer. */
  use(commits: Commits | undefined): void
  isDiskFull(): boolean
  everySecond?(run: () => void): () => void
  onEvent?(event: StoreEvent): void
}

/** While commits follow each other closely, readers get those of this time together. */
const gatherMs = 5
/** Bytes of a history record besides its value. */
const recordBytes = historyKeyBytes + 8
const changesPerPageMax = 2000

const becomingCluster = () => new CaskadeError('CASKADE_UNAVAILABLE', 'this node is becoming a cluster: try again')

export const newCatalog = (): Catalog => ({ id: randomBytes(16).toString('hex') })
export const newTimelineId = (): string => randomBytes(6).toString('hex')

/** The catalog of a store alone, and its history: docs/engine/history.md. */
export class KeptCatalog implements StoreCatalog {
  readonly history: StoreHistory
  readonly indexes: StoreIndexes
  readonly #builder: IndexBuilder
  #isStopped = false
  readonly #host: CatalogHost
  readonly #feed: HistoryFeed
  readonly #space: HistorySpace
  readonly #key = newHistoryKey()
  #state: CatalogState | undefined
  /** Only while this store derives hidden writes itself. */
  #active: { readonly commits: Commits; readonly times: CommitTimes; readonly recent: RecentCommits } | undefined
  #isHandedOver = false
  /** What the open has found and not written yet: see `#begin`. */
  #start: { readonly from: number; readonly began: number; readonly mayHaveLost: boolean } | undefined
  readonly #jumps = new ClockJumps()
  #witness: HistoryWitness | undefined
  /** The time of the newest history record, as far as it is known. */
  #lastCommit = 0
  #noted: Promise<void> = Promise.resolve()
  /** Readers must not pass these times yet. */
  readonly #holds = new Set<number>()
  /** Ends the pause of the feed. */
  #wake: (() => void) | undefined
  #hasNews = false
  #readAtMs = 0
  #trimming: Promise<void> | undefined
  #trimsAtMs = 0
  /** History is off, and its records have been removed. */
  #isEmptied = false
  #stopLooking: (() => void) | undefined

  constructor(host: CatalogHost) {
    this.#host = host
    this.#state = host.found
    const self = this
    this.#feed = new HistoryFeed({
      get catalog() {
        if (self.#isHandedOver) throw becomingCluster()
        return self.value
      },
      read: (after, pageBytes) => this.#read(after, pageBytes),
      pause: () => this.#pause(),
    })
    this.#space = new HistorySpace(host.store, (lower, upper) => {
      if (this.#active === undefined) return
      host.admit()
      host.plain.deleteRange(lower, upper)
    })
    const { indexes, builder } = keptIndexes(
      {
        store: host.store,
        plain: host.plain,
        // Until `#begin` has noted it.
        catalog: () => (this.#state?.hasStaleIndexes === true ? withStale(this.value!) : this.value),
        latest: () => this.latest,
        change: (edit) => this.change(edit),
        admit: () => this.#checkIndexed(),
        admitWrite: () => {
          host.admit()
          this.#begin()
        },
        isDiskFull: host.isDiskFull,
      },
      {
        isReadOnly: host.isReadOnly,
        isActive: () => this.#active !== undefined && !this.#isStopped,
        onEvent: host.onEvent,
      },
    )
    this.indexes = indexes
    this.#builder = builder
    this.history = {
      set: (settings) => this.#setHistory(settings),
      status: () => this.#status(),
      read: async (request) => {
        this.#checkOwn()
        this.#beginReading()
        return this.#feed.read(request)
      },
    }
  }

  /** Call it when the store can take writes. */
  open(): void {
    this.#isHandedOver = this.#state?.handedOverAt !== undefined
    if (this.#state === undefined || this.#state.isBare === true || this.#isHandedOver) return
    const { latest, lastCommit, mayHaveLost } = recoveredTimes(this.#host, this.#state)
    this.#lastCommit = lastCommit
    this.#activate(latest)
    const { isReadOnly, store } = this.#host
    // Below the first time that is closed, and the one before it.
    const began = hybridTimeOf(store.clock.now()) - 2
    if (!isReadOnly) this.#start = { from: this.latest, began, mayHaveLost }
    this.#trying(() => this.#begin())
    this.#noteClockLead()
    this.#builder.wake()
  }

  get value(): Catalog | undefined {
    return this.#state?.value
  }

  get figures(): StoreCatalog['figures'] {
    return { bytes: this.value?.history === undefined ? 0 : this.#space.bytes, readers: this.#feed.readers }
  }

  get latest(): number {
    return this.#active?.times.latest ?? 0
  }

  #activate(latest: number): void {
    const { store, plain, everySecond, isReadOnly } = this.#host
    const times = new CommitTimes(latest, store.clock.now)
    const commits = new Commits(plain, times, store.clock, (time, records, bytes) =>
      this.#committed(time, records, bytes),
    )
    commits.catalog = this.#state!.value
    this.#active = { commits, times, recent: new RecentCommits(times.latest) }
    this.#host.use(commits)
    if (!isReadOnly) this.#stopLooking = everySecond?.(() => this.#look())
  }

  /**
   * Tells readers what may have happened since the last close. On a full disk the store opens without that, and no reader
   * gets a change until it has been done.
   */
  #begin(): void {
    if (this.#start === undefined) return
    const { mayHaveLost, ...start } = this.#start
    const { commits, times } = this.#active!
    const { past, openIn, hasStaleIndexes, ...state } = this.#state!
    let value = hasStaleIndexes === true ? withStale(state.value) : state.value
    const { history } = value
    if (past === 'copied')
      value = {
        ...value,
        ...newCatalog(),
        ...(history && { history: begunAt(history, times.close(), newTimelineId()) }),
      }
    else if (history !== undefined) {
      if (mayHaveLost) commits.reset()
      value = { ...value, history: withOpen(history, start, newTimelineId) }
    }
    this.#note({ ...state, value })
    this.#start = undefined
    // Until the new witness is in the manifest, the next open needs the old one.
    this.#noted.then(() => HistoryWitness.remove(this.#host.witnesses, openIn)).catch(() => {})
  }

  /** A shared timeline gets its id before its first cursor. */
  #beginReading(): void {
    this.#begin()
    this.#noteClockLead()
    const history = this.value?.history
    if (history?.timelines?.at(-1)?.id === '' && this.#mayNote) this.#noteHistory(withLastId(history, newTimelineId()))
  }

  /** Notes it for backups if commits get times ahead of the clock. */
  #noteClockLead(): void {
    const history = this.value?.history
    if (history === undefined || !this.#mayNote) return
    this.#trying(() => {
      const span = unnotedAhead(this.#host.store, history, this.latest, this.#jumps)
      if (span !== undefined) this.#noteHistory(withAhead(history, span))
    })
  }

  get #mayNote(): boolean {
    return this.#active !== undefined && !this.#host.isReadOnly && !this.#isStopped
  }

  #noteHistory(history: CatalogHistory): void {
    this.#note({ ...this.#state!, value: { ...this.value!, history } })
  }

  /** If it throws, nothing has changed. */
  #note(state: CatalogState): void {
    const { witnesses, note } = this.#host
    const active = this.#active
    const reserved = Math.max(state.reserved, this.latest)
    const needsWitness = active !== undefined && state.value.history !== undefined && state.openIn === undefined
    const witness = needsWitness ? new HistoryWitness(witnesses) : undefined
    witness?.noteCommit(0)
    if (active !== undefined) (witness ?? this.#witness)?.noteClosed(this.latest)
    const next = { ...state, reserved, ...(witness && { openIn: witness.id }) }
    try {
      this.#noted = note(next)
    } catch (error) {
      witness?.close()
      HistoryWitness.remove(witnesses, witness?.id)
      throw error
    }
    if (witness !== undefined) {
      this.#witness?.close()
      this.#witness = witness
    }
    // The store has noted the failure, and readers get it.
    this.#noted.catch(() => {})
    this.#state = next
    if (active === undefined) return
    active.times.reserved = reserved
    active.commits.catalog = next.value
    this.#builder.wake()
  }

  /** For work that no caller waits for. It is tried again later. */
  #trying(work: () => void): boolean {
    try {
      work()
      return true
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      return false
    }
  }

  // Changes of the catalog

  async change(edit: (catalog: Catalog) => Catalog): Promise<void> {
    this.#host.admit()
    this.#begin()
    const isFirst = this.#state === undefined || this.#state.isBare === true
    if (isFirst && !this.#isHandedOver) this.#refuseForeignRecords()
    const state = isFirst ? { ...this.#firstState(), ...(this.#isHandedOver && { handedOverAt: -1 }) } : this.#state!
    if (isFirst && !this.#isHandedOver) {
      this.#note(state)
      this.#activate(0)
    }
    this.#note({ ...state, value: edit(state.value) })
    this.#wake?.()
    await this.#noted
  }

  /** It takes over a bare catalog. A copy of a store must not have the id of the original. */
  #firstState(): CatalogState {
    const { value, past } = this.#state ?? {}
    return { value: value === undefined || past === 'copied' ? { ...value, ...newCatalog() } : value, reserved: 0 }
  }

  /** See `Store.bareCatalog`. */
  get bare(): Store['bareCatalog'] {
    return { value: this.value, change: (edit) => this.#changeBare(edit) }
  }

  async #changeBare(edit: (catalog: Catalog) => Catalog): Promise<void> {
    if (this.#active !== undefined || this.#isHandedOver) return this.change(edit)
    this.#host.admit()
    this.#note({ ...this.#state, value: edit(this.value ?? newCatalog()), reserved: 0, isBare: true })
    await this.#noted
  }

  #refuseForeignRecords(): void {
    for (const { tag } of this.#host.store.borrowRange({ ...derivedKeys, limit: 1, keysOnly: true }))
      if (tag !== valueTag.derived)
        throw new RangeError(
          'this database has keys that begin with a zero byte, "caskade", a zero byte, "db" and a byte from 32 to 47. ' +
            'History and indexes need those: give the records other keys first',
        )
  }

  #checkOwn(): void {
    if (this.#isHandedOver)
      throw new CaskadeError(
        'CASKADE_WRONG_STORE',
        'this directory has a part of the records of a cluster: connect to a node to use its history',
      )
  }

  #checkIndexed(): void {
    if (this.#isStopped) throw new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')
    if (this.#isHandedOver)
      throw new CaskadeError(
        'CASKADE_WRONG_STORE',
        'this directory has a part of the records of a cluster: connect to a node to use its indexes',
      )
  }

  /** Call it before records from `first` to `last` change without a commit. Without these: any records. */
  rebuildIndexes(first?: Uint8Array, last?: Uint8Array): void {
    if (this.#active === undefined) return
    const value = withStale(this.value!, first, last)
    if (value !== this.value) this.#note({ ...this.#state!, value })
  }

  async #setHistory(settings: Partial<HistorySettings> | false): Promise<void> {
    checkHistorySettings(settings)
    this.#checkOwn()
    if (settings === false && this.value?.history === undefined) return
    await this.change((catalog) => {
      const changed = withHistory(catalog, settings, this.#active!.times.close())
      const { history } = changed
      return history && !catalog.history
        ? { ...changed, history: begunAt(history, history.since, newTimelineId()) }
        : changed
    })
    await this.#trimming
    await this.#trim()
  }

  async #status(): Promise<HistoryStatus> {
    this.#checkOwn()
    if (this.value?.history === undefined) return { isOn: false }
    this.#beginReading()
    const { end } = await this.#read(undefined, 0)
    return historyStatusOf(this.value, end.time, this.#space.bytes)
  }

  handOver(): number {
    const state = this.#state
    if (state !== undefined && state.isBare !== true && !this.#isHandedOver) {
      this.#beginReading()
      // Without the rest of the reservation, or the cluster would begin ahead of the clock.
      const reserved = this.#active!.times.close()
      this.#note({ ...this.#state!, reserved, handedOverAt: this.#host.store.stats().sequence })
      this.#stopLooking?.()
      this.#active = undefined
      this.#host.use(undefined)
      this.#wake?.()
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

  // Commits

  #committed(time: number, records: number, bytes: number): void {
    const { times, recent } = this.#active!
    const nowMs = this.#host.store.clock.latestMs
    if (times.due(nowMs) !== 0) this.#reserve(nowMs)
    if (records === 0) {
      if (this.value!.history !== undefined) this.#witness?.noteClosed(times.latest)
      return
    }
    this.#lastCommit = time
    if (records === 1) recent.add(time)
    else recent.skip(time)
    this.#space.writtenBytes += bytes + records * recordBytes
    this.#hasNews = true
    this.#wake?.()
    if (nowMs >= this.#trimsAtMs) this.#look()
  }

  /** A commit does not wait for the sync, but its readers do. */
  #reserve(nowMs: number): void {
    const reserved = this.#active!.times.due(nowMs)
    if (reserved !== 0) this.#trying(() => this.#note({ ...this.#state!, reserved }))
  }

  /** For writes that go past the history. Readers get a reset, but not before the returned function is called. */
  resetSoon(): () => void {
    if (this.#active === undefined || this.value!.history === undefined) return () => {}
    const time = this.#active.commits.reset()
    this.#holds.add(time)
    return () => {
      this.#holds.delete(time)
      this.#hasNews = true
      this.#wake?.()
    }
  }

  // Reading

  async #pause(): Promise<void> {
    if (!this.#hasNews)
      await new Promise<void>((resolve) => {
        const timer = setTimeout(() => this.#wake?.(), 1000).unref()
        this.#wake = () => {
          this.#wake = undefined
          timer.close()
          resolve()
        }
      })
    const restMs = this.#readAtMs + gatherMs - performance.now()
    await (restMs > 1 ? sleep(restMs) : nextTurn())
    this.#hasNews = false
    this.#readAtMs = performance.now()
  }

  async #read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage> {
    const { store, isReadOnly } = this.#host
    const firstTime = after && after.time + Number(comparePositions(after, endOfTime(after.time)) === 0)
    // The caller may be inside an atomic batch.
    await (firstTime === undefined || this.#active?.recent.from(firstTime) ? null : prepareScan(store))
    if (this.#isHandedOver) throw becomingCluster()
    if (this.#active === undefined) throw new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')
    const { history } = this.value!
    if (history === undefined) throw historyOff()
    const oldest = endOfTime(history.since)
    if (after !== undefined && comparePositions(after, oldest) < 0)
      throw new CursorTooOldError(cursorAfter(this.value!, oldest.time))
    const { times, recent } = this.#active!
    const nowMs = store.clock.now()
    if (!isReadOnly) this.#reserve(nowMs)
    // Without a reservation, as on a full disk, time passes only with commits.
    const latest = isReadOnly || times.due(nowMs) !== 0 ? times.latest : times.close()
    const closed = endOfTime(Math.min(latest, ...[...this.#holds].map((time) => time - 1)))
    const list = new ChangeList()
    const isFull = () => list.bytes >= pageBytes || list.changes.length >= changesPerPageMax
    const known = after && recent.from(firstTime!)
    const end = after && (known ? this.#fetch(known, closed, list, isFull) : this.#scan(after, closed, list, isFull))
    const lastCommit = this.#lastCommit
    await Promise.all([this.#noted, isReadOnly ? undefined : store.durable()])
    this.#witness?.noteCommit(lastCommit)
    this.#witness?.noteClosed(latest)
    return { changes: list.changes, end: end ?? closed, latest, isNewest: end === undefined }
  }

  /** These two return where they have stopped, unless they have come up to `closed`. */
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
        writeHistoryKey(key, time, markOfTime(time), -1),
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
      // A store alone has one commit at each time.
      return isBetweenCommits(end) ? endOfTime(end.time) : end
    }
    return undefined
  }

  // Retention

  #look(): void {
    this.#trimsAtMs = this.#host.store.clock.latestMs + 1000
    this.#trimming ??= nextTurn()
      .then(() => this.#trim())
      .catch((error: Error) => {
        if (this.#active === undefined) return
        this.#host.onEvent?.({ level: 'warn', name: 'history-not-trimmed', details: { reason: error.message } })
      })
      .finally(() => {
        this.#trimming = undefined
      })
  }

  async #trim(): Promise<void> {
    if (this.#active === undefined) return
    this.#noteClockLead()
    const { times } = this.#active
    const { history } = this.value!
    const isDiskFull = this.#host.isDiskFull()
    if (history !== undefined) {
      const since = await this.#space.nextSince(history, this.#host.store.clock.now(), isDiskFull)
      if (this.#active === undefined) return
      // The catalog must be on disk before the records go. Otherwise a reader could miss them without an error.
      if (since > history.since && this.value!.history === history) {
        times.close()
        await this.change((catalog) => ({ ...catalog, history: { ...history, since } }))
      }
    } else if (this.#isEmptied) return
    const catalog = this.value!
    await this.#noted
    await this.#space.remove(catalog, times.latest, isDiskFull)
    this.#isEmptied = catalog.history === undefined
  }

  // Closing

  /** Ends the readers. */
  stop(): void {
    this.#noteClockLead()
    this.#isStopped = true
    this.#feed.close()
    this.#stopLooking?.()
    this.#wake?.()
  }

  /** After the last write. `isOnDisk`: no write can be lost any more. */
  close(isOnDisk: boolean): void {
    const times = this.#active?.times
    this.#active = undefined
    this.#witness?.close()
    if (this.#state === undefined || this.#host.isReadOnly) return
    const { openIn, ...state } = this.#state
    if (times !== undefined && isOnDisk && this.#start === undefined)
      this.#trying(() => this.#note({ ...state, reserved: times.latest }))
    this.distrust(openIn)
  }

  /** The next open takes it that writes were lost, unless the store is closed with all of them on disk. */
  distrust(openIn = this.#state?.openIn): void {
    HistoryWitness.remove(this.#host.witnesses, openIn)
  }
}
