import { compareBytes } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { readAnswer } from '../replication/answer.js'
import { answersNeeded, count, majority, met, reached } from '../replication/quorum.js'
import { bitOf, type Route, type RoutingTable } from '../replication/route.js'
import { isAlive, type SharedParts } from '../replication/shared-parts.js'
import { clientKeyOf, partitionOf, storedKey } from '../replication/stored-key.js'
import {
  type CompareAnswer,
  type CompareQuestion,
  decodeScannedRecords,
  encodeHashes,
  type ScanAnswer,
  type ScanDetail,
  type ScannedRecord,
  type ScanQuestion,
  type ScanRange,
  scanKeyOf,
  scanKeyText,
} from './scan-format.js'

/** The wanted part of a bucket. All keys are those of clients. */
export interface QuorumScanRange {
  /** Number of the bucket. */
  readonly bucket: number
  /** Ascending. */
  readonly partitions: readonly number[]
  readonly after: Uint8Array | undefined
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly detail: ScanDetail
  /** For the answer of each owner. */
  readonly limit: number
  readonly bytesMax: number
  /** Also compares with the living owners that the quorum does not need. */
  readonly asksAll?: boolean | undefined
}

export interface QuorumScanHost {
  readonly wallMs: () => number
  /** Whether an earlier question to the member has failed recently. Such a member is asked last. */
  hasFailed(member: MemberNumber): boolean
}

export interface ScannedKey {
  readonly key: Uint8Array
  /** True: the owners differ, so the caller must read the key at a quorum. False: the key has a value at a quorum. */
  readonly differs: boolean
  /** With `asksAll`: a read needs this r to ask all owners that have answered. Absent: the bucket's r does that, or no r can. */
  readonly r?: number | undefined
  /** What a quorum read would return, as far as the detail goes. Absent if the owners differ, and with the detail `none`. */
  readonly result?: KeyResult | undefined
}

export interface ScannedPage {
  readonly keys: ScannedKey[]
  /** The page is complete up to this key. `undefined`: to the end of the partitions. */
  readonly last: Uint8Array | undefined
}

/** A question to an owner, which may be this node. The caller passes on the answer, if one comes. */
export interface ScanRequest {
  readonly member: MemberNumber
  readonly question: ScanQuestion | CompareQuestion
  onAnswer(answer: ScanAnswer | CompareAnswer): void
}

/** Yields rounds of requests. It may go on when all of a round are answered or given up. */
export type ScanRounds<Result> = Generator<ScanRequest[], Result, undefined>

type Position = Pick<ScannedRecord, 'partition' | 'key'>

/** Bit i of each mask stands for `route.members[i]`. */
interface Owners {
  readonly route: Route
  asked: number
  answered: number
}

const comparePositions = (a: Position, b: Position): number => a.partition - b.partition || compareBytes(a.key, b.key)

/**
 * Reads one page of a bucket with the guarantees of quorum reads (docs/cluster/range-jobs.md#multi-master-buckets). One owner of
 * each partition scans its records, and further owners compare their own with the hashes of these, until a read quorum has answered.
 */
export class QuorumScan {
  readonly #parts: SharedParts
  readonly #routes: RoutingTable
  readonly #host: QuorumScanHost
  readonly #range: QuorumScanRange
  readonly #bucket: Bucket
  readonly #question: Omit<ScanRange, 'partitions'>
  readonly #owners = new Map<number, Owners>()
  #records: ScannedRecord[] = []
  readonly #differing = new Set<ScannedRecord>()
  /** Keys that only the comparing owners have reported. */
  readonly #extra: Position[] = []
  #last: Position | undefined

