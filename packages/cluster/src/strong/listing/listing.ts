import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { WriteCursor } from '../journal/write-list.js'
import {
  addPartition,
  type HistoryPageInfo,
  hasPartition,
  noPartitions,
  type PageRange,
  type PageRequest,
  type PageResponse,
  removePartition,
} from './page-format.js'
import { mergeResponses, type PartitionOf } from './page-merge.js'

/** The next records of all partitions, in key order. */
export interface ListedPage {
  /** A list of writes (`WriteCursor`). There may be none, although others follow. */
  readonly records: Uint8Array
  /** Where the next page begins: pass it as `after`. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
  /** Of all leaders together, if it is a page of the history. */
  readonly history?: HistoryPageInfo
}

interface SentPageRequest {
  readonly leader: MemberNumber
  readonly partitions: Uint8Array
  readonly limit: number
}

interface ListRequest {
  readonly range: PageRange
  /** Present once a leader has been asked for more: the range of that question. */
  refill?: PageRange
  deadlineMs: number
  readonly timeoutMs: number
  readonly listed: (page: ListedPage | undefined) => void
  /** Partitions without an answer. */
  readonly missing: Uint8Array
  readonly pages: (PageResponse & { readonly sent: SentPageRequest })[]
  /** Questions without an answer, by id. */
  readonly inFlight: Map<number, SentPageRequest>
  retryAtMs: number
}

const retryMs = 10

/**
 * Lists the records of all partitions in key order, page by page. Each page is asked from the leaders, so it has everything
 * that was acknowledged before. It ends where the first of their answers ends, and the next page begins there: nothing is
 * kept between two pages. So a key that exists during a whole listing is in it exactly once, also if leaders change.
 *
 * Each leader is asked for its share of the limit. If one has more than that, as with a common hash tag, it is asked once for the rest.
 */
export class Listing {
  readonly #partitions: number
  readonly #partitionOf: PartitionOf
  readonly #sendRequest: (leader: MemberNumber, request: PageRequest) => boolean
  readonly #listRequests = new Set<ListRequest>()
  #leaderOf: (partition: number) => MemberNumber = () => 0
  /** Answers to questions of an earlier process have lower ones. */
  #id: number
  #nowMs = 0

  /** `boot`: higher at each start of the node. `sendRequest` returns false if the question cannot be sent now. */
  constructor(
    boot: number,
    partitions: number,
    partitionOf: PartitionOf,
    sendRequest: (leader: MemberNumber, request: PageRequest) => boolean,
  ) {
    this.#id = boot * 2 ** 32
    this.#partitionOf = partitionOf
    this.#partitions = partitions
    this.#sendRequest = sendRequest
  }

