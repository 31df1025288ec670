import type { ErrorResult, KeyResult, Level, ValueResult } from '@caskade/cluster'
import type { RestoredRecord } from '@caskade/cluster/internal'
import { copyBytes, type Entry, type StoreClock } from '@caskade/engine'
import { bucketChangingError, bucketLabel, type MultiMasterBucket } from '../../keyspace/bucket-table.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'

export interface ReadOptions {
  readonly level?: Level
  readonly r?: number
  /** For the level `session`. */
  readonly context?: Uint8Array
}

export interface MultiMasterWrite {
  /** From `taggedValue`. `undefined`: a deletion. */
  readonly value: Uint8Array | undefined
  /** Absent or 0: as the bucket says. */
  readonly expiresAt?: number
  readonly context?: Uint8Array
  readonly level?: Level
  readonly w?: number
  readonly condition?: { readonly ifVersion: number }
  /** Written instead of `value`. */
  readonly restoredRecord?: RestoredRecord | undefined
}

/** A record of any bucket. Of several siblings it has the value of the latest one. */
export interface BucketEntry extends Entry {
  /** Only in a multi-master bucket. */
  readonly context?: Uint8Array
  /** All, the latest first. Only if there are several. */
  readonly siblings?: readonly Entry[]
}

type ResultCallback = (result: KeyResult) => void
export type SuccessResult = Exclude<KeyResult, ErrorResult>

/** All siblings of a key travel in one message, also after owners have taken them independently. */
const valuesBytesMax = 4 << 20

/** Reads and writes keys of multi-master buckets. */
export class MultiMaster {
  readonly #partitions: Partitions

  constructor(partitions: Partitions) {
    this.#partitions = partitions
  }

  /** Of a request that begins now. */
  get deadlineMs(): number {
    return this.#partitions.runtime.nowMs() + this.#partitions.timeoutMs
  }

  /** `done` is called later. The key must not change until then. */
  submitRead(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    options: ReadOptions,
    deadlineMs: number,
    done: ResultCallback,
  ): void {
    if (!this.#admits(bucket, done)) return
    const { requests, records } = this.#partitions.node
    const { level, r, context: sessionContext } = options
    const id = requests.nextId()
    requests.submit(
      { type: 'get', id, bucket: bucket.multiMaster, key, level, r, sessionContext, deadlineMs },
      (result) => done(withoutExpired(result, records.clock)),
    )
  }

  submitWrite(
    bucket: MultiMasterBucket,
    key: Uint8Array,
    write: MultiMasterWrite,
    deadlineMs: number,
    done: ResultCallback,
  ): void {
    if (!this.#admits(bucket, done)) return
    const { node } = this.#partitions
    const { requests, records } = node
    const name = bucket.multiMaster
    const { value, context, level, w, condition } = write
    const expiresAt = expiryIn(bucket, write.expiresAt, records.clock)
    const restoredRecord = write.restoredRecord && {
      ...write.restoredRecord,
      values: write.restoredRecord.values.map((each) => ({
        ...each,
        expiresAt: expiryIn(bucket, each.expiresAt, records.clock),
      })),
    }
    const id = requests.nextId()
    requests.submit(
      value === undefined
        ? { type: 'delete', id, bucket: name, key, context, level, w, condition, deadlineMs }
        : {
            type: 'put',
            id,
            bucket: name,
            key,
            context,
            level,
            w,
            condition,
            deadlineMs,
            value,
            expiresAt,
            restoredRecord,
          },
      (result) => {
        const pause = node.files?.bucketBackpressure()
        if (pause === undefined) done(result)
        else void pause.then(() => done(result))
      },
    )
  }

  /** Rejects with a `RequestError`. */
  read(bucket: MultiMasterBucket, key: Uint8Array, options: ReadOptions = {}): Promise<SuccessResult> {
    return asPromise((done) => this.submitRead(bucket, key, options, this.deadlineMs, done))
  }

  /** The caller may have found the bucket in an earlier topology. */
  #admits(bucket: MultiMasterBucket, done: ResultCallback): boolean {
    const current = this.#partitions.buckets?.of(bucket.bytes)
    if (current?.state === 'active' && current.since === bucket.since) return true
    queueMicrotask(() =>
      done({ status: 'error', code: 'CASKADE_UNAVAILABLE', message: bucketChangingError(bucket).message }),
    )
    return false
  }
}

function expiryIn({ ttlMs }: MultiMasterBucket, requested: number | undefined, clock: StoreClock): number {
  const expiresAt = requested || (ttlMs && clock.now() + ttlMs)
  // So that the node keeps its time for the next start.
  if (expiresAt) clock.hasExpired(expiresAt)
  return expiresAt
}

/** The buckets judge by the clock of the machine, which may have been set back. The time of the node's store never is. */
function withoutExpired(result: KeyResult, clock: StoreClock): KeyResult {
  // The bucket may have found the record expired.
  if (result.status === 'notFound') clock.now()
  if (result.status !== 'ok') return result
  const isLive = ({ expiresAt }: ValueResult['values'][number]) => expiresAt === 0 || !clock.hasExpired(expiresAt)
  if (result.values.every(isLive)) return result
  const { version, context, timestampMs } = result
  const values = result.values.filter(isLive)
  return values.length === 0
    ? { status: 'notFound', version: 0, context }
    : { status: 'ok', values, version, context, timestampMs }
}

const asPromise = (submit: (done: ResultCallback) => void): Promise<SuccessResult> =>
  new Promise((resolve, reject) => {
    submit((result) => (result.status === 'error' ? reject(errorOf(result)) : resolve(result)))
  })

export const errorOf = ({ code, message }: ErrorResult): RequestError =>
  new RequestError(code === 'CASKADE_CONDITION' ? 'CASKADE_CONDITION_FAILED' : code, message)

export function checkValueBytes(bucket: MultiMasterBucket, bytes: number): void {
  const { resolution } = bucket.replication
  const bytesMax = resolution.rule === 'lww' ? valuesBytesMax : Math.floor(valuesBytesMax / resolution.siblingsMax)
  if (bytes > bytesMax)
    throw new RequestError(
      'CASKADE_TOO_LARGE',
      `a value in the ${bucketLabel(bucket)} has at most ${bytesMax} bytes, not ${bytes}`,
    )
}

/** A value as the bucket stores it: one byte with its `valueTag`, then its bytes. Throws if it is too long. */
export function taggedValue(bucket: MultiMasterBucket, tag: number, source: Uint8Array, start: number, end: number) {
  checkValueBytes(bucket, end - start)
  return withTag(tag, source, start, end)
}

/** `taggedValue` without a limit. */
export function withTag(tag: number, source: Uint8Array, start = 0, end: number = source.length): Buffer {
  const value = Buffer.allocUnsafe(1 + end - start)
  value[0] = tag
  copyBytes(source, start, end, value, 1)
  return value
}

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

/** What a read has found. */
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
