import { isUtf8 } from 'node:buffer'
import { isDate, isUint8Array } from 'node:util/types'
import type { Change as StoredChange, StoredRecord } from '@caskade/client'
import {
  type BorrowedEntry,
  type BorrowedRecord,
  collectionTypeOf,
  ExactNumber,
  isOfCollection,
  keptBuffer,
  type StoreClock,
  type KeyRange as StoredRange,
  textOf,
  valueTag,
  withoutHead,
} from '@caskade/engine'
import { clockExpiryOf, parseJson, stringifyJson, typeError } from '@caskade/engine/internal'
import type { Change, Entry, Key, KeyRange } from './database.js'

/** Maximum nesting depth of a value. This limit also rejects circular values. */
const depthMax = 1000
const replacementCharacter = '\ufffd'

export interface EncodedValue {
  /** Text is stored as UTF-8. */
  data: string | Uint8Array
  tag: number
}

/** Encodes a value with its type tag. Throws a `TypeError` for a value that would not round-trip. */
export function encodeValue(value: unknown): EncodedValue {
  if (isUint8Array(value)) return { data: value, tag: valueTag.binary }
  // A string with a lone surrogate has no UTF-8 encoding, so it is stored as JSON, which escapes the surrogate.
  if (typeof value === 'string' && value.isWellFormed()) return { data: value, tag: valueTag.text }
  const seen = { hasBigInt: false }
  const violation = findJsonViolation(value, 0, seen)
  if (violation !== undefined)
    throw new TypeError(
      `value${violation.path.slice(0, 200)} is ${violation.description}: a value must be a string, a ` +
        'Uint8Array, or JSON data (null, booleans, finite numbers, BigInts, arrays, plain objects)',
    )
  return { data: seen.hasBigInt ? stringifyJson(value) : JSON.stringify(value), tag: valueTag.json }
}

/** Returns whether a value comes back with all its types. A small `BigInt` would come back as a number. */
export function isStorable(value: unknown): boolean {
  const seen = { hasBigInt: false }
  return isUint8Array(value) || (findJsonViolation(value, 0, seen) === undefined && !seen.hasBigInt)
}

interface JsonViolation {
  path: string
  description: string
}

/** Finds the first part of a value that JSON would drop or change. Properties that are `undefined` count as absent. */
function findJsonViolation(value: unknown, depth: number, seen: { hasBigInt: boolean }): JsonViolation | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return undefined
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : { path: '', description: String(value) }
  if (typeof value === 'bigint') {
    seen.hasBigInt = true
    return undefined
  }
  if (typeof value !== 'object')
    return { path: '', description: value === undefined ? 'undefined' : `a ${typeof value}` }
  if (depth === depthMax) return { path: '', description: `more than ${depthMax} levels deep, or contains itself` }
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const violation = findJsonViolation(value[i], depth + 1, seen)
      if (violation !== undefined) return { path: `[${i}]${violation.path}`, description: violation.description }
    }
    return undefined
  }
  if (value instanceof ExactNumber) return undefined
  if (isDate(value)) return { path: '', description: 'a Date (store its toISOString() or getTime())' }
  const prototype = Object.getPrototypeOf(value)
  // Check the length of the prototype chain, because plain objects from a `vm` context have their own
  // `Object.prototype`.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return { path: '', description: `an instance of ${prototype.constructor?.name}` }
  for (const name in value) {
    const property = (value as Record<string, unknown>)[name]
    const violation = property === undefined ? undefined : findJsonViolation(property, depth + 1, seen)
    if (violation !== undefined) return { path: `.${name}${violation.path}`, description: violation.description }
  }
  return undefined
}

/**
 * Decodes the value in `bytes[start, end)`. Binary values are copied to their own ArrayBuffer, because a Buffer from
 * Node's pool would expose other data through `buffer`.
 */
function decodeValue(bytes: Uint8Array, start: number, end: number, tag: number): unknown {
  if (tag === valueTag.binary) return keptBuffer(bytes, start, end)
  if (tag === valueTag.json) return parseJson(bytes, start, end)
  const text = textOf(bytes, start, end)
  // For a Redis collection (hash, list and so on), the caller has already replaced the stored value with a JSON
  // representation.
  if (collectionTypeOf(tag) !== undefined) return JSON.parse(text)
  // Redis clients can store arbitrary bytes, so return a string only if the value is valid UTF-8.
  return isLossless(text, bytes, start, end) ? text : keptBuffer(bytes, start, end)
}

/** Converts a key or a range bound to its stored bytes. */
export function encodeKey(key: Key): Uint8Array {
  if (isUint8Array(key)) return key
  checkText(key)
  return Buffer.from(key)
}

export function encodeRange({ prefix, gt, gte, lt, lte }: KeyRange): StoredRange {
  const bounds = Object.entries({ prefix, gt, gte, lt, lte }).filter(([, bound]) => bound !== undefined)
  return Object.fromEntries(bounds.map(([name, bound]) => [name, encodeKey(bound!)]))
}

export function checkText(key: string): void {
  if (typeof key !== 'string') throw typeError('key', 'a string or a Uint8Array', key)
  if (!key.isWellFormed())
    throw new TypeError(
      `the key ${JSON.stringify(key)} contains an unpaired surrogate, so it cannot be encoded as UTF-8`,
    )
}

function decodeKey(bytes: Uint8Array, start: number, end: number): string {
  const text = textOf(bytes, start, end)
  if (isLossless(text, bytes, start, end)) return text
  const hex = bytes.subarray(start, Math.min(end, start + 32)).toHex()
  throw new TypeError(`the key with the bytes ${hex} is not UTF-8: open the database with keyEncoding: 'bytes'`)
}

