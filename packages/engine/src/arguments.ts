import { isUint8Array } from 'node:util/types'
import { checkBoolean, checkOptionsObject, checkSignal, isOptionsObject, kindOf } from './argument-types.js'
import { versionMax, versionMin } from './bytes/hybrid-time.js'
import {
  type BatchOperation,
  type ChangesOptions,
  type KeyRange,
  keyBytesMax,
  type ReadOptions,
  type ScanOptions,
  type Snapshot,
  tagMax,
  valueBytesMax,
  type WriteOptions,
  writtenAtMax,
} from './store.js'

// Argument checks for reads and writes. They throw a `TypeError` or `RangeError` before anything is changed.

/** Throws a `TypeError` unless `key` is a `Uint8Array`, and a `RangeError` unless it has 1 to 65,535 bytes. */
export function checkKey(key: Uint8Array): void {
  if (!isUint8Array(key)) throw new TypeError(`a key is a Uint8Array, not ${kindOf(key)}`)
  checkKeyLength(key.length)
}

export function checkKeyLength(length: number): void {
  if (!(length >= 1 && length <= keyBytesMax))
    throw new RangeError(`a key has 1 to ${keyBytesMax} bytes, not ${length}`)
}

export function checkValue(value: Uint8Array): void {
  if (!isUint8Array(value)) throw new TypeError(`a value is a Uint8Array, not ${kindOf(value)}`)
  checkValueLength(value.length)
}

export function checkValueLength(length: number): void {
  if (!(length >= 0 && length <= valueBytesMax))
    throw new RangeError(`a value has at most ${valueBytesMax} bytes, not ${length}`)
}

export function checkExpiresAt(expiresAt: number): void {
  if (!Number.isSafeInteger(expiresAt) || expiresAt < 0)
    throw new RangeError(
      `expiresAt is a whole number of milliseconds since the epoch, or 0 for never, not ${expiresAt}`,
    )
}

/**
 * Returns the expiry time for a record that lives for `ttl` milliseconds from `now`. Throws a `TypeError` or
 * `RangeError` unless `ttl` is a positive number.
 */
export function expiryAfter(ttl: number, now: number): number {
  if (typeof ttl !== 'number') throw new TypeError(`ttl is a number of milliseconds, not ${kindOf(ttl)}`)
  const expiresAt = Math.ceil(now + ttl)
  if (!(ttl > 0 && Number.isSafeInteger(expiresAt)))
    throw new RangeError(`ttl is a number of milliseconds above 0, not ${ttl}`)
  return expiresAt
}

export function checkTag(tag: number): void {
  if (!Number.isInteger(tag) || tag < 0 || tag > tagMax)
    throw new RangeError(`a tag is a whole number from 0 to ${tagMax}, not ${tag}`)
}

export function checkStamp(stamp: number): void {
  if (!Number.isSafeInteger(stamp) || stamp < 0)
    throw new RangeError(`a stamp is a whole number from 0 (none) to ${versionMax}, not ${stamp}`)
}

/**
 * Validates the write options `writtenAt` and `version`, and returns the record's stamp: one number that holds
 * whichever was given, or 0 for neither (see `hybrid-time.ts`).
 */
export function checkedStamp({ writtenAt, version }: WriteOptions): number {
  if (version === undefined) {
    if (writtenAt === undefined) return 0
    if (!Number.isInteger(writtenAt) || writtenAt < 0 || writtenAt > writtenAtMax)
      throw new RangeError(
        `writtenAt is a whole number of milliseconds from 0 (unknown) to ${writtenAtMax}, not ${writtenAt}`,
      )
    return writtenAt
  }
  if (writtenAt !== undefined)
    throw new TypeError('a version contains the time of writing: give either version or writtenAt')
  if (!Number.isSafeInteger(version) || version < versionMin)
    throw new RangeError(`a version is a hybrid time from ${versionMin} to ${versionMax}, not ${version}`)
  return version
}

/**
 * Validates write options. Unknown properties are allowed, because applications pass entries and changes as options.
 * The exceptions are `ttl` and the conditions of the `caskade` package, which the engine would silently ignore.
 */