  /** See `CommandRouter.adopt`. */
  adopt(leaderOf: (partition: number) => MemberNumber): void {
    this.#leaderOf = leaderOf
    for (const listRequest of this.#listRequests) {
      listRequest.retryAtMs = 0
      // The leader that was asked may be dead.
      for (const [id, { leader, partitions }] of listRequest.inFlight)
        if (this.#some(partitions, (partition) => leaderOf(partition) !== leader)) listRequest.inFlight.delete(id)
    }
  }

  #some(partitions: Uint8Array, test: (partition: number) => boolean): boolean {
    for (let partition = 0; partition < this.#partitions; partition++)
      if (hasPartition(partitions, partition) && test(partition)) return true
    return false
  }

  /** `listed` gets the page, or `undefined` if a partition has had no leader until the deadline. */
  next(range: PageRange, deadlineMs: number, listed: ListRequest['listed'], { monotonicMs }: Now): void {
    this.#nowMs = monotonicMs
    const missing = noPartitions(this.#partitions)
    for (let partition = 0; partition < this.#partitions; partition++)
      if (range.partitions?.has(partition) !== false) addPartition(missing, partition)
    const timeoutMs = deadlineMs - monotonicMs
    this.#listRequests.add({
      range,
      deadlineMs,
      timeoutMs,
      listed,
      missing,
      pages: [],
      inFlight: new Map(),
      retryAtMs: 0,
    })
  }

  /** The leader is still working on this question, so the timeout of its page starts again. */
  onPending(id: number): void {
    for (const listRequest of this.#listRequests)
      if (listRequest.inFlight.has(id)) listRequest.deadlineMs = this.#nowMs + listRequest.timeoutMs
  }

  disconnected(from: MemberNumber): void {
    for (const listRequest of this.#listRequests)
      for (const [id, { leader }] of listRequest.inFlight) if (leader === from) listRequest.inFlight.delete(id)
  }

  onResponse(response: PageResponse): void {
    for (const listRequest of this.#listRequests) {
      const sent = listRequest.inFlight.get(response.id)
      if (sent === undefined) continue
      listRequest.inFlight.delete(response.id)
      let isUseful = false
      for (let partition = 0; partition < this.#partitions; partition++)
        if (hasPartition(sent.partitions, partition) && !hasPartition(response.elsewhere, partition)) {
          removePartition(listRequest.missing, partition)
          isUseful = true
        }
      if (isUseful) listRequest.pages.push({ ...response, sent })
      if (listRequest.missing.every((bits) => bits === 0)) this.#complete(listRequest)
      else listRequest.retryAtMs = Math.max(listRequest.retryAtMs, this.#nowMs + retryMs)
      return
    }
  }

  tick({ monotonicMs }: Now): void {
    this.#nowMs = monotonicMs
    for (const listRequest of this.#listRequests) {
      if (listRequest.deadlineMs <= monotonicMs) {
        this.#listRequests.delete(listRequest)
        listRequest.listed(undefined)
      } else if (listRequest.retryAtMs <= monotonicMs) this.#send(listRequest)
    }
  }

  #send(listRequest: ListRequest): void {
    const { missing, inFlight, deadlineMs } = listRequest
    const range = listRequest.refill ?? listRequest.range
    listRequest.retryAtMs = this.#nowMs + retryMs
    const unrequested = missing.slice()
    for (const { partitions } of inFlight.values())
      for (let i = 0; i < unrequested.length; i++) unrequested[i]! &= ~partitions[i]!
    const byLeader = new Map<MemberNumber, { readonly partitions: Uint8Array; count: number }>()
    let total = 0
    for (let partition = 0; partition < this.#partitions; partition++) {
      const leader = hasPartition(unrequested, partition) ? this.#leaderOf(partition) : 0
      if (leader === 0) continue
      let led = byLeader.get(leader)
      if (led === undefined) {
        led = { partitions: noPartitions(this.#partitions), count: 0 }
        byLeader.set(leader, led)
      }
      addPartition(led.partitions, partition)
      led.count++
      total++
    }
    for (const [leader, { partitions, count }] of byLeader) {
      const id = ++this.#id
      const remainingMs = Math.ceil(deadlineMs - this.#nowMs)
      const bytesMax = Math.ceil(range.bytesMax / byLeader.size)
      const limit = limitFor(range.limit, Math.max(count / total, 1 / byLeader.size))
      if (this.#sendRequest(leader, { id, partitions, remainingMs, range: { ...range, bytesMax, limit } }))
        inFlight.set(id, { leader, partitions, limit })
    }
  }

  /** All partitions have an answer. */
  #complete(listRequest: ListRequest): void {
    const { pages, range } = listRequest
    const direction = range.reverse ? -1 : 1
    const ends = pages.flatMap(({ last }) => (last === undefined ? [] : [bufferOf(last)]))
    const end = ends.length === 0 ? undefined : ends.reduce((a, b) => (direction * a.compare(b) <= 0 ? a : b))
    let page: ListedPage = { records: pages[0]!.records, last: end }
    // A single answer has all partitions.
    if (pages.length > 1) {
      const { records, count, cutAt } = mergeResponses(pages, end, range, this.#partitionOf)
      const rest = { ...range, limit: range.limit - count, bytesMax: range.bytesMax - records.length }
      if (end !== undefined && this.#refill(listRequest, { ...rest, after: end })) return
      page = { records, last: cutAt ?? end }
    }
    this.#listRequests.delete(listRequest)
    listRequest.listed(range.history === undefined ? page : { ...page, history: mergeHistoryInfo(pages, end!) })
  }

  /** Asks for more if the page is short only because a leader has used up its share. */
  #refill(listRequest: ListRequest, rest: PageRange): boolean {
    const { pages, missing } = listRequest
    if (listRequest.refill !== undefined || rest.limit <= 0 || rest.bytesMax <= 0) return false
    const at = pages.findIndex(({ last }) => last !== undefined && Buffer.compare(last, rest.after) === 0)
    const { sent, elsewhere, records } = pages[at]!
    if (countOf(records) < sent.limit) return false
    pages[at] = { ...pages[at]!, last: undefined }
    missing.set(sent.partitions.map((bits, i) => bits & ~elsewhere[i]!))
    listRequest.refill = rest
    this.#send(listRequest)
    return true
  }

  /** The monotonic time at which `tick` must be called even without any input. */
  get wakeAtMs(): number {
    return this.#listRequests.size > 0 ? this.#nowMs + retryMs : Number.POSITIVE_INFINITY
  }
}

function mergeHistoryInfo(pages: readonly PageResponse[], end: Buffer): HistoryPageInfo {
  const sinces = pages.map(({ history }) => history!.since)
  return {
    since: sinces.includes(0) ? 0 : Math.max(...sinces),
    latest: Math.max(...pages.map(({ history }) => history!.latest)),
    isCut: pages.every(({ history, last }) => history!.isCut || !end.equals(last!)),
  }
}

const bufferOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** A leader's share of a limit, and about two standard deviations more. */
function limitFor(limit: number, share: number): number {
  const expected = limit * share
  return Math.min(limit, Math.ceil(expected + 2 * Math.sqrt(expected * (1 - share))) + 1)
}

function countOf(records: Uint8Array): number {
  let count = 0
  for (const cursor = new WriteCursor().begin(records); cursor.next(); ) count++
  return count
}
