import { WriteCursor } from '@caskade/cluster'
import type { ListedPage } from '@caskade/cluster/testing'
import type { Catalog, Entry, IndexPageRange, IndexSource, IndexSourcePage, IndexWork } from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { bytesOf, encodeIndexCommand, type IndexCommand, textOf } from './index-commands.js'
import type { NodeProcess } from './node-process.js'
import type { SimulatedNode } from './simulated-node.js'
import type { World } from './world.js'

/** A call has failed because of a fault. All other errors are violations. */
export class NoAnswer extends Error {}

const timeoutMs = 3000
const noKey = new Uint8Array()

/** What the server's `ClusterIndexSource` does, for one process of a simulated node and in virtual time. */
export class SimulatedIndexSource implements IndexSource {
  readonly #world: World
  readonly #node: SimulatedNode
  readonly #process: NodeProcess | undefined
  readonly #random: SeededRandom
  hasFailed = false

  constructor(world: World, node: SimulatedNode, random: SeededRandom) {
    this.#world = world
    this.#node = node
    this.#process = node.process
    this.#random = random
  }

  get catalog(): Catalog | undefined {
    return this.#process?.topology?.catalog?.value
  }

  get isUsable(): boolean {
    return !this.hasFailed && this.#process?.topology !== undefined && this.#process === this.#node.process
  }

  admit(): void {}

  /** `begin` returns false if the node is down. It calls `end` with `undefined` after a failure. */
  #call<T>(begin: (end: (result: T | undefined) => void) => boolean): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (result: T | undefined) => {
        this.#world.hasPromises = true
        this.hasFailed ||= result === undefined
        if (result === undefined) reject(new NoAnswer())
        else resolve(result)
      }
      if (!this.isUsable || !begin(end)) this.#world.after(0, () => end(undefined))
    })
  }

  async change(edit: (catalog: Catalog) => Catalog): Promise<void> {
    await this.#call<true>((end) => {
      const { revision = 0, value = { id: 'ab'.repeat(16) } } = this.#process!.topology!.catalog ?? {}
      const id = this.#random.below(2 ** 32).toString(16)
      return this.#node.change(
        { type: 'setCatalog', revision, value: edit(value) },
        id.padStart(16, 'd'),
        timeoutMs,
        (result) => end(result?.status === 'ok' || undefined),
      )
    })
  }

  async list({
    gte,
    lt,
    after = noKey,
    reverse = false,
    limit,
    withRecords,
  }: IndexPageRange): Promise<IndexSourcePage> {
    const range = {
      ...(gte.length > 0 && { gte }),
      lt,
      after,
      reverse,
      prefix: noKey,
      // Few, so that a build has several steps.
      limit: limit ?? this.#random.pick([10, 40]),
      bytesMax: 1 << 20,
      keysOnly: withRecords !== true,
    }
    const { records, last } = await this.#call<ListedPage>((end) => this.#node.list(range, timeoutMs, end))
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); ) {
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp } = cursor
      const [key, value] = [bytes.subarray(keyStart, keyEnd), bytes.subarray(valueStart, valueEnd)]
      entries.push({ key, value, expiresAt, tag, sequence: 0, version: stamp, writtenAt: 0 })
    }
    return { entries, last }
  }

  #ask<T>(partition: number, command: IndexCommand, writes: boolean): Promise<T> {
    return this.#call((end) =>
      this.#node.command(partition, encodeIndexCommand(command), writes, timeoutMs, (outcome, reply) =>
        end((outcome === 'ok' && JSON.parse(textOf(reply!))) || undefined),
      ),
    )
  }

  async work({ action, index, keys }: IndexWork): Promise<Uint8Array[]> {
    const { store } = this.#node.strongDisk
    const found: string[] = []
    const inPartition = async (partition: number) => {
      for (let left = keys.filter((key) => store.partitionOf(key, 0) === partition).map(textOf); left.length > 0; ) {
        const command = { action, number: index?.number, keys: left }
        const writes = action === 'add' || action === 'remove'
        const done = await this.#ask<{ count: number; found: string[] }>(partition, command, writes)
        found.push(...done.found)
        left = left.slice(done.count)
      }
    }
    await Promise.all(Array.from(new Set(keys.map((key) => store.partitionOf(key, 0))), inPartition))
    return found.map(bytesOf)
  }

  async remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    let after: Uint8Array | undefined
    do {
      const { entries, last } = await this.list({ ...range, after })
      await this.work({ action: 'remove', keys: entries.map(({ key }) => key) })
      after = last
    } while (after !== undefined)
  }

  async announce(): Promise<void> {
    const { rows, epoch } = this.#process!.topology!
    await Promise.all(rows.map((_, partition) => this.#ask(partition, { fence: epoch }, true)))
  }

  /** A partition that loses committed entries reports it, and the checks then leave it out. */
  async sync(): Promise<void> {}

  async pause(): Promise<void> {
    await this.#call<true>((end) => {
      this.#world.after(this.#random.next() * 50, () => end(true))
      return true
    })
  }
}
