import { isHiddenKey, type Store, type WriteListener } from '@caskade/engine'
import { type Cancel, every, type Runtime } from '@caskade/engine/internal'
import { loadKeys } from '../../keyspace/key-loading.js'
import { keyName } from '../../keyspace/keys.js'
import { ExpirySchedule, groupMs } from '../pubsub/keyspace/expiry-schedule.js'
import type { RespLimits } from '../resp-limits.js'
import { keysPerTurn } from './key-sweep.js'

/** Estimated memory of a watched key, excluding the key itself. */
const watchedKeyBytes = 250

/** A node that watches keys for its tracking clients. */
export interface Watcher {
  /**
   * Reports that the key has changed, which ends the watch. If `writer` is not 0, only the watcher's own client with
   * that id has changed the key, and the watch continues.
   */
  changed(key: string, writer: number): void
}

/** A client that writes, for NOLOOP. */
export interface Writer {
  readonly watcher: Watcher
  readonly client: number
}

interface WatchedKey {
  readonly key: string
  watchers: Watcher[]
  /** Number of changes that the watchers have not been told of. */
  changes: number
  /** Number of those changes that `writer` is known to have made. */
  attributed: number
  writer: Writer | undefined
}

/**
 * Detects changes of keys in this node's store: writes from any source, and expiry. Keys include their database prefix,
 * and are decoded as latin1. While no key is watched, the store has no listener.
 *
 * Watchers are told later than the write, in `report`, so that they never run inside a call of the store. A change may
 * be reported that did not happen, as for a write that is rolled back.
 */
export class KeyWatch implements WriteListener {
  /** The client whose command is writing directly to the store, on a standalone node. */
  writer: Writer | undefined
  readonly #store: Store
  readonly #runtime: Runtime
  readonly #limits: RespLimits
  /** The watched keys, oldest first. */
  readonly #keys = new Map<string, WatchedKey>()
  readonly #expiries = new ExpirySchedule(Number.POSITIVE_INFINITY)
  /** The keys with unreported changes, oldest first. */
  readonly #changed = new Set<WatchedKey>()
  /** The keys that have expired, and have not been added to `#changed` yet. */
  #expired: string[] = []
  /** Number of keys that may still be reported before the next call of `#nextTurn`. */
  #allowance = keysPerTurn
  #willReport = false
  #bytes = 0
  #stopTimer: Cancel | undefined

  constructor(store: Store, runtime: Runtime, limits: RespLimits) {
    this.#store = store
    this.#runtime = runtime
    this.#limits = limits
  }

  get size(): number {
    return this.#keys.size
  }

