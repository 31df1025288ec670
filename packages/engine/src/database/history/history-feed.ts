import { CaskadeError } from '../../errors/errors.js'
import type { Catalog } from '../../interface/catalog.js'
import type { StoreClock } from '../../interface/store.js'
import type { HistoryChange, HistoryPage, HistoryPosition, HistoryRequest } from '../../interface/store-history.js'
import { onAbort } from '../../tools/abort-listeners.js'
import { dedicatedMemoryBytes } from '../../tools/dedicated-process.js'
import { type Cancel, type Runtime, realRuntime } from '../../tools/runtime.js'
import { firstWhere, indexesUnder } from './change-index.js'
import { ChangeSelection, pageBytes } from './change-selection.js'
import {
  CursorTooOldError,
  comparePositions,
  cursorOf,
  endOfTime,
  foreignCursorError,
  positionBefore,
  positionOf,
} from './cursor-format.js'
import { bytesOfChange, resetAt } from './history-format.js'
import { historyOff } from './history-policy.js'
import { cursorAfter, tagged, untagged } from './timeline-format.js'
import { timelineAt } from './timeline-policy.js'

/** A page of changes as a `HistoryFeed` receives it from its source, without the database id. */
export type SourcePage = Omit<HistoryPage, 'id'>

/** The origin of a feed's changes: a standalone store, or the leaders of a cluster. */
export interface HistorySource {
  readonly catalog: Catalog | undefined
  /** The clock of the store, by whose steps a time that a reader gives is converted. */
  readonly clock: Pick<StoreClock, 'steps'>
  /**
   * Reads the changes of the history records that follow the position, about `pageBytes` in total. The first record may
   * also hold changes before the position. Without a position, only reports where the history ends.
   *
   * @throws `CursorTooOldError` if changes after the position have been trimmed.
   */
  read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage>
  /**
   * Waits before the next poll at the end of the history. Resolves when there may be new changes, and after a second at
   * the latest.
   */
  pause(): Promise<void>
}

/** A contiguous part of the history: all changes after `from`, up to and including `end`. */
interface ChangeSpan extends SourcePage {
  readonly from: HistoryPosition
  readonly bytes: number
}

/**
 * Size limit of the cache of recent changes that readers share, in bytes. It is lower on a server with little memory.
 */
const tailBytesMax = (): number => Math.min(16 << 20, (dedicatedMemoryBytes() ?? Infinity) / 64)
/** Estimated memory overhead of a change besides its key and value, in bytes. */
const changeBytes = 300
/** Without readers, the cache of recent changes is dropped after one to two of these intervals. */
const idleMs = 2000
/**
 * Approximate limit on the changes served to all readers in one event loop turn. Serving a reader also has a fixed
 * overhead, which counts as `readerCost` changes.
 */
const changesPerTurn = 1000
const readerCost = 30
/** After scanning this many changes without a match, a read returns an empty page with an advanced cursor. */
const scannedMax = 100_000
/**
 * A cursor more than this far ahead of the latest commit (60 seconds, in hybrid time units) is rejected as belonging to
 * another database.
 */
const aheadMax = 60_000 * 4096
/**
 * A read without `waitMs` does not wait for new changes, but does wait until those committed before it are readable.
 * This is the timeout for that wait, in milliseconds.
 */
const catchUpMs = 1000

/**
 * Serves history (change log) reads for all readers of a standalone store or a cluster node, from one `HistorySource`.
 * It also translates between cursors and stored positions. If a cursor lies in history that was lost at a restart, it
 * returns a `reset`, which makes the reader reread all records.
 *
 * Readers that are caught up share one poll of the source and an in-memory cache of the newest changes. Readers that
 * lag take turns to read the source. No state is kept for a reader between calls.
 */
export class HistoryFeed {
  readonly #source: HistorySource
  /** Cache of the newest changes, as contiguous spans. */
  #tail: ChangeSpan[] = []
  #tailBytes = 0
  #tailId = ''
  #isPolling = false
  /** Wake-up callbacks of the readers that are waiting for new changes. */
  readonly #waiting = new Set<(error?: unknown) => void>()
  #stopIdleTimer: Cancel | undefined
  #wasRead = false
  #lastRead: Promise<unknown> = Promise.resolve()
  /** The queued read that callers of `#newest` share. `undefined` once that read has started. */
  #nextNewestRead: Promise<SourcePage> | undefined
  #lastNewestRead: Promise<unknown> = Promise.resolve()
  readonly #scheduler: ReaderScheduler
  readonly #runtime: Runtime
  #closed: CaskadeError | undefined

