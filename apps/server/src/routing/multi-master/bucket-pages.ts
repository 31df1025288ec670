import {
  type CompareRequest,
  type KeyResult,
  majority,
  type QuorumScanHost,
  type QuorumScanRange,
  type ScanCall,
  type ScannedKey,
  type ScannedPage,
  type ScanRequest,
  type ScanRounds,
} from '@caskade/cluster/internal'
import { compareBytes } from '@caskade/engine'
import { bytesOf } from '@caskade/engine/internal'
import { bucketLabel, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { type KeyRange, rangeAfter } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type DeferrableRequest, retryUntilSorted } from '../member/deferrable-request.js'
import type { LocalMember } from '../member/local-member.js'
import type { Deadline } from '../request/request-timeouts.js'
import { tooFewReplicas } from './bucket-keys.js'
import { gatherEntries } from './indexes/entry-requests.js'
import { keyEntriesRequest, ordersKeys } from './indexes/key-index.js'
import type { MultiMaster, ReadOptions } from './multi-master.js'
import { valueBytesIn } from './value-sizes.js'

export interface BucketRange extends Omit<QuorumScanRange, 'bucket'> {
  /** Options for reading the keys on which replicas disagree. Defaults to the bucket's settings. */
  readonly read?: ReadOptions | undefined
  /** Lists the keys in this order, through the key index. By default they come in the order of the store. */
  readonly keyOrder?: 'ascending' | 'descending' | undefined
  /** See `ListedRange.needsKeyIndex`. */
  readonly needsKeyIndex?: boolean | undefined
}

/**
 * A scanned key and the result of reading it. `result` may be absent if the scan asked only for keys (`detail` is
 * `none`).
 */
export type ListedKey = Pick<ScannedKey, 'key' | 'result'>

export interface BucketPage {
  /** The keys that have a value, in `keyOrder`, or by partition and then by hash. May be empty even if more pages follow. */
  readonly found: ListedKey[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

type BucketScanRequest = (ScanRequest | CompareRequest) & DeferrableRequest

/** The values of the keys that need a quorum read are read in parts of this size. */
const readBytesMax = 4 << 20
/** The size of the pages of a scan that stands in for the key index. */
const sortedPage = { limit: 4096, bytesMax: 1 << 20 }
const retryMs = 20
const timeoutMsMin = 1000
/** Time after a failed request during which a member is queried only if no other replica can be used. */
const failedMemberBackoffMs = 5000
/**
 * A bucket scan starts with one partition, and covers more partitions per request while it finds too few keys to fill a
 * page. This is the maximum factor by which that number of partitions grows from one request to the next.
 */
const widthGrowthFactor = 4

interface BucketPagesDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'runtime' | 'partitionOf' | 'partitionCount' | 'buckets' | 'peers' | 'timeouts'
  >
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'readEach'>
}

/**
 * Reads multi-master buckets page by page, with the guarantees of overlapping quorums. Listings, counts, clears and backups
 * all use it. It also answers the scan requests of peers.
 *
 * In the order of the store, one replica scans its records, and others compare them by hash. Only the keys on which they
 * disagree need an individual quorum read. In key order, the key index names candidates, and each is read at a quorum.
 * See docs/internals/cluster/range-jobs.md#multi-master-buckets.
 */
export class BucketPages {
  readonly #deps: BucketPagesDeps
  readonly #localMember: BucketPagesDeps['localMember']
  /** Time of the latest failed request to each member. */
  readonly #failedAtMs = new Map<number, number>()

