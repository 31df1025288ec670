import { partitionOfSlot } from '@caskade/cluster'
import { type CatalogIndex, slotOfKey, wallMsOf } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from '../world/random-stream.js'
import type { SimulatedNode } from '../world/simulated-node.js'
import type { World } from '../world/world.js'
import { bytesOf, type DocumentWrite, encodeIndexCommand, textOf } from './index-commands.js'
import { hasExpired, IndexModel, type ModelRecords, readEntryKey, valuesOf, wrongEntry } from './index-model.js'
import { UnlockModel } from './unlock-model.js'

/** The first one is never dropped. */
const definitions = [['color', 'tags'], ['color'], ['tags']].map((paths) => ({ name: paths.join('-'), paths }))
const words = ['a', 'b', 'c', 'd']

/**
 * Clients write documents, alone and in transactions, and an administrator creates and drops indexes of all records. The
 * leader of the first partition builds them.
 */
export class IndexLoad {
  readonly #world: World
  readonly #random: SeededRandom
  readonly #model: IndexModel
  readonly #unlocks = new UnlockModel()
  readonly #keys: string[] = []
  #isStopped = false
  #isOver = false
  #written = 0

  constructor(world: World, partitions: number) {
    this.#world = world
    const random = randomStream(world.options.seed, 'indexes')
    this.#random = random
    this.#model = new IndexModel(partitions)
    world.strongLog.onCommit = (partition, entry) => {
      this.#model.committed(partition, entry, this.#indexes)
      this.#unlocks.committed(partition, entry, this.#model.partitions[partition]!)
    }
    // The model store takes the first byte of a key as its partition, and an entry has the slot of its record.
    for (let i = 0, count = random.pick([3, 10, 40]); this.#keys.length < count; i++) {
      const key = bytesOf(`${String.fromCharCode(random.below(partitions))}doc${i}`)
      if (partitionOfSlot(slotOfKey(key, 0, key.length), partitions) === key[0]) this.#keys.push(textOf(key))
    }
    for (let clients = random.between(1, 4); clients > 0; clients--) this.#writeLater()
    this.#administerLater()
  }