  constructor(source: HistorySource, runtime: Runtime = realRuntime) {
    this.#runtime = runtime
    this.#scheduler = new ReaderScheduler(runtime)
    this.#source = source
  }

  /** Number of readers that are currently waiting for changes. */
  get readers(): number {
    return this.#waiting.size
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    request.signal?.throwIfAborted()
    const { id } = this.#catalog
    const page = await this.#read(id, request)
    const { history } = this.#catalog
    const changes = page.changes.map((change) => tagged(history, change))
    return { id, ...page, changes, end: tagged(history, page.end) }
  }

  /**
   * Reads a page of changes. Their positions are returned as stored. The caller converts them to the form for clients,
   * which also encodes the period between restarts (timeline) that they belong to.
   */
  async #read(id: string, request: HistoryRequest): Promise<SourcePage> {
    const { since } = request
    if (since === undefined) return this.#newest()
    const requested = positionOf(id, since, this.#source.clock.steps)
    if (!isCursor(since)) return this.#readAfter(id, requested, request)
    this.#checkRetained(endOfTime(requested.time))
    const stored = untagged(this.#catalog.history, requested)
    if (stored?.isCertain) return this.#readAfter(id, stored.position, request)
    const span = stored && (await this.#spanWith(id, stored.position, request.signal))
    return span ? this.#readAfter(id, stored.position, request, span) : this.#resetAfter(requested.time)
  }

  /**
   * Returns a contiguous part of the history that contains a change at exactly this position, or `undefined` if there
   * is no such change.
   */
  async #spanWith(
    id: string,
    position: HistoryPosition,
    signal: AbortSignal | undefined,
  ): Promise<ChangeSpan | undefined> {
    const before = positionBefore(position)
    for (const deadlineMs = this.#runtime.nowMs() + catchUpMs; ; await this.#waitForTail(deadlineMs, signal)) {
      signal?.throwIfAborted()
      const span = await this.#spanAfter(id, before)
      const change = span?.changes[firstAfter(span.changes, before)]
      if (span !== undefined) return change && comparePositions(change, position) === 0 ? span : undefined
      const { end, latest } = await this.#newest()
      if (position.time > latest) return undefined
      if (position.time > end.time && this.#runtime.nowMs() >= deadlineMs)
        throw new CaskadeError('CASKADE_UNAVAILABLE', 'the history on this node is behind the cursor: try again')
    }
  }

  /**
   * Builds the response for a reader whose cursor points into history that this database does not have, for example
   * after lost writes. `time` is that cursor's timestamp. The response is a `reset` event, which makes the reader
   * reread all records. Its new cursor lies after `time`, or at the end of the history if that is earlier.
   */
  async #resetAfter(time: number): Promise<SourcePage> {
    const newest = await this.#newest()
    const began = timelineAt(this.#catalog.history, time + 1)?.began ?? 0
    const end = endOfTime(Math.min(Math.max(time + 1, began), newest.end.time))
    return { changes: [resetAt(end.time, end.order)], end, latest: newest.latest, isNewest: false }
  }

  /**
   * Collects one page of the changes that follow the position `after` and match the request. If the caller has already
   * read the changes at that position, it passes them as `fetched` to avoid a second read.
   */
  async #readAfter(
    id: string,
    after: HistoryPosition,
    request: HistoryRequest,
    fetched?: ChangeSpan,
  ): Promise<SourcePage> {
    const { since, waitMs = 0, signal } = request
    const selection = new ChangeSelection(request, after)
    const requiredTime = waitMs === 0 ? (await this.#newest()).latest : 0
    const deadlineMs = this.#runtime.nowMs() + (waitMs || catchUpMs)
    let latest = requiredTime
    let isNewest = false
    for (let scanned = 0; ; fetched = undefined) {
      signal?.throwIfAborted()
      const span = fetched ?? (await this.#spanAfter(id, selection.end))
      if (span === undefined) {
        isNewest = true
        const isDone = waitMs === 0 && selection.end.time >= requiredTime
        if (isDone || this.#runtime.nowMs() >= deadlineMs) break
        await this.#waitForTail(deadlineMs, signal)
        latest = Math.max(latest, this.#tail.at(-1)?.latest ?? 0)
        if (!isCursor(since) || selection.end.time <= latest + aheadMax) continue
        // The cursor seems too far in the future, but `latest` may be stale: the clock may have jumped forward since it
        // was cached, and another node may have issued the cursor. Refresh `latest` before rejecting the cursor.
        latest = Math.max(latest, (await this.#newest()).latest)
        if (selection.end.time > latest + aheadMax) throw foreignCursorError(since)
        continue
      }
      const first = firstAfter(span.changes, selection.end)
      const indexes = indexesUnder(span.changes, request.prefix)
      await this.#scheduler.acquire((indexes?.length ?? span.changes.length - first) + readerCost)
      scanned += span.changes.length - first
      latest = Math.max(latest, span.latest)
      const isSpanConsumed = selection.add(span, first, indexes)
      isNewest = isSpanConsumed && span.isNewest && !this.#hasMore(selection.end) && selection.end.time >= requiredTime
      if (!selection.canEnd) continue
      const continues =
        isSpanConsumed && !selection.isFull && !isNewest && (waitMs === 0 || this.#hasMore(selection.end))
      if (selection.changes.length > 0 ? !continues : scanned >= scannedMax) break
    }
    return { ...selection.result(), latest, isNewest }
  }

  get #catalog(): Catalog & { readonly history: object } {
    if (this.#closed !== undefined) throw this.#closed
    const { catalog } = this.#source
    if (!catalog?.history?.since) throw historyOff()
    return catalog as Catalog & { readonly history: object }
  }

  /** Reads the current end of the history. Concurrent callers share one read, which always starts after their call. */
  #newest(): Promise<SourcePage> {
    this.#nextNewestRead ??= this.#lastNewestRead.then(() => {
      this.#nextNewestRead = undefined
      return this.#source.read(undefined, 0)
    })
    this.#lastNewestRead = this.#nextNewestRead.catch(() => {})
    return this.#nextNewestRead
  }

  #hasMore(after: HistoryPosition): boolean {
    const tail = this.#tail
    return (
      tail.length > 0 && comparePositions(tail[0]!.from, after) <= 0 && comparePositions(after, tail.at(-1)!.end) < 0
    )
  }

  /**
   * Returns the contiguous changes that follow a position, from the cache (`#tail`) if possible and otherwise from the
   * source. Returns `undefined` if nothing follows yet.
   */
  async #spanAfter(id: string, after: HistoryPosition): Promise<ChangeSpan | undefined> {
    if (this.#catalog.id !== id) throw foreignCursorError(cursorOf(id, after))
    this.#checkRetained(after)
    this.#retainTail()
    while (this.#tail.length === 0 || this.#tailId !== id) {
      const newest = await this.#newest()
      if (this.#tail.length > 0 && this.#tailId === id) break
      this.#tailId = id
      this.#dropTail()
      this.#append(spanOf(newest.end, newest))
    }
    const tail = this.#tail
    if (comparePositions(after, tail[0]!.from) >= 0)
      return tail[firstWhere(tail, ({ end }) => comparePositions(end, after) > 0)]
    const read = this.#lastRead.then(() => this.#runtime.nextTurn()).then(() => this.#source.read(after, pageBytes))
    this.#lastRead = read.catch(() => {})
    const page = await read
    return comparePositions(page.end, after) > 0 ? spanOf(after, page) : undefined
  }

  #checkRetained(after: HistoryPosition): void {
    const catalog = this.#catalog
    const { since } = catalog.history
    if (comparePositions(after, endOfTime(since)) < 0) throw new CursorTooOldError(cursorAfter(catalog, since))
  }

  #append(span: ChangeSpan): void {
    const tail = this.#tail
    const before = tail.at(-1)
    // Merge a span without changes into the previous one, so that an idle database neither fills the cache nor makes
    // readers step through many empty spans.
    if (before !== undefined && span.changes.length === 0) {
      tail[tail.length - 1] = { ...span, from: before.from, changes: before.changes, bytes: before.bytes }
      return
    }
    tail.push(span)
    this.#tailBytes += span.bytes
    while (this.#tailBytes > tailBytesMax() && tail.length > 1) this.#tailBytes -= tail.shift()!.bytes
  }

  #retainTail(): void {
    this.#wasRead = this.#stopIdleTimer !== undefined
    this.#stopIdleTimer ??= this.#runtime.after(idleMs, () => {
      this.#stopIdleTimer = undefined
      if (this.#isPolling || this.#wasRead) this.#retainTail()
      else this.#dropTail()
    })
  }

  #dropTail(): void {
    this.#tail = []
    this.#tailBytes = 0
  }

  /** Resolves after the next poll for new changes, or at the deadline. */
  #waitForTail(deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (error?: unknown) => {
        this.#waiting.delete(end)
        cancel()
        stopListening()
        if (error === undefined) resolve()
        else reject(error)
      }
      const stop = () => end()
      const cancel = this.#runtime.after(Math.ceil(deadlineMs - this.#runtime.nowMs()), stop, true)
      const stopListening = onAbort(signal, stop)
      this.#waiting.add(end)
      if (this.#closed !== undefined || signal?.aborted) stop()
      else if (!this.#isPolling) void this.#poll()
    })
  }

  async #poll(): Promise<void> {
    this.#isPolling = true
    let failure: unknown
    try {
      await (this.#tail.at(-1)?.isNewest === false ? this.#runtime.nextTurn() : this.#source.pause())
      const from = this.#tail.at(-1)?.end
      const page = from && (await this.#source.read(from, pageBytes))
      if (page !== undefined && this.#tail.at(-1)?.end === from)
        this.#append(spanOf(from!, comparePositions(page.end, from!) > 0 ? page : { ...page, end: from! }))
    } catch (error) {
      // The history was trimmed past the cached changes. Drop the cache, and let each reader check its own position.
      if (error instanceof CursorTooOldError) this.#dropTail()
      else failure = error
    }
    this.#isPolling = false
    for (const end of [...this.#waiting]) end(failure)
  }

  /** Closes the feed. Waiting and future reads fail with `CASKADE_CLOSED`. */
  close(): void {
    this.#closed ??= new CaskadeError('CASKADE_CLOSED', 'this database is closed: open it again')
    this.#stopIdleTimer?.()
    this.#dropTail()
    for (const end of [...this.#waiting]) end(this.#closed)
  }
}

/** Returns whether `since` is a cursor rather than a plain time. */
const isCursor = (since: HistoryRequest['since']): since is string =>
  typeof since === 'string' && !/^\d+(-0+)?$/.test(since)

function spanOf(from: HistoryPosition, page: SourcePage): ChangeSpan {
  let bytes = changeBytes
  for (const change of page.changes) bytes += changeBytes + bytesOfChange(change)
  return { ...page, from, bytes }
}

const firstAfter = (changes: readonly HistoryChange[], after: HistoryPosition): number =>
  firstWhere(changes, (change) => comparePositions(change, after) > 0)

/**
 * Keeps history readers from blocking the event loop. It lets them proceed in FIFO order, until they have been served
 * about `changesPerTurn` changes in total. The rest wait for the next event loop turn.
 */
class ReaderScheduler {
  readonly #waiting: [cost: number, resume: () => void][] = []
  readonly #runtime: Runtime
  #spent = 0

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  acquire(cost: number): Promise<void> | undefined {
    if (this.#spent >= changesPerTurn) return new Promise((resume) => this.#waiting.push([cost, resume]))
    if (this.#spent === 0) void this.#runtime.nextTurn().then(this.#next)
    this.#spent += cost
    return undefined
  }

  readonly #next = (): void => {
    this.#spent = 0
    while (this.#spent < changesPerTurn && this.#waiting.length > 0) {
      const [cost, resume] = this.#waiting.shift()!
      this.#spent += cost
      resume()
    }
    if (this.#spent > 0) void this.#runtime.nextTurn().then(this.#next)
  }
}
