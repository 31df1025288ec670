import { hiddenKeys, isReservedKey } from '@caskade/cluster/internal'
import {
  compareBytes,
  databaseKeys,
  databaseOfKey,
  databasePrefixes,
  isHiddenKey,
  keyBytesMax,
  LimitError,
  prefixSuccessor,
  slotOfKey,
} from '@caskade/engine'
import type { ListRange } from '@caskade/engine/internal'

/*
 * Defines which keys clients may use and see. Besides the keys of database 0, the store holds the prefixed keys of
 * databases 1 to 15, and the internal records of transactions.
 */

/** A list of keys, exposed as byte slices so that a request needs no allocation per key. */
export interface KeyList {
  readonly keyCount: number
  keyBytes(index: number): Uint8Array
  keyStart(index: number): number
  keyEnd(index: number): number
}

/** Returns a key as a latin1 string, for use in maps and sets. */
export const keyName = (source: Uint8Array, start = 0, end: number = source.length): string =>
  Buffer.from(source.buffer, source.byteOffset + start, end - start).toString('latin1')

const reservedKeys =
  'keys that begin with "\\0caskade\\0{" or "\\0caskade\\0db" are reserved for transactions and databases'

/**
 * Returns the reason why a client cannot use this key, or `undefined` if the key is valid. If `database` is
 * `undefined`, the key is a stored key that may have a database prefix, as in an import.
 */
export function keyProblem(
  database: number | undefined,
  source: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  const length = end - start
  const bytesMax = database ? keyBytesMax - databasePrefixes[database]!.length : keyBytesMax
  if (length === 0 || length > bytesMax) return `a key must have 1 to ${bytesMax} bytes, got ${length}`
  if (source[start] !== 0) return undefined
  const prefixed = databaseOfKey(source, start, end)
  const isReserved = isReservedKey(source, start, end) || (database === undefined ? prefixed < 0 : prefixed !== 0)
  return isReserved ? reservedKeys : undefined
}

/** Returns the key with its database prefix. Throws a `LimitError` if the result is too long. */
export function storedKey(database: number, source: Uint8Array, start = 0, end: number = source.length): Buffer {
  const prefix = databasePrefixes[database]!
  const length = prefix.length + end - start
  if (length > keyBytesMax) throw new LimitError(`invalid key: ${keyProblem(database, source, start, end)}`)
  const key = Buffer.allocUnsafe(length)
  key.set(prefix)
  Buffer.prototype.copy.call(source, key, prefix.length, start, end)
  return key
}

export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
}

export const rangeUnder = (prefix: Uint8Array): KeyRange => ({ gte: prefix, lt: prefixSuccessor(prefix) })

export const isInRange = (key: Uint8Array, { gte, lt }: KeyRange): boolean =>
  compareBytes(key, gte) >= 0 && (lt === undefined || compareBytes(key, lt) < 0)

export const hasKeys = (range: KeyRange): boolean => isInRange(range.gte, range)

export const intersection = (a: KeyRange, b: KeyRange): KeyRange => ({
  gte: compareBytes(a.gte, b.gte) > 0 ? a.gte : b.gte,
  lt: a.lt === undefined || (b.lt !== undefined && compareBytes(b.lt, a.lt) < 0) ? b.lt : a.lt,
})

export const covers = (outer: KeyRange, { gte, lt }: KeyRange): boolean =>
  compareBytes(outer.gte, gte) <= 0 && (outer.lt === undefined || (lt !== undefined && compareBytes(lt, outer.lt) <= 0))

/** Returns the part of the range that a listing has left after the key `after`. An empty key is its start. */
export function rangeAfter(range: KeyRange, after: Uint8Array | undefined, reverse = false): KeyRange {
  if (!after?.length) return range
  const rest = reverse ? { gte: range.gte, lt: after } : { gte: Buffer.concat([after, Buffer.of(0)]), lt: undefined }
  return intersection(range, rest)
}

/** Returns the slot of all keys in the range, if they begin with the same text through a hash tag. */
export function slotOfRange(range: KeyRange): number | undefined {
  const { gte } = range
  const open = gte.indexOf(0x7b)
  const close = open < 0 ? -1 : gte.indexOf(0x7d, open)
  if (close <= open + 1 || !covers(rangeUnder(gte.subarray(0, close + 1)), range)) return undefined
  // An internal record belongs to the partition of another key.
  return databaseOfKey(gte) < 0 || isHiddenKey(gte) || isReservedKey(gte, 0, gte.length)
    ? undefined
    : slotOfKey(gte, 0, close + 1)
}

/** The key ranges that make up database 0. */
export const visibleRanges: readonly KeyRange[] = [
  { gte: new Uint8Array(), lt: databaseKeys.gte },
  { gte: databaseKeys.lt, lt: hiddenKeys },
  { gte: prefixSuccessor(hiddenKeys)!, lt: undefined },
]

/** A key that sorts after all keys of databases 1 to 15, and before the next key of database 0. */
const afterDatabases = Uint8Array.of(...databaseKeys.gte, 255)

/** Returns the scan options that select the keys that a database's clients see. */
export const keysOf = (database: number): ListRange => ({ purpose: 'listed', database, keysOnly: true })

/** Converts a stored key to the key that the database's clients see. */
export const withoutDatabasePrefix = (database: number, key: Uint8Array): Uint8Array =>
  database === 0 ? key : key.subarray(databasePrefixes[database]!.length)

/**
 * Returns the key after which an ordered scan continues, if its previous page ended at `key`. A scan of database 0
 * skips ahead past the keys of other databases and internal keys.
 */
export function continuation(database: number, key: Uint8Array, reverse = false): Uint8Array {
  if (database !== 0 || !(databaseOfKey(key) > 0 || isHiddenKey(key))) return key
  return reverse ? databaseKeys.gte : afterDatabases
}

/** Returns 30 bits of a key's FNV-1a hash, which are a cheaper key of a `Map` than its `keyName`. */
export function keyHash(source: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ source[at]!, 0x01000193)
  return hash >> 2
}
