import { compareBytes } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { BorrowedRecord, KeyRange, Store } from '../../interface/store.js'
import { hiddenSpace } from '../../keys/hidden-key-format.js'
import { scanRange } from '../../keys/scan-range.js'
import { kindOf, pageKeys } from '../../keys/spaces.js'
import { Collection, type CollectionRecords, collectionTypeOf, defaultPageBytes } from './collection.js'
import { damagedCollection, decodeHead, inSpace, pagesPrefix } from './collection-format.js'

/*
 * Collection support for code that reads, copies or deletes a store's records outside of the Redis collection commands.
 */

const refuse = (): never => {
  throw new TypeError('this collection was opened for reading only')
}

/**
 * Opens a collection read-only from `record`, which is stored under `key` in `records`. Returns `undefined` if the
 * record does not hold a collection.
 */
export function storedCollection(
  records: Pick<CollectionRecords, 'borrow'>,
  key: Uint8Array,
  record: BorrowedRecord,
): Collection | undefined {
  const type = collectionTypeOf(record.tag)
  if (type === undefined) return undefined
  const hidden = { borrow: records.borrow.bind(records), putFrom: refuse, deleteFrom: refuse }
  const place = { heads: hidden, hidden, storedKey: () => key, newId: refuse, pageBytes: defaultPageBytes }
  return new Collection(place, key, type, record)
}

/**
 * Returns whether `record`, stored under the user's `key`, is still the collection whose id appears in the internal key
 * `ownerKey`. If not, that collection was deleted or overwritten, and its B-tree pages are orphaned.
 */
export function isHeadOf(ownerKey: Uint8Array, key: Uint8Array, record: BorrowedRecord | undefined): boolean {
  if (record === undefined || collectionTypeOf(record.tag) === undefined) return false
  const { id } = decodeHead(record.bytes, record.valueStart, record.valueEnd)
  return id !== undefined && inSpace(pagesPrefix(key, id), hiddenSpace.owner).equals(ownerKey)
}

/**
 * Verifies the B-tree pages, member counts and id-to-key back pointer (owner record) of every collection in the store.
 * Yields the key and the error message of each corrupt collection.
 */
export function* damagedCollections(store: Store): Generator<{ key: Uint8Array; message: string }, undefined> {
  for (const { key, tag } of store.scan({ keysOnly: true })) {
    if (collectionTypeOf(tag) === undefined) continue
    try {
      const record = store.borrow(key, 0, key.length)
      const collection = record && storedCollection(store, key, record)
      collection?.check()
      const prefix = collection?.pagesPrefix
      const owner = prefix && store.getEntry(inSpace(prefix, hiddenSpace.owner))?.value
      if (prefix !== undefined && (owner === undefined || compareBytes(owner, key) !== 0))
        throw damagedCollection('its owner record is missing, or names another key')
    } catch (error) {
      if (!(error instanceof CaskadeError || error instanceof RangeError)) throw error
      yield { key, message: error.message }
    }
  }
}

/**
 * Splits a range that is about to be deleted into ranges that exclude the B-tree pages of collections. Such pages may
 * belong to keys outside the range, so they are left to the background `Collector`. A range that covers all keys is
 * returned unchanged.
 */
export function rangesSparingPages(store: Store, range: KeyRange): KeyRange[] {
  const { lower, upper } = scanRange(range)
  const { gte, lt } = pageKeys
  const isAll = !lower?.length && upper === undefined
  const isApart = (lower && compareBytes(lower, lt) >= 0) || (upper && compareBytes(upper, gte) <= 0)
  if (isAll || isApart || store.isFormatRaised !== true) return [range]
  if (kindOf([...store.scan({ gte, lt, limit: 1, keysOnly: true })][0]?.tag ?? 0) !== 'page') return [range]
  const ranges: KeyRange[] = []
  if (!lower || compareBytes(lower, gte) < 0) ranges.push({ ...(lower && { gte: lower }), lt: gte })
  if (!upper || compareBytes(lt, upper) < 0) ranges.push({ gte: lt, ...(upper && { lt: upper }) })
  return ranges
}
