import { type Cancel, every, invariant } from '@caskade/engine/internal'
import type { TableMove } from '../../keyspace/bucket-table.js'
import { haveMoved, writeLayoutOf, writeSiteOf } from '../../routing/buckets/write-sites.js'
import type { Router } from '../../routing/router.js'
import type { RespLimits } from '../resp-limits.js'
import { sweepKeys } from './key-sweep.js'
import { KeyWatch, type Watcher } from './key-watch.js'
import { LeaderSubscribers } from './leader-subscribers.js'
import { type Batch, Subscription } from './subscription.js'
import type { TrackingHint, TrackingRequest } from './tracking-format.js'

/** Interval at which a node confirms its subscriptions. It bounds the delay if a leader's hint is lost. */
const pollMs = 250
/** Estimated memory of a tracked key, excluding the key itself, and of each client that has read it. */
const trackedKeyBytes = 300
const readBytes = 100

/** A client with CLIENT TRACKING. */
export interface Reader {
  readonly id: number
  readonly noLoop: boolean
  /** The keys that the table tracks for this client. Only the table changes or replaces this set. */
  keys: Set<string>
  /** Tells the client to drop the key from its cache, or all keys if `key` is `undefined`. */
  invalidate(key: string | undefined): void
}

/** Reports the changes of a set of keys: the local store of a standalone node, or a subscription at a leader. */
interface Source {
  readonly keys: Set<string>
  readonly subscription?: Subscription
}

interface TrackedKey {
  readonly source: Source
  /** The clients that have read the key, by their `keys`. An entry is obsolete once that set has been replaced. */
  readonly readers: Map<Set<string>, Reader>
  /** The request that asks the key's leader to watch it. */
  readonly batch: Batch | undefined
}

/**
 * The keys that this node's clients may have cached, for CLIENT TRACKING. When a key changes, its readers get one
 * invalidation, and the table forgets the key. Keys include their database prefix, and are decoded as latin1.
 *
 * A key must be watched before the read begins. Any write that the read does not see is then applied later, and so is
 * reported. If that cannot be ensured, the key is invalidated early. See docs/internals/server.md#client-tracking.
 */
