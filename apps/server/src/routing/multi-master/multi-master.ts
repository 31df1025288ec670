import {
  areSmall,
  type ConditionalMint,
  canReplaceAll,
  compareStamps,
  decodeContext,
  type ErrorResult,
  expiresAtMax,
  gates,
  type KeyResult,
  type Level,
  majority,
  mayMissWrites,
  protocolOf,
  type RestoredRecord,
  type Stamp,
  type ValueResult,
} from '@caskade/cluster/internal'
import { copyBytes, type Entry } from '@caskade/engine'
import {
  type BucketTable,
  bucketChangingError,
  bucketLabel,
  type MultiMasterBucket,
} from '../../keyspace/bucket-table.js'
import type { RecordOperation } from '../../keyspace/operations.js'
import { valueBytesMaxIn, valuesBytesMax } from '../../keyspace/record-fit.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import { RequestClock } from './request-clock.js'
import { ValueSizes, valueBytesIn } from './value-sizes.js'

export interface ReadOptions {
  readonly level?: Level
  readonly r?: number
  /** The causal context that a read at the level `session` must cover. */
  readonly context?: Uint8Array
  /** Whether a conditional write will act on the result. */
  readonly isForUpdate?: boolean
  /** Whether the value goes only to a client. See `GetRequest.isPlain`. */
  readonly isPlain?: boolean
  /** Whether only the tag of each value is needed. See `GetRequest.isHeadOnly`. */
  readonly isHeadOnly?: boolean
  /** If the bucket's quorums do not overlap: the further replicas to ask, so that the read sees all acknowledged writes. */
  readonly widensTo?: 'responsive' | 'reachable'
}

/** Whether a request with this level, and this `r` or `w`, uses the quorum of its bucket. */
export const isDefaultQuorum = (level: Level | undefined, count: number | undefined): boolean =>
  (level ?? 'quorum') === 'quorum' && count === undefined

/**
 * Whether a request with this level, or this number of replicas, needs a majority of them. Otherwise its caller or its
 * bucket has chosen to stay available without one.
 */
export function needsMajority({ replication }: MultiMasterBucket, level?: Level, count?: number): boolean {
  if (level === 'one' || level === 'eventual') return false
  const replicas = level === 'all' ? replication.n : (count ?? Math.max(replication.r, replication.w))
  return replicas >= majority(replication.n)
}

/** The options of the reads for `MultiMaster.sharedStamp`. */
export const stampRead: ReadOptions = { isPlain: true, isHeadOnly: true }

/** Returns the options of the read that precedes a write. It must not need more replicas than that write. */
export function readBefore(
  { replication }: MultiMasterBucket,
  level: Level | undefined,
  w: number | undefined,
): ReadOptions {
  if (level === 'eventual') return { level }
  // A read with 1 < r < majority needs n - r + 1 replicas. Without overlapping quorums, it is widened instead.
  const isSmall = w !== undefined && w < majority(replication.n) && mayMissWrites(replication)
  return { level: level === 'session' ? 'quorum' : level, r: isSmall ? 1 : w }
}

export interface MultiMasterWrite {
  /** The value, as encoded by `taggedValue`, or `undefined` for a deletion. */
  readonly value: Uint8Array | undefined
  /** Expiry time in milliseconds since the Unix epoch. If absent or 0, the bucket's default TTL applies. */
  readonly expiresAt?: number
  readonly context?: Uint8Array
  readonly level?: Level
  readonly w?: number
  readonly condition?: { readonly ifVersion: number }
  /** A complete set of siblings, from a restore or import, to write instead of `value`. */
  readonly restoredRecord?: RestoredRecord | undefined
  readonly conditional?: ConditionalMint
  /** The result of `MultiMaster.sharedStamp`. */
  readonly stamp?: Stamp | undefined
  /** Whether the write replaces all siblings without a context. See `MultiMaster.canReplaceAll`. */
  readonly replacesAll?: boolean
}

