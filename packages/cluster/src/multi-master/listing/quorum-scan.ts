import { compareBytes } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { resultOfRead } from '../replication/key-result.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { countBits, majority, mayMissWrites } from '../replication/quorum.js'
import { bitOf, type Route, type RoutingTable } from '../replication/route.js'
import { clientKeyOf, partitionOf, storedKey } from '../replication/stored-key.js'
import {
  type CompareRequest,
  type CompareResponse,
  decodeScannedRecords,
  encodeHashes,
  type ScanDetail,
  type ScannedRecord,
  type ScanRange,
  type ScanRequest,
  type ScanResponse,
  scanKeyOf,
  scanKeyText,
} from './scan-format.js'
import { isScanComplete, reachableIn, type ScanProgress } from './scan-quorum.js'

/** The part of a bucket to scan. All keys are client keys, without the storage prefix. */
export interface QuorumScanRange {
  /** Number of the bucket. */
  readonly bucket: number
  /** The partitions to scan, in ascending order. */
  readonly partitions: readonly number[]
  readonly after: Uint8Array | undefined
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly detail: ScanDetail
  /** Maximum number of records in each replica's response. `bytesMax` limits their size. */
  readonly limit: number
  readonly bytesMax: number
  /** Whether to compare with all live replicas, not just a read quorum. */
  readonly queriesAll?: boolean | undefined
  /** Whether at least a majority must respond, whatever the bucket's `r`. Such a scan sees every published state. */
  readonly atMajority?: boolean | undefined
}

export interface QuorumScanHost {
  readonly wallMs: () => number
  /** Whether a request to the member has failed recently. Such a member is queried last. */
  hasFailed(member: MemberNumber): boolean
}

export interface ScannedKey {
  readonly key: Uint8Array
  /**
   * Whether the replicas disagree, so that the caller must read the key at a quorum, widened to the reachable
   * replicas. If false, a quorum agrees that the
   * key has a value.
   */
  readonly differs: boolean
  /**
   * The read quorum with which the caller must read this key. It is the number of replicas that responded to the scan,
   * and is set only for scans of all live replicas (`queriesAll`). Absent if that number does not exceed the bucket's
   * own r, or is less than a majority.
   */
  readonly r?: number | undefined
  /**
   * The result that a quorum read would return, reduced to the requested `detail`. Absent if the replicas disagree or
   * the detail is `none`.
   */
  readonly result?: KeyResult | undefined
}

export interface ScannedPage {
  readonly keys: ScannedKey[]
  /**
   * The key up to which this page of results is complete, or `undefined` if the scan reached the end of the partitions.
   */
  readonly last: Uint8Array | undefined
}

/** A request to a replica, which may be this node. The caller sends it, and passes any response to `onResponse`. */
export interface ScanCall {
  readonly member: MemberNumber
  readonly request: ScanRequest | CompareRequest
  onResponse(response: ScanResponse | CompareResponse): void
}

/**
 * A generator that yields rounds of requests. The caller resumes it once every request of a round has been answered or
 * abandoned.
 */
export type ScanRounds<Result> = Generator<ScanCall[], Result, undefined>

type Position = Pick<ScannedRecord, 'partition' | 'key'>

interface PartitionProgress extends ScanProgress {
  /** The mask of the replicas that were queried. */
  queried: number
}

const comparePositions = (a: Position, b: Position): number => a.partition - b.partition || compareBytes(a.key, b.key)

/**
 * Reads one page of a bucket with the guarantees of quorum reads
 * (docs/internals/cluster/range-jobs.md#multi-master-buckets). `BucketScans` creates one instance per page.
 *
 * As in a digest read, one replica of each partition returns its records, and further replicas compare their own
 * against the hashes until a read quorum has responded. If the bucket's quorums do not overlap, it goes on until the
 * replicas have every acknowledged write, or no other is reachable. The scan repairs nothing: it flags differing keys
 * for the caller to read.
 */
export class QuorumScan {
  readonly #deps: MultiMasterDeps
  readonly #routes: RoutingTable
  readonly #host: QuorumScanHost
  readonly #range: QuorumScanRange
  readonly #bucket: Bucket
  readonly #baseRequest: Omit<ScanRange, 'partitions'>
  readonly #progress = new Map<number, PartitionProgress>()
  #records: ScannedRecord[] = []
  readonly #differing = new Set<ScannedRecord>()
  /**
   * Keys on which the replicas disagree: one replica returned its records, and another reported that its own record of
   * the key matches none of their hashes.
   */
  readonly #extra: Position[] = []
  #last: Position | undefined

