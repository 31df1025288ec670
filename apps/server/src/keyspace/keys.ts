import { hiddenKeys, isReservedKey } from '@caskade/cluster'
import {
  databaseKeys,
  databaseOfKey,
  databasePrefixes,
  type Entry,
  isHiddenKey,
  keyBytesMax,
  LimitError,
  prefixSuccessor,
  type ScanOptions,
  type Store,
  scanSteps,
  valueTag,
} from '@caskade/engine'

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
  const most = database ? keyBytesMax - databasePrefixes[database]!.length : keyBytesMax
  if (length === 0 || length > most) return `a key has 1 to ${most} bytes, not ${length}`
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

/** Whether a record with this tag belongs to transactions, tokens, the history or an index, or is a page of a collection. */
export const isHidden = (tag: number): boolean => tag >= valueTag.page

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

/** Whether listings of the database show this record of the store. */
export const isInDatabase = (database: number, { key, tag }: Pick<Entry, 'key' | 'tag'>): boolean =>
  !isHidden(tag) && databaseOfKey(key) === database

/** The same. Without a database, for a listing of all. */
export const isListed = (
  database: number | undefined,
  entry: Pick<Entry, 'key' | 'tag'>,
  withPages = false,
): boolean =>
  database === undefined
    ? !isHidden(entry.tag) || (withPages && entry.tag === valueTag.page)
    : isInDatabase(database, entry)

/** A key of the store as the clients of its database know it. */
export const plainKey = (database: number, key: Uint8Array): Uint8Array =>
  database === 0 ? key : key.subarray(databasePrefixes[database]!.length)

/** Where a listing in key order goes on after this key. That of database 0 jumps over the other databases, and hidden keys. */
export const continuation = (database: number, key: Uint8Array): Uint8Array =>
  database === 0 && (databaseOfKey(key) > 0 || isHiddenKey(key)) ? afterDatabases : key

const noBytes = new Uint8Array()
const pause = { value: noBytes, tag: valueTag.hidden, sequence: 0, version: 0, expiresAt: 0, writtenAt: 0 }

/** Whether `withPauses` has made this entry. */
export const isPause = ({ tag, sequence }: Entry): boolean => sequence === 0 && isHidden(tag)

/**
 * The records of a scan. While the next one takes long, it yields hidden records with the last key that the scan has passed,
 * which is empty at the beginning. There the caller can take a break, or end and go on later.
 */
export function* withPauses(store: Store, options: ScanOptions): Generator<Entry, undefined> {
  const scan = store.scan(options)
  let key = options.after ?? noBytes
  for (const entry of scanSteps(scan)) {
    key = entry?.key ?? key
    yield entry ?? { ...pause, key: scan.passedKey?.() ?? key }
  }
}

/**
 * All records of a database, pauses, and some other records: test each with `isInDatabase`. An unordered store yields all its
 * records, so that the caller can take breaks between them.
 */
export function* candidates(store: Store, database: number, options: ScanOptions): Generator<Entry, undefined> {
  if (!store.capabilities.ordered) yield* withPauses(store, options)
  else if (database !== 0) yield* withPauses(store, { ...options, prefix: databasePrefixes[database]! })
  else
    for (const entry of withPauses(store, options)) {
      const after = continuation(0, entry.key)
      if (after !== entry.key) return yield* withPauses(store, { ...options, after })
      yield entry
    }
}

/** The records of a database in the store of this node, with their stored keys. */
export function* databaseRecords(store: Store, database: number, options: ScanOptions): Generator<Entry, undefined> {
  for (const entry of candidates(store, database, options)) if (isInDatabase(database, entry)) yield entry
}
