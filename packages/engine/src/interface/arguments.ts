import { isUint8Array } from 'node:util/types'
import { versionMin } from '../bytes/hybrid-time.js'
import {
  checkBoolean,
  checkInteger,
  checkOptionsObject,
  checkSignal,
  describeValue,
  isOptionsObject,
  typeError,
  unknownOption,
} from '../tools/argument-types.js'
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
  if (!isUint8Array(key)) throw typeError('key', 'a Uint8Array', key)
  checkKeyLength(key.length)
}

export function checkKeyLength(length: number): void {
  if (!(length >= 1 && length <= keyBytesMax))
    throw new RangeError(`key must have 1 to ${keyBytesMax} bytes, got ${length}`)
}

export function checkValue(value: Uint8Array): void {
  if (!isUint8Array(value)) throw typeError('value', 'a Uint8Array', value)
  checkValueLength(value.length)
}

export function checkValueLength(length: number): void {
  if (!(length >= 0 && length <= valueBytesMax))
    throw new RangeError(`value must have at most ${valueBytesMax} bytes, got ${length}`)
}

export function checkExpiresAt(expiresAt: number): void {
  checkInteger('expiresAt', expiresAt, 0, undefined, 'milliseconds since the epoch, or 0 for never')
}

/**
 * Returns the expiry time for a record that lives for `ttl` milliseconds from `now`. Throws a `TypeError` or
 * `RangeError` unless `ttl` is a positive number.
 */
export function expiryAfter(ttl: number, now: number): number {
  if (typeof ttl !== 'number') throw typeError('ttl', 'a number of milliseconds', ttl)
  const expiresAt = Math.ceil(now + ttl)
  if (!(ttl > 0 && Number.isSafeInteger(expiresAt)))
    throw new RangeError(`ttl must be a number of milliseconds above 0, got ${ttl}`)
  return expiresAt
}

export function checkTag(tag: number): void {
  checkInteger('tag', tag, 0, tagMax)
}

export function checkStamp(stamp: number): void {
  checkInteger('stamp', stamp, 0, undefined, '0 for none')
}

/**
 * Validates the write options `writtenAt` and `version`, and returns the record's stamp: one number that holds
 * whichever was given, or 0 for neither (see `hybrid-time.ts`).
 */
export function checkedStamp({ writtenAt, version }: WriteOptions): number {
  if (version === undefined) {
    if (writtenAt === undefined) return 0
    checkInteger('writtenAt', writtenAt, 0, writtenAtMax, 'milliseconds since the epoch, or 0 if unknown')
    return writtenAt
  }
  if (writtenAt !== undefined)
    throw new TypeError('version and writtenAt must not be given together, because a version includes a timestamp')
  checkInteger('version', version, versionMin, undefined, 'a hybrid timestamp')
  return version
}

/**
 * Validates write options. Unknown properties are allowed, because applications pass entries and changes as options.
 * The exceptions are `ttl` and the conditions of the `caskade` package, which the engine would silently ignore.
 */
export function checkWriteOptions(options: WriteOptions): void {
  checkOptionsObject('a write', options)
  if (options.expiresAt === null || options.tag === null)
    throw new TypeError('expiresAt and tag must be numbers or undefined, got null')
  if ((options as { ttl?: unknown }).ttl !== undefined)
    throw new TypeError(
      'the engine does not support the option "ttl": use "expiresAt", in milliseconds since the epoch',
    )
  refuseConditions(options)
}

function refuseConditions(options: object): void {
  if ('ifVersion' in options || 'ifNotExists' in options)
    throw new TypeError('the engine has no conditional writes: read and write inside atomic()')
}

/** Validates read options and returns their snapshot, or `undefined` to read the latest state. */
export function checkedSnapshot(options: ReadOptions | undefined): Snapshot | undefined {
  if (options === undefined) return undefined
  checkOptionsObject('a read', options)
  if ('close' in options) throw new TypeError('the snapshot must be wrapped in an options object: { snapshot }')
  return options.snapshot
}

const boundNames: readonly string[] = ['prefix', 'gt', 'gte', 'lt', 'lte']

/**
 * Validates the bounds of a range deletion, for any key type. Throws a `TypeError` for an `undefined` bound or an
 * unknown property, which would otherwise mean "unbounded" and delete more than intended.
 */
export function checkDeletedBounds(range: object): void {
  if (!isOptionsObject(range))
    throw typeError('the range to delete', 'an object with bounds, such as { prefix }', range)
  for (const name of boundNames)
    if (name in range && range[name as never] === undefined)
      throw new TypeError(
        `the bound "${name}" of the range to delete is undefined, which would delete too much: ` +
          'remove the property if the range has no such bound',
      )
  for (const name in range)
    if (!boundNames.includes(name) && name !== 'reverse' && name !== 'keysOnly' && range[name as never] !== undefined)
      throw unknownOption('the range to delete', name, boundNames)
}

export function checkDeletedRange(range: KeyRange): void {
  checkDeletedBounds(range)
  checkRange(range)
}

export function checkClear(args: readonly unknown[]): void {
  if (args.length > 0) throw new TypeError('clear() removes every record, and takes no range: use deleteRange()')
}

export function checkRange(range: KeyRange): void {
  if (!isOptionsObject(range)) throw typeError('range', 'an object with bounds', range)
  const { gt, gte, lt, lte, prefix } = range
  for (const [name, bound] of Object.entries({ gt, gte, lt, lte, prefix })) {
    if (bound !== undefined && !isUint8Array(bound)) throw typeError(name, 'a Uint8Array', bound)
  }
}

/** Throws a `TypeError` or `RangeError` if the options of a scan are invalid. */
export function checkScan(options: ScanOptions): void {
  checkRange(options)
  const { limit, after, onDamage, reverse, keysOnly } = options
  checkBoolean('reverse', reverse)
  checkBoolean('keysOnly', keysOnly)
  checkBoolean('sortsAhead', options.sortsAhead)
  if (onDamage !== undefined && typeof onDamage !== 'function') throw typeError('onDamage', 'a function', onDamage)
  if (after !== undefined && !isUint8Array(after)) throw typeError('after', 'a Uint8Array', after)
  checkLimit('a scan', limit)
}

function checkLimit(subject: string, limit: number | undefined): void {
  if (limit === undefined) return
  if (typeof limit !== 'number') throw typeError(`the limit of ${subject}`, 'a number', limit)
  if (!(limit >= 0)) throw new RangeError(`the limit of ${subject} must be 0 or more, got ${limit}`)
}

export function checkChanges(since: number, options: ChangesOptions): void {
  checkInteger('since', since, 0, undefined, 'a sequence number')
  checkOptionsObject('changes', options)
  checkLimit('changes', options.limit)
  checkBoolean('live', options.live)
  checkSignal(options.signal)
}

export function checkBatchType(operation: BatchOperation): void {
  const type = operation?.type
  if (type !== 'put' && type !== 'delete')
    throw new TypeError(`the type of a batch operation must be 'put' or 'delete', got ${describeValue(type)}`)
  refuseConditions(operation)
}
