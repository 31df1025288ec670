import {
  type CaskadeError,
  type Catalog,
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
  type SourcePage,
  type StoreHistory,
  timeOfHistoryKey,
  wallMsOf,
} from '@caskade/engine'
import {
  type CatalogEdit,
  emptyHistoryAt,
  newTimelineId,
  type TaskHandle,
  type TaskRound,
  type Tasks,
  Trimmer,
  until,
  withSwitch,
} from '@caskade/engine/internal'
import { publishesChanges } from '../multi-master/changes/change-feed.js'
import type { Topology } from '../port/topology.js'
import { historyPageOf, historyRange } from '../strong/listing/history-pages.js'
import type { ListedPage } from '../strong/listing/listing.js'
import { ClusterCatalog, unavailable } from './cluster-catalog.js'
import type { EngineStrongStore } from './engine-strong-store.js'
import { FullDisks } from './full-disks.js'
import { HistoryTimes } from './history-times.js'
import type { NodeRequests } from './node-requests.js'
import { PublicationLag } from './publication-lag.js'

/** The parts of a member's record store that `ClusterHistory` uses. */
export type HistoryRecords = Pick<EngineStrongStore, 'records' | 'removeRange' | 'derivedBytes'>

/** Interval at which the leaders are polled while readers wait for changes. */
const pollMs = 20
const readTimeoutMs = 2000
const changeTimeoutMs = 5000
/**
 * Minimum interval between two removals of old change history, because each one is a topology change and needs
 * consensus.
 */
const trimEveryMs = 5000
/**
 * Time after the change history is switched off during which a lagging node may still apply log entries that write
 * history records.
 */
const lateMs = 10_000

/**
 * The `StoreHistory` (change data capture) of a cluster, as served by one member. `RunningNode` creates it, and the
 * server reads change streams through it.
 *
 * A read merges the history records of all leaders up to the lowest closed timestamp, so it fails while any partition
 * has no leader. The class also switches the history on and off through the shared catalog, and runs the retention
 * tasks. See docs/internals/engine/history.md for the rules.
 */
export class ClusterHistory implements StoreHistory {
  readonly sharedCatalog: ClusterCatalog
  readonly #times: HistoryTimes
  readonly #disks: FullDisks
  readonly #lag: PublicationLag
  readonly #node: NodeRequests
  readonly #store: HistoryRecords
  readonly #tasks: Tasks
  readonly #feed: HistoryFeed
  readonly #space: HistorySpace
  readonly #warn: (error: Error) => void
  /** The highest closed timestamp (up to which no leader will commit further writes) that this node has seen. */
  #closed = 0
  #polledAtMs = 0
  #added: TaskHandle[] | undefined
  /**
   * The revision of the catalog (cluster-wide metadata) that the background task `#maintain` saw last, and when that
   * task first saw it.
   */
  #seen = { revision: 0, atMs: 0 }

