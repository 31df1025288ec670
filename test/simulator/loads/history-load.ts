import { partitionOfSlot } from '@caskade/cluster'
import type { Topology } from '@caskade/cluster/testing'
import {
  type Catalog,
  type CatalogHistory,
  comparePositions,
  cursorOf,
  endOfTime,
  type HistoryChange,
  type HistoryPage,
  type HistoryPosition,
  slotOfKey,
  versionMin,
  wallMsOf,
} from '@caskade/engine'
import { cursorAfter, isEndOfTime, untagged } from '@caskade/engine/internal'
import type { SeededRandom } from '@caskade/engine/testing'
import { randomStream } from '../world/random-stream.js'
import type { World } from '../world/world.js'
import { hasExpired } from './index-model.js'

const foreverMs = 2 ** 50

/** Of a cluster whose history is on from its beginning. */
export const firstCatalog: NonNullable<Topology['catalog']> = {
  revision: 1,
  value: { id: 'ab'.repeat(16), history: { keepMs: foreverMs, bytesMax: 2 ** 32, since: versionMin } },
}

/** What a reader was told: these are all changes after `after`, up to `end`. */
interface ReadPage {
  readonly after: HistoryPosition
  readonly end: HistoryPosition
  readonly changes: readonly HistoryChange[]
  readonly atMs: number
}

/** A cursor that a node has given, and its position as it is stored. */
interface CursorPosition {
  readonly cursor: string
  readonly position: HistoryPosition
}

const cursorPositionAfter = (catalog: Catalog, time: number): CursorPosition => ({
  cursor: cursorAfter(catalog, time),
  position: endOfTime(time),
})
const beginning = cursorPositionAfter(firstCatalog.value, versionMin)

const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1')
const describe = ({ time, order, type, key, value, version, last, multiMaster }: HistoryChange) =>
  JSON.stringify([
    time,
    order,
    type,
    textOf(key),
    textOf(value).slice(-20),
    version,
    last,
    multiMaster?.siblings.length,
  ])
const isStrong = ({ multiMaster }: HistoryChange) => multiMaster === undefined

/**
 * Readers of the history. They ask random nodes, go back to random cursors, while an administrator shortens the history.
 * In the end each page must be exactly its part of what was committed.
 */
export class HistoryLoad {
  readonly #world: World
  readonly #partitions: number
  readonly #random: SeededRandom
  /** In every second run, the readers also ask for multi-master keys. */
  readonly #multiMaster: boolean
  readonly #readPages: ReadPage[] = []
  #isStopped = false
  #tooOld = 0
  #trims = 0
  /** Cursors that a node has taken for those of another past. */
  #otherPasts = 0
  readonly #cursors: CursorPosition[] = [beginning]

