import type { KeyResult } from '@caskade/cluster'
import type {
  CompareRequest,
  QuorumScanHost,
  QuorumScanRange,
  ScanCall,
  ScannedKey,
  ScannedPage,
  ScanRequest,
  ScanRounds,
} from '@caskade/cluster/internal'
import { compareBytes, prefixSuccessor } from '@caskade/engine'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { type DeferrableRequest, whenSorted } from '../deferrable-request.js'
import type { Partitions } from '../partitions.js'
import { tooFewReplicas } from './bucket-keys.js'
import type { ReadOptions } from './multi-master.js'

export interface BucketRange extends Omit<QuorumScanRange, 'bucket'> {
  /** For the keys on which the owners differ. Absent: as the bucket says. */
  readonly read?: ReadOptions | undefined
}

/** With the detail `none`, `result` may be absent. */
export type ListedKey = Pick<ScannedKey, 'key' | 'result'>

export interface BucketPage {
  /** The keys that have a value, by partition and then in the order of their hashes. There may be none, although others follow. */
  readonly found: ListedKey[]
  /** The next page begins after this key. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

type BucketScanRequest = (ScanRequest | CompareRequest) & DeferrableRequest

/** Number of concurrent quorum reads. The size of their values is not known before. */
const concurrentReadsMax = 64
const retryMs = 20
const timeoutMsMin = 1000
/** For this long after a failed question, a member is asked only if no other one will do. */
const avoidedMs = 5000
/** While partitions turn out to be short, each scan takes up to this many times more of them. */
const widthGrowthFactor = 4

const valueBytesOf = (result: KeyResult | undefined): number =>
  result?.status === 'ok' ? result.values.reduce((sum, { value }) => sum + value.length, 0) : 0

/** Reads multi-master buckets page by page, with the guarantees of quorum reads: docs/cluster/range-jobs.md#multi-master-buckets. */
export class BucketPages {
  readonly #partitions: Partitions
  /** By member. */
  readonly #failedAtMs = new Map<number, number>()

  constructor(partitions: Partitions) {
    this.#partitions = partitions
    for (const about of ['bucket-scan', 'bucket-compare'])
      partitions.requestHandlers.set(about, (request: BucketScanRequest) => this.#handleRequest(request))
  }

  async next(bucket: MultiMasterBucket, range: BucketRange): Promise<BucketPage> {
    if (!this.#partitions.hasBucketJobs) return this.#nextFromAllNodes(bucket, range)
    const { after, limit, bytesMax } = range
    const first = after === undefined ? 0 : this.#partitions.of(after, 0, after.length)
    const remaining = range.partitions.filter((partition) => partition >= first)
    const found: ListedKey[] = []
    let bytes = 0
    for (let width = 1, done = 0; remaining.length > 0; ) {
      const rest = {
        ...range,
        partitions: remaining.splice(0, width),
        limit: limit - found.length,
        bytesMax: bytesMax - bytes,
      }
      const page = await this.read(bucket, await this.#scan(bucket, rest), rest)
      for (const each of page.found) found.push(each)
      if (page.last !== undefined) return { found, last: page.last }
      bytes += page.bytes
      done += width
      width = Math.min(widthGrowthFactor * width, Math.ceil((done * (limit - found.length)) / found.length))
    }
    return { found, last: undefined }
  }

  /** Reads the keys on which the owners differ at a quorum, and ends the page at its limits. */
  async read(
    bucket: MultiMasterBucket,
    { keys, last }: ScannedPage,
    { limit, bytesMax, detail, read }: Pick<BucketRange, 'limit' | 'bytesMax' | 'detail' | 'read'>,
  ): Promise<BucketPage & { readonly bytes: number }> {
    const differing = keys.filter(({ differs }) => differs)
    const found: ListedKey[] = []
    let results: KeyResult[] = []
    let bytes = 0
    for (const { key, differs, result: agreed } of keys) {
      if (differs && results.length === 0) {
        const batch = differing.splice(0, concurrentReadsMax)
        results = await Promise.all(
          batch.map(({ key, r }) => this.#partitions.multiMaster.read(bucket, key, { ...read, ...(r && { r }) })),
        )
      }
      const result = differs ? results.shift() : agreed
      if (result !== undefined && result.status !== 'ok') continue
      found.push({ key, result })
      bytes += key.length + (detail === 'values' ? valueBytesOf(result) : 0)
      if (found.length >= limit || bytes >= bytesMax) return { found, last: key, bytes }
    }
    return { found, last, bytes }
  }

  /** Before protocol 9, all nodes list their keys, and each key is read at a quorum. */
  async #nextFromAllNodes(bucket: MultiMasterBucket, range: BucketRange): Promise<BucketPage> {
    const { after, gte, lt, limit } = range
    const partitions = new Set(range.partitions)
    const end = prefixSuccessor(gte)
    const isPrefix = lt !== undefined && end !== undefined && compareBytes(lt, end) === 0
    const listed = await this.#partitions.bucketKeys.next(bucket, isPrefix ? gte : bucket.bytes, after, limit)
    const keys = listed
      .filter((key) => compareBytes(key, gte) >= 0 && (lt === undefined || compareBytes(key, lt) < 0))
      .filter((key) => partitions.has(this.#partitions.of(key, 0, key.length)))
      .map((key) => ({ key, differs: true }))
    return this.read(bucket, { keys, last: listed.at(-1) }, range)
  }

  async #scan(bucket: MultiMasterBucket, range: BucketRange): Promise<ScannedPage> {
    const { node, runtime, multiMaster } = this.#partitions
    const { deadlineMs } = multiMaster
    const beganMs = runtime.nowMs()
    const host: QuorumScanHost = {
      wallMs: () => node.records.clock.now(),
      hasFailed: (member) => runtime.nowMs() < (this.#failedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) + avoidedMs,
    }
    // Other clients are served, also if there is no other node to wait for.
    await runtime.nextTurn()
    do {
      // An owner with a slow disk gets more time in each attempt.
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
    const partitions = this.#partitions
    const response = await whenSorted(partitions.runtime, (canWait) =>
      partitions.callMember<Parameters<typeof onResponse>[0] | null>(
        member,
        { ...request, canWait } as BucketScanRequest,
        timeoutMs,
      ),
    )
    if (response === undefined) this.#failedAtMs.set(member, partitions.runtime.nowMs())
    else onResponse(response)
  }

  #handleRequest(request: BucketScanRequest): unknown {
    const { node } = this.#partitions
    if (node.isClosed) return undefined
    if (request.canWait && node.replicaStore?.prepareScan?.() === false) return null
    return node.scans?.handleRequest(request, node.records.clock.now())
  }
}
