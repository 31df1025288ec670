import { EngineReplicaStore, type ReplicaStore, replicaEngineOptions } from '@caskade/cluster/testing'
import type { Store } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { openInline, PowerCutStorage, storeDirectory, tableDataEnd } from '@caskade/engine/testing'
import type { After, Disk } from './disk.js'
import { randomStream } from './random-stream.js'
import type { MakeDisk } from './world.js'

/** Small sizes, so that every run includes flushes and compactions. */
const lsmOptions = {
  durability: 'sync',
  isServer: true,
  cacheBytes: 64 << 10,
  tables: { blockBytes: 256, bloomBitsPerKey: 10, compression: 'lz4' },
  ...replicaEngineOptions,
} as const
/** Keys from here on are metadata of the node and of `EngineReplicaStore`. */
const metaFrom = Uint8Array.of(0xff, 0xfe)

interface Flip {
  readonly path: string
  readonly at: number
  readonly bit: number
}

export interface EngineDiskOptions {
  readonly random: SeededRandom
  readonly syncMs: readonly [min: number, max: number]
  /** Schedules a task. Promises that the task resolves are awaited before the next task. */
  readonly after: After
  /** Makes the world wait for the promises that this task has started. */
  readonly awaitPromises: () => void
  readonly onDurable: () => void
  /** Reports an error of the engine, which is a violation. */
  readonly failed: (error: unknown) => void
}

/**
 * A disk over the real engine: an LSM store on files in memory, which lose unsynced data at a power cut. The
 * engine's background jobs and syncs end in later tasks. The world awaits all promises before the next task, so that
 * the same seed gives the same run. Jobs of a process that has died have no effect.
 */
export class EngineDisk implements Disk {
  slownessMs = 0
  /** The engine verifies mapped data only once, when it is first read. */
  readonly rotsWhenOff = true
  /** Not simulated: plans for this disk contain no `disk-full`. */
  full = false
  readonly #options: EngineDiskOptions
  #storage: PowerCutStorage
  #engine: Store | undefined
  #store: EngineReplicaStore | undefined
  #closing: Promise<void> = Promise.resolve()
  /** A store has been created on this disk. */
  #hasStore = false
  /** The bits that were flipped since the last open. */
  #flips: Flip[] = []
  /** Counts openings and crashes. An opening that is interrupted by a crash has no effect. */
  #openings = 0
  /** Counts crashes. Jobs and syncs that were running at a crash never end. */
  #crashes = 0

  constructor(options: EngineDiskOptions) {
    this.#options = options
    this.#storage = this.#emptyStorage()
  }

