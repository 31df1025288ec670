import { setTimeout as sleep } from 'node:timers/promises'
import {
  CaskadeError,
  type Catalog,
  type CatalogHistory,
  checkHistorySettings,
  comparePositions,
  endOfTime,
  HistoryFeed,
  type HistoryPage,
  type HistoryPosition,
  type HistoryRequest,
  type HistorySettings,
  HistorySpace,
  type HistoryStatus,
  historyOff,
  historyStatusOf,
  newCatalog,
  type SourcePage,
  type StoreHistory,
  timeOfHistoryKey,
  wallMsOf,
  withHistory,
} from '@caskade/engine'
import { begunAt, newTimelineId } from '@caskade/engine/internal'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { Topology } from '../port/topology.js'
import { historyPageOf, historyRange } from '../strong/commands/history-pages.js'
import type { ListedPage } from '../strong/commands/listing.js'
import type { PageRange } from '../strong/commands/page-format.js'
import type { EngineStrongStore } from './engine-strong-store.js'
import { HistoryTimes, type TimesNode } from './history-times.js'

/** What the history needs of a `RunningNode`. */
export interface HistoryNode extends TimesNode {
  list(range: PageRange, timeoutMs: number): Promise<ListedPage | undefined>
  change(change: TopologyChange, timeoutMs: number): Promise<ChangeResult>
}

/** While readers wait, the leaders are asked so often. */
const pollMs = 20
const readMs = 2000
const changeMs = 5000
/** The beginning of the history is raised at most so often: each time costs a new topology. */
const trimEveryMs = 5000
/** After history is switched off, a node that is behind may still apply entries with history records for so long. */
const lateMs = 10_000

const unavailable = (why: string) => new CaskadeError('CASKADE_UNAVAILABLE', why)

/** The catalog and the history of a cluster, at one member: docs/cluster/history.md. */
export class ClusterHistory implements StoreHistory {
  readonly times: HistoryTimes
  readonly #node: HistoryNode
  readonly #store: EngineStrongStore
  readonly #feed: HistoryFeed
  readonly #space: HistorySpace
  readonly #warn: (reason: string) => void
  /** The latest time that this node has seen closed. */
  #closed = 0
  #polledAtMs = 0
  #timer: NodeJS.Timeout | undefined
  readonly #running = new Set<string>()
  /** The revision of the catalog at the last look, and since when it is that. */
  #seen = { revision: 0, atMs: 0 }
  #isClosed = false

  constructor(node: HistoryNode, store: EngineStrongStore, warn: (reason: string) => void) {
    this.#node = node
    this.#store = store
    this.#warn = warn
    this.times = new HistoryTimes(node, store.records, (edit) => this.changeCatalog(edit))
    this.#space = new HistorySpace(store.records, (lower, upper) => store.removeRange(lower, upper))
    this.#feed = new HistoryFeed({
      get catalog() {
        return node.topology?.catalog?.value
      },
      read: (after, pageBytes) => this.#read(after, pageBytes),
      pause: async () => {
        await sleep(Math.max(1, this.#polledAtMs + pollMs - performance.now()))
        this.#polledAtMs = performance.now()
      },
    })
  }

  get catalog(): Catalog | undefined {
    return this.#node.topology?.catalog?.value
  }

