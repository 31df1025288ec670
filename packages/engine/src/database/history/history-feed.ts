import type { Catalog } from '../../catalog.js'
import { dedicatedMemoryBytes } from '../../dedicated-process.js'
import { CaskadeError } from '../../errors.js'
import { type Cancel, type Runtime, realRuntime } from '../../runtime.js'
import type { HistoryChange, HistoryPage, HistoryPosition, HistoryRequest } from '../../store-history.js'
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
import { resetAt } from './history-format.js'
import { historyOff } from './history-policy.js'
import { cursorAfter, tagged, untagged } from './timeline-format.js'
import { timelineAt } from './timeline-policy.js'

export type SourcePage = Omit<HistoryPage, 'id'>

/** Where a feed gets the changes: from a store, or from the leaders of a cluster. */
export interface HistorySource {
  readonly catalog: Catalog | undefined
  /**
   * All changes of the next records after the position, about `pageBytes` of them. The first record may begin before the
   * position. Without a position: only where the history ends. Throws `CursorTooOldError` if some have been removed.
   */
  read(after: HistoryPosition | undefined, pageBytes: number): Promise<SourcePage>
  /** Resolves when it is worth reading again after the newest page, and after a second at the latest. */
  pause(): Promise<void>
}

/** All changes in (`from`, `end`]. */
interface ChangeSpan extends SourcePage {
  readonly from: HistoryPosition
  readonly bytes: number
}

/** Of the newest changes, which readers share. A server with little memory keeps fewer. */
const tailBytesMax = (): number => Math.min(16 << 20, (dedicatedMemoryBytes() ?? Infinity) / 64)
/** Roughly what a change takes besides its key and value. */
const changeBytes = 300
/** Without readers the newest changes are forgotten after once or twice this time. */
const idleMs = 2000
/** In one turn of the event loop, readers get about so many changes together. Each reader counts as `readerCost` more. */
const changesPerTurn = 1000
const readerCost = 30
/** A reader without a change gets its cursor after it has passed so many. */
const scannedMax = 100_000
/** A cursor that is so far beyond the latest commit is of another database. As a hybrid time. */
const aheadMax = 60_000 * 4096
/** A reader that does not wait for changes still waits so long for those that were committed before it has asked. */
const catchUpMs = 1000

/**
 * Serves all readers of a store or node. Those that keep up share one read of the source, and the newest changes in memory.
 * Those that are behind read the source one after another. Nothing is kept for a reader between two calls.
 */
export class HistoryFeed {
  readonly #source: HistorySource
  /** The newest changes, without a gap. */
  #tail: ChangeSpan[] = []
  #tailBytes = 0
  #tailId = ''
  #isPolling = false
  /** Readers that wait for the tail to grow. */
  readonly #waiting = new Set<(error?: unknown) => void>()
  #stopIdleTimer: Cancel | undefined
  #wasRead = false
  #lastRead: Promise<unknown> = Promise.resolve()
  /** The read for `#newest` that has not begun yet. */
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

  /** How many readers wait for changes now. */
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

  /** The page has positions as they are stored. */
  async #read(id: string, request: HistoryRequest): Promise<SourcePage> {
    const { since } = request
    if (since === undefined) return this.#newest()
    const requested = positionOf(id, since)
    if (!isCursor(since)) return this.#readAfter(id, requested, request)
    this.#checkRetained(endOfTime(requested.time))
    const stored = untagged(this.#catalog.history, requested)
    if (stored?.isCertain) return this.#readAfter(id, stored.position, request)
    const span = stored && (await this.#spanWith(id, stored.position, request.signal))
    return span ? this.#readAfter(id, stored.position, request, span) : this.#resetAfter(requested.time)
  }

  /** The span that has a change at this position. `undefined`: there is no such change. */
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
        throw new CaskadeError('CASKADE_UNAVAILABLE', 'this node has not reached the cursor yet: try again')
    }
  }

  /** For a cursor of another past. The reset has a cursor of this past, and a later one if the clocks allow that. */
  async #resetAfter(time: number): Promise<SourcePage> {
    const newest = await this.#newest()
    const began = timelineAt(this.#catalog.history, time + 1)?.began ?? 0
    const end = endOfTime(Math.min(Math.max(time + 1, began), newest.end.time))
    return { changes: [resetAt(end.time, end.order)], end, latest: newest.latest, isNewest: false }
  }

  /** `fetched`: the span with the position, if that has been read already. */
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
        // The tail may be from before a step of the clocks, and the cursor from another node.
        latest = Math.max(latest, (await this.#newest()).latest)
        if (selection.end.time > latest + aheadMax) throw foreignCursorError(since)
        continue
      }
      const first = firstAfter(span.changes, selection.end)
      await this.#scheduler.acquire(span.changes.length - first + readerCost)
      scanned += span.changes.length - first
      latest = Math.max(latest, span.latest)
      const isSpanConsumed = selection.add(span, first)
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

  /** Callers share a read that begins after their call. */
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

  /** `undefined`: the position is at the end of the tail, or beyond it. */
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
    // An idle database must not fill the tail, nor give its readers many steps.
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

  /** Resolves after the next read of the source, or at the deadline. */
  #waitForTail(deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (error?: unknown) => {
        this.#waiting.delete(end)
        cancel()
        signal?.removeEventListener('abort', stop)
        if (error === undefined) resolve()
        else reject(error)
      }
      const stop = () => end()
      const cancel = this.#runtime.after(Math.ceil(deadlineMs - this.#runtime.nowMs()), stop, true)
      signal?.addEventListener('abort', stop)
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
      // The tail has been trimmed away. Each reader finds out whether its own position has.
      if (error instanceof CursorTooOldError) this.#dropTail()
      else failure = error
    }
    this.#isPolling = false
    for (const end of [...this.#waiting]) end(failure)
  }

  /** Readers get `CASKADE_CLOSED`. */
  close(): void {
    this.#closed ??= new CaskadeError('CASKADE_CLOSED', 'this database is closed: open it again')
    this.#stopIdleTimer?.()
    this.#dropTail()
    for (const end of [...this.#waiting]) end(this.#closed)
  }
}

/** Otherwise it is a moment. */
const isCursor = (since: HistoryRequest['since']): since is string =>
  typeof since === 'string' && !/^\d+(-0+)?$/.test(since)

function spanOf(from: HistoryPosition, page: SourcePage): ChangeSpan {
  let bytes = changeBytes
  for (const { key, value } of page.changes) bytes += changeBytes + key.length + value.length
  return { ...page, from, bytes }
}

/** `predicate` is false for the first items, and true for the rest. */
function firstWhere<T>(items: readonly T[], predicate: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (predicate(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}

const firstAfter = (changes: readonly HistoryChange[], after: HistoryPosition): number =>
  firstWhere(changes, (change) => comparePositions(change, after) > 0)

/** Lets readers go on in the order of their calls, and only a few in each turn of the event loop. */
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