/** A record of a strong or multi-master bucket. If the key has several siblings, `value` is the latest one. */
export interface BucketEntry extends Entry {
  /** The causal context. Present only in a multi-master bucket. */
  readonly context?: Uint8Array
  /** All siblings, latest first. Present only if there is more than one. */
  readonly siblings?: readonly Entry[]
}

type Member = Pick<LocalMember, 'node' | 'buckets' | 'timeouts' | 'readBudget'>
type ResultCallback = (result: KeyResult) => void
export type SuccessResult = Exclude<KeyResult, ErrorResult>

/** A read of one key takes no part of the read budget while its bucket's values are expected to be smaller. */
const budgetedBytesMin = 32 << 10
/** `readEach` asks for this many keys at first, and then for four times as many, in case its estimate is too low. */
const [firstRoundKeys, roundKeysMax] = [32, 256]

/** One read of `MultiMaster.readEach`. */
export interface KeyRead {
  readonly bucket: MultiMasterBucket
  readonly key: Uint8Array
  readonly options: ReadOptions
}

/**
 * Submits single-key quorum reads and writes to the cluster's multi-master coordinator. `QuorumRun`,
 * `ConditionalLeader`, `MultiMasterRoute` and `BucketPages` call it.
 *
 * It rejects requests for buckets that are being changed, applies default TTLs, hides expired siblings, and
 * delays write results under backpressure.
 */
export class MultiMaster {
  readonly clock: RequestClock
  readonly #localMember: Member
  readonly #sizes = new ValueSizes(valuesBytesMax)

  constructor(localMember: Member) {
    this.#localMember = localMember
    this.clock = new RequestClock(localMember)
  }

  /** The monotonic deadline for a request that begins now. */
  get deadlineMs(): number {
    return this.#localMember.timeouts.deadline().atMs
  }

  /** Whether a put at the bucket's own quorum can replace the key's record without reading it. */
  canReplaceAll({ replication }: MultiMasterBucket): boolean {
    return replication.resolution.rule === 'lww' || canReplaceAll(replication)
  }

