import type { ErrorResult, KeyResult, ResultCode, ResultValue, ValueResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { recordBytesMax } from '../../wire/frame-format.js'
import { foundWriteOf } from '../record/conditional-mint.js'
import { contextOf } from '../record/context-format.js'
import { hasVisibleSibling, recordTimestampMs, recordVersion, visibleSiblings } from '../record/read-record.js'
import { readExpiresAt, readValueStart, readWrittenMs, siblingCountOf, siblingsAt } from '../record/record-format.js'
import { writtenAtOf } from '../record/record-state.js'
import { replyStatus } from './reply-status.js'

/** Combines concurrent values, the latest first, into one. The result may depend only on the values. */
export type MergeFunction = (values: readonly Uint8Array[]) => Uint8Array
export type MergeFunctions = ReadonlyMap<string, MergeFunction>

export interface KeyInBucket {
  readonly key: Uint8Array
  readonly bucket: Bucket
}

const noValues: readonly ResultValue[] = []
const notFound: KeyResult = { status: 'notFound', version: 0, context: new Uint8Array(0) }

/**
 * A successful result whose timestamp, version and context are computed lazily, because many clients do not need them.
 */
class RecordResult implements ValueResult {
  readonly status = 'ok'
  readonly values: readonly ResultValue[]
  readonly #key: Uint8Array
  readonly #record: Uint8Array
  readonly #wallMs: number

  constructor(key: Uint8Array, record: Uint8Array, values: readonly ResultValue[], wallMs: number) {
    this.values = values
    this.#key = key
    this.#record = record
    this.#wallMs = wallMs
  }

  get timestampMs(): number {
    return this.values[0]?.timestampMs ?? recordTimestampMs(this.#record)
  }

  get version(): number {
    return recordVersion(this.#record, this.#wallMs)
  }

  get context(): Uint8Array {
    return contextOf(this.#key, this.#record)
  }
}

/** Builds the response to a read. For `repairedMs`, see `ValueResult`. */
export function resultOfRead(
  target: KeyInBucket,
  record: Uint8Array | undefined,
  merges: MergeFunctions,
  wallMs: number,
  repairedMs?: number,
): KeyResult {
  if (repairedMs !== undefined) {
    const result = resultOfRead(target, record, merges, wallMs)
    return Object.assign(result === notFound ? { ...result } : result, {
      repairedMs,
      foundWrite: foundWriteOf(record, wallMs),
    })
  }
  if (record === undefined) return notFound
  const values = valuesOf(record, target.bucket, merges, wallMs)
  if (values.length === 0) return { status: 'notFound', version: 0, context: contextOf(target.key, record) }
  return new RecordResult(target.key, record, values, wallMs)
}

/**
 * Builds the response to a write. If the record has concurrent siblings, the response lists all values, because its
 * context covers them. Otherwise the client's next write would overwrite values that it has never seen.
 */
export function resultOfWrite(
  target: KeyInBucket,
  record: Uint8Array,
  merges: MergeFunctions,
  wallMs: number,
): ValueResult {
  const values = siblingCountOf(record) === 1 ? noValues : valuesOf(record, target.bucket, merges, wallMs)
  return new RecordResult(target.key, record, values, wallMs)
}

function valuesOf(record: Uint8Array, { resolution }: Bucket, merges: MergeFunctions, wallMs: number): ResultValue[] {
  // Most records have one sibling, which needs no decoding or sorting.
  if (siblingCountOf(record) === 1) {
    if (!hasVisibleSibling(record, wallMs)) return []
    const at = siblingsAt(record)
    const value = record.subarray(readValueStart(record, at))
    return [{ value, timestampMs: readWrittenMs(record, at), expiresAt: readExpiresAt(record, at) }]
  }
  const found = visibleSiblings(record, wallMs).map((sibling) => ({
    value: sibling.value,
    timestampMs: writtenAtOf(sibling).stampMs,
    expiresAt: sibling.expiresAt,
  }))
  const merge = found.length > 1 && resolution.rule === 'merge' ? merges.get(resolution.name) : undefined
  if (merge === undefined) return found
  const expiresAt = found.some((each) => each.expiresAt === 0) ? 0 : Math.max(...found.map((each) => each.expiresAt))
  return [{ value: merge(found.map((each) => each.value)), timestampMs: found[0]!.timestampMs, expiresAt }]
}

export const errorResult = (code: ResultCode, message: string): ErrorResult => ({ status: 'error', code, message })

export function writeError(status: number, partition: number): ErrorResult {
  const replicasText = `replicas of partition ${partition}`
  const refused = (code: ResultCode, reason: string, advice: string) =>
    errorResult(code, `${reason}; nothing was written: ${advice}`)
  switch (status) {
    case replyStatus.uncertain:
      return errorResult(
        'CASKADE_UNCERTAIN',
        `too few ${replicasText} confirmed the write, so it may or may not have been applied: read the key`,
      )
    case replyStatus.condition:
      return refused('CASKADE_CONDITION', 'the condition is not met', 'read the key again')
    case replyStatus.badContext:
      return refused(
        'CASKADE_BAD_REQUEST',
        'the context covers unknown writes, or has a time in the future',
        'read the key again',
      )
    case replyStatus.tooLarge:
      return refused(
        'CASKADE_BAD_REQUEST',
        `the values of a key must have at most ${recordBytesMax} bytes together`,
        'write less',
      )
    case replyStatus.tooManySiblings:
      return refused(
        'CASKADE_TOO_MANY_SIBLINGS',
        'the key has as many siblings as its bucket allows',
        'read them, and write with the context of that read',
      )
    case replyStatus.diskFull:
      return refused('CASKADE_DISK_FULL', `the ${replicasText} have no disk space`, 'free some')
    case replyStatus.exhausted:
      return refused('CASKADE_EXHAUSTED', `the ${replicasText} are out of file descriptors or threads`, 'retry later')
    case replyStatus.readOnly:
      return refused('CASKADE_READ_ONLY', `the ${replicasText} are read-only after a failed sync`, 'restart them')
    case replyStatus.overloaded:
      return refused('CASKADE_OVERLOADED', 'too many requests are in progress', 'retry later')
    default:
      return refused(
        'CASKADE_UNAVAILABLE',
        `too few ${replicasText} can be reached`,
        'retry, or lower the consistency level or w',
      )
  }
}