  /** Starts or renews a watch. Call `report` first, or the watcher is told of earlier changes too. */
  add(watcher: Watcher, key: string): void {
    if (this.#bytes > this.#limits.trackedBytesMax) this.#evictOldest()
    let watched = this.#keys.get(key)
    if (watched === undefined) {
      if (this.#keys.size === 0) this.#start()
      watched = { key, watchers: [watcher], changes: 0, attributed: 0, writer: undefined }
      this.#keys.set(key, watched)
      this.#bytes += key.length + watchedKeyBytes
    } else if (!watched.watchers.includes(watcher)) watched.watchers = [...watched.watchers, watcher]
    this.#readExpiry(watched)
  }

  remove(watcher: Watcher, key: string): void {
    const watched = this.#keys.get(key)
    if (watched === undefined) return
    watched.watchers = watched.watchers.filter((each) => each !== watcher)
    if (watched.watchers.length === 0) this.#delete(watched)
  }

  /** Tells the watchers of the changes so far. Beyond `keysPerTurn`, the others follow in later event loop turns. */
  report(): void {
    if (this.#changed.size === 0) return
    this.#reportSoon()
    for (const watched of this.#changed) {
      if (this.#allowance === 0) return
      this.#allowance--
      this.#changed.delete(watched)
      const { key, watchers, changes, attributed, writer } = watched
      const kept = attributed === changes ? writer : undefined
      Object.assign(watched, { changes: 0, attributed: 0, writer: undefined })
      watched.watchers = watchers.filter((watcher) => watcher === kept?.watcher)
      if (watched.watchers.length === 0) this.#delete(watched)
      for (const watcher of watchers) watcher.changed(key, watcher === kept?.watcher ? kept.client : 0)
    }
  }

  /**
   * Call it when a command has run at this leader, with the key of each of its writes. Returns a function that
   * attributes these writes to `writer`. Call that function after the commit, when the store has them.
   */
  attribute(keys: readonly string[], writer: Writer): (() => void) | undefined {
    const written = keys.flatMap((key) => this.#keys.get(key) ?? [])
    if (written.length === 0) return undefined
    return () => {
      for (const watched of written) attribute(watched, writer)
    }
  }

  onKey(source: Uint8Array, start: number, end: number, expiresAt: number): void {
    const watched = this.#keys.get(keyName(source, start, end))
    if (watched === undefined) return
    this.#markChanged(watched)
    this.#expireBy(watched.key, expiresAt)
    if (this.writer !== undefined) attribute(watched, this.writer)
  }

  onRange(gte: Uint8Array, lt?: Uint8Array): void {
    if (lt !== undefined && isHiddenKey(gte) && isHiddenKey(lt)) return
    const first = keyName(gte)
    const end = lt && keyName(lt)
    for (const watched of this.#keys.values())
      if (watched.key >= first && (end === undefined || watched.key < end)) this.#markChanged(watched)
  }

  #markChanged(watched: WatchedKey): void {
    if (watched.changes++ === 0) this.#changed.add(watched)
    this.#reportSoon()
  }

  #reportSoon(): void {
    if (!this.#willReport) this.#runtime.soon(() => this.#nextTurn())
    this.#willReport = true
  }

  #nextTurn(): void {
    this.#willReport = false
    this.#allowance = keysPerTurn
    for (const key of this.#expired.splice(-keysPerTurn)) {
      const watched = this.#keys.get(key)
      if (watched !== undefined) this.#markChanged(watched)
    }
    if (this.#expired.length > 0) this.#reportSoon()
    this.report()
  }

  #readExpiry(watched: WatchedKey): void {
    const key = Buffer.from(watched.key, 'latin1')
    const loading = loadKeys(this.#store.loader, [key])
    if (loading === undefined) return void this.#scheduleExpiry(watched, key)
    const onLoaded = () => {
      if (this.#keys.get(watched.key) !== watched) return
      // A record that is missing now may have expired during the load, after a client has read it.
      if (!this.#scheduleExpiry(watched, key)) this.#markChanged(watched)
    }
    loading.then(onLoaded, () => this.#markChanged(watched))
  }

  /** Returns whether the key has a record. */
  #scheduleExpiry(watched: WatchedKey, key: Uint8Array): boolean {
    try {
      const record = this.#store.borrow(key, 0, key.length)
      if (record !== undefined) this.#expireBy(watched.key, record.expiresAt)
      return record !== undefined
    } catch {
      // The client's read reports the store's error, or gets the record from another replica.
      this.#markChanged(watched)
      return false
    }
  }

  /** Keeps the earliest expiry time that the key has had, because the write of a later one may be rolled back. */
  #expireBy(key: string, expiresAt: number): void {
    if (expiresAt !== 0 && expiresAt < (this.#expiries.get(key) ?? Number.POSITIVE_INFINITY))
      this.#expiries.set(key, expiresAt)
  }

  /** Reports the oldest keys as changed. It frees 2 % at a time, to amortize the search. */
  #evictOldest(): void {
    // Keys that are marked already free their memory when they are reported.
    if (this.#changed.size > 0) return
    let excess = this.#bytes - 0.98 * this.#limits.trackedBytesMax
    for (const watched of this.#keys.values()) {
      if (excess <= 0) break
      excess -= watched.key.length + watchedKeyBytes
      this.#markChanged(watched)
    }
    this.report()
  }

  #start(): void {
    this.#store.writeListener = this
    this.#stopTimer = every(this.#runtime, groupMs, () => {
      if (this.#expired.length === 0) this.#expired = this.#expiries.due(this.#store.clock.now())
      if (this.#expired.length > 0) this.#reportSoon()
    })
  }

  #delete(watched: WatchedKey): void {
    const { key } = watched
    if (this.#keys.get(key) !== watched) return
    this.#keys.delete(key)
    this.#expiries.delete(key)
    this.#bytes -= key.length + watchedKeyBytes
    if (this.#keys.size > 0) return
    this.#store.writeListener = undefined
    this.#stopTimer!()
  }
}

/** Attributes one unreported change to `writer`, unless another client has made one too. */
function attribute(watched: WatchedKey, writer: Writer): void {
  if (watched.attributed === watched.changes) return
  watched.writer ??= writer
  if (watched.writer.watcher === writer.watcher && watched.writer.client === writer.client) watched.attributed++
}
