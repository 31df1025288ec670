import { ModelReplicaStore, type ReplicaStore } from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'

/** The disk of a simulated node. It outlives the processes of the node. Faults are switched on from outside. */
export interface Disk {
  /** Opens the store for a new process. Calls `ready` now or in a later task. */
  open(ready: (store: ReplicaStore) => void): void
  /** Called after each turn of the node. Starts the syncs that the node has requested. */
  work(): void
  /** Simulates a power cut: data that was not synced is lost, completely or in part. */
  crash(): void
  /** Simulates a clean stop. */
  close(): void
  /** Replaces the disk by an empty one. The node must be down. */
  replace(): void
  /** Additional duration of each sync. On a `ModelDisk`, the first read of each record then needs a load too. */
  slownessMs: number
  /** Number of loads that have begun. Only `ModelDisk` counts them. */
  readonly loads?: number
  /** No sync begins. Only `ModelDisk` has this fault. */
  hangs?: boolean
  /** No byte is left. */
  full: boolean
  /** The disk is nearly full. Only `ModelDisk` has this fault. */
  shortage?: ModelReplicaStore['shortage']
  /** Reads a record, for the checkers. Throws if it is damaged. */
  read(partition: number, key: Uint8Array): Uint8Array | undefined
  /**
   * Damages up to `count` random records (whose keys satisfy `mayCorrupt`), or random blocks. Data that the node has
   * cached in memory stays intact until the node goes down.
   */
  corrupt(count: number, mayCorrupt?: (key: Uint8Array) => boolean): void
  /** The node must be down when `corrupt` is called. */
  readonly rotsWhenOff: boolean
}

/** Schedules a task to run after `delayMs`. */
export type After = (delayMs: number, task: () => void) => void

/** A disk over `ModelReplicaStore`, which is fast enough for thousands of seeds. It runs one sync at a time. */
export class ModelDisk implements Disk {
  hangs = false
  loads = 0
  readonly rotsWhenOff = false
  readonly store = new ModelReplicaStore()
  readonly #random: SeededRandom
  readonly #syncMs: readonly [min: number, max: number]
  readonly #after: After
  readonly #onDurable: () => void
  #slownessMs = 0
  #syncing = false
  /** Counts openings, crashes and stops. A sync that was started before one of them has no effect. */
  #openings = 0

  constructor(random: SeededRandom, syncMs: readonly [min: number, max: number], after: After, onDurable: () => void) {
    this.#random = random
    this.#syncMs = syncMs
    this.#after = after
    this.#onDurable = onDurable
  }

  get slownessMs(): number {
    return this.#slownessMs
  }

  set slownessMs(ms: number) {
    this.#slownessMs = ms
    this.store.loadLater = ms > 0 ? (end) => this.#load(end) : undefined
  }

  #load(end: () => void): void {
    const opening = this.#openings
    this.loads++
    this.#after(this.#slownessMs / 4, () => {
      if (opening !== this.#openings) return
      end()
      this.#onDurable()
    })
  }

  get full(): boolean {
    return this.store.full
  }

  set full(full: boolean) {
    this.store.full = full
  }

  get shortage(): ModelReplicaStore['shortage'] {
    return this.store.shortage
  }

  set shortage(shortage: ModelReplicaStore['shortage']) {
    this.store.shortage = shortage
  }

  open(ready: (store: ReplicaStore) => void): void {
    this.#openings++
    this.#syncing = false
    this.store.slow = true
    ready(this.store)
  }

  work(): void {
    const { store } = this
    const lsn = store.syncWantedLsn
    if (this.hangs || this.#syncing || lsn <= store.durableTicket) return
    this.#syncing = true
    const opening = this.#openings
    const [min, max] = this.#syncMs
    this.#after(min + this.#random.next() * (max - min + this.slownessMs), () => {
      if (opening !== this.#openings) return
      this.#syncing = false
      store.becomeDurable(lsn)
      this.#onDurable()
      this.work()
    })
  }

  crash(): void {
    this.#openings++
    const { ticket: lsn, durableTicket: durableLsn } = this.store
    // A disk may have written more than it has confirmed: all, nothing or a part of the rest.
    const extra = this.#random.chance(0.5) ? 0 : this.#random.between(0, lsn - durableLsn + 1)
    const { full } = this
    this.store.crash(durableLsn + extra)
    this.full = full
  }

  close(): void {
    this.#openings++
    const { full } = this
    // A full disk has no room for the mark of a clean stop.
    if (full) this.store.crash(this.store.ticket)
    else this.store.restart()
    this.full = full
  }

  replace(): void {
    this.#openings++
    const { full } = this
    this.store.wipe()
    this.full = full
  }

  read(partition: number, key: Uint8Array): Uint8Array | undefined {
    return this.store.get(partition, key)
  }

  corrupt(count: number, mayCorrupt: (key: Uint8Array) => boolean = () => true): void {
    for (let i = 0; i < count; i++) {
      const partition = this.#random.pick([-1, ...this.store.partitions()])
      const keys = this.#keysOf(partition).filter(mayCorrupt)
      if (keys.length > 0) this.store.corrupt(partition, this.#random.pick(keys))
    }
  }

  #keysOf(partition: number): Uint8Array[] {
    try {
      return this.store.scan(partition, undefined, 1000).map(({ key }) => key)
    } catch {
      return [] // already damaged
    }
  }
}
