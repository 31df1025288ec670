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

/** One page of results of a cluster-wide range scan: the next records of all partitions, in key order. */
export interface ListedPage {
  /** The records, as a write list (see `WriteCursor`). The list may be empty even though more records follow. */
  readonly records: Uint8Array
  /** The key to pass as `after` for the next page, or `undefined` if nothing follows. */
  readonly last: Uint8Array | undefined
  /**
   * The time bounds of the change history, combined from all leaders' responses. Set only if the request was for the
   * change history.
   */
  readonly history?: HistoryPageInfo
}

interface SentPageRequest {
  readonly leader: MemberNumber
  readonly partitions: Uint8Array
  readonly limit: number
}

interface ListRequest {
  readonly range: PageRange
  /**
   * The key range of the follow-up request, if one was sent. It asks for more records from a leader whose response was
   * cut off by its per-leader record limit.
   */
  refill?: PageRange
  deadlineMs: number
  readonly timeoutMs: number
  readonly listed: (page: ListedPage | undefined) => void
  /** Bitmap of the partitions for which no response has arrived yet. */
  readonly missing: Uint8Array
  readonly pages: (PageResponse & { readonly sent: SentPageRequest })[]
  /** The unanswered page requests, by id. */
  readonly inFlight: Map<number, SentPageRequest>
  retryAtMs: number
  /** Whether a response was dropped for lack of memory. Only the oldest such request asks its leaders again. */
  isDeferred: boolean
}

const retryMs = 10
/** Smaller responses are always kept. */
const countedBytesMin = 64 << 10

/**
 * Lists the records of all partitions in key order, page by page, by merging the leaders' responses.
 * `StrongPartitions.list` calls it.
 *
 * Each page is requested from the leaders, so it reflects every write acknowledged before the request. A page ends at
 * the earliest end key among the responses, and the next page begins there: no state is kept between pages. A key that
 * exists throughout a listing therefore appears exactly once, even if leaders change.
 *
 * The page's record limit is divided among the leaders. If one leader has more records than it was asked for, as when
 * many keys have the same hash tag, one follow-up request fetches the rest.
 */
export class Listing {
  /** Limits the responses that wait for those of other leaders. The request whose turn it is may exceed it. */
  heldBytesMax: number = Number.POSITIVE_INFINITY
  readonly #partitions: number
  readonly #partitionOf: PartitionOf
  readonly #sendRequest: (leader: MemberNumber, request: PageRequest) => boolean
  readonly #listRequests = new Set<ListRequest>()
  #leaderOf: (partition: number) => MemberNumber = () => 0
  /**
   * The last request id. Ids start at the boot number times 2^32, so responses to an earlier process have lower ids and
   * match no request.
   */
  #id: number
  #nowMs = 0

  /**
   * `boot` is the node's boot number, which rises with each start. `sendRequest` returns false if the request cannot be
   * sent now.
   */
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

  /** Adopts the leaders of a new topology. `leaderOf` returns a partition's leader, or 0 if there is none. */
  adopt(leaderOf: (partition: number) => MemberNumber): void {
    this.#leaderOf = leaderOf
    for (const listRequest of this.#listRequests) {
      listRequest.retryAtMs = 0
      // Abandon requests to former leaders, which may be dead, so that the requests are resent.
      for (const [id, { leader, partitions }] of listRequest.inFlight)
        if (this.#some(partitions, (partition) => leaderOf(partition) !== leader)) listRequest.inFlight.delete(id)
    }
  }

  #some(partitions: Uint8Array, test: (partition: number) => boolean): boolean {
    for (let partition = 0; partition < this.#partitions; partition++)
      if (hasPartition(partitions, partition) && test(partition)) return true
    return false
  }

  /**
   * Requests one page. `listed` receives the page, or `undefined` if some partition's leader has not responded by the
   * deadline.
   */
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
      isDeferred: false,
    })
  }

  /**
   * Restarts the timeout for a page of results, because a leader has reported that it is still working on the request
   * `id`.
   */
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
      if (!this.#mayKeep(listRequest, response.records.length)) return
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

  /** Whether there is room for a response. If not, it will be requested again. */
  #mayKeep(listRequest: ListRequest, bytes: number): boolean {
    if (bytes < countedBytesMin) return true
    let heldBytes = bytes
    for (const { pages } of this.#listRequests) for (const { records } of pages) heldBytes += records.length
    if (heldBytes <= this.heldBytesMax) return true
    listRequest.isDeferred = true
    return listRequest === this.#nextDeferred
  }

  get #nextDeferred(): ListRequest | undefined {
    return this.#listRequests.values().find(({ isDeferred }) => isDeferred)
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
    if (listRequest.isDeferred && listRequest !== this.#nextDeferred) return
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

  /** Merges the leaders' responses into one page of results, once there is a response for every partition. */
  #complete(listRequest: ListRequest): void {
    const { pages, range } = listRequest
    const direction = range.reverse ? -1 : 1
    const ends = pages.flatMap(({ last }) => (last === undefined ? [] : [bufferOf(last)]))
    const end = ends.length === 0 ? undefined : ends.reduce((a, b) => (direction * a.compare(b) <= 0 ? a : b))
    let page: ListedPage = { records: pages[0]!.records, last: end }
    // A single response covers all partitions, and needs no merging.
    if (pages.length > 1) {
      const { records, count, cutAt } = mergeResponses(pages, end, range, this.#partitionOf)
      const rest = { ...range, limit: range.limit - count, bytesMax: range.bytesMax - records.length }
      if (end !== undefined && this.#refill(listRequest, { ...rest, after: end })) return
      page = { records, last: cutAt ?? end }
    }
    this.#listRequests.delete(listRequest)
    listRequest.listed(range.history === undefined ? page : { ...page, history: mergeHistoryInfo(pages, end!) })
  }

  /**
   * Asks one leader for more records, if that leader has returned as many as it was asked for and its last key ends the
   * merged page of results before the page is full. Returns whether a request was sent.
   */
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

/**
 * Returns how many records to request from one leader for a page of `limit` results. On average, the leader holds the
 * fraction `share` of those records. The result is that average plus about two standard deviations.
 */
function limitFor(limit: number, share: number): number {
  const expected = limit * share
  return Math.min(limit, Math.ceil(expected + 2 * Math.sqrt(expected * (1 - share))) + 1)
}

function countOf(records: Uint8Array): number {
  let count = 0
  for (const cursor = new WriteCursor().begin(records); cursor.next();) count++
  return count
}
