import { type KeyRange, valueTag } from '@caskade/engine'
import type { Argument, Reply } from './resp.js'

export interface Sibling {
  /** A view of received bytes. Copy it if you keep it. */
  readonly value: Uint8Array
  /** See `valueTag`. */
  readonly tag: number
}

export interface StoredRecord extends Sibling {
  readonly key: Uint8Array
  readonly version: number
  /** Milliseconds since the epoch; 0: never. */
  readonly expiresAt: number
  /** In a multi-master bucket: a write with it replaces the values of this read. */
  readonly context?: Uint8Array | undefined
  /** In a multi-master bucket, after concurrent writes: all values, the latest first. */
  readonly siblings?: readonly Sibling[] | undefined
}

export interface Operation {
  /** `check` has only a condition. */
  readonly type: 'put' | 'delete' | 'check'
  /** Text is stored as UTF-8, here and in `value`. */
  readonly key: string | Uint8Array
  readonly value?: string | Uint8Array
  readonly tag?: number
  /** From the time of the write, by the node's clock. `keep`: the record keeps its expiry. */
  readonly ttlMs?: number | 'keep' | undefined
  /** 0: there is no record. */
  readonly ifVersion?: number | undefined
  /**
   * What the write is based on; `null`: a read has found nothing. In a strong bucket the record must be unchanged. In a
   * multi-master bucket, values that were written since stay as siblings.
   */
  readonly replaces?: StoredRecord | null
}

export type Change =
  | ({ readonly type: 'put' } & StoredRecord)
  | { readonly type: 'delete'; readonly key: Uint8Array; readonly version: number }
  | { readonly type: 'deleteRange'; readonly range: KeyRange; readonly version: number }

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

export function changeOf(reply: Reply): Change {
  const [type, key, detail, lt] = reply as [Change['type'], Buffer, Reply, Buffer]
  if (type === 'put') return { type, ...recordOf(key, detail)! }
  const version = detail as number
  if (type === 'delete') return { type, key, version }
  return { type, range: { gte: new Uint8Array(key), lt: lt.length > 0 ? new Uint8Array(lt) : undefined }, version }
}