const isLossless = (text: string, bytes: Uint8Array, start: number, end: number) =>
  !text.includes(replacementCharacter) || isUtf8(bytes.subarray(start, end))

/**
 * Throws if the record is a Redis collection, such as a hash. Reads return a collection as JSON, so `call` would
 * overwrite it with that JSON.
 */
export function refuseCollection(call: string, record: { readonly tag: number } | undefined): void {
  const type = record && collectionTypeOf(record.tag)
  if (type !== undefined)
    throw new TypeError(`this key holds a ${type}, which ${call} cannot change: use Redis commands`)
}

/**
 * Throws if `next` is the result of spreading `old`, which is a string or bytes. The caller has mistaken it for an object
 * or an array, probably because another client stored JSON as a string.
 */
export function refuseSpread(call: string, old: unknown, next: unknown): void {
  if (typeof next !== 'object' || next === null || (typeof old !== 'string' && !isUint8Array(old))) return
  if (old.length === 0 || isUint8Array(next) || !isSpread(old, next)) return
  throw new TypeError(
    `this key holds ${typeof old === 'string' ? 'a string' : 'bytes'}, which ${call} would replace with its spread ` +
      'characters: if it is JSON text, as from a Redis client, pass it to JSON.parse first',
  )
}

function isSpread(old: string | Uint8Array, next: object): boolean {
  if (!Array.isArray(next)) return Array.prototype.every.call(old, (each, i) => next[i as never] === each)
  // Splitting other text is probably meant.
  if (typeof old !== 'string' || !/^\s*\[.*\]\s*$/s.test(old)) return false
  return next
    .map((each) => (typeof each === 'string' && each.length <= 2 && each !== old ? each : '\0'))
    .join('')
    .includes(old)
}

/** Options that make a database return keys or values as bytes instead of decoding them. */
export interface Encodings {
  /**
   * With `'bytes'`, reads return every value as its raw stored bytes, whatever its type.
   * @default values are decoded
   */
  encoding?: 'bytes' | undefined
  /**
   * With `'bytes'`, keys are returned as bytes, which is required for keys that are not valid UTF-8.
   * @default keys are returned as strings
   */
  keyEncoding?: 'bytes' | undefined
}

type ValueSlice = Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd' | 'tag'>

/** Decodes stored keys, values and changes into the form that a database returns, according to its `Encodings`. */
export class RecordDecoder<K extends Key> {
  readonly #encodings: Encodings
  readonly #clock: Pick<StoreClock, 'offsetMs'>

  /** `clock` is that of an embedded store. A server converts expiries itself. */
  constructor(encodings: Encodings, clock: Pick<StoreClock, 'offsetMs'> = { offsetMs: 0 }) {
    this.#encodings = encodings
    this.#clock = clock
  }

  /** Converts a stored expiry to the form that programs get. */
  expiry(expiresAt: number): number | undefined {
    return expiresAt === 0 ? undefined : clockExpiryOf(this.#clock.offsetMs, expiresAt)
  }

  /** Whether keys or values are returned as raw bytes. */
  returnsBytes(options: Encodings): boolean {
    return this.#encodings.keyEncoding === 'bytes' || (options.encoding ?? this.#encodings.encoding) === 'bytes'
  }

  key(bytes: Uint8Array, start = 0, end: number = bytes.length): K {
    return (this.#encodings.keyEncoding === 'bytes' ? keptBuffer(bytes, start, end) : decodeKey(bytes, start, end)) as K
  }

  borrowedKey({ keyBytes, keyStart, keyEnd }: BorrowedEntry): K {
    return this.key(keyBytes, keyStart, keyEnd)
  }

  /** Decodes a value for a scan, which returns only the type and size of a collection instead of its members. */
  listedValue(record: ValueSlice, options?: Encodings): unknown {
    if (!isOfCollection(record.tag)) return this.value(record, options)
    const { bytes, valueStart, valueEnd, tag } = record
    return this.recordValue(withoutHead({ value: bytes.subarray(valueStart, valueEnd), tag }), options)
  }

  value({ bytes, valueStart, valueEnd, tag }: ValueSlice, options?: Encodings): unknown {
    const encoding = options?.encoding ?? this.#encodings.encoding
    return encoding === 'bytes'
      ? keptBuffer(bytes, valueStart, valueEnd)
      : decodeValue(bytes, valueStart, valueEnd, tag)
  }

  /** Decodes a record whose value is its own array, rather than a range within a shared buffer. */
  recordValue({ value, tag }: Pick<StoredRecord, 'value' | 'tag'>, options?: Encodings): unknown {
    return this.value({ bytes: value, valueStart: 0, valueEnd: value.length, tag }, options)
  }

  entry(record: StoredRecord, options?: Encodings): Entry<unknown, K> {
    const { key, version, expiresAt } = record
    return { key: this.key(key), value: this.recordValue(record, options), version, expiresAt: this.expiry(expiresAt) }
  }

  change(change: StoredChange): Change<unknown, K> {
    const { type, version } = change
    if (type === 'put') return { type, ...this.entry(change) }
    if (type === 'delete') return { type: 'del', key: this.key(change.key), version }
    // Watchers share a change, so each gets its own bytes.
    const { gte, lt } = change.range
    return { type: 'clear', gte: keptBuffer(gte!), lt: lt && keptBuffer(lt), version }
  }
}