  open(ready: (store: ReplicaStore) => void): void {
    const opening = ++this.#openings
    this.#options.awaitPromises()
    this.#open(opening, ready).catch((error: unknown) => {
      if (opening === this.#openings) this.#options.failed(error)
    })
  }

  work(): void {
    this.#options.awaitPromises()
  }

  crash(): void {
    const { random } = this.#options
    this.#openings++
    this.#crashes++
    this.#closing = Promise.resolve()
    this.#storage = this.#withSyncs(this.#storage.crashClone(random.pick([0, 0.5, 1]), random.between(1, 0x7fff_ffff)))
    this.#engine = undefined
    this.#store = undefined
  }

  close(): void {
    const [engine, store] = [this.#engine, this.#store]
    this.#engine = undefined
    this.#store = undefined
    // The node was stopped while the store was being opened. This has the same effect as a crash.
    if (engine === undefined || store === undefined) {
      this.crash()
      return
    }
    this.#options.awaitPromises()
    store.markClosed()
    this.#closing = engine
      .sync()
      .then(() => engine.close())
      .catch(this.#options.failed)
  }

  replace(): void {
    this.crash()
    this.#storage = this.#emptyStorage()
    this.#flips = []
    this.#hasStore = false
  }

  read(partition: number, key: Uint8Array): Uint8Array | undefined {
    if (this.#store === undefined) throw new Error('the checkers must read only while every node is up')
    return this.#store.get(partition, key)
  }

  /**
   * Flips bits in data blocks of tables.
   *
   * The next open undoes flips that damage a node's metadata or prevent the store from opening. Such a node would have
   * to join as a new member with an empty disk, which is the separate fault `disk-lost`.
   */
  corrupt(count: number): void {
    const { random } = this.#options
    if (!this.#hasStore) return
    const tables = this.#storage.list(storeDirectory).filter((name) => name.endsWith('.sst'))
    for (let i = count; i > 0 && tables.length > 0; i--) {
      const path = `${storeDirectory}/${random.pick(tables)}`
      const end = tableDataEnd(this.#storage.contentOf(path))
      if (end === 0) continue
      const flip: Flip = { path, at: random.between(0, end), bit: 1 << random.between(0, 8) }
      this.#flips.push(flip)
      this.#flip(flip)
    }
  }

  #flip({ path, at, bit }: Flip): void {
    if (this.#storage.size(path) === undefined) return
    const content = this.#storage.contentOf(path).slice()
    content[at]! ^= bit
    // The change is durable: another power cut does not undo it.
    this.#storage.putFile(path, content)
  }

  async #open(opening: number, ready: (store: ReplicaStore) => void): Promise<void> {
    const { onDurable, failed } = this.#options
    await this.#closing
    if (opening !== this.#openings) return
    const engine = await this.#openEngine()
    if (opening !== this.#openings) return
    const store = new EngineReplicaStore(engine, {
      onDurable: () => {
        if (opening === this.#openings) onDurable()
      },
      onSyncFailed: failed,
    })
    // The removal of the mark of a clean stop must be durable before the node sends anything.
    await engine.sync()
    if (opening !== this.#openings) return
    this.#hasStore = true
    this.#engine = engine
    this.#store = store
    ready(store)
  }

  async #openEngine(): Promise<Store> {
    const { random } = this.#options
    const storage = this.#storage
    const salt = () => random.between(1, 0x7fff_ffff)
    const later = this.#later(() => random.next() * 2)
    const open = (): Promise<Store> => openInline(storage, { ...lsmOptions, salt }, later)
    for (; this.#flips.length > 0; this.#flip(this.#flips.pop()!)) {
      const engine = await open().catch(() => undefined)
      // The node has crashed meanwhile. Nobody uses the opened store, and the next open checks the damage again.
      if (storage !== this.#storage) return engine ?? open()
      if (engine !== undefined && canRead(engine, metaFrom)) {
        this.#flips = []
        return engine
      }
      await engine?.close()
      if (storage !== this.#storage) break
    }
    return open()
  }

  #emptyStorage(): PowerCutStorage {
    return this.#withSyncs(new PowerCutStorage({ mapped: this.#options.random.chance(0.5) }))
  }

  #withSyncs(storage: PowerCutStorage): PowerCutStorage {
    const { random, syncMs } = this.#options
    const [min, max] = syncMs
    storage.later = this.#later(() => min + random.next() * (max - min + this.slownessMs))
    return storage
  }

  #later(delayMs: () => number): (run: () => void) => void {
    const crashes = this.#crashes
    const { after, awaitPromises } = this.#options
    return (run) =>
      after(delayMs(), () => {
        if (crashes !== this.#crashes) return
        awaitPromises()
        run()
      })
  }
}

/** Disks over the engine, for hundreds of seeds. */
export const engineDisk: MakeDisk = (world, index, onDurable) =>
  new EngineDisk({
    random: randomStream(world.options.seed, `disk ${index}`),
    syncMs: world.options.syncMs,
    after: (delayMs, task) => world.after(delayMs, task),
    awaitPromises: () => {
      world.hasPromises = true
    },
    onDurable,
    failed: (error) => world.failures.push(`disk ${index} at ${world.nowMs.toFixed(3)}: ${text(error)}`),
  })

function canRead(engine: Store, gte: Uint8Array): boolean {
  try {
    for (const _ of engine.scan({ gte }));
    return true
  } catch {
    return false
  }
}

const text = (error: unknown) => (error instanceof Error ? (error.stack ?? error.message) : String(error))