  constructor(deps: BucketPagesDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    for (const about of ['bucket-scan', 'bucket-compare'])
      deps.localMember.peers.handlers.set(about, (request: BucketScanRequest) => this.#handleRequest(request))
  }

  async next(bucket: MultiMasterBucket, range: BucketRange, deadline?: Deadline): Promise<BucketPage> {
    if (range.keyOrder === undefined) return this.#inStoreOrder(bucket, range, deadline)
    const rest = rangeAfter(range, range.after, range.keyOrder === 'descending')
    const indexed = await this.#fromKeyIndex(bucket, range, rest, deadline)
    return this.#read(bucket, indexed ?? (await this.#sortByScan(bucket, range, rest)), range)
  }

  /** Returns the next candidates, or `undefined` if too few replicas have built the key index. */
  async #fromKeyIndex(
    bucket: MultiMasterBucket,
    { keyOrder, limit, partitions: listed, queriesAll = false, atMajority = false }: BucketRange,
    rest: KeyRange,
    deadline: Deadline | undefined,
  ): Promise<ScannedPage | undefined> {
    const localMember = this.#localMember
    if (!ordersKeys(localMember)) return undefined
    const { number, n, r: bucketR } = bucket.replication
    const reverse = keyOrder === 'descending'
    const partitions = listed.length < localMember.partitionCount ? listed : undefined
    const { quorum, isUsable } = await this.#retry(bucket, deadline, async (timeoutMs) => {
      const quorum = localMember.node.indexes!.quorum(number, true, partitions)
      quorum.atMajority = atMajority
      const page = { reverse, limit: quorum.shareOf(limit), partitions, wallMs: this.#deps.multiMaster.clock.now() }
      const request = keyEntriesRequest(localMember, bucket, rest, page)
      const isComplete = await gatherEntries(localMember, quorum, request, timeoutMs, queriesAll)
      if (quorum.isBuilding && (queriesAll || !isComplete)) return { quorum, isUsable: false }
      return isComplete ? { quorum, isUsable: true } : undefined
    })
    if (!isUsable) return undefined
    const { keys, last } = quorum.candidates(limit, reverse)
    const candidateOf = (key: Uint8Array): ScannedKey => {
      const r = queriesAll ? quorum.readersOf(localMember.partitionOf(key, 0, key.length)) : 0
      return { key, differs: true, r: r > bucketR && r >= majority(n) ? r : undefined }
    }
    return { keys: keys.map(bytesOf).map(candidateOf), last: last === undefined ? undefined : bytesOf(last) }
  }

