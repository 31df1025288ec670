import { crc32 } from 'node:zlib'
import { CaskadeError } from '../../errors/errors.js'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Entry } from '../../interface/store.js'
import type { IndexQuery, IndexValue } from '../../interface/store-indexes.js'
import { checkBoolean, checkOptionsObject, kindOf, typeError, unknownOption } from '../../tools/argument-types.js'
import {
  bufferOf,
  bytesOf,
  encodeValue,
  lowestValue,
  stringBytesMax,
  stringStart,
  upperSentinel,
  utf8Of,
  valuesAt,
  valuesOf,
} from './index-key-format.js'
import { IndexShape } from './index-shape.js'

const boundNames = ['gt', 'gte', 'lt', 'lte'] as const
const optionNames: readonly string[] = ['eq', ...boundNames, 'startsWith', 'reverse', 'limit', 'cursor']

/**
 * Validates the options of an index query, as `StoreIndexes.query` does.
 *
 * @throws `TypeError` or `RangeError` if an option is unknown or invalid.
 */
export function checkIndexQuery(query: IndexQuery): void {
  checkOptionsObject('query', query)
  for (const name in query) if (!optionNames.includes(name)) throw unknownOption('query', name, optionNames)
  const { eq = [], startsWith = '', reverse, limit = 0, cursor = '' } = query
  if (!Array.isArray(eq))
    throw typeError('eq', "an array of values, one for each of the index's paths from the first on", eq)
  for (const value of eq) checkValue('an element of eq', value)
  for (const name of boundNames) if (query[name] !== undefined) checkValue(name, query[name])
  if (typeof startsWith !== 'string') throw typeError('startsWith', 'a string', startsWith)
  checkBoolean('reverse', reverse)
  if (typeof limit !== 'number') throw typeError('limit', 'a number', limit)
  if (limit < 0 || Math.floor(limit) !== limit)
    throw new RangeError(`limit must be an integer of at least 0, got ${limit}`)
  if (typeof cursor !== 'string') throw typeError('cursor', 'the string from the previous page', cursor)
}

function checkValue(what: string, value: unknown): void {
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)) return
  throw new TypeError(
    `${what} must be a string, a finite number, a boolean or null, got ` +
      `${typeof value === 'number' ? value : kindOf(value)}`,
  )
}

/** The half-open range `[gte, lt)` of encoded values. */
interface ValueRange {
  readonly gte: string
  readonly lt: string
}

const isLong = (value: IndexValue | undefined, bytesMax: number) =>
  typeof value === 'string' && 3 * value.length >= bytesMax && Buffer.byteLength(value) >= bytesMax

/**
 * Converts an index query into a range of encoded values. Strings are truncated to `bytesMax` bytes. If that shortens a
 * bound, the range includes all strings that begin with the shortened bound, even those that do not match the query.
 */
function rangeOf({ eq = [], gt, gte, lt, lte, startsWith }: IndexQuery, bytesMax: number): ValueRange {
  let base = ''
  for (const value of eq) base += encodeValue(value, bytesMax)
  let lower = base || lowestValue
  let upper = base + upperSentinel
  const from = (bound: string) => {
    if (base + bound > lower) lower = base + bound
  }
  const upTo = (bound: string) => {
    if (base + bound < upper) upper = base + bound
  }
  if (gte !== undefined) from(encodeValue(gte, bytesMax))
  if (gt !== undefined) from(encodeValue(gt, bytesMax) + (isLong(gt, bytesMax) ? '' : upperSentinel))
  if (lte !== undefined) upTo(encodeValue(lte, bytesMax) + upperSentinel)
  if (lt !== undefined) upTo(encodeValue(lt, bytesMax) + (isLong(lt, bytesMax) ? upperSentinel : ''))
  if (startsWith !== undefined) {
    const start = stringStart(utf8Of(startsWith), bytesMax)
    from(start)
    upTo(start + upperSentinel)
  }
  return { gte: lower, lt: upper }
}

/** A query on one index, translated into a key range of its entries. */
export class IndexRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly isEmpty: boolean
  /** Whether the range may include entries that do not match the query, because a string in the query was truncated. */
  readonly isInexact: boolean
  readonly #shape: IndexShape
  readonly #query: IndexQuery
  readonly #range: ValueRange
  #exactRange: ValueRange | undefined

  constructor(index: CatalogIndex, query: IndexQuery) {
    const { eq = [], gt, gte, lt, lte, startsWith } = query
    const bounds = [gt, gte, lt, lte, startsWith]
    const conditionCount = eq.length + Number(bounds.some((bound) => bound !== undefined))
    if (conditionCount > index.paths.length)
      throw new RangeError(
        `the query has conditions for ${conditionCount} fields, but the index ${index.name} has only ` +
          `${index.paths.join(', ')}. Each value of eq counts as one field, and so does a range`,
      )
    this.#shape = IndexShape.of(index)
    this.#query = query
    this.#range = rangeOf(query, stringBytesMax)
    this.isEmpty = this.#range.gte >= this.#range.lt
    this.isInexact = [...eq, ...bounds].some((value) => isLong(value, stringBytesMax))
    this.gte = bytesOf(this.#shape.entryPrefix + this.#range.gte)
    this.lt = bytesOf(this.#shape.entryPrefix + this.#range.lt)
  }

  /**
   * Rechecks a result: returns whether the record still produces the index entry that it was listed under, and matches
   * the untruncated query.
   */
  matches({ key, value, tag }: Entry): boolean {
    this.#exactRange ??= rangeOf(this.#query, Infinity)
    const { gte, lt } = this.#exactRange
    return this.#shape
      .untruncatedValues(bufferOf(value), tag, valuesOf(key))
      .some((values) => gte <= values && values < lt)
  }

  get #cursorPurpose(): string {
    this.#exactRange ??= this.isInexact ? rangeOf(this.#query, Infinity) : this.#range
    return `${this.#query.reverse === true} ${this.#exactRange.gte.length} ${this.#exactRange.gte}${this.#exactRange.lt}`
  }

  /**
   * Returns the cursor that continues after the entry with the key `last`. Cursors remain valid when the index is
   * rebuilt.
   */
  cursorAfter(last: Uint8Array): string {
    return encodeCursor(this.#shape, this.#cursorPurpose, last.subarray(valuesAt))
  }

  keyOf(cursor: string): Uint8Array {
    return Buffer.concat([bytesOf(this.#shape.entryPrefix), decodeCursor(this.#shape, this.#cursorPurpose, cursor)])
  }
}

const checkBytes = 4

/**
 * Encodes a checksum and a position as base64url. The checksum also covers the index name and `purpose`, so that other
 * queries reject the cursor.
 */
export function encodeCursor({ name }: IndexShape, purpose: string, position: Uint8Array): string {
  const bytes = Buffer.allocUnsafe(checkBytes + position.length)
  bytes.writeUInt32LE(crc32(position, crc32(`${name} ${purpose}`)))
  bytes.set(position, checkBytes)
  return bytes.toString('base64url')
}

export function decodeCursor(shape: IndexShape, purpose: string, cursor: string): Uint8Array {
  const position = Buffer.from(cursor, 'base64url').subarray(checkBytes)
  if (encodeCursor(shape, purpose, position) === cursor) return position
  throw new CaskadeError(
    'CASKADE_BAD_CURSOR',
    'this cursor belongs to another query: use it with the same index, values and direction as the page that ' +
      'returned it',
  )
}
