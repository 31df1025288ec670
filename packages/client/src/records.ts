import { isUint8Array } from 'node:util/types'
import { isOptionsObject, type KeyRange, keptBuffer, valueTag } from '@caskade/engine'
import { describeValue, typeError } from '@caskade/engine/internal'
import type { Argument, Reply } from './resp.js'

/**
 * A stored value with its type tag. In a multi-master bucket, concurrent writes can leave several such values per key.
 */
export interface Sibling {
  /**
   * The value's bytes, as a view into the receive buffer. Copy them to keep them, or the entire buffer stays in memory.
   */
  readonly value: Uint8Array
  /** The value's type tag, such as text, JSON or binary. See `valueTag`. */
  readonly tag: number
}

/** A record as the client reads it: its key, raw value and metadata. */
export interface StoredRecord extends Sibling {
  /** The record's key, as bytes. */
  readonly key: Uint8Array
  /**
   * The record's version, for `ifVersion`. It increases with every write. In a multi-master bucket, versions are
   * unordered and can only be compared for equality.
   */
  readonly version: number
  /** Expiry time in milliseconds since the Unix epoch, or 0 if the record never expires. */
  readonly expiresAt: number
  /**
   * The causal context (version vector) of this read, present only in a multi-master bucket. Pass the record as
   * `Operation.replaces` to overwrite exactly the values that were read.
   */
  readonly context?: Uint8Array | undefined
  /** All concurrent values, the latest first. Present only in a multi-master bucket, after concurrent writes. */
  readonly siblings?: readonly Sibling[] | undefined
}

/** One operation of `Client.write`. */
export interface Operation {
  /** `put` writes a record, and `delete` removes one. `check` writes nothing, and only tests its condition. */
  readonly type: 'put' | 'delete' | 'check'
  /** The key, of 1 to 65,535 bytes. A string is stored as UTF-8. */
  readonly key: string | Uint8Array
  /**
   * The value of a `put`. A string is stored as UTF-8.
   * @default ''
   */
  readonly value?: string | Uint8Array
  /**
   * The value's type tag for a `put`: `raw`, `text`, `json` or `binary` of `valueTag`. With `json`, the value must be
   * valid JSON.
   * @default valueTag.raw
   */
  readonly tag?: number
  /**
   * Time to live in whole milliseconds, counted from the write by the node's clock. 0 means no expiry, and `'keep'`
   * keeps the record's current expiry.
   * @default 0
   */
  readonly ttlMs?: number | 'keep' | undefined
  /**
   * Applies the write only if the record has this version. 0 means that the key must not exist. Passing `undefined`
   * throws a `TypeError`, because it would silently drop the condition.
   *
   * In a multi-master bucket, the version stands for all siblings, and the write replaces them. Such a write needs the
   * key's leader and a majority of its replicas.
   * @default no condition
   */
  readonly ifVersion?: number
  /**
   * The record on which this write is based, or `null` if the read found no record. In a strong bucket, the write
   * applies only if the record is unchanged. In a multi-master bucket with the `siblings` rule, values written since
   * that read remain as siblings.
   *
   * This option takes precedence over `ifVersion`. Passing `undefined` throws a `TypeError`.
   * @default no condition
   */
  readonly replaces?: StoredRecord | null
}

/** A write that `Client.watch` reports: a `put` with its record, a `delete` of one key, or a `deleteRange`. */
export type Change =
  | ({ readonly type: 'put' } & StoredRecord)
  | { readonly type: 'delete'; readonly key: Uint8Array; readonly version: number }
  | { readonly type: 'deleteRange'; readonly range: KeyRange; readonly version: number }

export const isData = (value: unknown): value is string | Uint8Array => typeof value === 'string' || isUint8Array(value)

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0

export function checkOperations(operations: readonly Operation[]): void {
  if (!Array.isArray(operations)) throw typeError('the operations of a write', 'an array', operations)
  for (const operation of operations) checkOperation(operation)
}

/**
 * Checks an operation's types, and leaves numeric ranges to the node. Unknown properties are allowed, because callers
 * may spread a record that they have read into an operation.
 */
function checkOperation(operation: Operation): void {
  if (!isOptionsObject(operation)) throw typeError('each operation', 'an object', operation)
  const { type, value, tag, ttlMs, ifVersion, replaces } = operation
  if (type !== 'put' && type !== 'delete' && type !== 'check')
    throw new TypeError(`the type of an operation must be 'put', 'delete' or 'check', got ${describeValue(type)}`)
  if (value !== undefined && !isData(value)) throw typeError('value', 'a string or a Uint8Array', value)
  if (tag !== undefined && typeof tag !== 'number') throw typeError('tag', 'a number', tag)
  if (ttlMs !== undefined && ttlMs !== 'keep' && typeof ttlMs !== 'number')
    throw typeError('ttlMs', "a number of milliseconds or 'keep'", ttlMs)
  if ('ifVersion' in operation && !isCount(ifVersion))
    throw new TypeError(
      `ifVersion must be the version of a record, or 0 for no record, got ${describeValue(ifVersion)}`,
    )
  if ('replaces' in operation && replaces !== null && !isCount(replaces?.version))
    throw typeError('replaces', 'a record that was read, or null if there was none', replaces)
  if ('ttl' in operation || 'ifNotExists' in operation)
    throw new TypeError('@caskade/client does not support "ttl" or "ifNotExists": use "ttlMs", or ifVersion: 0')
}

export function pushOperation(args: Argument[], operation: Operation): void {
  const { type, key, value = '', tag = valueTag.raw, ttlMs = 0 } = operation
  args.push(key, type === 'put' ? tag : type, value, ttlMs, conditionOf(operation))
}

function conditionOf({ ifVersion, replaces }: Operation): Argument {
  if (replaces === undefined) return ifVersion ?? ''
  if (replaces === null) return '@'
  return replaces.context === undefined ? replaces.version : Buffer.concat([Buffer.from('@'), replaces.context])
}

type RecordReply = [
  version: number,
  expiresAt: number,
  tag: number,
  value: Buffer,
  context?: Buffer,
  siblings?: [number, Buffer][],
]

export function recordOf(key: Uint8Array, reply: Reply): StoredRecord | undefined {
  const [version, expiresAt, tag, value, context, all] = reply as RecordReply
  const siblings = all?.map(([tag, value]) => ({ tag, value }))
  return version === undefined ? undefined : { key, value, tag, version, expiresAt, context, siblings }
}

const copyOf = (bytes: Uint8Array): Uint8Array => keptBuffer(bytes, 0, bytes.length)

/** The change has its own bytes, because watchers share a reply, and a slow one must not keep it in memory. */
export function changeOf(reply: Reply): Change {
  const [type, key, detail, lt] = reply as [Change['type'], Buffer, Reply, Buffer]
  if (type === 'put') {
    const record = recordOf(copyOf(key), detail)!
    return { type, ...record, value: copyOf(record.value) }
  }
  const version = detail as number
  if (type === 'delete') return { type, key: copyOf(key), version }
  return { type, range: { gte: new Uint8Array(key), ...(lt.length > 0 && { lt: new Uint8Array(lt) }) }, version }
}