  /** Finds the next keys without the key index, in one scan of the partitions. It holds at most two pages of keys. */
  async #sortByScan(bucket: MultiMasterBucket, range: BucketRange, rest: KeyRange): Promise<ScannedPage> {
    const { keyOrder, limit, needsKeyIndex } = range
    if (needsKeyIndex)
      throw new RequestError(
        'CASKADE_INDEX_NOT_READY',
        `the nodes are putting the keys of the ${bucketLabel(bucket)} in order: try again later`,
      )
    const direction = keyOrder === 'descending' ? -1 : 1
    const hasValues = range.detail === 'values'
    const scanned = { ...range, ...sortedPage, detail: hasValues ? 'none' : range.detail } as const
    let first: ListedKey[] = []
    let after: Uint8Array | undefined
    let bounds = rest
    do {
      const page = await this.#inStoreOrder(bucket, { ...scanned, ...bounds, after })
      for (const each of page.found) first.push(each)
      first = first.sort((a, b) => direction * compareBytes(a.key, b.key)).slice(0, limit)
      const cutoff = first[limit - 1]?.key
      if (cutoff !== undefined) bounds = rangeAfter(rest, cutoff, direction > 0)
      after = page.last
    } while (after !== undefined)
    return { keys: first.map((each) => ({ ...each, differs: hasValues })), last: first[limit - 1]?.key }
  }

  async #inStoreOrder(bucket: MultiMasterBucket, range: BucketRange, deadline?: Deadline): Promise<BucketPage> {
    const { after, limit, bytesMax } = range
    const first = after === undefined ? 0 : this.#localMember.partitionOf(after, 0, after.length)
    const remaining = range.partitions.filter((partition) => partition >= first)
    const found: ListedKey[] = []
    let bytes = 0
    for (let width = 1, done = 0; remaining.length > 0;) {
      const rest = {
        ...range,
        partitions: remaining.splice(0, width),
        limit: limit - found.length,
        bytesMax: bytesMax - bytes,
      }
      const page = await this.#read(bucket, await this.#scan(bucket, rest, deadline), rest)
      for (const each of page.found) found.push(each)
      if (page.last !== undefined) return { found, last: page.last }
      bytes += page.bytes
      done += width
      width = Math.min(widthGrowthFactor * width, Math.ceil((done * (limit - found.length)) / found.length))
    }
    return { found, last: undefined }
  }

  /**
   * Completes a page of scan results by quorum-reading the keys that are flagged as differing. The page is truncated at
   * `limit` keys or `bytesMax` bytes.
   */
  async #read(
    bucket: MultiMasterBucket,
    { keys: scanned, last }: ScannedPage,
    range: Pick<BucketRange, 'limit' | 'bytesMax' | 'detail' | 'read' | 'atMajority' | 'keyOrder'>,
  ): Promise<BucketPage & { readonly bytes: number }> {
    const { limit, bytesMax, detail } = range
    const isHeadOnly = range.keyOrder !== undefined && detail !== 'values' && !range.atMajority
    const read: ReadOptions = {
      ...range.read,
      // A read for an update asks a majority, and leaves its result on one.
      ...(range.atMajority && { isForUpdate: true }),
      ...(isHeadOnly && { isHeadOnly }),
      widensTo: 'reachable',
    }
    // A write with an unknown outcome may have left a record under a key that now belongs to a nested bucket.
    const keys = scanned.filter(
      ({ key }) => this.#localMember.buckets?.stored.of(key)?.multiMaster === bucket.multiMaster,
    )
    const differing = keys.filter(({ differs }) => differs)
    const found: ListedKey[] = []
    let results: KeyResult[] = []
    let bytes = 0
    for (const { key, differs, result: agreed } of keys) {
      if (differs && results.length === 0) {
        const reads = differing.slice(0, limit - found.length).map(({ key, r }) => {
          const options: ReadOptions = { ...read, ...(r && { r }) }
          return { bucket, key, options }
        })
        results = await this.#deps.multiMaster.readEach(reads, readBytesMax)
        differing.splice(0, results.length)
      }
      const result = differs ? results.shift() : agreed
      if (result !== undefined && result.status !== 'ok') continue
      found.push({ key, result })
      bytes += key.length + (detail === 'values' ? valueBytesIn(result) : 0)
      if (found.length >= limit || bytes >= bytesMax) return { found, last: key, bytes }
    }
    return { found, last, bytes }
  }

  #scan(bucket: MultiMasterBucket, range: BucketRange, deadline: Deadline | undefined): Promise<ScannedPage> {
    const { node, runtime } = this.#localMember
    const host: QuorumScanHost = {
      wallMs: this.#deps.multiMaster.clock.now,
      hasFailed: (member) =>
        runtime.nowMs() < (this.#failedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) + failedMemberBackoffMs,
    }
    return this.#retry(bucket, deadline, (timeoutMs) =>
      this.#run(node.scans!.page(host, { ...range, bucket: bucket.replication.number }), timeoutMs),
    )
  }

  /** Repeats `attempt` until it has a result. */
  async #retry<Result>(
    bucket: MultiMasterBucket,
    deadline: Deadline | undefined,
    attempt: (timeoutMs: number) => Promise<Result | undefined>,
  ): Promise<Result> {
    const { node, runtime, timeouts } = this.#localMember
    const { clock } = this.#deps.multiMaster
    const deadlineMs = runtime.nowMs() + (deadline ?? timeouts.deadline()).timeoutMs
    if (!clock.isKnown) await clock.ready(bucket.replication.r > 1, deadlineMs)
    const beganMs = runtime.nowMs()
    // Yield to the event loop. A scan that needs no response from a peer would otherwise never let other clients be
    // served.
    await runtime.nextTurn()
    do {
      // The timeout grows with each attempt, so that a replica with a slow disk can finish.
      const result = await attempt(Math.max(timeoutMsMin, runtime.nowMs() - beganMs))
      if (result !== undefined) return result
      await runtime.sleep(retryMs)
    } while (runtime.nowMs() < deadlineMs && !node.isClosed)
    throw tooFewReplicas(bucket)
  }

  async #run<Result>(rounds: ScanRounds<Result>, timeoutMs: number): Promise<Result> {
    for (let round = rounds.next(); ; round = rounds.next()) {
      if (round.done) return round.value
      await Promise.all(round.value.map((request) => this.#send(request, timeoutMs)))
    }
  }

  async #send({ member, request, onResponse }: ScanCall, timeoutMs: number): Promise<void> {
    const localMember = this.#localMember
    const response = await retryUntilSorted(localMember.runtime, (canWait) =>
      localMember.peers.callMember<Parameters<typeof onResponse>[0] | null>(
        member,
        { ...request, canWait } as BucketScanRequest,
        timeoutMs,
      ),
    )
    if (response === undefined) this.#failedAtMs.set(member, localMember.runtime.nowMs())
    else onResponse(response)
  }

  #handleRequest(request: BucketScanRequest): unknown {
    const { node } = this.#localMember
    if (node.isClosed) return undefined
    if (request.canWait && node.replicaStore?.prepareScan?.() === false) return null
    return node.scans?.handleRequest(request, this.#deps.multiMaster.clock.now())
  }
}
