import { partitionOfSlot } from '@caskade/cluster'
import { historyPageOf, historyRange, type ListedPage, type Topology } from '@caskade/cluster/testing'
import {
  CursorTooOldError,
  comparePositions,
  endOfTime,
  type HistoryChange,
  type HistoryPosition,
  historyKeyAfter,
  historyKeys,
  slotOfKey,
  versionMin,
} from '@caskade/engine'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from './random-stream.js'
import type { World } from './world.js'

/** Of a cluster whose history is on from its beginning. */
export const firstCatalog: NonNullable<Topology['catalog']> = {
  revision: 1,
  value: { id: 'ab'.repeat(16), history: { keepMs: 86_400_000, bytesMax: 2 ** 32, since: versionMin } },
}

/** What a reader was told: these are all changes after `after`, up to `end`. */
interface Told {
  readonly after: HistoryPosition
  readonly end: HistoryPosition
  readonly changes: readonly HistoryChange[]
  readonly atMs: number
}

const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')
const describe = ({ time, order, type, key, value, version, last }: HistoryChange) =>
  JSON.stringify([time, order, type, textOf(key), textOf(value).slice(-20), version, last])

/**
 * Readers of the history. They ask random nodes, go back to random cursors, and an administrator trims what is behind them.
 * In the end each page must be exactly its part of what was committed.
 */
export class HistoryLoad {
  readonly #world: World
  readonly #partitions: number
  readonly #random: SeededRandom
  readonly #told: Told[] = []
  #isStopped = false
  #tooOld = 0
  #trims = 0

