import { hash } from 'node:crypto'
import type { CatalogIndex } from '../../interface/catalog.js'
import type { Entry } from '../../interface/store.js'
import type { IndexQuery, IndexValue } from '../../interface/store-indexes.js'
import { checkBoolean, checkOptionsObject, kindOf, typeError, unknownOption } from '../../tools/argument-types.js'
import { ExactNumber } from '../../tools/json-numbers.js'
import type { FirstRows, Row } from './first-rows.js'
import {
  bufferOf,
  bytesOf,
  encodeValue,
  entryKey,
  indexedKeyBytesMax,
  lowestValue,
  recordKeyOf,
  stringBytesMax,
  stringStart,
  truncatedLength,
  upperSentinel,
  utf8Of,
  valuesAt,
  writeIndexKey,
} from './index-key-format.js'
import { IndexShape, type Scalar } from './index-shape.js'
import {
  type CursorPosition,
  decodeCursor,
  decodePosition,
  encodeCursor,
  encodeGroupPosition,
} from './query-cursor-format.js'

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
  if (typeof value === 'bigint' || value instanceof ExactNumber) return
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

/** Whether an entry with this value may also stand for other values. */
function isLong(value: IndexValue | undefined, bytesMax: number, isExact: boolean): boolean {
  if (typeof value === 'string') return 3 * value.length >= bytesMax && Buffer.byteLength(value) >= bytesMax
  if (typeof value === 'number') return !isExact && Math.abs(value) > Number.MAX_SAFE_INTEGER
  if (typeof value !== 'bigint' && !(value instanceof ExactNumber)) return false
  return !isExact || encodeValue(value, bytesMax).length >= bytesMax
}

/**
 * Converts an index query into a range of encoded values. Values are truncated to `bytesMax` bytes. If that shortens a
 * bound, the range includes all values that begin with the shortened bound, even those that do not match the query.
 */
function rangeOf({ eq = [], gt, gte, lt, lte, startsWith }: IndexQuery, bytesMax: number, isExact = true): ValueRange {
  let base = ''
  for (const value of eq) base += encodeValue(value, bytesMax, isExact)
  let lower = base || lowestValue
  let upper = base + upperSentinel
  const from = (bound: string) => {
    if (base + bound > lower) lower = base + bound
  }
  const upTo = (bound: string) => {
    if (base + bound < upper) upper = base + bound
  }
  if (gte !== undefined) from(encodeValue(gte, bytesMax, isExact))
  if (gt !== undefined) from(encodeValue(gt, bytesMax, isExact) + (isLong(gt, bytesMax, isExact) ? '' : upperSentinel))
  if (lte !== undefined) upTo(encodeValue(lte, bytesMax, isExact) + upperSentinel)
  if (lt !== undefined) upTo(encodeValue(lt, bytesMax, isExact) + (isLong(lt, bytesMax, isExact) ? upperSentinel : ''))
  if (startsWith !== undefined) {
    const start = stringStart(utf8Of(startsWith), bytesMax)
    from(start)
    upTo(start + upperSentinel)
  }
  return { gte: lower, lt: upper }
}

type PageStart = Pick<FirstRows, 'reverse' | 'isNew'>

/** An entry's values never contain this byte, with which its slot mark begins. */
const nameStart = '{'

/**
 * A query on one index, translated into a key range of its entries, and from entries into rows.
 *
 * A row's *rank* is its entry's key without the prefix. Entries that are equal up to the end of a truncated value form a
 * *group*, in which that order is wrong. There, the rank is that common part, the whole values, and the record's name.
 */