  /** Whether conditional writes are revisions, and writes to several keys may share a timestamp. */
  get hasOneOrder(): boolean {
    return protocolOf(this.#localMember.node.topology!) >= gates.oneOrder.protocol
  }

  /** Whether a write that depends on the key's record, such as a deletion that reports it, is a conditional write. */
  decidesAtLeader(bucket: MultiMasterBucket, level?: Level, count?: number): boolean {
    return this.hasOneOrder && needsMajority(bucket, level, count)
  }

  /** Whether the plain writes of one request to several keys get a `sharedStamp`. */
  sharesStamps(bucket: MultiMasterBucket, level?: Level, count?: number): boolean {
    const { replication } = bucket
    return replication.resolution.rule === 'lww' && !areSmall(replication) && this.decidesAtLeader(bucket, level, count)
  }

  /**
   * Returns the timestamp for the writes of one request to several `lww` keys, so that concurrent requests have the same
   * order on all of them. `reads` are the results of a quorum read of each key.
   */
  sharedStamp(reads: Iterable<SuccessResult>): Stamp {
    let after: Stamp = { stampMs: 0, stampLogical: 0 }
    for (const read of reads) {
      if (read.context.length === 0) continue
      const found = decodeContext(read.context)
      // The time of a revision is later than its timestamp, and should not go back either.
      const latest =
        read.status === 'ok' && read.timestampMs > found.stampMs
          ? { stampMs: read.timestampMs, stampLogical: 0 }
          : found
      if (compareStamps(latest.stampMs, latest.stampLogical, after.stampMs, after.stampLogical) > 0) after = latest
    }
    return this.#localMember.node.sharedStamp(after, this.clock.now())
  }

  /** Starts a quorum read, and calls `done` asynchronously. The bytes of `key` must not change until then. */
  submitRead(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    options: ReadOptions,
    deadlineMs: number,
    done: ResultCallback,
  ): void {
    if (options.isHeadOnly === true || this.#sizes.expectedIn(bucket) < budgetedBytesMin)
      this.sendRead(bucket, key, options, deadlineMs, done)
    else void this.#readLarge({ bucket, key, options }, deadlineMs).then(done)
  }

  async #readLarge(read: KeyRead, deadlineMs: number): Promise<KeyResult> {
    const results = await this.#readRounds([read], Number.POSITIVE_INFINITY, () => deadlineMs)
    return results[0]!
  }

  /**
   * Reads keys in their order, and stops once their values have `bytesMax`, so the results may be those of only the
   * first keys. Rejects with a `RequestError`. Each round of reads has its own deadline, unless `deadlineOf` is constant.
   */
  async readEach(
    reads: readonly KeyRead[],
    bytesMax: number,
    deadlineOf: () => number = () => this.deadlineMs,
  ): Promise<SuccessResult[]> {
    const results = await this.#readRounds(reads, bytesMax, deadlineOf)
    const failure = results.find((result) => result.status === 'error')
    if (failure !== undefined) throw errorOf(failure)
    return results as SuccessResult[]
  }

  /** Each round has as many keys as are expected to reach `bytesMax`, and waits for their part of the read budget. */
  async #readRounds(reads: readonly KeyRead[], bytesMax: number, deadlineOf: () => number): Promise<KeyResult[]> {
    using lease = this.#localMember.readBudget.lease()
    const results: KeyResult[] = []
    for (let [bytes, keysMax] = [0, firstRoundKeys]; results.length < reads.length && bytes < bytesMax;) {
      const [first, deadlineMs] = [results.length, deadlineOf()]
      const roundBytesMax = Math.min(bytesMax - bytes, 2 * valuesBytesMax)
      let [end, expectedBytes] = [first, 0]
      while (end < reads.length && end < first + keysMax && expectedBytes < roundBytesMax) {
        const { bucket, options } = reads[end++]!
        if (options.isHeadOnly !== true) expectedBytes += this.#sizes.expectedIn(bucket)
      }
      try {
        const waiting = lease.reserve(expectedBytes, deadlineMs)
        if (waiting !== undefined) await waiting
      } catch (error) {
        return [{ status: 'error', code: 'CASKADE_OVERLOADED', message: (error as Error).message }]
      }
      for (const result of await this.#readRound(reads.slice(first, end), deadlineMs)) {
        if (result.status === 'error') return [result]
        results.push(result)
        bytes += valueBytesIn(result)
      }
      lease.settle(bytes)
      keysMax = Math.min(4 * keysMax, roundKeysMax)
    }
    return results
  }

