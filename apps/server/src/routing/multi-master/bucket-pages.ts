import type {
  CompareRequest,
  KeyResult,
  QuorumScanHost,
  QuorumScanRange,
  ScanCall,
  ScannedKey,
  ScannedPage,
  ScanRequest,
  ScanRounds,
} from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { type DeferrableRequest, retryUntilSorted } from '../member/deferrable-request.js'
import type { LocalMember } from '../member/local-member.js'
import type { Deadline } from '../request/request-timeouts.js'
import { tooFewReplicas } from './bucket-keys.js'
import type { MultiMaster, ReadOptions } from './multi-master.js'
import { valueBytesIn } from './value-sizes.js'

export interface BucketRange extends Omit<QuorumScanRange, 'bucket'> {
  /** Options for reading the keys on which replicas disagree. Defaults to the bucket's settings. */
  readonly read?: ReadOptions | undefined
}

/**
 * A scanned key and the result of reading it. `result` may be absent if the scan asked only for keys (`detail` is
 * `none`).
 */
export type ListedKey = Pick<ScannedKey, 'key' | 'result'>

export interface BucketPage {
  /** The keys that have a value, ordered by partition and then by hash. May be empty even if more pages follow. */
  readonly found: ListedKey[]
  /** The key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

type BucketScanRequest = (ScanRequest | CompareRequest) & DeferrableRequest

/** The values of the keys on which replicas disagree are read in parts of this size. */
const readBytesMax = 4 << 20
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
  readonly localMember: Pick<LocalMember, 'node' | 'runtime' | 'partitionOf' | 'buckets' | 'peers' | 'timeouts'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'readEach'>
}

/**
 * Reads multi-master buckets page by page, with the guarantees of overlapping quorums. Listings, counts, clears and backups
 * all use it. It also answers the scan requests of peers.
 *
 * One replica scans its records, and others compare them by hash. Only the keys on which they disagree need an
 * individual quorum read. See docs/internals/cluster/range-jobs.md#multi-master-buckets.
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
   * Completes a page of scan results by quorum-reading the keys on which replicas disagree. The page is truncated at
   * `limit` keys or `bytesMax` bytes.
   */
  async #read(
    bucket: MultiMasterBucket,
    { keys: scanned, last }: ScannedPage,
    range: Pick<BucketRange, 'limit' | 'bytesMax' | 'detail' | 'read' | 'atMajority'>,
  ): Promise<BucketPage & { readonly bytes: number }> {
    const { limit, bytesMax, detail } = range
    // A read for an update asks a majority, and leaves its result on one.
    const read = range.atMajority ? { ...range.read, isForUpdate: true } : range.read
    // A write with an unknown outcome may have left a record under a key that now belongs to a nested bucket.
    const keys = scanned.filter(({ key }) => this.#localMember.buckets?.stored.of(key)?.prefix === bucket.prefix)
    const differing = keys.filter(({ differs }) => differs)
    const found: ListedKey[] = []
    let results: KeyResult[] = []
    let bytes = 0
    for (const { key, differs, result: agreed } of keys) {
      if (differs && results.length === 0) {
        const reads = differing.slice(0, limit - found.length).map(({ key, r }) => {
          const options: ReadOptions = { ...read, ...(r && { r }), widensTo: 'reachable' }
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

  async #scan(
    bucket: MultiMasterBucket,
    range: BucketRange,
    deadline: Deadline = this.#localMember.timeouts.deadline(),
  ): Promise<ScannedPage> {
    const { node, runtime } = this.#localMember
    const { multiMaster } = this.#deps
    const deadlineMs = runtime.nowMs() + deadline.timeoutMs
    if (!multiMaster.clock.isKnown) await multiMaster.clock.ready(bucket.replication.r > 1, deadlineMs)
    const beganMs = runtime.nowMs()
    const host: QuorumScanHost = {
      wallMs: multiMaster.clock.now,
      hasFailed: (member) =>
        runtime.nowMs() < (this.#failedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) + failedMemberBackoffMs,
    }
    // Yield to the event loop. A scan that needs no response from a peer would otherwise never let other clients be
    // served.
    await runtime.nextTurn()
    do {
      // The timeout grows with each attempt, so that a replica with a slow disk can finish.
      const timeoutMs = Math.max(timeoutMsMin, runtime.nowMs() - beganMs)
      const page = await this.#run(node.scans!.page(host, { ...range, bucket: bucket.replication.number }), timeoutMs)
      if (page !== undefined) return page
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
