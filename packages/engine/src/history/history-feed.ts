import { compareSlices, prefixSuccessor } from '../bytes/bytes.js'
import { noBytes } from '../bytes/copy-bytes.js'
import type { Catalog } from '../catalog.js'
import { isOfCollection } from '../collections/stored-collections.js'
import { databaseKeys, databaseOfKey } from '../database-key-format.js'
import { CaskadeError } from '../errors.js'
import { clearTimeout, nextTurn, setTimeout } from '../real-timers.js'
import type { HistoryChange, HistoryPage, HistoryPosition, HistoryRequest } from '../store-history.js'
import {
  CursorTooOldError,
  comparePositions,
  cursorOf,
  endOfTime,
  foreignCursor,
  positionBefore,
  positionOf,
} from './cursor-format.js'
import { historyOff } from './history-policy.js'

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
interface Span extends SourcePage {
  readonly from: HistoryPosition
  readonly bytes: number
}

const pageBytes = 256 << 10
const limitDefault = 1000
/** Of the newest changes, which readers share. */
const tailBytesMax = 16 << 20
/** Roughly what a change takes besides its key and value. */
const changeBytes = 300
/** Without readers the newest changes are forgotten after this time. */
const idleMs = 3000
/** In one turn of the event loop, readers get about so many changes together. Each reader counts as `readerCost` more. */
const changesPerTurn = 1000
const readerCost = 30
/** A reader without a change gets its cursor after it has passed so many. */
const passedMax = 100_000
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
  #tail: Span[] = []
  #tailBytes = 0
  #tailId = ''
  #isPolling = false
  /** Readers that wait for the tail to grow. */
  readonly #waiting = new Set<(error?: unknown) => void>()
  #idleTimer: NodeJS.Timeout | undefined
  #lastRead: Promise<unknown> = Promise.resolve()
  /** The read for `#newest` that has not begun yet. */
  #nextLook: Promise<SourcePage> | undefined
  #lastLook: Promise<unknown> = Promise.resolve()
  readonly #turns = new ReaderTurns()
  #closed: CaskadeError | undefined

  constructor(source: HistorySource) {
    this.#source = source
  }

  /** How many readers wait for changes now. */
  get readers(): number {
    return this.#waiting.size
  }

  async read(request: HistoryRequest): Promise<HistoryPage> {
    const { since, waitMs = 0, signal } = request
    signal?.throwIfAborted()
    const { id } = this.#catalog
    if (since === undefined) return { id, ...(await this.#newest()) }
    const selection = new Selection(request, positionOf(id, since))
    const isCursor = typeof since === 'string' && !/^\d+(-0+)?$/.test(since)
    const needed = waitMs === 0 ? (await this.#newest()).latest : 0
    const deadlineMs = performance.now() + (waitMs || catchUpMs)
    let latest = needed
    let isNewest = false
    for (let passed = 0; ; ) {
      signal?.throwIfAborted()
      const span = await this.#spanAfter(id, selection.end)
      if (span === undefined) {
        isNewest = true
        const isDone = waitMs === 0 && selection.end.time >= needed
        if (isDone || performance.now() >= deadlineMs) break
        await this.#grown(deadlineMs, signal)
        latest = Math.max(latest, this.#tail.at(-1)?.latest ?? 0)
        if (isCursor && latest > 0 && selection.end.time > latest + aheadMax) throw foreignCursor(since)
        continue
      }
      const first = firstAfter(span.changes, selection.end)
      await this.#turns.take(span.changes.length - first + readerCost)
      passed += span.changes.length - first
      latest = Math.max(latest, span.latest)
      const isWhole = selection.add(span, first)
      isNewest = isWhole && span.isNewest && !this.#hasMore(selection.end) && selection.end.time >= needed
      if (!selection.canEnd) continue
      const takesMore = isWhole && !selection.isFull && !isNewest && (waitMs === 0 || this.#hasMore(selection.end))
      if (selection.changes.length > 0 ? !takesMore : passed >= passedMax) break
    }
    return { id, ...selection.result(), latest, isNewest }
  }

  get #catalog(): Catalog & { readonly history: object } {
    if (this.#closed !== undefined) throw this.#closed
    const { catalog } = this.#source
    if (!catalog?.history?.since) throw historyOff()
    return catalog as Catalog & { readonly history: object }
  }

  /** Callers share a read that begins after their call. */
  #newest(): Promise<SourcePage> {
    this.#nextLook ??= this.#lastLook.then(() => {
      this.#nextLook = undefined
      return this.#source.read(undefined, 0)
    })
    this.#lastLook = this.#nextLook.catch(() => {})
    return this.#nextLook
  }

  #hasMore(after: HistoryPosition): boolean {
    const tail = this.#tail
    return (
      tail.length > 0 && comparePositions(tail[0]!.from, after) <= 0 && comparePositions(after, tail.at(-1)!.end) < 0
    )
  }

  /** `undefined`: the position is at the end of the tail, or beyond it. */
  async #spanAfter(id: string, after: HistoryPosition): Promise<Span | undefined> {
    if (this.#catalog.id !== id) throw foreignCursor(cursorOf(id, after))
    const oldest = endOfTime(this.#catalog.history.since)
    if (comparePositions(after, oldest) < 0) throw new CursorTooOldError(cursorOf(id, oldest))
    this.#keepTail()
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
    const read = this.#lastRead.then(nextTurn).then(() => this.#source.read(after, pageBytes))
    this.#lastRead = read.catch(() => {})
    const page = await read
    return comparePositions(page.end, after) > 0 ? spanOf(after, page) : undefined
  }

  #append(span: Span): void {
    const tail = this.#tail
    const before = tail.at(-1)
    // An idle database must not fill the tail, nor give its readers many steps.
    if (before !== undefined && span.changes.length === 0) {
      tail[tail.length - 1] = { ...span, from: before.from, changes: before.changes, bytes: before.bytes }
      return
    }
    tail.push(span)
    this.#tailBytes += span.bytes
    while (this.#tailBytes > tailBytesMax && tail.length > 1) this.#tailBytes -= tail.shift()!.bytes
  }

  #keepTail(): void {
    this.#idleTimer ??= setTimeout(() => (this.#isPolling ? this.#keepTail() : this.#dropTail()), idleMs).unref()
    this.#idleTimer.refresh()
  }

  #dropTail(): void {
    this.#tail = []
    this.#tailBytes = 0
  }

  /** Resolves after the next read of the source, or at the deadline. */
  #grown(deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (error?: unknown) => {
        this.#waiting.delete(end)
        clearTimeout(timer)
        signal?.removeEventListener('abort', stop)
        if (error === undefined) resolve()
        else reject(error)
      }
      const stop = () => end()
      const timer = setTimeout(stop, Math.min(Math.ceil(deadlineMs - performance.now()), 2 ** 31 - 1))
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
      await (this.#tail.at(-1)?.isNewest === false ? nextTurn() : this.#source.pause())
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
    clearTimeout(this.#idleTimer)
    this.#dropTail()
    for (const end of [...this.#waiting]) end(this.#closed)
  }
}

function spanOf(from: HistoryPosition, page: SourcePage): Span {
  let bytes = changeBytes
  for (const { key, value } of page.changes) bytes += changeBytes + key.length + value.length
  return { ...page, from, bytes }
}

/** `holds` is false for the first items, and true for the rest. */
function firstWhere<T>(items: readonly T[], holds: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (holds(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}

const firstAfter = (changes: readonly HistoryChange[], after: HistoryPosition): number =>
  firstWhere(changes, (change) => comparePositions(change, after) > 0)

/** The changes that one request wants. The last one that it wants of each commit has `last`. */
class Selection {
  readonly changes: HistoryChange[] = []
  /** All changes up to here have been looked at. */
  end: HistoryPosition
  readonly #prefix: Uint8Array
  readonly #database: number | undefined
  readonly #limit: number
  #bytes = 0
  /** It is not known yet whether the last of `changes` is the last of its commit. */
  #isOpen = false

  constructor({ prefix = noBytes, database, limit = limitDefault }: HistoryRequest, after: HistoryPosition) {
    this.#prefix = prefix
    this.#database = database
    this.#limit = limit
    this.end = after
  }

  get isFull(): boolean {
    return this.changes.length >= this.#limit || this.#bytes >= pageBytes
  }

  /** A change that is open is left for the next request, which must not be the same as this one. */
  get canEnd(): boolean {
    return !this.#isOpen || this.changes.length > 1
  }

  /** Looks at the changes from the index `first` on. False: it has no room for all that it wants. */
  add(span: Span, first: number): boolean {
    const { changes } = this
    for (let i = first; i < span.changes.length; i++) {
      const change = span.changes[i]!
      if (this.#wants(change)) {
        if (this.isFull) {
          this.#isOpen = false
          this.end = changes.at(-1)!
          return false
        }
        const isHead = this.#database !== undefined && change.type === 'put' && isOfCollection(change.tag)
        changes.push(isHead ? { ...change, value: noBytes } : change)
        this.#bytes += change.key.length + change.value.length
        this.#isOpen = !change.last
      } else if (change.last && this.#isOpen) {
        changes.push({ ...changes.pop()!, last: true })
        this.#isOpen = false
      }
    }
    this.end = span.end
    return true
  }

  #wants({ type, key, value }: HistoryChange): boolean {
    if (type === 'reset') return true
    const prefix = this.#prefix
    const isUnder = compareSlices(key, 0, Math.min(key.length, prefix.length), prefix, 0, prefix.length) === 0
    if (type !== 'deleteRange')
      return isUnder && (this.#database === undefined || databaseOfKey(key) === this.#database)
    const isBefore = (a: Uint8Array, b: Uint8Array | undefined) =>
      b === undefined || compareSlices(a, 0, a.length, b, 0, b.length) < 0
    const upper = value.length === 0 ? undefined : value
    const isOfOthers = !isBefore(key, databaseKeys.gte) && upper !== undefined && !isBefore(databaseKeys.lt, upper)
    return isBefore(prefix, upper) && isBefore(key, prefixSuccessor(prefix)) && !(this.#database === 0 && isOfOthers)
  }

  result(): Pick<HistoryPage, 'changes' | 'end'> {
    const { changes } = this
    const { time, order } = this.#isOpen ? positionBefore(changes.pop()!) : this.end
    return { changes, end: { time, order } }
  }
}

/** Lets readers go on in the order of their calls, and only a few in each turn of the event loop. */
class ReaderTurns {
  readonly #waiting: [cost: number, go: () => void][] = []
  #spent = 0

  take(cost: number): Promise<void> | undefined {
    if (this.#spent >= changesPerTurn) return new Promise((go) => this.#waiting.push([cost, go]))
    if (this.#spent === 0) void nextTurn().then(this.#next)
    this.#spent += cost
    return undefined
  }

  readonly #next = (): void => {
    this.#spent = 0
    while (this.#spent < changesPerTurn && this.#waiting.length > 0) {
      const [cost, go] = this.#waiting.shift()!
      this.#spent += cost
      go()
    }
    if (this.#spent > 0) void nextTurn().then(this.#next)
  }
}
