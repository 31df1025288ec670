import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { WriteCursor, WriteListBuilder } from '../journal/write-list.js'
import {
  addPartition,
  type HistoryFacts,
  hasPartition,
  noPartitions,
  type PageAnswer,
  type PageRange,
  type PageRequest,
  removePartition,
} from './page-format.js'

/** The next records of all partitions, in key order. */
export interface ListedPage {
  /** A list of writes (`WriteCursor`). There may be none, although others follow. */
  readonly records: Uint8Array
  /** Where the next page begins: pass it as `after`. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
  /** Of all leaders together, if it is a page of the history. */
  readonly history?: HistoryFacts
}

interface Wish {
  readonly range: PageRange
  readonly deadlineMs: number
  readonly listed: (page: ListedPage | undefined) => void
  /** Partitions without an answer. */
  readonly missing: Uint8Array
  readonly pages: PageAnswer[]
  /** Questions without an answer, by id. */
  readonly asked: Map<number, { readonly leader: MemberNumber; readonly partitions: Uint8Array }>
  retryAtMs: number
}

type PartitionOf = (key: Uint8Array, start: number, end: number) => number

const retryMs = 10

/**
 * Lists the records of all partitions in key order, page by page. Each page is asked from the leaders, so it has everything
 * that was acknowledged before. It ends where the first of their answers ends, and the next page begins there: nothing is
 * kept between two pages. So a key that exists during a whole listing is in it exactly once, also if leaders change.
 */
export class Listing {
  readonly #partitions: number
  readonly #partitionOf: PartitionOf
  readonly #ask: (leader: MemberNumber, request: PageRequest) => boolean
  readonly #wishes = new Set<Wish>()
  #leaderOf: (partition: number) => MemberNumber = () => 0
  /** Answers to questions of an earlier process have lower ones. */
  #id: number
  #nowMs = 0

  /** `boot`: higher at each start of the node. `ask` returns false if the question cannot be sent now. */
  constructor(
    boot: number,
    partitions: number,
    partitionOf: PartitionOf,
    ask: (leader: MemberNumber, request: PageRequest) => boolean,
  ) {
    this.#id = boot * 2 ** 32
    this.#partitionOf = partitionOf
    this.#partitions = partitions
    this.#ask = ask
  }