  constructor(node: NodeRequests, store: HistoryRecords, tasks: Tasks, warn: (error: Error) => void) {
    this.#node = node
    this.#store = store
    this.#warn = warn
    this.#tasks = tasks
    this.sharedCatalog = new ClusterCatalog(node)
    this.#times = new HistoryTimes(node, store.records, this.sharedCatalog)
    this.#disks = new FullDisks(node, store.records)
    this.#lag = new PublicationLag(node)
    this.#space = new HistorySpace(store.records, (lower, upper) => node.isClosed || store.removeRange(lower, upper))
    this.#feed = new HistoryFeed(
      {
        get catalog() {
          return node.topology?.catalog?.value
        },
        clock: store.records.clock,
        read: (after, pageBytes) => this.#read(after, pageBytes),
        pause: async () => {
          await this.#node.runtime.sleep(Math.max(1, this.#polledAtMs + pollMs - this.#node.runtime.nowMs()))
          this.#polledAtMs = this.#node.runtime.nowMs()
        },
      },
      node.runtime,
    )
  }

  get catalog(): Catalog | undefined {
    return this.sharedCatalog.value
  }

  /**
   * This node's history stats: approximate disk usage in bytes, the readers that wait for changes, the age of its oldest
   * unpublished multi-master change, and the states of multi-master keys that it has published as a leader.
   */
  get figures(): Readonly<Record<'bytes' | 'readers' | 'published', number> & { unpublishedMs?: number }> {
    const { topology } = this.#node
    this.#space.writtenBytes = this.#store.derivedBytes
    return {
      bytes: this.catalog?.history === undefined ? 0 : this.#space.bytes,
      readers: this.#feed.readers,
      ...(topology !== undefined && publishesChanges(topology) && { unpublishedMs: this.#lag.ownMs }),
      published: this.#node.changeFeed?.published ?? 0,
    }
  }

  // Changing the cluster's shared metadata (the catalog), and switching the change history on or off

  /** Applies `edit` to the cluster's catalog. `edit` is called again after a conflict. */
  changeCatalog(edit: CatalogEdit): Promise<void> {
    return this.sharedCatalog.change(edit)
  }

  /**
   * Answers a peer's request for this node's clock and timestamp report (see `HistoryTimes`), for whether its disk is
   * full, for its oldest unpublished change, or for its catalog revision. Returns `undefined` for any other request.
   */
  answer(request: Uint8Array): Uint8Array | undefined {
    return (
      this.#times.handleRequest(request) ??
      this.#disks.handleRequest(request) ??
      this.#lag.handleRequest(request) ??
      this.sharedCatalog.handleRequest(request)
    )
  }

  /**
   * Waits until every partition leader uses the index and history settings (the catalog) that this node has now. All
   * future leaders then use them too. Resolves with an upper bound on the hybrid time of the entries that were written
   * under earlier settings.
   */
  async confirmCatalog(): Promise<number> {
    // Poll all leaders twice for their latest timestamp. After a leader has answered the first poll, it may still take
    // part in a transaction with a leader that uses the old settings. The timestamp from the second poll is late enough
    // to cover such transactions.
    await this.#list(undefined, 0, changeTimeoutMs)
    return (await this.#list(undefined, 0, changeTimeoutMs)).history!.latest
  }

  async set(settings: Partial<HistorySettings> | false, isForBackup = false): Promise<void> {
    checkHistorySettings(settings)
    // Always propose a change, even if the local catalog already matches: another node may just have changed it.
    await this.changeCatalog((catalog) => withSwitch(catalog, settings, isForBackup))
    await this.#finishSwitch()
    if (settings !== false) await this.#untilReadable()
  }

  /**
   * Completes turning the change history on or off, which takes two changes of the catalog (cluster-wide metadata).
   * This method makes the second, which records when the new setting took effect (rule 6 in
   * docs/internals/engine/history.md). Any node may call it, because the node that made the first change may have
   * crashed.
   */
  async #finishSwitch(): Promise<void> {
    const begun = this.catalog
    if (begun === undefined || (begun.history?.since ?? begun.historyEnd) !== 0) return
    // Every replica should mark its multi-master changes before the history begins. One that does not must scan for them.
    const { topology } = this.#node
    if (topology!.buckets.length > 0 && publishesChanges(topology!)) await this.sharedCatalog.spread().catch(() => {})
    const latest = await this.confirmCatalog()
    await this.changeCatalog((catalog) => {
      const { history, historyEnd, switched } = catalog
      if (switched !== begun.switched || (history?.since ?? historyEnd) !== 0) return catalog
      if (history === undefined) return { ...catalog, historyEnd: latest }
      const since = Math.max(latest, historyEnd ?? 0)
      return {
        ...catalog,
        history: emptyHistoryAt(history, since, newTimelineId(this.#node.runtime)),
      }
    })
    // Check again, because the history may have been switched again meanwhile.
    await this.#finishSwitch()
  }

  /**
   * Waits until the change history is readable: every leader's closed timestamp (up to which it commits no further
   * writes) must have reached the history's start time. That can take a while because clocks differ. After a timeout
   * the method returns anyway, and readers get an error that explains why.
   */
  async #untilReadable(): Promise<void> {
    await until(this.#node.runtime, { timeoutMs: changeTimeoutMs, everyMs: pollMs }, async () => {
      this.#closed = Math.max(this.#closed, endOfListing(await this.#list(undefined, 0, changeTimeoutMs)))
      return this.#closed >= (this.catalog?.history?.since ?? 0)
    })
  }

  // Reading the change history from the partitions' leaders

  async status(prefix?: Uint8Array): Promise<HistoryStatus> {
    // Ask for the lag first, so that the closed timestamp usually includes all that has been published by then.
    const multiMaster = await this.#lag.status(prefix)
    // Refresh the closed timestamp. If a partition has no leader, report the last known one.
    if (this.catalog?.history?.since) await this.#read(undefined, 0).catch(() => {})
    const status = historyStatusOf(this.catalog, this.#closed, this.figures.bytes)
    return status.isOn && multiMaster !== undefined ? { ...status, multiMaster } : status
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    // The local catalog may be stale: the client may just have switched the history on through another node.
    if (!this.catalog?.history?.since) await this.sharedCatalog.catchUp()
    // Wait briefly if the history is being switched on, but its start time (`since`) is not recorded yet.
    await until(this.#node.runtime, { timeoutMs: 500, everyMs: pollMs }, () => this.catalog?.history?.since !== 0)
    if (!this.#node.isClosed) await this.#times.join()
    return this.#feed.read(request)
  }

  async #list(after: HistoryPosition | undefined, bytesMax: number, timeoutMs: number): Promise<ListedPage> {
    if (!this.#node.isClosed) await this.#times.join()
    const { revision } = this.sharedCatalog
    const page = this.#node.isClosed
      ? undefined
      : await this.#node.list(historyRange(revision, after, bytesMax), timeoutMs)
    if (page === undefined) throw unavailable('the history cannot be read while a partition has no leader: try again')
    return page
  }

  async #read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage> {
    const { catalog } = this
    if (catalog?.history === undefined) throw historyOff()
    const listed = await this.#list(after, 4 * pageBytes, readTimeoutMs)
    const page = historyPageOf(catalog, after, listed)
    if (page.isNewest) this.#closed = Math.max(this.#closed, page.end.time)
    if (after !== undefined) return page
    const end = endOfTime(this.#closed)
    if (comparePositions(end, endOfTime(listed.history!.since)) >= 0)
      return { ...page, end, latest: Math.max(page.latest, end.time) }
    const beginning = new Date(wallMsOf(listed.history!.since)).toISOString()
    throw unavailable(
      `the history was switched on at ${beginning}, and cannot be read until the clocks of all nodes have ` +
        'reached that time: try again',
    )
  }

  // Background tasks that remove old change history

  /**
   * Starts the background tasks that maintain and trim the change history, once the topology has a catalog (index and
   * history settings). Call it with each topology.
   */
  adopt({ catalog }: Topology): void {
    if (catalog === undefined || this.#added !== undefined) return
    const trimmer = this.#trimmer()
    const hasHistory = () => this.catalog?.history !== undefined
    const tasks = [
      { name: trimmer.name, run: (round: TaskRound) => this.#maintain(trimmer, round) },
      { name: 'timelines', isWanted: hasHistory, run: () => this.#times.join() },
      { name: 'clock-leads', run: () => this.#times.recordClockLead() },
    ]
    const onError = (error: CaskadeError) => error.code === 'CASKADE_UNAVAILABLE' || this.#warn(error)
    this.#added = tasks.map((task) => this.#tasks.add({ ...task, everyMs: () => 1000, onError }))
  }

  async #maintain(trimmer: Trimmer, round: TaskRound): Promise<void> {
    const { revision, value: catalog } = this.sharedCatalog
    if (catalog === undefined) return
    const isNew = revision !== this.#seen.revision
    if (isNew) this.#seen = { revision, atMs: this.#node.runtime.nowMs() }
    if ((catalog.history?.since ?? catalog.historyEnd) === 0) return isNew ? undefined : this.#finishSwitch()
    this.#space.writtenBytes = this.#store.derivedBytes
    await trimmer.run(round)
    // Copy the cluster's catalog (index and history settings) into the local store. If a checkpoint of the store is
    // later opened without a cluster, it needs the catalog to interpret its history and index records.
    const own = this.#store.records.catalog
    if (!this.#node.isClosed && settingsOf(own?.value) !== settingsOf(catalog)) await own?.change(() => catalog)
  }

  #trimmer(): Trimmer {
    const { sharedCatalog } = this
    const clockMs = () => this.#node.now.wallMs
    const unchangedMs = () => this.#node.runtime.nowMs() - this.#seen.atMs
    return new Trimmer({
      get catalog() {
        return sharedCatalog.value
      },
      change: (edit) => sharedCatalog.change(edit),
      space: this.#space,
      clockMs,
      isDiskFull: () => this.#disks.isFullHere,
      canOthersWrite: () => this.#disks.canOthersWrite(),
      // Measure the age of history records against the closed timestamp (up to which no leader commits further writes),
      // not against the local clock. Otherwise one node with a fast clock could expire the change history of all nodes.
      closedMs: async (isUrgent) => {
        if (unchangedMs() < trimEveryMs) return undefined
        const closed = this.#read(undefined, 0).then(({ end }) => wallMsOf(end.time))
        return isUrgent ? closed.catch(clockMs) : closed
      },
      // Catalog changes are already durable: a majority of voters has stored a topology before any node adopts it.
      whenDurable: async () => {},
      leftoversUpTo: ({ historyEnd }) => (unchangedMs() < lateMs ? historyEnd : undefined),
    })
  }

  /**
   * Stops the background tasks, and ends the change stream reads in progress. Their clients can resume at other nodes.
   */
  close(): void {
    for (const task of this.#added ?? []) task.stop()
    this.#feed.close()
  }
}

const endOfListing = ({ last }: ListedPage): number => timeOfHistoryKey(last!, 0)

/**
 * Serializes a catalog (index and history settings), so that two catalogs can be compared. It ignores the change
 * history's start time (`since`), which advances whenever old history is removed.
 */
const settingsOf = (catalog: Catalog | undefined): string =>
  JSON.stringify(catalog?.history === undefined ? catalog : { ...catalog, history: { ...catalog.history, since: 0 } })