export function checkWriteOptions(options: WriteOptions): void {
  checkOptionsObject('a write', options)
  if (options.expiresAt === null || options.tag === null)
    throw new TypeError('expiresAt and tag are numbers or absent, not null')
  if ((options as { ttl?: unknown }).ttl !== undefined)
    throw new TypeError('a write of the engine has no option ttl: give expiresAt, in milliseconds since the epoch')
  refuseConditions(options)
}

function refuseConditions(options: object): void {
  if ('ifVersion' in options || 'ifNotExists' in options)
    throw new TypeError('a write of the engine has no conditions: read and write inside atomic()')
}

/** Validates read options and returns their snapshot, or `undefined` to read the latest state. */
export function checkedSnapshot(options: ReadOptions | undefined): Snapshot | undefined {
  if (options === undefined) return undefined
  checkOptionsObject('a read', options)
  if ('close' in options) throw new TypeError('a snapshot is given as an option: { snapshot }')
  return options.snapshot
}

const boundNames: readonly string[] = ['prefix', 'gt', 'gte', 'lt', 'lte']

/**
 * Validates the bounds of a range deletion, for any key type. Throws a `TypeError` for an `undefined` bound or an
 * unknown property, which would otherwise mean "unbounded" and delete more than intended.
 */
export function checkDeletedBounds(range: object): void {
  if (!isOptionsObject(range))
    throw new TypeError(`a range to delete is an object with bounds, such as { prefix }, not ${kindOf(range)}`)
  for (const name of boundNames)
    if (name in range && range[name as never] === undefined)
      throw new TypeError(`${name} of a range to delete is undefined: leave it out if there is to be no such bound`)
  for (const name in range)
    if (!boundNames.includes(name) && name !== 'reverse' && name !== 'keysOnly' && range[name as never] !== undefined)
      throw new TypeError(`a range to delete has no option ${name}: it takes ${boundNames.join(', ')}`)
}

export function checkDeletedRange(range: KeyRange): void {
  checkDeletedBounds(range)
  checkRange(range)
}

export function checkClear(args: readonly unknown[]): void {
  if (args.length > 0) throw new TypeError('clear() removes every record, and takes no range: use deleteRange()')
}

export function checkRange(range: KeyRange): void {
  if (!isOptionsObject(range)) throw new TypeError(`a range is an object with bounds, not ${kindOf(range)}`)
  const { gt, gte, lt, lte, prefix } = range
  for (const [name, bound] of Object.entries({ gt, gte, lt, lte, prefix })) {
    if (bound !== undefined && !isUint8Array(bound))
      throw new TypeError(`${name} of a range is a Uint8Array, not ${kindOf(bound)}`)
  }
}

/** Throws a `TypeError` or `RangeError` if the options of a scan are invalid. */
export function checkScan(options: ScanOptions): void {
  checkRange(options)
  const { limit, after, onDamage, reverse, keysOnly } = options
  checkBoolean('reverse', reverse)
  checkBoolean('keysOnly', keysOnly)
  checkBoolean('sortsAhead', options.sortsAhead)
  if (onDamage !== undefined && typeof onDamage !== 'function')
    throw new TypeError(`onDamage of a scan is a function, not ${kindOf(onDamage)}`)
  if (after !== undefined && !isUint8Array(after))
    throw new TypeError(`after of a scan is a Uint8Array, not ${kindOf(after)}`)
  checkLimit('a scan', limit)
}

function checkLimit(subject: string, limit: number | undefined): void {
  if (limit === undefined) return
  if (typeof limit !== 'number') throw new TypeError(`limit of ${subject} is a number, not ${kindOf(limit)}`)
  if (!(limit >= 0)) throw new RangeError(`limit of ${subject} is 0 or more records, not ${limit}`)
}

export function checkChanges(since: number, options: ChangesOptions): void {
  if (!Number.isSafeInteger(since) || since < 0)
    throw new RangeError(`changes begin after a sequence, which is a whole number from 0 on, not ${since}`)
  checkOptionsObject('changes', options)
  checkLimit('changes', options.limit)
  checkBoolean('live', options.live)
  checkSignal(options.signal)
}

export function checkBatchType(operation: BatchOperation): void {
  const type = operation?.type
  if (type !== 'put' && type !== 'delete')
    throw new TypeError(`an operation of a batch is of type 'put' or 'delete', not ${String(type)}`)
  refuseConditions(operation)
}