  get #indexes(): readonly CatalogIndex[] {
    return this.#world.topology?.catalog?.value.indexes ?? []
  }

  stop(): void {
    this.#isStopped = true
  }

  #drawWrite(key: string): DocumentWrite {
    const random = this.#random
    const tags = Array.from({ length: random.below(4) }, () => random.pick(words))
    const document = JSON.stringify({ tags, ...(random.chance(0.9) && { color: random.pick(words) }) })
    const value = random.chance(0.8) ? document : random.pick([null, null, 'no JSON'])
    return [key, value, random.chance(0.2) ? random.between(100, 3000) : 0]
  }

  /** Two writes of a key without a pause meet in the journal, before the first is committed. */
  #writeLater(): void {
    const random = this.#random
    this.#world.after(random.next() * 300, () => {
      if (this.#isStopped) return
      const node = random.pick(this.#world.nodes)
      const keys = [...new Set(Array.from({ length: random.pick([1, 1, 1, 1, 3, 8]) }, () => random.pick(this.#keys)))]
      if (keys.length === 1 && random.chance(0.3)) this.#write(node, keys, () => {})
      if (!this.#write(node, keys, () => this.#writeLater())) this.#writeLater()
    })
  }

  #write(node: SimulatedNode, keys: readonly string[], ended: () => void): boolean {
    const command = encodeIndexCommand(keys.map((key) => this.#drawWrite(key)))
    const answered = (outcome: string | undefined) => {
      if (outcome === 'ok') this.#written++
      ended()
    }
    if (keys.length === 1) return node.command(keys[0]!.charCodeAt(0), command, true, 1000, answered)
    const locked = keys.map((key) => ({ key: bytesOf(key), isRead: false }))
    return node.transact({ keys: locked, command, writes: true }, 1000, answered)
  }

  #administerLater(): void {
    const random = this.#random
    this.#world.after(random.next() * 3000, () => {
      const hasAny = this.#indexes.length > 0
      if (this.#isOver || (this.#isStopped && hasAny)) return
      const { name, paths } = hasAny ? random.pick(definitions.slice(1)) : definitions[0]!
      const isThere = this.#indexes.some((index) => index.name === name)
      const server = random.pick(this.#world.nodes).process?.server
      server?.use(({ indexes }) => (isThere ? indexes.drop(name) : indexes.create(name, { paths })))
      this.#administerLater()
    })
  }

  /** After all faults have ended, and nobody writes any more. */
  async check(): Promise<string[]> {
    const world = this.#world
    const untilMs = world.nowMs + 120_000
    const settle = async (): Promise<void> => {
      while (this.#unfinished() !== undefined && world.nowMs < untilMs) await world.run(world.nowMs + 500)
    }
    await settle()
    if (world.strongLog.lost.size > 0) {
      // Listing the indexes starts the rebuild of those that a loss has marked.
      this.#stayingServer().use(({ indexes }) => indexes.list())
      await world.run(world.nowMs + 10_000)
      await settle()
    }
    const unfinished = this.#unfinished()
    this.#isOver = true
    if (unfinished !== undefined) return [unfinished]
    await world.run(world.nowMs + 3000)
    const failures = [this.#model.failure, this.#wrongAtReplicas(), await this.#wrongQuery()]
    // After a loss, one partition may have a transaction that another lacks.
    if (world.strongLog.lost.size === 0) failures.push(this.#unlocks.failure)
    return failures.filter((failure) => failure !== undefined)
  }

  #unfinished(): string | undefined {
    const indexes = this.#indexes
    if (indexes.length === 0 || indexes.some(({ building }) => building))
      return 'after the faults, an index is not built'
    const { lost, lastTime } = this.#world.strongLog
    for (const [partition, records] of this.#model.partitions.entries())
      for (const [key, record] of lost.has(partition) ? [] : records) {
        const entry = readEntryKey(key)
        if (entry === undefined || hasExpired(record, wallMsOf(lastTime[partition]!))) continue
        if (!indexes.some(({ number }) => number === entry.number)) return 'an entry of a dropped index stays'
      }
    return undefined
  }

  #stayingServer() {
    const staying = this.#world.topology!.members.filter(({ state }) => state === 'up')
    return this.#world.nodeOf(this.#random.pick(staying).id).process!.server!
  }

  /** Also at those that have got their records by a snapshot, and after a loss. */
  #wrongAtReplicas(): string | undefined {
    const { topology, strongLog, nodes } = this.#world
    for (const { identity, strongDisk } of nodes) {
      const { store } = strongDisk
      const member = topology!.members.findLast(({ id }) => id === identity.id)
      if (member === undefined || store.isCorrupt) continue
      const partitions = topology!.rows.map((): ModelRecords => new Map())
      for (const { keyBytes, bytes, expiresAt } of store.records.borrowRange({ keysOnly: false }))
        partitions[store.partitionOf(keyBytes, 0)]!.set(textOf(keyBytes), { value: textOf(bytes), expiresAt })
      for (const [partition, records] of partitions.entries()) {
        if (!topology!.rows[partition]!.at(-1)!.owners.includes(member.number)) continue
        // The log does not know the time of a lost partition, but all records with an expiry are gone by now.
        const nowMs = strongLog.lost.has(partition)
          ? Number.POSITIVE_INFINITY
          : wallMsOf(strongLog.lastTime[partition]!)
        const wrong = wrongEntry(records, this.#indexes, nowMs)
        if (wrong !== undefined) return `at owner ${member.number} of partition ${partition}, ${wrong}`
      }
    }
    return undefined
  }

  /** A query for all values, in short pages, must give the records of a full scan. */
  async #wrongQuery(): Promise<string | undefined> {
    const world = this.#world
    const { lost, lastTime } = world.strongLog
    const index = this.#random.pick(this.#indexes)
    const server = this.#stayingServer()
    const query = { reverse: this.#random.chance(0.5), limit: this.#random.pick([7, 1000]) }
    const found: string[] = []
    const readAll = async () => {
      let cursor: string | undefined
      do {
        const page = await server.router.indexes.query(index.name, { ...query, cursor })
        for (const { key, value } of page.entries)
          if (!lost.has(key[0]!)) found.push(JSON.stringify([textOf(key), textOf(value)]))
        cursor = page.cursor
      } while (cursor !== undefined)
    }
    let outcome: string | undefined
    server.use(readAll, (_, error) => (outcome = error?.stack ?? 'ok'))
    await world.run(world.nowMs + 60_000, () => outcome !== undefined)
    if (outcome !== 'ok') return `after the faults, a query of ${index.name} fails: ${outcome}`
    const wanted = this.#model.partitions.flatMap((records, partition) =>
      [...records]
        .filter(([, record]) => !lost.has(partition) && !hasExpired(record, wallMsOf(lastTime[partition]!)))
        .flatMap(([key, { value }]) => valuesOf(index, value).map(() => JSON.stringify([key, value]))),
    )
    const [got, scanned] = [found.sort().join(), wanted.sort().join()]
    return got === scanned ? undefined : `a query of ${index.name} gives ${got}, and a full scan ${scanned}`
  }

  get counts(): Record<string, number> {
    const created = this.#world.topology?.catalog?.value.indexCount ?? 0
    return { written: this.#written, created, ...this.#model.commits }
  }
}
