import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Database } from '@caskade/backup'
import {
  type BatchOperation,
  CaskadeError,
  type ClockSteps,
  type Durability,
  historyOf,
  indexesOf,
  type Store,
  type StoreHistory,
  type StoreIndexes,
} from '@caskade/engine'
import { openInline, PowerCutStorage, type SeededRandom, storeDirectory } from '@caskade/engine/testing'
import { latin1, recordsOfStore, type StoredRecords } from '../support/stored-records.js'
import type { Copies } from './copies.js'
import type { Deployment, Fault, Outcome } from './deployment.js'
import type { Write } from './model.js'
import { type Operation, type Route, undoneMark } from './operations.js'

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const undo = new Error('the program takes its writes back')

/** The store of a program. Its disk is in memory, holds syncs back, and can lose what was not synced. */
export class EmbeddedDeployment implements Deployment {
  readonly routes: readonly Route[] = ['single', 'single', 'batch', 'batch', 'atomic', 'atomic', 'atomic', 'range']
  readonly faults: Record<string, Fault> = {
    compaction: { strike: () => this.#store.compactRange() },
    restart: { strike: () => this.#restart('sync') },
    kill: { strike: () => this.#crash(this.#disk.processCrashClone()) },
    'power cut': { allows: 'reset', strike: () => this.#cutPower() },
    'power cut without syncs': { allows: 'loss', prepare: () => this.#restart('os'), strike: () => this.#cutPower() },
  }
  beforeEnd = async (): Promise<void> => {}
  readonly #random: SeededRandom
  readonly #directory: string
  #disk: PowerCutStorage
  #store!: Store
  /** Absent while the program does not run. What another store answers has reached nobody. */
  #living: Store | undefined
  #clockErrorMs = 0
  #salt = 1

  private constructor(random: SeededRandom, directory: string) {
    this.#random = random
    this.#directory = directory
    this.#disk = new PowerCutStorage({ mapped: random.chance(0.5) })
  }

  /** `directory` gets the files at the end. */
  static async start(random: SeededRandom, directory: string): Promise<Deployment> {
    const deployment = new EmbeddedDeployment(random, directory)
    await deployment.#open(deployment.#disk, 'sync')
    return deployment
  }

  async #open(disk: PowerCutStorage, durability: Durability): Promise<void> {
    const delays = this.#random.fork()
    disk.later = (run) => void setTimeout(run, delays.below(10))
    this.#disk = disk
    const clock = () => Date.now() + this.#clockErrorMs
    this.#store = await openInline(disk, { durability, clock, memtableBytes: 256 << 10, salt: () => this.#salt++ })
    this.#living = this.#store
  }

  async #restart(durability: Durability, whileClosed = (): PowerCutStorage => this.#disk): Promise<void> {
    await this.beforeEnd()
    this.#living = undefined
    await this.#store.close()
    await this.#open(whileClosed(), durability)
  }

  /** What the store writes while it closes does not reach the disk that is left. */
  async #crash(left: PowerCutStorage): Promise<void> {
    this.#living = undefined
    await this.#restart('sync', () => left)
  }

  /** For a moment before, no sync ends: whoever does not wait for one gets ahead of the disk. */
  async #cutPower(): Promise<void> {
    const disk = this.#disk
    const held: (() => void)[] = []
    disk.later = (run) => void held.push(run)
    for (let turn = 0; turn < 10; turn++) await sleep(5)
    const restarted = this.#crash(disk.crashClone(this.#random.pick([0, 0, 0.5]), this.#random.below(1000)))
    disk.later = queueMicrotask
    for (const run of held) run()
    await restarted
  }

  async copyFiles(): Promise<() => Promise<void>> {
    let copy = this.#disk.crashClone(1, 0)
    if (this.#random.chance(0.5))
      await this.#restart('sync', () => {
        copy = this.#disk.crashClone(1, 0)
        return this.#disk
      })
    return () => this.#crash(copy)
  }

  setClockError(ms: number): void {
    this.#clockErrorMs = ms
  }

  get clockSteps(): ClockSteps {
    return this.#store.clock.steps
  }

  get history(): StoreHistory {
    const store = this.#store
    const history = historyOf(store)
    return { ...history, read: async (request) => this.#ifLiving(store, await history.read(request)) }
  }

  #ifLiving<T>(store: Store, result: T): T {
    if (store !== this.#living) throw new CaskadeError('CASKADE_CLOSED', 'the program has ended')
    return result
  }

  get indexes(): StoreIndexes {
    return indexesOf(this.#store)
  }

  get database(): Database & { rawStore: Store } {
    return { rawStore: this.#store, close: () => this.#store.close() }
  }

  async run(operation: Operation): Promise<Outcome> {
    const store = this.#living
    if (store === undefined) return 'refused'
    try {
      await send(store, operation)
    } catch (error) {
      if (operation.isUndone) return 'refused'
      if (store === this.#living) throw error
    }
    return store === this.#living ? 'done' : 'unknown'
  }

  async read(keys: readonly string[]): Promise<(string | undefined)[]> {
    return keys.map((key) => this.#store.getSync(bytes(key))).map((value) => value && latin1(value))
  }

  async records(): Promise<StoredRecords> {
    return recordsOfStore(this.#store)
  }

  deleteAll(): Promise<void> {
    return this.#store.clear()
  }

  async copy(copies: Copies): Promise<void> {
    await this.#store.close()
    this.#writeFiles(`${this.#directory}-original`)
    await copies.ofDirectory(`${this.#directory}-original`)
  }

  #writeFiles(directory: string): void {
    mkdirSync(directory)
    for (const name of this.#disk.list(storeDirectory))
      writeFileSync(join(directory, name), this.#disk.contentOf(`${storeDirectory}/${name}`))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#writeFiles(this.#directory)
    await this.#store.close()
  }
}

function send(store: Store, { route, writes, isUndone }: Operation): Promise<unknown> | undefined {
  if (route === 'batch') {
    const invalid: BatchOperation = { type: 'put', key: bytes('\0caskade\0db\x28{aa}'), value: bytes(undoneMark) }
    return store.write([...writes.map(batchOperationOf), ...(isUndone ? [invalid] : [])])
  }
  if (route !== 'atomic') apply(store, writes[0]!)
  else
    store.atomic(() => {
      for (const write of writes) apply(store, write)
      if (isUndone) throw undo
    })
  return store.durable()
}

const batchOperationOf = (write: Write): BatchOperation =>
  write.type === 'put'
    ? { ...write, key: bytes(write.key), value: bytes(write.value), expiresAt: Number(write.expiresAt) }
    : { type: 'delete', key: bytes(write.key) }

function apply(store: Store, write: Write): void {
  const key = bytes(write.key)
  if (write.type === 'put')
    store.putSync(key, bytes(write.value), { tag: write.tag, expiresAt: Number(write.expiresAt) })
  else if (write.type === 'delete') store.deleteSync(key)
  else if (write.type === 'deleteRange') store.deleteRangeSync({ gte: key, lt: bytes(write.lt) })
  else
    try {
      store.atomic(() => {
        store.putSync(key, bytes(JSON.stringify({ group: undoneMark })))
        throw undo
      })
    } catch (error) {
      if (error !== undo) throw error
    }
}
