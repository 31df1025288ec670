import type { Cancel, Runtime } from '@caskade/engine/internal'

/** Stands for all keys. No tracked key is empty. */
export const allKeys = ''
/** Size of the invalidations that are sent together, above which the client is told to empty its cache instead. */
export const invalidationsBytesMax: number = 1024 * 1024
/** Estimated size of a key's invalidation. */
export const invalidationBytes = (key: string): number => key.length + 40

/**
 * - `watched`: the table reports the key's next change.
 * - `unwatched`: nothing reports it, and the client may have cached the key.
 * - `invalidated`: the client has been told, but may have stored the reply afterwards.
 */
type ReadState = 'watched' | 'unwatched' | 'invalidated'

/** Reads that end their time together. The table bounds the watched ones, and `invalidationsBytesMax` the others. */
class ReadGroup {
  readonly states = new Map<string, ReadState>()
  #dueBytes = 0

  set(key: string, state: ReadState): void {
    const wasDue = (this.states.get(key) ?? 'watched') !== 'watched'
    if (wasDue && state === 'watched') return
    if (!wasDue && state !== 'watched') {
      if (this.#dueBytes > invalidationsBytesMax) return void this.replaceWithAll('unwatched')
      this.#dueBytes += invalidationBytes(key)
    }
    this.states.set(key, state)
  }

  replaceWithAll(state: ReadState): void {
    this.clear()
    this.states.set(allKeys, state)
  }

  clear(): void {
    this.states.clear()
    this.#dueBytes = 0
  }

  isUnwatched(key: string): boolean {
    return this.states.get(key) === 'unwatched' || this.states.get(allKeys) === 'unwatched'
  }

  dueKeys(): string[] {
    const keys: string[] = []
    for (const [key, state] of this.states) if (state !== 'watched') keys.push(key)
    return keys
  }
}

interface RecentReadsDeps {
  readonly runtime: Pick<Runtime, 'after'>
  readonly limits: { readonly recentReadMs: number }
  /** See `SessionLink.afterSent`. */
  afterSent(task: () => void): void
  push(keys: readonly string[]): void
}

/**
 * The keys that one connection has just read. Between half of `recentReadMs` and all of it after a reply, it invalidates
 * those that are not watched, or have been invalidated meanwhile. A client that stores a reply only after it has handled
 * the push messages behind it would otherwise keep that reply for good.
 *
 * One timer moves the reads from group to group, so a later read of a key never postpones an earlier one.
 */
export class RecentReads {
  readonly #deps: RecentReadsDeps
  readonly #unanswered = new ReadGroup()
  /** The reads that were answered since the latest step. */
  #newer = new ReadGroup()
  /** The reads whose time ends at the next step. */
  #older = new ReadGroup()
  /** Cancels the next step. It stays set while that step waits for the replies to be sent. */
  #cancelStep: Cancel | undefined

  constructor(deps: RecentReadsDeps) {
    this.#deps = deps
  }

  get #groups(): ReadGroup[] {
    return [this.#unanswered, this.#newer, this.#older]
  }

  get isEmpty(): boolean {
    return this.#groups.every(({ states }) => states.size === 0)
  }

  /** Records a read whose reply has not been written yet. */
  add(key: string, state: ReadState): void {
    this.#unanswered.set(key, state)
  }

  /** Whether the client may have cached the key, or is about to, although nothing reports its changes. */
  isUnwatched(key: string): boolean {
    return this.#groups.some((group) => group.isUnwatched(key))
  }

  /** Whether that is so for a read whose reply has not been written yet. */
  isReadingUnwatched(key: string): boolean {
    return this.#unanswered.isUnwatched(key)
  }

  /** Call it when invalidations are sent, so that those of recent reads are repeated. */
  invalidated(keys: readonly string[]): void {
    for (const group of this.#groups)
      for (const key of keys)
        if (key === allKeys && group.states.size > 0) group.replaceWithAll('invalidated')
        else if (group.states.has(key)) group.set(key, 'invalidated')
  }

  /** Forgets the reads whose replies have not been written. */
  discard(): void {
    this.#unanswered.clear()
  }

  /** Starts the time of the reads so far. Call it when their replies have been written. */
  answered(): void {
    if (this.#unanswered.states.size === 0) return
    for (const [key, state] of this.#unanswered.states) this.#newer.set(key, state)
    this.#unanswered.clear()
    if (this.#cancelStep === undefined) this.#stepLater()
  }

  end(): void {
    this.#cancelStep?.()
    this.#cancelStep = undefined
  }

  #stepLater(): void {
    this.#cancelStep = this.#deps.runtime.after(this.#deps.limits.recentReadMs / 2, () => this.#step())
  }

  #step(): void {
    const keys = this.#older.dueKeys()
    this.#older = this.#newer
    this.#newer = new ReadGroup()
    if (this.#older.states.size === 0) this.#cancelStep = undefined
    // A reply may still wait for an fsync, or for the client to read earlier ones.
    else this.#deps.afterSent(() => this.#cancelStep !== undefined && this.#stepLater())
    this.#deps.push(keys)
  }
}
