import { isUtf8 } from 'node:buffer'
import { isDate, isUint8Array } from 'node:util/types'
import type { Change as StoredChange, StoredRecord } from '@caskade/client'
import {
  type BorrowedEntry,
  type BorrowedRecord,
  collectionTypeOf,
  isOfCollection,
  keptBuffer,
  kindOf,
  type KeyRange as StoredRange,
  textOf,
  valueTag,
  withoutHead,
} from '@caskade/engine'
import type { Change, Entry, Key, KeyRange } from './database.js'

/** A deeper value, or one that contains itself, is refused. */
const depthMax = 1000
const replacementCharacter = '\ufffd'

export interface EncodedValue {
  /** Text is stored as UTF-8. */
  data: string | Uint8Array
  tag: number
}

/** Throws a `TypeError` for values that would not be read as they were written. */
export function encodeValue(value: unknown): EncodedValue {
  if (isUint8Array(value)) return { data: value, tag: valueTag.binary }
  // Half of a surrogate pair has no UTF-8, but JSON has an escape for it.
  if (typeof value === 'string' && value.isWellFormed()) return { data: value, tag: valueTag.text }
  const violation = findJsonViolation(value, 0)
  if (violation !== undefined)
    throw new TypeError(
      `value${violation.path.slice(0, 200)} is ${violation.description}: a value is a string, a Uint8Array, or what JSON can hold ` +
        '(null, booleans, finite numbers, arrays, plain objects)',
    )
  return { data: JSON.stringify(value), tag: valueTag.json }
}

export const isStorable = (value: unknown): boolean => isUint8Array(value) || findJsonViolation(value, 0) === undefined

interface JsonViolation {
  path: string
  description: string
}

/** The first thing in a value that JSON would drop or change. Properties that are `undefined` count as absent. */
function findJsonViolation(value: unknown, depth: number): JsonViolation | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return undefined
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : { path: '', description: String(value) }
  if (typeof value !== 'object')
    return { path: '', description: value === undefined ? 'undefined' : `a ${typeof value}` }
  if (depth === depthMax) return { path: '', description: `more than ${depthMax} levels deep, or contains itself` }
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const violation = findJsonViolation(value[i], depth + 1)
      if (violation !== undefined) return { path: `[${i}]${violation.path}`, description: violation.description }
    }
    return undefined
  }
  if (isDate(value)) return { path: '', description: 'a Date (store its toISOString() or getTime())' }
  const prototype = Object.getPrototypeOf(value)
  // Plain objects of another realm (a `vm` context) have another `Object.prototype`.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return { path: '', description: `an instance of ${prototype.constructor?.name}` }
  for (const name in value) {
    const property = (value as Record<string, unknown>)[name]
    const violation = property === undefined ? undefined : findJsonViolation(property, depth + 1)
    if (violation !== undefined) return { path: `.${name}${violation.path}`, description: violation.description }
  }
  return undefined
}

/** The value in `bytes[start, end)`. Bytes have memory of their own: Node's pool would show other data in `buffer`. */
function decodeValue(bytes: Uint8Array, start: number, end: number, tag: number): unknown {
  if (tag === valueTag.binary) return keptBuffer(bytes, start, end)
  const text = textOf(bytes, start, end)
  // Callers have put a description in the place of a collection's head.
  if (tag === valueTag.json || collectionTypeOf(tag) !== undefined) return JSON.parse(text)
  // Redis clients store bytes of any kind.
  return isLossless(text, bytes, start, end) ? text : keptBuffer(bytes, start, end)
}

/** A key as it is stored, or a bound of a range. */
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
  if (typeof key !== 'string') throw new TypeError(`a key is a string or a Uint8Array, not ${kindOf(key)}`)
  if (!key.isWellFormed())
    throw new TypeError(`the key ${JSON.stringify(key)} has half of a surrogate pair, which has no UTF-8`)
}

function decodeKey(bytes: Uint8Array, start: number, end: number): string {
  const text = textOf(bytes, start, end)
  if (isLossless(text, bytes, start, end)) return text
  const hex = Buffer.from(bytes.subarray(start, Math.min(end, start + 32))).toString('hex')
  throw new TypeError(`the key with the bytes ${hex} is not UTF-8: open the database with keyEncoding: 'bytes'`)
}

const isLossless = (text: string, bytes: Uint8Array, start: number, end: number) =>
  !text.includes(replacementCharacter) || isUtf8(bytes.subarray(start, end))

/** For calls that would write the description of a collection over it. */
export function refuseCollection(call: string, record: { readonly tag: number } | undefined): void {
  const type = record && collectionTypeOf(record.tag)
  if (type !== undefined) throw new TypeError(`this key has a ${type}, which ${call} cannot change: use Redis commands`)
}

export interface Encodings {
  /** `bytes`: return values as the bytes that are stored, whatever their type. */
  encoding?: 'bytes' | undefined
  /** `bytes`: return keys as bytes. Needed for keys that are not UTF-8. */
  keyEncoding?: 'bytes' | undefined
}

type ValueSlice = Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd' | 'tag'>

/** Gives what is stored the form in which a database returns it. */
export class RecordDecoder<K extends Key> {
  readonly #encodings: Encodings

  constructor(encodings: Encodings) {
    this.#encodings = encodings
  }

  /** Whether keys or values are returned as they are stored. */
  returnsBytes(options: Encodings): boolean {
    return this.#encodings.keyEncoding === 'bytes' || (options.encoding ?? this.#encodings.encoding) === 'bytes'
  }

  key(bytes: Uint8Array, start = 0, end: number = bytes.length): K {
    return (this.#encodings.keyEncoding === 'bytes' ? keptBuffer(bytes, start, end) : decodeKey(bytes, start, end)) as K
  }

  borrowedKey({ keyBytes, keyStart, keyEnd }: BorrowedEntry): K {
    return this.key(keyBytes, keyStart, keyEnd)
  }

  /** The value as a scan shows it: of a collection, only a description. */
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

  /** A value that has its own bytes. */
  recordValue({ value, tag }: Pick<StoredRecord, 'value' | 'tag'>, options?: Encodings): unknown {
    return this.value({ bytes: value, valueStart: 0, valueEnd: value.length, tag }, options)
  }

  entry(record: StoredRecord, options?: Encodings): Entry<unknown, K> {
    const { key, version, expiresAt } = record
    return { key: this.key(key), value: this.recordValue(record, options), version, expiresAt: expiresAt || undefined }
  }

  change(change: StoredChange): Change<unknown, K> {
    const { type, version } = change
    if (type === 'put') return { type, ...this.entry(change) }
    if (type === 'delete') return { type: 'del', key: this.key(change.key), version }
    return { type: 'clear', gte: change.range.gte!, lt: change.range.lt, version }
  }
}