export class IndexRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly isEmpty: boolean
  /** Whether the range may include entries that do not match the query, because a value in the query was truncated. */
  readonly isInexact: boolean
  readonly shape: IndexShape
  readonly #query: IndexQuery
  readonly #eq: readonly IndexValue[]
  readonly #range: ValueRange
  #wholeRange: ValueRange | undefined
  #pathRanges: ValueRange[] | undefined

  constructor(index: CatalogIndex, query: IndexQuery) {
    const { eq = [], gt, gte, lt, lte, startsWith } = query
    const bounds = [gt, gte, lt, lte, startsWith]
    const conditionCount = eq.length + Number(bounds.some((bound) => bound !== undefined))
    if (conditionCount > index.paths.length)
      throw new RangeError(
        `the query has conditions for ${conditionCount} fields, but the index ${index.name} has only ` +
          `${index.paths.join(', ')}. Each value of eq counts as one field, and so does a range`,
      )
    this.shape = IndexShape.of(index)
    const { entryPrefix, isExact } = this.shape
    this.#query = query
    this.#eq = eq
    this.#range = rangeOf(query, stringBytesMax, isExact)
    this.isEmpty = this.#range.gte >= this.#range.lt
    this.isInexact = [...eq, ...bounds].some((value) => isLong(value, stringBytesMax, isExact))
    this.gte = bytesOf(entryPrefix + this.#range.gte)
    this.lt = bytesOf(entryPrefix + this.#range.lt)
  }

  rankOf(key: Uint8Array): string {
    return bufferOf(key, valuesAt).toString('latin1')
  }

  keyOf(rank: string): Uint8Array {
    return bytesOf(this.shape.entryPrefix + rank)
  }

  /** Returns the group of a rank or of an entry's values, if it has one. A value that `eq` fixes needs no sorting. */
  groupOf(rank: string): string | undefined {
    if (rank.length <= stringBytesMax || !this.shape.isExact) return undefined
    return rank.slice(0, truncatedLength(rank, this.#eq.length)) || undefined
  }

  /**
   * Returns the rows of an entry that was listed with its record, which gets its own key. Unless both were read at one moment, the record may no
   * longer have the entry. In a group, one entry may stand for several elements of an array.
   */
  rowsOf(entry: Entry, isOfOneMoment: boolean, page: PageStart): Iterable<Row> {
    const rank = this.rankOf(entry.key)
    const group = this.groupOf(rank)
    const record = Object.assign(entry, { key: recordKeyOf(entry.key) })
    if (isOfOneMoment && !this.isInexact && group === undefined) return [{ rank, record }]
    const lists: Scalar[][] = []
    let at = 0
    for (const scalars of this.#matchingScalars(record)) {
      // A double's encoding also begins those of the longer numbers that follow it.
      const own = scalars.filter(
        ({ stored }) => rank.startsWith(stored, at) && rank[at + stored.length] !== upperSentinel,
      )
      if (own.length === 0) return []
      at += own[0]!.stored.length
      lists.push(own)
    }
    return group === undefined ? [{ rank, record }] : this.#combine(record, lists, rank.slice(at), page)
  }

  /** Returns the rows of a record that has no entries. */
  rowsOfSkipped(record: Entry, page: PageStart): Iterable<Row> {
    const { key } = record
    const shortKey = key.length > indexedKeyBytesMax ? hash('sha256', key, 'buffer') : key
    const name = entryKey.toString('latin1', 0, writeIndexKey(entryKey, '', '', key, shortKey))
    return this.#combine(record, this.#matchingScalars(record), name, page)
  }

  /** Yields a row for each combination of the paths' values, in the order of the query, from the start of the page on. */
  *#combine(record: Entry, values: readonly Scalar[][], name: string, page: PageStart): Generator<Row, undefined> {
    const lists = values.map((scalars) => {
      const distinct = [...new Map(scalars.map((each) => [each.whole, each])).values()]
      return distinct.sort((a, b) => (a.whole < b.whole === page.reverse ? 1 : -1))
    })
    // The combinations may be too many to list, so they are numbered in their order.
    const count = lists.reduce((product, { length }) => product * BigInt(length), 1n)
    const rankAt = (number: bigint): string => {
      const scalars: Scalar[] = []
      for (let i = lists.length - 1, rest = number; i >= 0; rest /= BigInt(lists[i--]!.length))
        scalars.unshift(lists[i]![Number(rest % BigInt(lists[i]!.length))]!)
      return this.#rankFrom(scalars, name)
    }
    let [low, high] = [0n, count]
    while (low < high) {
      const middle = (low + high) / 2n
      if (page.isNew(rankAt(middle))) high = middle
      else low = middle + 1n
    }
    for (; low < count; low++) yield { rank: rankAt(low), record }
  }

  /** Returns, for each path, those of the record's values that match the query. */
  #matchingScalars({ value, tag }: Entry): Scalar[][] {
    const { eq: _, ...bounds } = this.#query
    this.#pathRanges ??= [...this.#eq.map((each) => ({ eq: [each] })), bounds].map((each) => rangeOf(each, Infinity))
    return this.shape.scalarsOf(bufferOf(value), tag).map((scalars, i) => {
      const range = this.#pathRanges![i]
      return range === undefined ? scalars : scalars.filter(({ whole }) => range.gte <= whole && whole < range.lt)
    })
  }

  #rankFrom(scalars: readonly Scalar[], name: string): string {
    const stored = scalars.map((each) => each.stored).join('')
    const group = this.groupOf(stored)
    if (group === undefined) return stored + name
    const wholes = scalars.slice(this.#eq.length).map(({ whole }) => whole)
    return group + wholes.join('') + name
  }

  /** Splits the rank of a row. Outside a group, `values` is the entry's. */
  partsOf(rank: string): { group: string | undefined; values: string; name: string } {
    const group = this.groupOf(rank)
    const nameAt = rank.indexOf(nameStart)
    return { group, values: rank.slice(group?.length, nameAt), name: rank.slice(nameAt) }
  }

  get #cursorPurpose(): string {
    this.#wholeRange ??= this.isInexact ? rangeOf(this.#query, Infinity) : this.#range
    return `${this.#query.reverse === true} ${this.#wholeRange.gte.length} ${this.#wholeRange.gte}${this.#wholeRange.lt}`
  }

  /** Returns the cursor that continues after a rank outside all groups. Cursors remain valid when the index is rebuilt. */
  cursorAt(rank: string): string {
    return encodeCursor(this.shape, this.#cursorPurpose, bytesOf(rank))
  }

  /** Returns the cursor that continues between the ranks of two consecutive rows. */
  cursorBetween(last: string, next: string): string {
    const { group, values, name } = this.partsOf(last)
    if (group === undefined) return this.cursorAt(last)
    const nextValues = next.startsWith(group) ? this.partsOf(next).values : ''
    return encodeCursor(this.shape, this.#cursorPurpose, encodeGroupPosition(group, values, name, nextValues))
  }

  positionOf(cursor: string): CursorPosition {
    return decodePosition(decodeCursor(this.shape, this.#cursorPurpose, cursor))
  }
}