  constructor(parts: SharedParts, host: QuorumScanHost, range: QuorumScanRange) {
    const { bucket, after, gte, lt } = range
    this.#parts = parts
    this.#routes = parts.routes
    this.#host = host
    this.#range = range
    this.#bucket = parts.routes.bucketNumbered(bucket)!
    this.#question = {
      epoch: parts.routes.epoch,
      bucket,
      after: after && scanKeyText(storedKey(bucket, after)),
      gte: scanKeyText(gte),
      lt: lt && scanKeyText(lt),
    }
    for (const partition of range.partitions)
      this.#owners.set(partition, { route: parts.routes.route(partition, this.#bucket.n), asked: 0, answered: 0 })
  }

  /** `undefined`: too few owners have answered. */
  *run(): ScanRounds<ScannedPage | undefined> {
    const isScanned = yield* this.#askUntil(
      ({ answered }) => answered !== 0,
      ({ route }) => route.readSets[0]!,
      (member, partitions) => this.#scan(member, partitions),
    )
    if (!isScanned) return undefined
    this.#records = this.#records.sort((a, b) => a.partition - b.partition).filter((each) => this.#isInPage(each))
    yield* this.#askUntil(
      (owners) => this.#range.asksAll !== true && this.#hasQuorum(owners),
      ({ route }) => route.everyone,
      (member, partitions) => this.#compare(member, partitions),
    )
    return this.#open.every((owners) => this.#hasQuorum(owners)) ? this.#page() : undefined
  }

  /** The partitions that the page reaches. */
  get #open(): Owners[] {
    const lastPartition = this.#last?.partition ?? Number.POSITIVE_INFINITY
    return [...this.#owners.values()].filter(({ route }) => route.partition <= lastPartition)
  }

  /** As for a read: enough owners have answered, and every later quorum read includes one of them. */
  #hasQuorum({ route, answered }: Owners): boolean {
    const r = Math.min(this.#bucket.r, this.#bucket.n)
    return (
      reached(route.readSets, answered, answersNeeded(route.n, r)) && (r === 1 || met(route.writeSets, answered, r))
    )
  }

  /** In each round, asks one more owner for each partition that is not done. False: some partition has no owner left. */
  *#askUntil(
    isDone: (owners: Owners) => boolean,
    candidates: (owners: Owners) => number,
    ask: (member: MemberNumber, partitions: number[]) => ScanRequest,
  ): ScanRounds<boolean> {
    for (;;) {
      const lacking = this.#open.filter((owners) => !isDone(owners))
      const partitionsOf = new Map<MemberNumber, number[]>()
      for (const owners of lacking) {
        const { route } = owners
        const member = this.#best(route, candidates(owners) & ~owners.asked)
        if (member === undefined) continue
        owners.asked |= bitOf(route, member)
        if (partitionsOf.get(member)?.push(route.partition) === undefined) partitionsOf.set(member, [route.partition])
      }
      if (partitionsOf.size === 0) return lacking.length === 0
      yield Array.from(partitionsOf, ([member, partitions]) => ask(member, partitions))
    }
  }

  /** This node first, then responsive owners. The order of equal ones differs by partition, which spreads the work. */
  #best(route: Route, candidates: number): MemberNumber | undefined {
    const { self, peers } = this.#parts
    const rankOf = (member: MemberNumber): number => {
      if (member === self) return -1
      const isDoubted = peers.doubtOf(member) > 0 || this.#host.hasFailed(member)
      return 2 * Number(isDoubted) + Number((bitOf(route, member) & route.readSets[0]!) === 0)
    }
    const { members } = route
    const first = route.partition % members.length
    return [...members.slice(first), ...members.slice(0, first)]
      .filter((member) => (bitOf(route, member) & candidates) !== 0 && isAlive(this.#parts, member))
      .sort((a, b) => rankOf(a) - rankOf(b))[0]
  }

  #scan(member: MemberNumber, partitions: number[]): ScanRequest {
    const { detail, limit, bytesMax } = this.#range
    return {
      member,
      question: { ...this.#question, about: 'bucket-scan', partitions, detail, limit, bytesMax },
      onAnswer: (answer: ScanAnswer) => {
        const answered = this.#note(member, partitions, answer)
        for (const record of decodeScannedRecords(answer.records)) {
          if (!answered.has(record.partition)) continue
          this.#records.push(record)
          if (record.hash === 0) this.#differing.add(record)
        }
      },
    }
  }

  #compare(member: MemberNumber, partitions: number[]): ScanRequest {
    const asked = new Set(partitions)
    const records = this.#records.filter(({ partition }) => asked.has(partition))
    const last = this.#last && scanKeyText(this.#last.key)
    return {
      member,
      question: { ...this.#question, about: 'bucket-compare', partitions, last, hashes: encodeHashes(records) },
      onAnswer: (answer: CompareAnswer) => {
        const answered = this.#note(member, partitions, answer)
        for (const record of answer.missing.map((index) => records[index]!))
          if (answered.has(record.partition)) this.#differing.add(record)
        for (const text of answer.extra) this.#extra.push(this.#positionOf(text))
      },
    }
  }

  /** Returns the partitions for which the answer counts. */
  #note(member: MemberNumber, asked: number[], { last, refused }: ScanAnswer | CompareAnswer): Set<number> {
    const end = last === undefined ? undefined : this.#positionOf(last)
    if (end !== undefined && this.#isInPage(end)) this.#last = end
    const partitions = new Set(asked.filter((partition) => !refused.includes(partition)))
    for (const partition of partitions) {
      const owners = this.#owners.get(partition)!
      owners.answered |= bitOf(owners.route, member)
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
    const { route, answered } = this.#owners.get(partition)!
    const r = count(answered & route.readSets[0]!)
    const isWider = this.#range.asksAll === true && r > this.#bucket.r && r >= majority(route.n)
    return { key: clientKeyOf(key), differs: true, r: isWider ? r : undefined }
  }

  #page(): ScannedPage {
    const wallMs = this.#host.wallMs()
    const extra = this.#extra.filter((each) => this.#isInPage(each)).sort(comparePositions)
    const keys: ScannedKey[] = []
    let next = 0
    /** Adds the extra keys before the record, each once. Returns whether its own key is one of them. */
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
        ? readAnswer({ key, bucket: this.#bucket }, record, this.#parts.merges, wallMs)
        : undefined
      keys.push({ key: clientKeyOf(key), differs: false, result })
    }
    addExtra(undefined)
    return { keys, last: this.#last && clientKeyOf(this.#last.key) }
  }
}
