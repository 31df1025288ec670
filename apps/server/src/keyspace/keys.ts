import { hiddenKeys, isReservedKey } from '@caskade/cluster'
import {
  databaseKeys,
  databaseOfKey,
  databasePrefixes,
  isHiddenKey,
  keyBytesMax,
  LimitError,
  prefixSuccessor,
} from '@caskade/engine'
import type { ListRange } from '@caskade/engine/internal'

/* Which keys clients may use and see. The store also has the keys of databases 1 to 15, and hidden records of transactions. */

/** Keys as slices of bytes, so that a request needs no object for each. */
export interface KeyList {
  readonly keyCount: number
  keyBytes(index: number): Uint8Array
  keyStart(index: number): number
  keyEnd(index: number): number
}

/** As latin1, for maps and sets. */
export const keyName = (source: Uint8Array, start = 0, end: number = source.length): string =>
  Buffer.from(source.buffer, source.byteOffset + start, end - start).toString('latin1')

const reservedKeys =
  'keys that begin with a zero byte, "caskade", a zero byte and "{" or "db" are kept for transactions and databases'

/** Why a client cannot use this key. Without a database, it is a key as the store has it, such as an import writes. */
export function keyProblem(
  database: number | undefined,
  source: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  const length = end - start
  const bytesMax = database ? keyBytesMax - databasePrefixes[database]!.length : keyBytesMax
  if (length === 0 || length > bytesMax) return `a key has 1 to ${bytesMax} bytes, not ${length}`
  if (source[start] !== 0) return undefined
  const prefixed = databaseOfKey(source, start, end)
  const isReserved = isReservedKey(source, start, end) || (database === undefined ? prefixed < 0 : prefixed !== 0)
  return isReserved ? reservedKeys : undefined
}

/** The key as the store has it. Throws a RangeError if it is too long then. */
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

/** All keys of database 0. */
export const visibleRanges: readonly KeyRange[] = [
  { gte: new Uint8Array(), lt: databaseKeys.gte },
  { gte: databaseKeys.lt, lt: hiddenKeys },
  { gte: prefixSuccessor(hiddenKeys)!, lt: undefined },
]

/** After all keys of databases 1 to 15, and before the next one of database 0. */
const afterDatabases = Uint8Array.of(...databaseKeys.gte, 255)

/** The keys that the clients of a database see. */
export const keysOf = (database: number): ListRange => ({ purpose: 'listed', database, keysOnly: true })

/** A key of the store as the clients of its database know it. */
export const withoutDatabasePrefix = (database: number, key: Uint8Array): Uint8Array =>
  database === 0 ? key : key.subarray(databasePrefixes[database]!.length)

/** Where a listing in key order goes on after this key. That of database 0 jumps over the other databases, and hidden keys. */
export const continuation = (database: number, key: Uint8Array): Uint8Array =>
  database === 0 && (databaseOfKey(key) > 0 || isHiddenKey(key)) ? afterDatabases : key