  /** See `StoreCatalog.figures`. */
  get figures(): { readonly bytes: number; readonly readers: number } {
    this.#space.writtenBytes = this.#store.derivedBytes
    return { bytes: this.catalog?.history === undefined ? 0 : this.#space.bytes, readers: this.#feed.readers }
  }

  // The catalog

  /** Resolves when this node has the result of `edit`, which is called again if another change came first. */
  async changeCatalog(edit: (catalog: Catalog) => Catalog): Promise<void> {
    for (const deadlineMs = performance.now() + 2 * changeMs; performance.now() < deadlineMs && !this.#isClosed; ) {
      const { revision = 0, value: before = newCatalog() } = this.#node.topology?.catalog ?? {}
      const value = edit(before)
      if (revision > 0 && JSON.stringify(value) === JSON.stringify(before)) return
      const result = await this.#node.change({ type: 'setCatalog', revision, value }, changeMs)
      if (result.status === 'ok') {
        while (this.#node.topology!.epoch < result.epoch && !this.#isClosed) await sleep(5)
        return
      }
      const { code, message } = result
      if (code === 'CASKADE_UPGRADE_NEEDED' || code === 'CASKADE_UNCERTAIN') throw new CaskadeError(code, message)
      if (code !== 'CASKADE_MOVE_CONFLICT')
        throw code === 'CASKADE_TOO_MANY' ? new RangeError(message) : unavailable(message)
      await sleep(20 * Math.random())
    }
    throw unavailable('the catalog was not changed in time: try again')
  }

  /**
   * Resolves when every leader, and so every later one, writes by the catalog that this node has now. Entries that were made
   * by an earlier one have a time up to the result.
   */
  async confirmCatalog(): Promise<number> {
    // A leader that has answered the first question may have run a transaction with one that had not.
    await this.#list(undefined, 0, changeMs)
    return (await this.#list(undefined, 0, changeMs)).history!.latest
  }

  async set(settings: Partial<HistorySettings> | false): Promise<void> {
    checkHistorySettings(settings)
    if (settings === false && (this.#node.topology?.protocol ?? 0) < 6) return
    // Always a change: another node may have made one a moment ago, so the copy of this one decides nothing.
    await this.changeCatalog((catalog) => {
      const changed = withHistory(catalog, settings, 0)
      const isSwitched = settings === false && catalog.history !== undefined
      return { ...changed, switched: (catalog.switched ?? 0) + 1, ...(isSwitched && { historyEnd: 0 }) }
    })
    await this.#finishSwitch()
    if (settings !== false) await this.#untilReadable()
  }

  /** Rule 6. Any node goes on with it, because the one that has begun may have ended. */
  async #finishSwitch(): Promise<void> {
    const begun = this.catalog
    if (begun === undefined || (begun.history?.since ?? begun.historyEnd) !== 0) return
    const latest = await this.confirmCatalog()
    await this.changeCatalog((catalog) => {
      const { history, historyEnd, switched } = catalog
      if (switched !== begun.switched || (history?.since ?? historyEnd) !== 0) return catalog
      if (history === undefined) return { ...catalog, historyEnd: latest }
      const since = Math.max(latest, historyEnd ?? 0)
      return {
        ...catalog,
        history: this.times.areKept ? begunAt(history, since, newTimelineId()) : { ...history, since },
      }
    })
    // Somebody has switched it again meanwhile.
    await this.#finishSwitch()
  }

  /** Clocks differ, so the first moment of the history may not be closed at once. */
  async #untilReadable(): Promise<void> {
    for (const deadlineMs = performance.now() + changeMs; performance.now() < deadlineMs; await sleep(pollMs)) {
      this.#closed = Math.max(this.#closed, endOfListing(await this.#list(undefined, 0, changeMs)))
      if (this.#closed >= (this.catalog?.history?.since ?? 0)) return
    }
  }

  // Reading

  async status(): Promise<HistoryStatus> {
    // Without a leader it tells the last time that it knows.
    if (this.catalog?.history?.since) await this.#read(undefined, 0).catch(() => {})
    return historyStatusOf(this.catalog, this.#closed, this.figures.bytes)
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    // The client may know more than this node: history may have been switched on through another one a moment ago.
    for (let waits = 0; waits < 25 && !this.catalog?.history?.since; waits++) await sleep(pollMs)
    if (!this.#isClosed) await this.times.join()
    return this.#feed.read(request)
  }

  async #list(after: HistoryPosition | undefined, bytesMax: number, timeoutMs: number): Promise<ListedPage> {
    if (!this.#isClosed) await this.times.join()
    const revision = this.#node.topology?.catalog?.revision ?? 0
    const page = this.#isClosed ? undefined : await this.#node.list(historyRange(revision, after, bytesMax), timeoutMs)
    if (page === undefined) throw unavailable('a partition has no leader, so the history waits: try again')
    return page
  }

  async #read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage> {
    const { catalog } = this
    if (catalog?.history === undefined) throw historyOff()
    const listed = await this.#list(after, 4 * pageBytes, readMs)
    const page = historyPageOf(catalog, after, listed)
    if (page.isNewest) this.#closed = Math.max(this.#closed, page.end.time)
    if (after !== undefined) return page
    const end = endOfTime(this.#closed)
    if (comparePositions(end, endOfTime(listed.history!.since)) >= 0)
      return { ...page, end, latest: Math.max(page.latest, end.time) }
    const beginning = new Date(wallMsOf(listed.history!.since)).toISOString()
    throw unavailable(`the history begins at ${beginning}, and the clock of a node has not reached that yet`)
  }

  // Retention

  /** Call it with each topology. */
  adopt({ catalog }: Topology): void {
    if (catalog === undefined || this.#isClosed) return
    this.#timer ??= setInterval(() => {
      this.#begin('retention', () => this.#keep())
      this.#begin('timeline', () => this.times.join())
      this.#begin('clocks', () => this.times.noteClockLead())
    }, 1000).unref()
  }

  /** Unless it is still running. */
  #begin(name: string, task: () => Promise<void>): void {
    if (this.#running.has(name)) return
    this.#running.add(name)
    void task()
      .catch((error: Error) => {
        if (!this.#isClosed && (error as CaskadeError).code !== 'CASKADE_UNAVAILABLE') this.#warn(error.message)
      })
      .finally(() => this.#running.delete(name))
  }

  async #keep(): Promise<void> {
    const found = this.#node.topology?.catalog
    if (found === undefined) return
    const { revision, value: catalog } = found
    const { records } = this.#store
    const isNew = revision !== this.#seen.revision
    if (isNew) this.#seen = { revision, atMs: performance.now() }
    const ageMs = performance.now() - this.#seen.atMs
    const { history, historyEnd } = catalog
    const isDiskFull = history !== undefined && records.stats().writesRefused !== undefined
    this.#space.writtenBytes = this.#store.derivedBytes
    if ((history?.since ?? historyEnd) === 0) return isNew ? undefined : this.#finishSwitch()
    if (history !== undefined) await this.#space.remove(catalog, 0, isDiskFull)
    else if (historyEnd !== undefined && ageMs < lateMs) await this.#space.remove(catalog, historyEnd, false, true)
    if (history !== undefined) await this.#trim(history, isDiskFull, ageMs >= trimEveryMs)
    // So that a checkpoint of this store, if it is used alone, knows what its hidden records are.
    if (!this.#isClosed && settingsOf(records.catalog?.value) !== settingsOf(catalog))
      await records.catalog?.change(() => catalog)
  }

  /** Age is judged by the closed time, so that one clock that is ahead cannot remove the history of all. */
  async #trim(history: CatalogHistory, isDiskFull: boolean, mayChange: boolean): Promise<void> {
    const { wallMs } = this.#node.now
    const wished = await this.#space.nextSince(history, wallMs, isDiskFull)
    if (wished <= history.since || !mayChange) return
    const isUrgent = isDiskFull || this.#space.bytes > history.bytesMax
    const nowMs = await this.#read(undefined, 0).then(
      ({ end }) => wallMsOf(end.time),
      (error: unknown) => {
        if (isUrgent) return wallMs
        throw error
      },
    )
    const since = await this.#space.nextSince(history, nowMs, isDiskFull)
    await this.changeCatalog((catalog) =>
      catalog.history?.since === history.since && since > history.since
        ? { ...catalog, history: { ...catalog.history, since } }
        : catalog,
    )
  }

  /** Readers go on at other nodes. */
  close(): void {
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#feed.close()
  }
}

const endOfListing = ({ last }: ListedPage): number => timeOfHistoryKey(last!, 0)

/** Without what changes all the time. */
const settingsOf = (catalog: Catalog | undefined): string =>
  JSON.stringify(catalog?.history === undefined ? catalog : { ...catalog, history: { ...catalog.history, since: 0 } })