  /** See `CommandRouter.adopt`. */
  adopt(leaderOf: (partition: number) => MemberNumber): void {
    this.#leaderOf = leaderOf
    for (const wish of this.#wishes) {
      wish.retryAtMs = 0
      // The leader that was asked may be dead.
      for (const [id, { leader, partitions }] of wish.asked)
        if (this.#some(partitions, (partition) => leaderOf(partition) !== leader)) wish.asked.delete(id)
    }
  }

  #some(partitions: Uint8Array, test: (partition: number) => boolean): boolean {
    for (let partition = 0; partition < this.#partitions; partition++)
      if (hasPartition(partitions, partition) && test(partition)) return true
    return false
  }

  /** `listed` gets the page, or `undefined` if a partition has had no leader until the deadline. */
  next(range: PageRange, deadlineMs: number, listed: Wish['listed'], { monotonicMs }: Now): void {
    this.#nowMs = monotonicMs
    const missing = noPartitions(this.#partitions)
    for (let partition = 0; partition < this.#partitions; partition++)
      if (range.partitions?.has(partition) !== false) addPartition(missing, partition)
    this.#wishes.add({ range, deadlineMs, listed, missing, pages: [], asked: new Map(), retryAtMs: 0 })
  }

  disconnected(from: MemberNumber): void {
    for (const wish of this.#wishes)
      for (const [id, { leader }] of wish.asked) if (leader === from) wish.asked.delete(id)
  }

  answered(answer: PageAnswer): void {
    for (const wish of this.#wishes) {
      const asked = wish.asked.get(answer.id)
      if (asked === undefined) continue
      wish.asked.delete(answer.id)
      let isUseful = false
      for (let partition = 0; partition < this.#partitions; partition++)
        if (hasPartition(asked.partitions, partition) && !hasPartition(answer.elsewhere, partition)) {
          removePartition(wish.missing, partition)
          isUseful = true
        }
      if (isUseful) wish.pages.push(answer)
      if (wish.missing.every((bits) => bits === 0)) {
        this.#wishes.delete(wish)
        wish.listed(this.#merged(wish.pages, wish.range))
      } else wish.retryAtMs = Math.max(wish.retryAtMs, this.#nowMs + retryMs)
      return
    }
  }

  tick({ monotonicMs }: Now): void {
    this.#nowMs = monotonicMs
    for (const wish of this.#wishes) {
      if (wish.deadlineMs <= monotonicMs) {
        this.#wishes.delete(wish)
        wish.listed(undefined)
      } else if (wish.retryAtMs <= monotonicMs) this.#send(wish)
    }
  }

  #send(wish: Wish): void {
    const { missing, asked, range, deadlineMs } = wish
    wish.retryAtMs = this.#nowMs + retryMs
    const wanted = new Map<MemberNumber, Uint8Array>()
    const open = [...asked.values()]
    for (let partition = 0; partition < this.#partitions; partition++) {
      if (!hasPartition(missing, partition) || open.some(({ partitions }) => hasPartition(partitions, partition)))
        continue
      const leader = this.#leaderOf(partition)
      if (leader === 0) continue
      let partitions = wanted.get(leader)
      if (partitions === undefined) {
        partitions = noPartitions(this.#partitions)
        wanted.set(leader, partitions)
      }
      addPartition(partitions, partition)
    }
    for (const [leader, partitions] of wanted) {
      const id = ++this.#id
      const remainingMs = Math.ceil(deadlineMs - this.#nowMs)
      const bytesMax = Math.ceil(range.bytesMax / wanted.size)
      if (this.#ask(leader, { id, partitions, remainingMs, range: { ...range, bytesMax } }))
        asked.set(id, { leader, partitions })
    }
  }

  /** The records of all pages in key order, up to where the first page ends. */
  #merged(pages: readonly PageAnswer[], { limit, reverse, history }: PageRange): ListedPage {
    const direction = reverse ? -1 : 1
    const ends = pages.flatMap(({ last }) => (last === undefined ? [] : [bufferOf(last)]))
    const end = ends.length === 0 ? undefined : ends.reduce((a, b) => (direction * a.compare(b) <= 0 ? a : b))
    const open: [cursor: WriteCursor, elsewhere: Uint8Array][] = []
    for (const { records, elsewhere } of pages) {
      const cursor = new WriteCursor().begin(bufferOf(records))
      if (this.#next(cursor, elsewhere)) open.push([cursor, elsewhere])
    }
    const list = new WriteListBuilder()
    while (open.length > 0) {
      const next = open.reduce((a, b) => (direction * compareKeys(a[0], b[0]) <= 0 ? a : b))
      const [first, elsewhere] = next
      const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp } = first
      const key = bytes.subarray(keyStart, keyEnd)
      if (end !== undefined && direction * end.compare(key) < 0) break
      list.put(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
      if (!this.#next(first, elsewhere)) open.splice(open.indexOf(next), 1)
      if (list.count === limit && (end !== undefined || open.length > 0)) return { records: list.copy(), last: key }
    }
    return { records: list.copy(), last: end, ...(history !== undefined && { history: factsOf(pages, end!) }) }
  }

  /** Moves to the next record that is not of these partitions. */
  #next(cursor: WriteCursor, elsewhere: Uint8Array): boolean {
    while (cursor.next())
      if (!hasPartition(elsewhere, this.#partitionOf(cursor.bytes, cursor.keyStart, cursor.keyEnd))) return true
    return false
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    return this.#wishes.size > 0 ? this.#nowMs + retryMs : Number.POSITIVE_INFINITY
  }
}

function factsOf(pages: readonly PageAnswer[], end: Buffer): HistoryFacts {
  const sinces = pages.map(({ history }) => history!.since)
  return {
    since: sinces.includes(0) ? 0 : Math.max(...sinces),
    latest: Math.max(...pages.map(({ history }) => history!.latest)),
    isCut: pages.every(({ history, last }) => history!.isCut || !end.equals(last!)),
  }
}

const bufferOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

const compareKeys = (a: WriteCursor, b: WriteCursor) =>
  (a.bytes as Buffer).compare(b.bytes, b.keyStart, b.keyEnd, a.keyStart, a.keyEnd)