export class TrackingTable<Client extends Reader = Reader> {
  readonly clients: Set<Client> = new Set()
  /** The tracking client whose command is running, on a standalone node. */
  running: Client | undefined
  /** Number of pairs of a key and a client that has read it. */
  readCount = 0
  readonly watch: KeyWatch
  readonly #router: Router
  readonly #limits: RespLimits
  /** The tracked keys, oldest first. */
  readonly #keys = new Map<string, TrackedKey>()
  readonly #local: Source & Watcher = {
    keys: new Set(),
    changed: (key, writer) => this.#changed(this.#local, key, writer),
  }
  /** The subscription at each leader, by member number. */
  readonly #leaders = new Map<number, Required<Source>>()
  #keyBytes = 0
  /** The `writeLayoutOf` under which the keys are watched. Under another, their watches may miss writes. */
  #layout = ''
  /** The key move as it was at the latest poll. */
  #move: TableMove | undefined
  #stopTimer: Cancel | undefined

  constructor(router: Router, limits: RespLimits) {
    const { store, runtime, localMember } = router
    this.#router = router
    this.#limits = limits
    this.watch = new KeyWatch(store, runtime, limits)
    if (localMember === undefined) return
    const subscribers = new LeaderSubscribers(router.clusterParts!, this.watch)
    localMember.peers.handlers
      .set('tracking', (request: TrackingRequest) => subscribers.respond(request))
      .set('tracking-hint', ({ leader }: TrackingHint) => this.#leaders.get(leader)?.subscription.poll())
  }

  get keyCount(): number {
    return this.#keys.size
  }

  addClient(client: Client): void {
    if (this.#stopTimer === undefined) {
      this.#layout = writeLayoutOf(this.#router.clusterParts)
      this.#move = this.#router.localMember?.buckets?.move
      this.#stopTimer = every(this.#router.runtime, pollMs, () => this.#poll())
    }
    this.clients.add(client)
  }

  removeClient(client: Client): void {
    this.untrackAll(client)
    this.clients.delete(client)
    if (this.clients.size === 0) this.#invalidateEach()
  }

  /** Runs a command on a standalone node, and attributes its writes to the client. */
  runAs(client: Client, run: () => void): void {
    this.running = client
    this.watch.writer = { watcher: this.#local, client: client.id }
    try {
      run()
    } finally {
      this.running = this.watch.writer = undefined
    }
  }

  /** Whether a read of the key in a cluster should first wait for `subscribe`. */
  needsSubscription(key: string): boolean {
    const tracked = this.#keys.get(key)
    if (tracked !== undefined) return tracked.batch?.isConfirmed === false
    return typeof writeSiteOf(this.#router.localMember, key) === 'number'
  }

  /** Asks the key's leader to watch it. The promise resolves when the leader has responded, or has failed to. */
  subscribe(key: string): Promise<void> | undefined {
    const leader = this.#keys.has(key) ? undefined : writeSiteOf(this.#router.localMember, key)
    if (typeof leader === 'number') {
      const source = this.#sourceAt(leader)
      this.#add(key, source, source.subscription.watch(key))
    }
    return this.#keys.get(key)?.batch?.ended
  }

  /** Tracks a key that the client is about to read. If the key is not watched, it is invalidated instead. */
  track(reader: Reader, key: string): void {
    if (writeSiteOf(this.#router.localMember, key) === 'standalone') {
      this.watch.report()
      if (!this.#keys.has(key)) this.#add(key, this.#local, undefined)
      if (this.#keys.has(key)) this.watch.add(this.#local, key)
    }
    const tracked = this.#keys.get(key)
    if (tracked === undefined || tracked.batch?.isConfirmed === false) return void reader.invalidate(key)
    if (reader.keys.has(key)) return
    tracked.readers.set(reader.keys, reader)
    reader.keys.add(key)
    this.readCount++
    this.#trim()
  }

  untrack(reader: Reader, key: string): void {
    this.#removeRead(reader.keys, key)
  }

  untrackAll(reader: Reader): void {
    const { keys } = reader
    reader.keys = new Set()
    sweepKeys(this.#router.runtime, keys, (key) => this.#removeRead(keys, key))
  }

  #removeRead(keys: Set<string>, key: string): void {
    if (!keys.delete(key)) return
    const { readers } = this.#keys.get(key)!
    readers.delete(keys)
    this.readCount--
    if (readers.size === 0) this.#delete(key)
  }

  /** Tells all clients to empty their caches, as for FLUSHALL. */
  invalidateAll(): void {
    for (const client of this.clients) {
      this.untrackAll(client)
      client.invalidate(undefined)
    }
  }

  #add(key: string, source: Source, batch: Batch | undefined): void {
    this.#keys.set(key, { source, readers: new Map(), batch })
    source.keys.add(key)
    this.#keyBytes += key.length + trackedKeyBytes
    this.#trim()
  }

  /** Removes a key that has no readers, and ends its watch. */
  #delete(key: string): void {
    const { source } = this.#keys.get(key)!
    this.#keys.delete(key)
    this.#keyBytes -= key.length + trackedKeyBytes
    if (!source.keys.delete(key)) return
    if (source.subscription === undefined) this.watch.remove(this.#local, key)
    else source.subscription.forget(key)
  }

  #changed(source: Source, key: string, writer: number): void {
    if (this.#keys.get(key)?.source !== source) return
    // The watch has ended already.
    if (writer === 0) source.keys.delete(key)
    this.#invalidate(key, writer)
  }

  /** Invalidates the key for all readers, except for the client `writer` if it has set NOLOOP. */
  #invalidate(key: string, writer = 0): void {
    const readers = this.#keys.get(key)?.readers
    if (readers?.size === 0) this.#delete(key)
    for (const [keys, reader] of readers ?? []) {
      if (reader.id === writer && reader.noLoop) continue
      this.#removeRead(keys, key)
      if (keys === reader.keys) reader.invalidate(key)
    }
  }

  #invalidateEach(isSelected: (key: string) => boolean = () => true): void {
    sweepKeys(this.#router.runtime, [...this.#keys.keys()], (key) => {
      if (isSelected(key)) this.#invalidate(key)
    })
  }

  #isAbove(fraction: number): boolean {
    const { trackedKeysMax, trackedBytesMax } = this.#limits
    if (trackedKeysMax !== 0 && this.#keys.size > Math.ceil(fraction * trackedKeysMax)) return true
    return this.#keyBytes + this.readCount * readBytes > fraction * trackedBytesMax
  }

  /** Invalidates the oldest keys if the table is too large. It frees 2 % at a time, to amortize the search. */
  #trim(): void {
    if (!this.#isAbove(1)) return
    for (const key of this.#keys.keys()) {
      if (!this.#isAbove(0.98)) return
      this.#invalidate(key)
    }
  }

  #sourceAt(leader: number): Required<Source> {
    const known = this.#leaders.get(leader)
    if (known !== undefined) return known
    const subscription = new Subscription(this.#router.localMember!, leader, {
      changed: (key, writer) => this.#changed(source, key, writer),
      failed: () => {
        this.#leaders.delete(leader)
        sweepKeys(this.#router.runtime, source.keys, (key) => this.#changed(source, key, 0))
      },
    })
    const source = { keys: new Set<string>(), subscription }
    this.#leaders.set(leader, source)
    return source
  }

  #poll(): void {
    const layout = writeLayoutOf(this.#router.clusterParts)
    const move = this.#router.localMember?.buckets?.move
    const hasMoved = haveMoved(this.#move, move)
    if (layout !== this.#layout) this.#invalidateEach()
    else if (hasMoved !== undefined) this.#invalidateEach(hasMoved)
    this.#move = move
    this.#layout = layout
    this.#trim()
    for (const [leader, { keys, subscription }] of this.#leaders)
      if (keys.size > 0) subscription.poll()
      else if (subscription.isIdle) this.#leaders.delete(leader)
    if (this.clients.size + this.#keys.size + this.#leaders.size > 0) return
    this.#stopTimer!()
    this.#stopTimer = undefined
    const bytes = this.#keyBytes + this.readCount * readBytes
    invariant(bytes === 0, 'an empty tracking table must use no memory, but counts %s bytes', bytes)
  }
}