  #readRound(reads: readonly KeyRead[], deadlineMs: number): Promise<KeyResult[]> {
    return new Promise((resolve) => {
      const results = new Array<KeyResult>(reads.length)
      let left = reads.length
      for (const [i, { bucket, key, options }] of reads.entries())
        this.sendRead(bucket, key, options, deadlineMs, (result) => {
          results[i] = result
          if (--left === 0) resolve(results)
        })
    })
  }

  /** Like `submitRead`, for a caller that has taken care of the read budget. */
  sendRead(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    options: ReadOptions,
    deadlineMs: number,
    done: ResultCallback,
  ): void {
    if (!admits(this.#localMember.buckets?.stored, key, bucket, done)) return
    const { requests } = this.#localMember.node
    const { level, r, context: sessionContext, isForUpdate, isPlain, isHeadOnly, widensTo } = options
    const id = requests.nextId()
    requests.submit(
      {
        type: 'get',
        id,
        bucket: bucket.multiMaster,
        key,
        level,
        r,
        sessionContext,
        isForUpdate,
        isPlain,
        isHeadOnly,
        widensTo,
        deadlineMs,
      },
      (result) => {
        if (result.status === 'error') return done(result)
        if (isHeadOnly !== true) this.#sizes.note(bucket, valueBytesIn(result))
        done(withoutExpired(result, this.clock))
      },
    )
  }

  submitWrite(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    write: MultiMasterWrite,
    deadlineMs: number,
    done: ResultCallback,
  ): void {
    if (!admits(this.#localMember.buckets, key, bucket, done)) return
    const { node } = this.#localMember
    const { requests } = node
    const name = bucket.multiMaster
    const { value, context, level, w, condition, conditional, stamp } = write
    if (value !== undefined) this.#sizes.note(bucket, value.length)
    // Under `lww` every write replaces the record anyway.
    const replacesAll = write.replacesAll === true && bucket.replication.resolution.rule !== 'lww'
    const expiresAt = expiryIn(bucket, write.expiresAt, this.clock)
    const restoredRecord = write.restoredRecord && {
      replaces: write.restoredRecord.replaces,
      values: write.restoredRecord.values.map((each) => ({
        value: each.value,
        expiresAt: expiryIn(bucket, each.expiresAt, this.clock),
      })),
    }
    const id = requests.nextId()
    requests.submit(
      value === undefined
        ? {
            type: 'delete',
            id,
            bucket: name,
            key,
            context,
            level,
            w,
            condition,
            conditional,
            stamp,
            replacesAll,
            deadlineMs,
          }
        : {
            type: 'put',
            id,
            bucket: name,
            key,
            context,
            level,
            w,
            condition,
            conditional,
            stamp,
            deadlineMs,
            value,
            expiresAt,
            restoredRecord,
            replacesAll,
          },
      (result) => {
        const pause = node.files?.bucketBackpressure()
        if (pause === undefined) done(result)
        else void pause.then(() => done(result))
      },
    )
  }

  /** Like `submitRead`, but returns a promise, which rejects with a `RequestError`. */
  read(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    options: ReadOptions = {},
    deadlineMs: number = this.deadlineMs,
  ): Promise<SuccessResult> {
    return asPromise((done) => this.submitRead(bucket, key, options, deadlineMs, done))
  }
}

/**
 * Whether `bucket`, which the caller may have looked up in an earlier topology, is still that of the key and is
 * active. If not, `done` gets an error.
 */
function admits(
  table: BucketTable | undefined,
  key: Uint8Array,
  bucket: MultiMasterBucket,
  done: ResultCallback,
): boolean {
  const current = table?.of(key)
  const isSame = current?.multiMaster === bucket.multiMaster && current.since === bucket.since
  if (isSame && current.state === 'active') return true
  if (bucket.moveStep !== undefined && bucket.moveStep === table?.move?.step) return true
  const { message } = bucketChangingError(current === undefined || current.state === 'active' ? bucket : current)
  queueMicrotask(() => done({ status: 'error', code: 'CASKADE_UNAVAILABLE', message }))
  return false
}

/** Returns the expiry time that a value gets, for which a command has `requested` one or none. */
export function expiryIn(
  { ttlMs }: MultiMasterBucket,
  requested: number | undefined,
  clock: Pick<RequestClock, 'now' | 'hasExpired'>,
): number {
  const expiresAt = Math.min(requested || (ttlMs && clock.now() + ttlMs), expiresAtMax)
  // The result is unused. The call registers the expiry time with the store's clock, which then persists the current
  // time when needed, so that a restart cannot revive the expired record.
  if (expiresAt) clock.hasExpired(expiresAt)
  return expiresAt
}

/**
 * Removes expired siblings from a read result, using the store's expiry clock, which never goes backwards. The replicas
 * have already checked expiry, but against the system clock, which may have been set back.
 */
export function withoutExpired(result: SuccessResult, clock: RequestClock): SuccessResult {
  // The key may be missing because it has just expired. `clock.now()` makes the store's expiry clock remember the
  // current time. That clock never goes backwards, so the key stays expired even if the system clock is set back.
  if (result.status === 'notFound') clock.now()
  if (result.status !== 'ok' || result.values.every(neverExpires)) return result
  return withoutExpiredValues(result, clock)
}

const neverExpires = ({ expiresAt }: ValueResult['values'][number]): boolean => expiresAt === 0

function withoutExpiredValues(result: ValueResult, clock: RequestClock): SuccessResult {
  const isLive = ({ expiresAt }: ValueResult['values'][number]) => expiresAt === 0 || !clock.hasExpired(expiresAt)
  if (result.values.every(isLive)) return result
  const { version, context, timestampMs, repairedMs, foundWrite } = result
  const values = result.values.filter(isLive)
  return values.length === 0
    ? { status: 'notFound', version: 0, context, repairedMs, foundWrite }
    : { status: 'ok', values, version, context, timestampMs, repairedMs, foundWrite }
}

export const asPromise = (submit: (done: ResultCallback) => void): Promise<SuccessResult> =>
  new Promise((resolve, reject) => {
    submit((result) => (result.status === 'error' ? reject(errorOf(result)) : resolve(result)))
  })

export const errorOf = ({ code, message }: ErrorResult): RequestError =>
  new RequestError(code === 'CASKADE_CONDITION' ? 'CASKADE_CONDITION_FAILED' : code, message)

export function checkValueBytes(bucket: MultiMasterBucket, bytes: number): void {
  const bytesMax = valueBytesMaxIn(bucket.replication.resolution)
  if (bytes > bytesMax)
    throw new RequestError(
      'CASKADE_TOO_LARGE',
      `a value in the ${bucketLabel(bucket)} must have at most ${bytesMax} bytes, got ${bytes}`,
    )
}

/**
 * Encodes a value for a multi-master bucket: one `valueTag` byte, then the value's bytes. Throws if the value exceeds
 * the bucket's limit.
 */
export function taggedValue(bucket: MultiMasterBucket, tag: number, source: Uint8Array, start: number, end: number) {
  checkValueBytes(bucket, end - start)
  return withTag(tag, source, start, end)
}

/** Encodes a value like `taggedValue`, but without checking its size. */
function withTag(tag: number, source: Uint8Array, start = 0, end: number = source.length): Buffer {
  const value = Buffer.allocUnsafe(1 + end - start)
  value[0] = tag
  copyBytes(source, start, end, value, 1)
  return value
}

/** Converts the siblings of an imported or restored record to the values of a `RestoredRecord`. */
export const restoredValues = (siblings: readonly RecordOperation[], now: number): RestoredRecord['values'] =>
  siblings.map(({ tag, value, expiresAt, ttlMs }) => ({
    value: withTag(tag, value),
    expiresAt: ttlMs === 0 ? expiresAt : now + ttlMs,
  }))

/** Returns the write that replaces a key's record by these values, latest first. */
export const replacementIn = (
  { replication }: MultiMasterBucket,
  values: RestoredRecord['values'],
): MultiMasterWrite =>
  replication.resolution.rule === 'lww'
    ? values[0]!
    : { value: values[0]!.value, restoredRecord: { values, replaces: true } }

export const siblingsOf = (key: Uint8Array, { values, version }: ValueResult): Entry[] =>
  values.map(({ value, timestampMs: writtenAt, expiresAt }) => ({
    key,
    value: value.subarray(1),
    tag: value[0]!,
    sequence: 0,
    version,
    writtenAt,
    expiresAt,
  }))

/** Converts a read result to an entry, or to `undefined` if the read found no value. */
export function entryOf(key: Uint8Array, result: KeyResult): BucketEntry | undefined {
  if (result.status !== 'ok') return undefined
  const siblings = siblingsOf(key, result)
  const { value, tag, version, writtenAt, expiresAt } = siblings[0]!
  const { context } = result
  return {
    key,
    value,
    tag,
    sequence: 0,
    version,
    writtenAt,
    expiresAt,
    context,
    siblings: siblings.length > 1 ? siblings : undefined,
  }
}

export const valueBytesOf = (entry: BucketEntry): number =>
  entry.siblings?.reduce((sum, { value }) => sum + value.length, 0) ?? entry.value.length