  constructor(world: World, partitions: number) {
    this.#world = world
    this.#partitions = partitions
    this.#random = randomStream(world.options.seed, 'history')
    this.#multiMaster = world.options.seed % 2 === 0
    for (let readers = this.#random.between(2, 5); readers > 0; readers--) this.#follow(beginning)
    if (this.#random.chance(0.5)) this.#trimLater()
  }

  stop(): void {
    this.#isStopped = true
  }

  #follow(after: CursorPosition): void {
    const random = this.#random
    this.#world.after(random.next() * random.pick([20, 200, 600]), () => {
      if (this.#isStopped) return
      this.#read(random.chance(0.1) ? random.pick(this.#cursors) : after, random.pick([3, 1000, 1000]), (end) =>
        this.#follow(comparePositions(end.position, after.position) > 0 ? end : after),
      )
    })
  }

  /** `ended` gets the place from which to go on, and the latest time if the page has all that there is. */
  #read(after: CursorPosition, limit: number, ended: (end: CursorPosition, latest?: number) => void): void {
    const server = this.#random.pick(this.#world.nodes).process?.server
    if (server === undefined) return void this.#world.after(10, () => ended(after))
    const waitMs = this.#isStopped ? 0 : this.#random.pick([0, 1, 100, 100])
    server.use(
      ({ history }) => history.read({ since: after.cursor, limit, waitMs, multiMaster: this.#multiMaster }),
      (page, error) => {
        const { value: catalog } = this.#world.topology!.catalog!
        if (page?.changes.length === limit && !page.isNewest) this.#world.situations.add('short-page.history')
        if (page !== undefined)
          return ended(this.#recordPage(catalog, after, page), page.isNewest ? page.latest : undefined)
        if (error?.code !== 'CASKADE_TOO_OLD') return ended(after)
        this.#tooOld++
        ended(cursorPositionAfter(catalog, catalog.history!.since))
      },
    )
  }

  /** Returns the end of the page. */
  #recordPage({ id, history }: Catalog, after: CursorPosition, page: HistoryPage): CursorPosition {
    const given = [...page.changes, page.end]
    const cursors = given.flatMap((each) => {
      const stored = untagged(history!, each)
      return stored === undefined ? [] : [{ cursor: cursorOf(id, each), position: stored.position }]
    })
    const end = cursors.at(-1)!
    if (cursors.length < given.length) {
      // Unless the timeline has been trimmed away meanwhile.
      if (given[0]!.time > history!.since) this.#otherPasts++
      return after
    }
    const changes = page.changes.map((change, i) => ({ ...change, ...cursors[i]!.position }))
    if (changes.some(isEndOfTime)) this.#otherPasts++
    else this.#readPages.push({ after: after.position, end: end.position, changes, atMs: this.#world.nowMs })
    this.#cursors.push(this.#random.pick(cursors))
    return end
  }

  /** Runs are too short for the trimmer to raise the beginning often. So the administrator does that too. */
  #trimLater(): void {
    const [world, random] = [this.#world, this.#random]
    world.after(random.next() * 3000, () => {
      if (this.#isStopped) return
      const { time } = random.pick(this.#cursors).position
      const keepMs = random.pick([1000, foreverMs])
      this.#trims++
      this.#change(({ since }) => ({ keepMs, since: Math.max(since, time) }))
      this.#trimLater()
    })
  }

  #change(edit: (history: CatalogHistory) => Partial<CatalogHistory>): void {
    const change = (catalog: Catalog) => ({ ...catalog, history: { ...catalog.history!, ...edit(catalog.history!) } })
    this.#random.pick(this.#world.nodes).process?.server?.use(({ env }) => env.change(change))
  }

  /** After all faults have ended, and nobody writes any more. */
  async check(): Promise<string[]> {
    const world = this.#world
    const kept = () => world.topology!.catalog!.value.history!
    for (let tries = 0; tries < 20 && kept().keepMs !== foreverMs; tries++) {
      this.#change(() => ({ keepMs: foreverMs }))
      await world.run(world.nowMs + 3000)
    }
    // With a clock that was far ahead, the last changes are read only when the others have got there.
    const canEnd = world.nodes.every(({ clockErrorMaxMs }) => clockErrorMaxMs <= 5000)
    let [isAtEnd, isOver] = [false, false]
    let wanted: number | undefined
    const readAll = (after: CursorPosition) =>
      this.#read(after, 1000, (end, latest) => {
        wanted ??= latest
        isAtEnd = wanted !== undefined && (!canEnd || end.position.time >= wanted)
        if (!isAtEnd && !isOver) world.after(latest === undefined ? 1 : 300, () => readAll(end))
      })
    const first = this.#readPages.length
    readAll(beginning)
    await world.run(world.nowMs + 60_000, () => isAtEnd)
    isOver = true
    // A clock that stays wrong is noted every 10 s, and the last checks need a topology that is at rest.
    for (const { process } of world.nodes) process?.server?.member.history?.close()
    const failures = isAtEnd ? [] : ['after the faults, the history cannot be read to its end']
    const { lost, history, uncertain } = world.strongLog
    const isComplete = isAtEnd && canEnd && kept().since === versionMin
    const hasReset = this.#readPages
      .slice(first)
      .some(({ changes }) => changes.some((each) => each.type === 'reset' && isStrong(each)))
    if (isComplete && uncertain.size > 0 && !hasReset) failures.push('writes may be lost, but the history has no reset')
    if (hasReset && lost.size === 0) failures.push('the history has a reset, but no loss was reported')
    if (this.#otherPasts > 0 && lost.size === 0) failures.push('a cursor is of another past, but no loss was reported')
    const committed = history.toSorted(comparePositions)
    const strong = committed.filter(isStrong)
    return [
      ...failures,
      ...this.#wrongPages(this.#multiMaster ? committed : strong),
      ...(lost.size === 0 ? this.#wrongStates(strong) : []),
    ]
  }

  #wrongPages(committed: readonly HistoryChange[]): string[] {
    const { lost } = this.#world.strongLog
    const isKept = ({ order }: HistoryChange) => {
      const mark = Math.floor(order / 2 ** 25)
      return !lost.has(partitionOfSlot(slotOfKey(Uint8Array.of(0x7b, mark >> 8, mark, 0x7d), 0, 4), this.#partitions))
    }
    // The stored value of a reset is its key scope, which pages must omit.
    const all = committed
      .filter(isKept)
      .map((each) => (each.type === 'reset' ? { ...each, value: new Uint8Array() } : each))
    for (const { after, end, changes, atMs } of this.#readPages) {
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
    const records = new Map<string, { value: string; version: number; expiresAt: number }>()
    const accounts = new Map<string, number>()
    for (const { type, key: bytes, value, version, expiresAt, last, time } of committed) {
      const key = textOf(bytes)
      if (version !== time)
        return [`the history has a write of ${JSON.stringify(key)} at ${time} that was made at ${version}`]
      if (type === 'put') records.set(key, { value: textOf(value), version, expiresAt })
      else records.delete(key)
      if (key.includes('money')) accounts.set(key, Number(textOf(value)))
      const sum = [...accounts.values()].reduce((a, b) => a + b, 0)
      if (last && sum !== 0) return [`after the commit of ${time} in the history, the sum of all accounts is ${sum}`]
    }
    const { records: stored, deletedAt } = this.#world.strongLog
    // A transaction stores a deletion in place of a put that has expired before its key is unlocked.
    for (const [key, record] of records)
      if (!stored.has(key) && hasExpired(record, wallMsOf(deletedAt.get(key) ?? 0))) records.delete(key)
    const wrong = [...records.keys(), ...stored.keys()].find(
      (key) =>
        records.get(key)?.value !== stored.get(key)?.value || records.get(key)?.version !== stored.get(key)?.version,
    )
    if (wrong === undefined) return []
    const [applied, kept] = [records, stored].map((each) => JSON.stringify(each.get(wrong))?.slice(-60))
    return [`applying the history gives ${applied} for ${JSON.stringify(wrong)}, but the record is ${kept}`]
  }

  get counts(): Record<string, number> {
    const changes = this.#readPages.reduce((sum, { changes }) => sum + changes.length, 0)
    return { pages: this.#readPages.length, changes, trims: this.#trims, tooOld: this.#tooOld }
  }
}