  constructor(world: World, partitions: number) {
    this.#world = world
    this.#partitions = partitions
    this.#random = randomStream(world.options.seed, 'history')
    for (let readers = this.#random.between(2, 5); readers > 0; readers--) this.#follow(endOfTime(versionMin))
    if (this.#random.chance(0.5)) this.#trimLater()
  }

  stop(): void {
    this.#isStopped = true
  }

  #follow(after: HistoryPosition): void {
    const random = this.#random
    this.#world.after(random.next() * random.pick([20, 200, 600]), () => {
      if (this.#isStopped) return
      const earlier = random.chance(0.1) && this.#told.length > 0 ? random.pick(this.#told) : undefined
      const from =
        earlier === undefined ? after : earlier.changes.length > 0 ? random.pick(earlier.changes) : earlier.after
      this.#read(from, random.pick([300, 1 << 20, 1 << 20]), (end) =>
        this.#follow(comparePositions(end, after) > 0 ? end : after),
      )
    })
  }

  /** `ended` gets the position from which to go on, and the latest time if the page has all that there is. */
  #read(after: HistoryPosition, bytesMax: number, ended: (end: HistoryPosition, latest?: number) => void): void {
    const node = this.#random.pick(this.#world.nodes)
    const catalog = node.process?.topology?.catalog
    const listed = (listing: ListedPage | undefined) => {
      if (listing === undefined) return ended(after)
      try {
        const { changes, end, latest, isNewest } = historyPageOf(catalog!.value, after, listing)
        if (comparePositions(end, after) <= 0) return ended(after, latest)
        const later = changes.filter((change) => comparePositions(change, after) > 0)
        this.#told.push({ after, end, changes: later, atMs: this.#world.nowMs })
        ended(end, isNewest ? latest : undefined)
      } catch (error) {
        if (!(error instanceof CursorTooOldError)) throw error
        this.#tooOld++
        ended(endOfTime(listing.history!.since))
      }
    }
    if (
      catalog === undefined ||
      !node.list(historyRange(catalog.revision, after, bytesMax), this.#random.pick([500, 3000]), listed)
    )
      this.#world.after(10, () => ended(after))
  }

  /** Raises the beginning of the history to a time that was closed. Each node removes what its own catalog has given up. */
  #trimLater(): void {
    const [world, random] = [this.#world, this.#random]
    world.after(random.next() * 1500, () => {
      if (this.#isStopped) return
      for (const node of world.nodes.filter(() => random.chance(0.7))) {
        const since = node.process?.topology?.catalog?.value.history?.since
        const { store, storage } = node.strongDisk
        if (since !== undefined && !node.isPaused && !storage.isFull)
          store.removeRange(historyKeys.gte, historyKeyAfter(endOfTime(since)))
      }
      const node = random.pick(world.nodes)
      const { revision, value } = node.process?.topology?.catalog ?? firstCatalog
      const since = this.#told.length > 0 && random.chance(0.4) ? random.pick(this.#told).end.time : 0
      if (since > value.history!.since) {
        const change = {
          type: 'setCatalog',
          revision,
          value: { ...value, history: { ...value.history!, since } },
        } as const
        node.change(change, (++this.#trims).toString(16).padStart(16, 'c'), 2000, () => {})
      }
      this.#trimLater()
    })
  }

  /** After all faults have ended, and nobody writes any more. */
  async check(): Promise<string[]> {
    const world = this.#world
    // With a clock that was far ahead, the last changes are read only when the others have got there.
    const canEnd = world.nodes.every(({ clockErrorMaxMs }) => clockErrorMaxMs <= 5000)
    let [isWhole, isOver] = [false, false]
    let wanted: number | undefined
    const readAll = (after: HistoryPosition) =>
      this.#read(after, 1 << 20, (end, latest) => {
        wanted ??= latest
        isWhole = wanted !== undefined && (!canEnd || end.time >= wanted)
        if (!isWhole && !isOver) world.after(latest === undefined ? 1 : 300, () => readAll(end))
      })
    const first = this.#told.length
    readAll(endOfTime(versionMin))
    await world.run(world.nowMs + 60_000, () => isWhole)
    isOver = true
    const failures = isWhole ? [] : ['after the faults, the history cannot be read to its end']
    const { lost, history, uncertain } = world.strongLog
    const isComplete = isWhole && canEnd && this.#trims === 0
    const hasReset = this.#told.slice(first).some(({ changes }) => changes.some(({ type }) => type === 'reset'))
    if (isComplete && uncertain.size > 0 && !hasReset) failures.push('writes may be lost, but the history has no reset')
    if (hasReset && lost.size === 0) failures.push('the history has a reset, but no loss was reported')
    const committed = history.toSorted(comparePositions)
    return [...failures, ...this.#wrongPages(committed), ...(lost.size === 0 ? this.#wrongStates(committed) : [])]
  }

  #wrongPages(committed: readonly HistoryChange[]): string[] {
    const { lost } = this.#world.strongLog
    const isKept = ({ order }: HistoryChange) => {
      const mark = Math.floor(order / 2 ** 25)
      return !lost.has(partitionOfSlot(slotOfKey(Uint8Array.of(0x7b, mark >> 8, mark, 0x7d), 0, 4), this.#partitions))
    }
    const all = committed.filter(isKept)
    for (const { after, end, changes, atMs } of this.#told) {
      const wanted = all
        .filter((each) => comparePositions(after, each) < 0 && comparePositions(each, end) <= 0)
        .map(describe)
      const got = changes.filter(isKept).map(describe)
      const at = [...wanted, undefined].findIndex((each, i) => each !== got[i])
      if (at >= 0) return [`a page of the history at ${atMs.toFixed(1)} has ${got[at]} in place of ${wanted[at]}`]
    }
    return []
  }

  /** Applying the history must give the records, and keep the sum of the accounts. */
  #wrongStates(committed: readonly HistoryChange[]): string[] {
    const records = new Map<string, { value: string; version: number }>()
    const accounts = new Map<string, number>()
    for (const { type, key: bytes, value, version, last, time } of committed) {
      const key = textOf(bytes)
      if (version !== time)
        return [`the history has a write of ${JSON.stringify(key)} at ${time} that was made at ${version}`]
      if (type === 'put') records.set(key, { value: textOf(value), version })
      else records.delete(key)
      if (key.includes('money')) accounts.set(key, Number(textOf(value)))
      const sum = [...accounts.values()].reduce((a, b) => a + b, 0)
      if (last && sum !== 0) return [`after the commit of ${time} in the history, the sum of all accounts is ${sum}`]
    }
    const stored = this.#world.strongLog.records
    const wrong = [...records.keys(), ...stored.keys()].find(
      (key) =>
        records.get(key)?.value !== stored.get(key)?.value || records.get(key)?.version !== stored.get(key)?.version,
    )
    if (wrong === undefined) return []
    const [applied, kept] = [records, stored].map((each) => JSON.stringify(each.get(wrong))?.slice(-60))
    return [`applying the history gives ${applied} for ${JSON.stringify(wrong)}, but the record is ${kept}`]
  }

  get counts(): Record<string, number> {
    const changes = this.#told.reduce((sum, { changes }) => sum + changes.length, 0)
    return { pages: this.#told.length, changes, trims: this.#trims, tooOld: this.#tooOld }
  }
}
