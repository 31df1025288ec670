import { compareBytes, databaseKeys, databasePrefixes, prefixSuccessor } from '@caskade/engine'
import { keysExcludedFrom } from '@caskade/engine/internal'
import type { KeyRange } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'

/** The keys of a count or a clear. Prefix and bounds are stored keys. */
export interface KeySelection {
  /** Absent: all databases. */
  readonly database?: number | undefined
  readonly prefix?: Uint8Array
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array | undefined
}

export interface CountedKeys extends KeySelection {
  /** A node alone ignores them. */
  readonly partitions?: ReadonlySet<number> | undefined
  readonly slot?: number | undefined
}

/** Whoever waits for a count or a clear. */
export interface RangeWatcher {
  /** When it returns false, the work stops with an error. */
  readonly isWanted?: () => boolean
  /** See `RangeJob.confirm`. */
  readonly confirm?: () => Promise<void>
  /** Gets the number of keys since the previous call. */
  readonly onProgress?: (count: number) => void
}

const noKey = new Uint8Array()

export const rangeUnder = (prefix: Uint8Array): KeyRange => ({ gte: prefix, lt: prefixSuccessor(prefix) })

/** Ascending. They leave out other databases, pages of collections, indexes and the history. */
export function selectedRanges({ database, prefix = noKey, gte = noKey, lt }: KeySelection): KeyRange[] {
  const gap = database === 0 ? databaseKeys : keysExcludedFrom('listed')
  const around = [
    { gte: noKey, lt: gap.gte },
    { gte: gap.lt, lt: undefined },
  ]
  return (database ? [rangeUnder(databasePrefixes[database]!)] : around)
    .map((range) => [range, rangeUnder(prefix), { gte, lt }].reduce(intersection))
    .filter(hasKeys)
}

/** The part of the selection that lies in the bucket with this prefix. `undefined`: there is none. */
export function rangeInBucket(
  { database, prefix = noKey, gte = noKey, lt }: KeySelection,
  bucket: Uint8Array,
): KeyRange | undefined {
  const range = [rangeUnder(bucket), rangeUnder(prefix), { gte, lt }].reduce(intersection)
  return database || !hasKeys(range) ? undefined : range
}

const hasKeys = ({ gte, lt }: KeyRange): boolean => lt === undefined || compareBytes(gte, lt) < 0

const intersection = (a: KeyRange, b: KeyRange): KeyRange => ({
  gte: compareBytes(a.gte, b.gte) > 0 ? a.gte : b.gte,
  lt: a.lt === undefined || (b.lt !== undefined && compareBytes(b.lt, a.lt) < 0) ? b.lt : a.lt,
})

/** Tells the watcher of so many more keys. Throws if it no longer waits. */
export function reportTo({ isWanted, onProgress }: RangeWatcher, count: number): void {
  onProgress?.(count)
  if (isWanted?.() === false) throw new RequestError('CASKADE_UNAVAILABLE', 'the work was stopped: try again')
}