  constructor(deps: MultiMasterDeps, host: QuorumScanHost, range: QuorumScanRange) {
    const { bucket, after, gte, lt } = range
    this.#deps = deps
    this.#routes = deps.routes
    this.#host = host
    this.#range = range
    this.#bucket = deps.routes.bucketByNumber(bucket)!
    this.#baseRequest = {
      epoch: deps.routes.epoch,
      bucket,
      after: after && scanKeyText(storedKey(bucket, after)),
      gte: scanKeyText(gte),
      lt: lt && scanKeyText(lt),
    }
    for (const partition of range.partitions)
      this.#progress.set(partition, {
        route: deps.routes.route(partition, this.#bucket.n),
        queried: 0,
        responded: 0,
        unverified: 0,
        refused: 0,
      })
  }

  /** Runs the scan. Returns the page, or `undefined` if too few replicas responded. */
  *run(): ScanRounds<ScannedPage | undefined> {
    const isScanned = yield* this.#queryUntil(
      ({ responded }) => responded !== 0,
      ({ route }) => route.readSets[0]!,
      (member, partitions) => this.#scan(member, partitions),
    )
    if (!isScanned) return undefined
    this.#records = this.#records.sort((a, b) => a.partition - b.partition).filter((each) => this.#isInPage(each))
    yield* this.#queryUntil(
      (progress) => this.#range.queriesAll !== true && this.#isComplete(progress),
      ({ route, unverified }) =>
        mayMissWrites(this.#bucket) || unverified !== 0 ? reachableIn(this.#deps, route) : route.membersMask,
      (member, partitions) => this.#compare(member, partitions),
    )
    return this.#partitionsInPage.every((progress) => this.#isComplete(progress)) ? this.#page() : undefined
  }

  /** The partitions up to and including the one in which the page of results currently ends. */
  get #partitionsInPage(): PartitionProgress[] {
    const lastPartition = this.#last?.partition ?? Number.POSITIVE_INFINITY
    return [...this.#progress.values()].filter(({ route }) => route.partition <= lastPartition)
  }

  #isComplete(progress: PartitionProgress): boolean {
    return isScanComplete(this.#deps, this.#bucket, progress, this.#range.atMajority)
  }

  /**
   * In each round, queries one more replica for each unfinished partition. Returns false if a partition runs out of
   * replicas.
   */
  *#queryUntil(
    isDone: (progress: PartitionProgress) => boolean,
    candidates: (progress: PartitionProgress) => number,
    makeCall: (member: MemberNumber, partitions: number[]) => ScanCall,
  ): ScanRounds<boolean> {
    for (;;) {
      const unfinished = this.#partitionsInPage.filter((progress) => !isDone(progress))
      const partitionsOf = new Map<MemberNumber, number[]>()
      for (const progress of unfinished) {
        const { route } = progress
        const member = this.#bestReplica(route, candidates(progress) & ~progress.queried)
        if (member === undefined) continue
        progress.queried |= bitOf(route, member)
        if (partitionsOf.get(member)?.push(route.partition) === undefined) partitionsOf.set(member, [route.partition])
      }
      if (partitionsOf.size === 0) return unfinished.length === 0
      yield Array.from(partitionsOf, ([member, partitions]) => makeCall(member, partitions))
    }
  }

  /**
   * Picks the next replica to query: this node first, then responsive replicas. Among equally good replicas, the choice
   * rotates with the partition number, which spreads the load.
   */
  #bestReplica(route: Route, candidates: number): MemberNumber | undefined {
    const { self, peers } = this.#deps
    const rankOf = (member: MemberNumber): number => {
      if (member === self) return -1
      const isSuspected = peers.suspicionOf(member) > 0 || this.#host.hasFailed(member)
      return 2 * Number(isSuspected) + Number((bitOf(route, member) & route.readSets[0]!) === 0)
    }
    const { members } = route
    const first = route.partition % members.length
    return [...members.slice(first), ...members.slice(0, first)]
      .filter((member) => (bitOf(route, member) & candidates) !== 0 && isAlive(this.#deps, member))
      .sort((a, b) => rankOf(a) - rankOf(b))[0]
  }

  #scan(member: MemberNumber, partitions: number[]): ScanCall {
    const { detail, limit, bytesMax } = this.#range
    return {
      member,
      request: { ...this.#baseRequest, about: 'bucket-scan', partitions, detail, limit, bytesMax },
      onResponse: (response: ScanResponse) => {
        const responded = this.#recordResponse(member, partitions, response)
        for (const record of decodeScannedRecords(response.records)) {
          if (!responded.has(record.partition)) continue
          this.#records.push(record)
          if (record.hash === 0) this.#differing.add(record)
        }
      },
    }
  }

  #compare(member: MemberNumber, partitions: number[]): ScanCall {
    const queried = new Set(partitions)
    const records = this.#records.filter(({ partition }) => queried.has(partition))
    const last = this.#last && scanKeyText(this.#last.key)
    return {
      member,
      request: { ...this.#baseRequest, about: 'bucket-compare', partitions, last, hashes: encodeHashes(records) },
      onResponse: (response: CompareResponse) => {
        const responded = this.#recordResponse(member, partitions, response)
        for (const record of response.missing.map((index) => records[index]!))
          if (responded.has(record.partition)) this.#differing.add(record)
        for (const text of response.extra) this.#extra.push(this.#positionOf(text))
      },
    }
  }

  /**
   * Records a replica's response. If the response ends at an earlier key than the page of results does so far, the page
   * is shortened to end at that key. Returns the partitions that the replica could read.
   */
  #recordResponse(
    member: MemberNumber,
    queried: number[],
    { last, refused, unverified }: ScanResponse | CompareResponse,
  ): Set<number> {
    const end = last === undefined ? undefined : this.#positionOf(last)
    if (end !== undefined && this.#isInPage(end)) this.#last = end
    const partitions = new Set(queried.filter((partition) => !refused.includes(partition)))
    for (const partition of queried) {
      const progress = this.#progress.get(partition)!
      progress[partitions.has(partition) ? 'responded' : 'refused'] |= bitOf(progress.route, member)
      if (partitions.has(partition) && unverified?.includes(partition))
        progress.unverified |= bitOf(progress.route, member)
    }
    return partitions
  }

  #positionOf(text: string): Position {
    const key = scanKeyOf(text)
    return { partition: partitionOf(key, this.#routes.topology.partitions), key }
  }

  #isInPage(position: Position): boolean {
    return this.#last === undefined || comparePositions(position, this.#last) <= 0
  }

  #differingKey({ partition, key }: Position): ScannedKey {
    const { route, responded } = this.#progress.get(partition)!
    const r = countBits(responded & route.readSets[0]!)
    const isWider = this.#range.queriesAll === true && r > this.#bucket.r && r >= majority(route.n)
    return { key: clientKeyOf(key), differs: true, r: isWider ? r : undefined }
  }

  #page(): ScannedPage {
    const wallMs = this.#host.wallMs()
    const extra = this.#extra.filter((each) => this.#isInPage(each)).sort(comparePositions)
    const keys: ScannedKey[] = []
    let next = 0
    /**
     * Adds to the results the keys in `extra` that sort before `record`, each once and flagged as differing. `extra`
     * holds the keys for which another replica has a different record. Returns whether the key of `record` is among
     * them.
     */
    const addExtra = (record: Position | undefined): boolean => {
      let hasKey = false
      for (; next < extra.length; next++) {
        const order = record === undefined ? -1 : comparePositions(extra[next]!, record)
        if (order > 0) break
        if (order === 0) hasKey = true
        else if (next === 0 || comparePositions(extra[next - 1]!, extra[next]!) !== 0)
          keys.push(this.#differingKey(extra[next]!))
      }
      return hasKey
    }
    for (const scanned of this.#records) {
      if (!this.#isInPage(scanned)) break
      const { key, record } = scanned
      if (addExtra(scanned) || this.#differing.has(scanned)) {
        keys.push(this.#differingKey(scanned))
        continue
      }
      const hasResult = record.length > 0
      const result = hasResult
        ? resultOfRead({ key, bucket: this.#bucket }, record, this.#deps.merges, wallMs)
        : undefined
      keys.push({ key: clientKeyOf(key), differs: false, result })
    }
    addExtra(undefined)
    return { keys, last: this.#last && clientKeyOf(this.#last.key) }
  }
}
