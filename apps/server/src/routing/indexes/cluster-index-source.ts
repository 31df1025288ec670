import { setTimeout as sleep } from 'node:timers/promises'
import { WriteCursor } from '@caskade/cluster'
import type { Catalog, Entry, IndexPageRange, IndexSource, IndexSourcePage, IndexWork } from '@caskade/engine'
import { decodeIndexWorkDone, encodeIndexWork, entryAt } from '../../keyspace/passed-command-format.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { NodeHistory } from '../node-history.js'
import { indexesByPartition, type Partitions } from '../partitions.js'
import { WriteCopies } from '../write-copies.js'
import { WriteSteps } from '../write-steps.js'

/** Of all partitions together, in one step of the background. */
const keysPerStep = 4000
const pauseMsMax = 1000
const syncMs = 30_000

/** The records of a cluster, for its indexes. Reads are listings, and work is done by commands at the leaders. */
export class ClusterIndexSource implements IndexSource {
  readonly #partitions: Partitions
  readonly #history: NodeHistory
  /** Of the index that was built last. */
  #build: { readonly number: number; readonly steps: WriteSteps } | undefined

  constructor(partitions: Partitions, history: NodeHistory) {
    this.#partitions = partitions
    this.#history = history
  }

  get catalog(): Catalog | undefined {
    return this.#partitions.node.topology?.catalog?.value
  }

  admit(): void {
    if (this.#partitions.node.strong === undefined)
      throw new RequestError('CASKADE_UNAVAILABLE', 'this node is becoming a member of a cluster: try again')
  }

  change(edit: (catalog: Catalog) => Catalog): Promise<void> {
    return this.#history.changeCatalog(edit)
  }

  async list({
    gte,
    lt,
    after,
    reverse = false,
    limit = keysPerStep,
    withRecords,
  }: IndexPageRange): Promise<IndexSourcePage> {
    const range = {
      ...(gte.length > 0 && { gte }),
      lt,
      ...(after && { after }),
      reverse,
      limit,
      keysOnly: withRecords !== true,
    }
    const { records, last } = await this.#partitions.list(range)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next(); ) entries.push(entryAt(cursor))
    return { entries, last }
  }

  async work(work: IndexWork): Promise<Uint8Array[]> {
    if (work.action !== 'add') return this.#work(work)
    if (this.#build?.number !== work.index.number) this.#build = { number: work.index.number, steps: new WriteSteps() }
    await this.#build.steps.run(work.keys, (keys) => this.#work({ ...work, keys }))
    return []
  }

  async #work(work: IndexWork): Promise<Uint8Array[]> {
    const partitions = this.#partitions
    const { keys, action } = work
    const found: Uint8Array[] = []
    const inPartition = async (partition: number, all: readonly Uint8Array[]) => {
      for (let left = all; left.length > 0; ) {
        const command = encodeIndexWork({ ...work, keys: left })
        const done = decodeIndexWorkDone(
          (await partitions.ask(partition, command, action === 'add' || action === 'remove')).reply,
        )
        found.push(...done.found)
        left = left.slice(done.count)
      }
    }
    const parts = indexesByPartition(keys.keys(), (i) => partitions.of(keys[i]!, 0, keys[i]!.length))
    await Promise.all(
      Array.from(parts, ([partition, chosen]) =>
        inPartition(
          partition,
          chosen.map((i) => keys[i]!),
        ),
      ),
    )
    return found
  }

  /** By entries of the journals, so that all owners of a partition keep the same records. */
  async remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void> {
    let after: Uint8Array | undefined
    do {
      const startMs = performance.now()
      const { entries, last } = await this.list({ ...range, after })
      await this.work({ action: 'remove', keys: entries.map(({ key }) => key) })
      after = last
      if (after !== undefined) await this.pause(performance.now() - startMs)
    } while (after !== undefined)
  }

  announce(): Promise<void> {
    return this.#partitions.bucketChanges.fenceLeaders(this.#partitions.node.topology!.epoch)
  }

  /** The topology is on disk before it counts. So must be what it says has been done, at a majority of each partition. */
  async sync(): Promise<void> {
    const partitions = this.#partitions
    const copies = new WriteCopies(partitions, Array(partitions.count).keys(), true)
    const giveUp = setTimeout(() => (copies.isEnded = true), syncMs).unref()
    try {
      for (; !copies.isEnded && !partitions.isClosed; await sleep(20)) {
        await copies.update()
        const [leaders, others] = copies.counts
        if (leaders === 1 && others >= partitions.otherCopies) return
      }
    } finally {
      clearTimeout(giveUp)
    }
    throw new RequestError('CASKADE_UNAVAILABLE', 'the owners of a partition have not synced their journals')
  }

  async pause(workedMs: number): Promise<void> {
    await sleep(Math.min(workedMs, pauseMsMax))
    if (this.#partitions.isClosed) throw new RequestError('CASKADE_CLOSED', 'this node is stopping')
  }
}
